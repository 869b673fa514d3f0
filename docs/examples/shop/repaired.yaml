# blackstart audit compose.yaml repaired.yaml
services:
  web: {command: python3 repaired.py}
  db: {command: postgres}
