title: The monitor pages for every outage, whatever happens to it
load: {rate: 2}
steady-state-hypothesis:
  within: 60s
  probes:
    - {name: pages-match-outages, node: pager, http: "http://{address}:8080/verdict", timeout: 5s, mode: edge}
targets:
  monitor: {select: role=monitor}
  shop: {select: role=shop}
  pager: {select: role=pager}
method:
  - {action: disk-full, targets: monitor, for: 22s}
  - name: an outage beside the full disk
    action: command
    targets: shop
    at: 5s
    for: 10s
    with: &cart-fails
      run: [python, /game-day/witness.py, break, cart]
      confirm: [python, /game-day/witness.py, is-broken, cart]
      undo: [python, /game-day/witness.py, repair, cart]

  - name: the probing process is killed
    action: command
    targets: monitor
    at: 26s
    for: 1s
    with:
      run: [python, /game-day/witness.py, kill-prober]
      confirm: [python, /game-day/witness.py, is-prober-killed]
  - {name: an outage after that, action: command, targets: shop, at: 28s, for: 25s, with: *cart-fails}
  - name: an endpoint is added during the outage
    action: command
    targets: pager
    at: 44s
    for: 1s
    with:
      run: [python, /game-day/witness.py, watch, home, cart, search]
      confirm: [python, /game-day/witness.py, is-watched, search]

  - {action: pause, targets: monitor, at: 60s, for: 6s}
  - name: an outage of the new endpoint during the pause
    action: command
    targets: shop
    at: 62s
    for: 15s
    with: &search-fails
      run: [python, /game-day/witness.py, break, search]
      confirm: [python, /game-day/witness.py, is-broken, search]
      undo: [python, /game-day/witness.py, repair, search]

  - {name: the receiver is cut off, action: partition, targets: pager, at: 80s, for: 32s}
  - {name: an outage that nobody can be told of, action: command, targets: shop, at: 82s, for: 10s, with: *cart-fails}
  - {action: power-off, targets: monitor, at: 107s, for: 2s}

  - {name: an outage across a crash, action: command, targets: shop, at: 114s, for: 36s, with: *search-fails}
  - {action: crash, targets: monitor, at: 142s, for: 2s}
report: {before: 3s, after: 2s}
