seed: 890028
profile: lossy
nodes: 5
seconds: 6
conditions:
  loss: 3.1%
  duplicates: 2.2%
  late: 4%
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  audit: true
  wallStart: 1801439997.892605006s
  wallSkew: 1h
  quotas: true
  lost: [4]
  leapingWallClocks: [3, 4]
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
  - {at: 196.319152ms, for: 613.987705ms, oneWayPartition: 2, to: 4}
  - {at: 590.59901ms, for: 2.409137155s, oneWayPartition: {ownerOfLoad: 1}, to: 1}
  - {at: 1.204438835s, for: 2.362383563s, oneWayPartition: leader, to: 2}
  - {at: 1.498889223s, for: 229.119244ms, staggeredStop: all}
