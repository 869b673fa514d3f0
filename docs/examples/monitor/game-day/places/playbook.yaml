title: Three places page once for each outage, whatever happens to one of them or to their monitor
load: {rate: 2}
safety: {budget: {az: 2}}  # a zone and the shop
steady-state-hypothesis:
  within: 30s
  probes:
    - {name: place-cut-off, node: monitor, command: python /game-day/referee.py judge place-cut-off, timeout: 20s}
    - {name: service-dies, node: monitor, command: python /game-day/referee.py judge service-dies, timeout: 20s}
    - {name: place-off, node: monitor, command: python /game-day/referee.py judge place-off, timeout: 20s}
    - {name: monitor-off, node: monitor, command: python /game-day/referee.py judge monitor-off, timeout: 20s}
    - {name: wrong-clock, node: monitor, command: python /game-day/referee.py judge wrong-clock, timeout: 20s}
targets:
  monitor: {select: node=monitor}
  a: {select: node=a}
  b: {select: node=b}
  c: {select: node=c}
  zone-b: {select: az=b}
  shop: {select: node=shop}
method:
  # First, while the uptime is still 100 %.
  - name: act place-cut-off
    action: command
    targets: monitor
    at: 0s
    for: 1s
    with:
      run: [python, /game-day/referee.py, begin, place-cut-off]
      confirm: [python, /game-day/referee.py, has-begun, place-cut-off]
  - {action: partition, targets: a, at: 2s, for: 14s, with: {from: node=shop}}

  - name: act service-dies
    action: command
    targets: monitor
    at: 24s
    for: 1s
    with:
      run: [python, /game-day/referee.py, begin, service-dies]
      confirm: [python, /game-day/referee.py, has-begun, service-dies]
      timeout: 20s
  - name: an outage
    action: command
    targets: shop
    at: 28s
    for: 8s
    with: &cart-fails
      run: [python, /game-day/witness.py, break, cart]
      confirm: [python, /game-day/witness.py, is-broken, cart]
      undo: [python, /game-day/witness.py, repair, cart]

  - name: act place-off
    action: command
    targets: monitor
    at: 44s
    for: 1s
    with:
      run: [python, /game-day/referee.py, begin, place-off]
      confirm: [python, /game-day/referee.py, has-begun, place-off]
  - {action: power-off, targets: b, at: 48s, for: 46s}
  - {name: an outage that two places see, action: command, targets: shop, at: 84s, for: 8s, with: *cart-fails}

  - name: act monitor-off
    action: command
    targets: monitor
    at: 108s
    for: 1s
    with:
      run: [python, /game-day/referee.py, begin, monitor-off]
      confirm: [python, /game-day/referee.py, has-begun, monitor-off]
  - {action: power-off, targets: zone-b, at: 112s, for: 2m}
  - {name: an outage without the monitor, action: command, targets: shop, at: 160s, for: 15s, with: *cart-fails}

  - name: act wrong-clock
    action: command
    targets: monitor
    at: 250s
    for: 1s
    with:
      run: [python, /game-day/referee.py, begin, wrong-clock]
      confirm: [python, /game-day/referee.py, has-begun, wrong-clock]
  - {action: clock-skew, targets: c, at: 252s, for: 24s, with: {by: 5m}}
  - {name: an outage at the wrong time, action: command, targets: shop, at: 264s, for: 8s, with: *cart-fails}
report: {before: 3s, after: 2s}
