seed: 1225100508
profile: all
nodes: 5
seconds: 4.515582476
conditions:
  drift: 0ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  retainedBytes: 0
  logsInFiles: true
  clients: 20
  gatheringsPerSecond: 20
  wallSkew: 1h
  lost: [2, 5]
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
  - {at: 3.515582476s, changeRule: cold, burst: 233.2%, on: 2}
