seed: 435
profile: disk
nodes: 5
seconds: 6
conditions:
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  retainedBytes: 0
  gatheringsPerSecond: 20
  audit: true
  wallSkew: 1h
  compactAfterEntries: 40
  leapingWallClocks: [4, 5]
rules:
  - name: cold
    rate: 2/min
    burst: 4
    lend: true
  - name: fast
    rate: 50/s
load:
  - {rule: cold, keys: 1500, perNode: 80}
  - {rule: fast, perNode: 25, overDemand: true}
faults:
  - {at: 974.857493ms, for: 29.261292ms, powerLoss: {ownerOfLoad: 1}}
  - {at: 2.100563502s, for: 2.626572089s, slowDisk: 272.962962ms, on: leader}
  - {at: 2.242694467s, for: 49.779351ms, powerLoss: nextWriter, tornWrite: 2}
  - {at: 3.342225349s, for: 2.126074408s, slowDisk: 50.527398ms, on: 4}
  - {at: 4.322013256s, for: 1.992252627s, slowDisk: 146.158201ms, on: {ownerOfLoad: 0}}
  - {at: 4.633840119s, for: 2.169135488s, slowDisk: 146.147371ms, on: 2}
  - {at: 2.46499956s, for: 1.145128863s, staggeredPowerLoss: all}
  - {at: 1.72805289s, for: 859.609354ms, staggeredCrash: all}
