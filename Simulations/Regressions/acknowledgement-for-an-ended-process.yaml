seed: 163
profile: raft
nodes: 5
seconds: 6
conditions:
  rho: 20000ppm
  drift: 10000ppm
  syncTime: 26.405408ms
  tableCapacity: 4
  wallSkew: 1h
rules:
  - name: fast
    rate: 20/s
  - name: daily
    rate: 100/day
    lend: true
load:
  - {rule: fast, perNode: 12, overDemand: true}
  - {rule: daily, keys: 3, perNode: 6}
faults:
  - {at: 865.091558ms, for: 359.043722ms, partition: [2, 3, 4, 5]}
  - {at: 952.248262ms, election: 1}
  - {at: 984.190449ms, election: 3}
  - {at: 993.677652ms, election: 3}
  - {at: 1.771252876s, for: 498.527117ms, oneWayPartition: 1, to: 5}
  - {at: 1.790359195s, election: {ownerOfLoad: 1}}
  - {at: 1.865310217s, for: 248.628283ms, oneWayPartition: {ownerOfLoad: 1}, to: 5}
  - {at: 1.894372447s, for: 53.820561ms, failedSync: nextWriter}
  - {at: 1.944874453s, for: 62.230871ms, staggeredPowerLoss: all}
  - {at: 2.026854777s, election: leader}
  - {at: 2.05455552s, for: 250.440523ms, partition: [2, 3, 5]}
  - {at: 2.124173835s, for: 102.808718ms, slowDisk: 122.169674ms, on: 5}
  - {at: 2.137927721s, election: 1}
  - {at: 2.25828865s, for: 490.732492ms, oneWayPartition: 3, to: 1}
  - {at: 2.345116939s, for: 56.146685ms, staggeredPowerLoss: all}
  - {at: 2.450332916s, for: 433.382648ms, oneWayPartition: 2, to: 5}
  - {at: 2.576988403s, for: 345.30886ms, partition: [1, 2, 4, 5]}
  - {at: 2.630864252s, for: 30.651715ms, staggeredPowerLoss: all}
  - {at: 2.668777038s, election: 1}
  - {at: 2.686352012s, election: {ownerOfLoad: 0}}
  - {at: 2.810861554s, for: 46.460489ms, partition: [4]}
  - {at: 2.910639927s, election: {ownerOfLoad: 1}}
  - {at: 3.025116363s, for: 467.963187ms, slowDisk: 30.205772ms, on: 5}
  - {at: 3.133836109s, for: 182.816724ms, slowDisk: 266.636699ms, on: 4}
  - {at: 3.237702123s, election: 4}
  - {at: 3.363430566s, election: 2}
  - {at: 3.392673784s, for: 481.435145ms, powerLoss: {ownerOfLoad: 1}, tornWrite: 2}
  - {at: 3.482862646s, for: 225.754357ms, sendDelay: 181.399857ms, on: 4}
  - {at: 3.621695973s, for: 23.36884ms, oneWayPartition: 5, to: 3}
  - {at: 3.641882602s, for: 3.781152ms, crash: 3}
