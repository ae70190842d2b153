seed: 980192
profile: extremes
seconds: 300
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  grace: 600s
  audit: true
  wallSkew: 1h
  leapingWallClocks: [1]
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
  - {rule: fast, perNode: 4, overDemand: true}
faults:
  - {at: 219.196211869s, for: 9s, staggeredPowerLoss: all}
  - {at: 231.940356677s, for: 9s, staggeredPowerLoss: all, tornWrite: 1}
  - {at: 292.088523852s, for: 6.911476148s, pause: 2}
  - {at: 293.079694661s, changeRule: fast, burst: 85%, rate: 75.7%, toggleExact: true, on: 3}
