# The small region with leases of twenty seconds: for planted bugs that make nodes forget a lease.
version: 1
name: long-lease
description: As small, with leases of twenty seconds.
region: local-1
zones:
  a:
    a1: {storage: 1, router: 1, memds: 1, identity: 1}
    a2: {storage: 1, autoadmin: 1, gac: 1}
  b:
    b1: {storage: 1, router: 1, memds: 1, identity: 1}
    b2: {storage: 1, autoadmin: 1, gac: 1}
  c:
    c1: {storage: 1, router: 1, memds: 1, identity: 1}
    c2: {storage: 1, autoadmin: 1, gac: 1}
timing: {lease: 20s, renewal: 1s, drift: 0.01}
disks: {storage: 512M, autoadmin: 128M}
