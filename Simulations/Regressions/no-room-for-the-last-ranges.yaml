seed: 3518
profile: takeovers
seconds: 6
conditions:
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 0s
  retainedBytes: 0
  wallSkew: 1h
  boundsPerCommand: 2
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
  - {at: 3.361126885s, for: 322.004261ms, pause: 1}
  - {at: 4.087472855s, for: 739.04755ms, partition: 2}
  - {at: 4.594871586s, for: 1.18071951s, partition: 3}
