seed: 3
profile: calm
seconds: 4
conditions:
  tableCapacity: 4096
  gatheringsPerSecond: 20
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
rules:
  - name: fast
    rate: 20/s
  - name: daily
    rate: 100/day
    lend: true
load:
  - {rule: fast, perNode: 12, overDemand: true}
  - {rule: daily, keys: 3, perNode: 6}
faults:
  - {at: 1.954914805s, for: 272.872184ms, leave: 2}
  - {at: 2.945161945s, for: 541.573877ms, leave: 1}
