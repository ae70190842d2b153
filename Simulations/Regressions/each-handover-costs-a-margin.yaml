seed: 8100036
profile: extremes
seconds: 300
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  grace: 600s
  wallSkew: 1h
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
  - {at: 245.680035784s, for: 53.319964216s, partition: 2}
  - {at: 295.007999007s, for: 3.992000993s, powerLoss: 1, tornWrite: 1}
  - {at: 190.740235102s, for: 1.455168313s, leave: 3}
