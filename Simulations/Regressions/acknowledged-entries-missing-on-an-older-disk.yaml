seed: 140892
profile: elections
nodes: 5
seconds: 1.5
conditions:
  duplicates: 30%
  drift: 0ppm
  syncTime: 20ms
  tableCapacity: 4096
  grace: 2s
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
  - {at: 1.003s, for: 25ms, oldDisk: 1, age: 57ms}
  - {at: 1.028s, changeRule: fast, burst: 285%, on: 3}
  - {at: 1.03s, changeRule: fast, burst: 184.1%, on: 4}
  - {at: 1.038s, changeRule: fast, burst: 177.2%, on: 1}
  - {at: 1.051s, changeRule: fast, burst: 295.5%, on: 2}
