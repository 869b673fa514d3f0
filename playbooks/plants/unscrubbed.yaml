# As small, with nothing read in the background and no archive: rot stays where it is until it is read.
version: 1
name: unscrubbed
description: As small, without a background scrub and without an archive.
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
timing: {lease: 1.5s, renewal: 300ms, drift: 0.01}
disks: {storage: 512M, autoadmin: 128M}
scrub: {rate: 0, every: 3600s}
