title: The worker is killed during its jobs
description: Enough jobs arrive that some are always under way.
load: {rate: 10}
targets: {worker: {select: role=worker}}
method:
  - {action: crash, targets: worker, for: 1s}
report: {before: 4s, after: 2s}
