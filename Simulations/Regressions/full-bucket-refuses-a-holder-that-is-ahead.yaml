seed: 5499
profile: elections
nodes: 5
seconds: 5.300638945
conditions:
  drift: 0ppm
  tableCapacity: 4096
  retainedBytes: 200
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  checkQuorum: false
rules:
  - name: fast
    rate: 20/s
  - name: daily
    rate: 100/day
    lend: true
load:
  - {rule: fast, perNode: 12, overDemand: true}
faults:
  - {at: 4.300638945s, changeRule: fast, burst: 13.9%, rate: 313.6%, reserveForCritical: 9%, on: 2}
