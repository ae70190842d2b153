seed: 76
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
  - {at: 0s, for: 6s, delay: 59ms, on: 2}
  - {at: 579ms, for: 1.404s, partition: 2}
  - {at: 618ms, for: 904ms, pause: 2}
  - {at: 2.51s, for: 1.628s, partition: 2}
  - {at: 2.541s, for: 1.128s, pause: 2}
