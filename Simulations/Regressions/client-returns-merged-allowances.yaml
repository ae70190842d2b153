seed: 930182
profile: extremes
seconds: 300
conditions:
  tableCapacity: 4096
  grace: 0s
  clients: 3
  readsPerSecond: 10
  audit: true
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
  - {rule: lifetime, perNode: 0.5}
  - {rule: sharp, perNode: 1}
faults:
  - {at: 3.206437385s, forgedReports: 85, on: 1}
