seed: 990484
profile: takeovers
seconds: 5.054481026
conditions:
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 500ms
  bucketsPerRange: 16
  retainedBytes: 0
  readsPerSecond: 10
  wallSkew: 1h
  boundsPerCommand: 2
rules:
  - name: crowd
    rate: 1/s
    burst: 5
  - name: fast
    rate: 50/s
load:
  - {rule: crowd, keys: 1500, cost: {from: 1, to: 5}, perNode: 100}
  - {rule: fast, perNode: 25, overDemand: true}
faults:
  - {at: 116.173733ms, for: 313.112833ms, powerLoss: 1}
  - {at: 355.154383ms, for: 1.893851981s, jitter: 42.175071ms, on: 2}
  - {at: 622.386002ms, for: 1.790755247s, jitter: 44.333914ms, on: 3}
  - {at: 1.882394331s, for: 2.172086695s, cutFromLog: 1}
  - {at: 3.173682876s, clockDrift: 10000ppm, on: 3}
