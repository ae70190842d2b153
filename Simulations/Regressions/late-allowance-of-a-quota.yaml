seed: 11
profile: split
seconds: 6
conditions:
  tableCapacity: 4096
  boundsPerRange: 16
  wallStart: 1801439994.127942667s
  quotas: true
rules:
  - name: fast
    rate: 20/s
  - name: daily
    rate: 100/day
    lend: true
load:
  - {rule: fast, perNode: 1}
  - {rule: daily, keys: 3, perNode: 1}
faults:
  - {at: 0s, for: 6s, delay: 131ms, on: 2}
