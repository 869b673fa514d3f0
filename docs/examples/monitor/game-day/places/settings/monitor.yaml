version: 1
name: Shop
window: 2s
places:
  listen: 0.0.0.0:9472  # only Compose's own network reaches it
  expected:
    - {name: a, token: only-for-the-game-day-a}
    - {name: b, token: only-for-the-game-day-b}
    - {name: c, token: only-for-the-game-day-c}
