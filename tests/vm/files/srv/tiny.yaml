# As few processes as can lose a zone, with timers for an emulated processor.
name: tiny
zones:
  a: {a1: {storage: 1, router: 1, memds: 1, identity: 1, autoadmin: 1, gac: 1}}
  b: {b1: {storage: 1, autoadmin: 1}}
  c: {c1: {storage: 1, autoadmin: 1}}
timing: {lease: 9s, renewal: 2s}
disks: {storage: 128M, autoadmin: 128M}
