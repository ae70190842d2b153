seed: 5197
profile: raft
seconds: 2.087667985
conditions:
  drift: 0ppm
  tableCapacity: 4096
  grace: 500ms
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
faults:
  - {at: 449.077125ms, changeRule: fast, burst: 298.1%, rate: 79.8%, on: 2}
  - {at: 784.585036ms, for: 155.210772ms, oneWayPartition: 1, to: 1}
  - {at: 885.504797ms, for: 177.423075ms, partition: leader}
  - {at: 956.856097ms, for: 127.342995ms, partition: 3}
  - {at: 1.021031929s, changeRule: fast, reserveForCritical: 16%, on: 1}
  - {at: 1.087667985s, changeRule: fast, burst: 64.4%}
