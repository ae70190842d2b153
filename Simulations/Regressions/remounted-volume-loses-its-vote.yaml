seed: 1225301594
profile: lossy
seconds: 3.317542015
conditions:
  drift: 0ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  wallSkew: 1h
rules:
  - name: daily
    rate: 100/day
    lend: true
  - name: hourly
    rate: 60/hour
    burst: 30
    lend: true
  - name: yearly
    rate: 5/365d
    lend: true
  - name: minute
    rate: 60/min
    burst: 30
load:
  - {rule: minute, perNode: 6}
faults:
  - {at: 100ms, for: 2.5s, leave: 3}
  - {at: 600ms, for: 100ms, unmountMajority: 2}
  - {at: 1.5s, for: 100ms, unmountMajority: 1}
