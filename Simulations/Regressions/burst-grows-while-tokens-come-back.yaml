seed: 393
profile: raft
seconds: 2.847636046
conditions:
  drift: 0ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  logsInFiles: true
  gatheringsPerSecond: 20
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  leapingWallClocks: [1]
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
  - {at: 3.403488ms, changeRule: fast, burst: 14.2%, rate: 49.4%, on: 3}
  - {at: 516.845271ms, for: 449.611454ms, powerLoss: {ownerOfLoad: 0}}
  - {at: 744.481537ms, for: 487.820522ms, slowDisk: 203.593682ms, on: {ownerOfLoad: 0}}
  - {at: 776.199389ms, for: 6.715142ms, powerLoss: leader, tornWrite: 1}
  - {at: 1.232685457s, for: 421.235617ms, partition: 3}
  - {at: 1.562700513s, for: 167.290399ms, slowDisk: 97.498734ms, on: 2}
  - {at: 1.847636046s, changeRule: fast, rate: 37.5%, toggleExact: true, firstKeyOnly: true, on: 3}
