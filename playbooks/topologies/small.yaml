# The smallest region that can lose a zone and keep its guarantees: three zones of two racks, six storage nodes.
version: 1
name: small
description: Three availability zones of two racks each; six storage nodes and one of every other role per zone; an archive beside them.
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
regional: {archive: 1}   # the object store that takes the archived log; in no zone, as S3 is
timing: {lease: 1.5s, renewal: 300ms, drift: 0.01}
disks: {storage: 512M, autoadmin: 128M, archive: 512M}
