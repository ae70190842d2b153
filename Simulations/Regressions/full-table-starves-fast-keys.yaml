seed: 4768
profile: all
nodes: 5
seconds: 1
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  boundsPerRange: 16
  retainedBytes: 0
  wallSkew: 1h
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
faults: []
