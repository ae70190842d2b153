seed: 861
profile: takeovers
seconds: 6
conditions:
  loss: 0.3%
  duplicates: 0.6%
  late: 4.1%
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 500ms
  retainedBytes: 0
  tinyBatches: true
  wallSkew: 1h
  compactAfterEntries: 6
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
  - {at: 987.371762ms, for: 248.692038ms, killWhileDraining: 1}
  - {at: 1.143535628s, for: 99.785085ms, killWhileDraining: 2}
  - {at: 3.891992215s, for: 191.432461ms, killWhileDraining: 1}
  - {at: 4.997401218s, for: 30.891376ms, killWhileDraining: 1}
