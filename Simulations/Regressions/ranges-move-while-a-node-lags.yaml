seed: 960451
profile: disk
nodes: 5
seconds: 6
conditions:
  loss: 1%
  late: 3.6%
  syncTime: 29.757538ms
  tableCapacity: 4096
  bucketsPerRange: 16
  boundsPerRange: 16
  tinyBatches: true
  logsInFiles: true
  wallSkew: 1h
  minimumMissesOfSoleOwner: 4
  leapingWallClocks: [3, 4]
rules:
  - name: cold
    rate: 2/min
    burst: 4
    lend: true
  - name: fast
    rate: 50/s
load:
  - {rule: cold, keys: 1500, perNode: 400, at: 3}
  - {rule: fast, perNode: 125, at: 3, overDemand: true}
faults:
  - {at: 44.342898ms, for: 1.699278391s, powerLoss: {ownerOfLoad: 0}, tornWrite: 1}
  - {at: 854.75758ms, misdirectedWrite: 3}
  - {at: 2.036456608s, for: 224.500444ms, failedSync: 4}
  - {at: 2.412177266s, for: 2.65411309s, slowDisk: 178.162635ms, on: 4}
  - {at: 4.363146919s, for: 1.733151188s, powerLoss: leader, tornWrite: 1}
