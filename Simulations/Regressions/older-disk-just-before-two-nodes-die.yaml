seed: 1226430651
profile: disk
nodes: 5
seconds: 6
conditions:
  tableCapacity: 4096
  boundsPerRange: 16
  retainedBytes: 0
  logsInFiles: true
  wallSkew: 1h
  lost: [2, 5]
rules:
  - name: hot
    rate: 200/s
    reserveForCritical: 20%
  - name: warm
    rate: 100/s
    burst: 50
load:
  - {rule: warm, cost: {from: 1, to: 3}, perNode: 30}
faults:
  - {at: 1.795818626s, for: 1.977840648s, oldDisk: 3}
  - {at: 3.915401186s, for: 1.613703671s, slowDisk: 239.736101ms, on: 2}
