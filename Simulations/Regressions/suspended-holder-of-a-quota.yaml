seed: 10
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
  - {at: 492ms, for: 316ms, suspend: 2}
  - {at: 1.355s, for: 595ms, suspend: 1}
  - {at: 2.355s, for: 536ms, suspend: 2}
  - {at: 3.333s, for: 634ms, suspend: 1}
  - {at: 4.284s, for: 566ms, suspend: 2}
  - {at: 5.317s, for: 338ms, suspend: 1}
