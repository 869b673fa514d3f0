# blackstart canaries --rules FILE
version: 1
# blackstart alarms budgets
objectives:
  - name: region
    target: 99.99%
    timeWindow: [{duration: 1M, isRolling: false}]
  - name: writes
    target: 99.9%
    timeWindow: [{duration: 30d, isRolling: true}]
    operations: [put, update, delete]
rules:
  # One alarm a zone: zone-down-a, zone-down-b, ...
  - alert: zone-down
    by: az
    availability: {threshold: 90%, windows: 2, of: 3}
    clear: {threshold: 99%, windows: 3}
    min-probes: 10
    labels: {severity: ticket}
  - alert: region-down
    composite: {alerts: [zone-down], count: 2}
    labels: {severity: page}
    annotations: {summary: Two zones do not answer.}
  # 2 % of the errors that 99.9 % a month allows, in one hour.
  - alert: writes-burn
    burn-rate: {objective: writes, threshold: 14.4, long: 1h}
    labels: {severity: page}
  - alert: no-answers
    availability: {threshold: 1%, windows: 6, of: 6}
    missing: bad
# blackstart alarms test FILE
tests:
  - name: a zone outage is a ticket, and a blip is ignored
    availability: {a: 1*3 0 1, b: 1*3 0*5 1*6, c: 1}
    alarms: {zone-down-b: off*4 on*6 off}
  - name: two zone outages page
    availability: {a: 1*3 0*5 1*6, b: 1*3 0*5 1*6, c: 1}
    alarms:
      zone-down-a: off*4 on*6 off
      zone-down-b: off*4 on*6 off
      region-down: off*4 on*6 off
  - name: ten minutes of lost writes page, and end soon after
    availability: {a: 1*360 50%*60 1*60, a/get: 1, a/eget: 1, b: 1}
    alarms: {zone-down-a: off*361 on*61 off, writes-burn: off*380 on*68 off}
  - name: missing data does not clear an alarm
    availability: {a: 0*2 _*10 1*2, b: 1}
    alarms: {zone-down-a: off on}
