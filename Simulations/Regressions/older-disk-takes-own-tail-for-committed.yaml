seed: 1691
profile: all
seconds: 5.39940664
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  wallSkew: 1h
rules:
  - name: hot
    rate: 200/s
  - name: warm
    rate: 100/s
    burst: 50
load:
  - {rule: hot, perNode: 90, overDemand: true}
faults:
  - {at: 1.859901194s, for: 350.334202ms, partition: [2]}
  - {at: 3.127030615s, for: 379.765489ms, cutFromLog: leader}
  - {at: 3.230278563s, for: 1.169128077s, oldDisk: 1}
