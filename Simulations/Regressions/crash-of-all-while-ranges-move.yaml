seed: 960060
profile: extremes
nodes: 5
seconds: 300
conditions:
  tableCapacity: 4096
  grace: 600s
  retainedBytes: 0
  clients: 3
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  minimumMissesOfSoleOwner: 4
  leapingWallClocks: [5, 1]
rules:
  - name: fast
    rate: 5/s
    burst: 20
  - name: lifetime
    rate: 1/1152921504606846976ns
    lend: true
  - name: yearly
    rate: 1/365d
    burst: 30
    lend: true
  - name: flood
    rate: 1000000000/s
    burst: 950000000000000000
  - name: sharp
    rate: 10000000/s
    burst: 1
  - name: ages
    rate: 1/s
    burst: 1000000000
load:
  - {rule: fast, perNode: 20, at: 3, overDemand: true}
  - {rule: lifetime, perNode: 2.5, at: 3}
  - {rule: yearly, perNode: 5, at: 3}
  - {rule: flood, cost: {from: 1, to: 900000000000000000}, perNode: 5, at: 3}
  - {rule: sharp, perNode: 5, at: 3}
  - {rule: ages, keys: 3, cost: {from: 1, to: 1000000000}, perNode: 5, at: 3}
faults:
  - {at: 2.564353595s, changeRule: fast, burst: 82.3%, rate: 68.1%, wait: 0s, on: 5}
  - {at: 137.241066691s, for: 127s, cutFromLog: 1}
  - {at: 155.455807087s, changeRule: fast, burst: 50.7%, on: 1}
  - {at: 164.171724566s, changeRule: fast, burst: 40.6%, rate: 373.9%, wait: 0s, firstKeyOnly: true, on: 1}
  - {at: 187.017665766s, changeRule: fast, burst: 63.9%, reserveForCritical: 9%, on: 5}
  - {at: 199.269759852s, for: 9s, cutFromLog: 5}
  - {at: 212.613153709s, changeRule: fast, burst: 67.1%, rate: 221.3%, on: 1}
  - {at: 287.50081766s, changeRule: fast, burst: 73.1%, rate: 234.1%, on: 3}
  - {at: 288.073015505s, for: 10.926984495s, cutFromLog: 1}
  - {at: 216.241840171s, for: 387.339956ms, unmountMajority: leader}
