seed: 1
profile: disk
seconds: 4
conditions:
  syncTime: 20.880326ms
  tableCapacity: 4
  boundsPerRange: 16
  logsInFiles: true
  gatheringsPerSecond: 20
  audit: true
  wallSkew: 1h
  lost: [1]
  leapingWallClocks: [2]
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
  - {at: 913.244514ms, for: 1.997086544s, oldDisk: 3}
  - {at: 1.01679731s, for: 1.38041389s, crash: 1}
  - {at: 1.655372116s, for: 1.418923804s, oldDisk: 2}
  - {at: 2.239384797s, for: 22.429706ms, powerLoss: 1, tornWrite: 1}
  - {at: 2.478994933s, misdirectedWrite: leader}
  - {at: 2.731365234s, for: 34.791233ms, crash: leader}
  - {at: 3.126689496s, for: 21.064812ms, failedSync: {ownerOfLoad: 1}}
  - {at: 902.717628ms, for: 19.641742ms, staggeredStop: all}
