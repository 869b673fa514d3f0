# Partitions that are split for their size within seconds, and bursts so short that they cannot hide a lasting skew.
version: 1
name: growing
description: Three availability zones with one storage node each. A partition holds 88 KiB, and saves capacity for 2 s.
region: local-1
zones:
  a:
    a1: {storage: 1, router: 1, memds: 1, identity: 1}
    a2: {autoadmin: 1, gac: 1}
  b:
    b1: {storage: 1, router: 1, memds: 1, identity: 1}
    b2: {autoadmin: 1, gac: 1}
  c:
    c1: {storage: 1, router: 1, memds: 1, identity: 1}
    c2: {autoadmin: 1, gac: 1}
disks: {storage: 256M, autoadmin: 128M}
capacity:
  partition: {size: 88K}
  burst: 2s
