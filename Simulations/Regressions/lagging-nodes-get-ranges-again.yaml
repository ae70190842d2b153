seed: 1226090253
profile: all
nodes: 5
seconds: 6
conditions:
  loss: 6.6%
  duplicates: 4.5%
  late: 2.2%
  rho: 20000ppm
  drift: 10000ppm
  syncTime: 32.885341ms
  tableCapacity: 4096
  tinyBatches: true
  readsPerSecond: 10
  wallSkew: 1h
  compactAfterEntries: 40
  lost: [2, 5]
rules:
  - name: fast
    rate: 50/s
  - name: hot
    rate: 100/s
    burst: 40
  - name: tiny
    rate: 200/s
    burst: 2
  - name: slow
    rate: 10/s
    burst: 50
  - name: one
    rate: 1/s
  - name: whole
    rate: 20/s
  - name: daily
    rate: 1000/day
    lend: true
  - name: exact
    rate: 20/s
    exact: true
  - name: delayed
    rate: 30/s
    burst: 10
    onLimit: {delay: 300ms}
  - name: hoard
    rate: 50/s
    burst: 500
  - name: cold
    rate: 5/s
  - name: open
    rate: 20/s
    onIsolation: allow
load:
  - {rule: fast, perNode: 20, overDemand: true}
  - {rule: hot, perNode: 40, overDemand: true}
  - {rule: tiny, perNode: 20}
  - {rule: slow, perNode: 4}
  - {rule: one, perNode: 1.5}
  - {rule: whole, cost: 20, perNode: 2}
  - {rule: daily, perNode: 5}
  - {rule: exact, perNode: 8}
  - {rule: delayed, perNode: 12}
  - {rule: hoard, perNode: 0, pattern: {bursts: {every: 4s, of: 100}}}
  - {rule: cold, keys: 200, perNode: 8}
  - {rule: open, perNode: 3}
faults:
  - {at: 449.799017ms, clockDrift: -10000ppm, on: {ownerOfLoad: 4}}
  - {at: 1.313632862s, for: 3.719136946s, cutFromLog: {ownerOfLoad: 0}}
  - {at: 1.84136614s, for: 1.491819109s, partition: [1, 5]}
  - {at: 1.998567859s, for: 2.137744001s, powerLoss: 4, tornWrite: 2}
  - {at: 2.474477255s, for: 4.687360093s, cutFromLog: leader}
  - {at: 2.811888915s, for: 37.730753ms, failedSync: nextWriter}
  - {at: 3.714777451s, for: 2.953416952s, powerLoss: nextWriter}
  - {at: 4.904013735s, for: 1.303655748s, oneWayPartition: 4, to: 4}
  - {at: 2.448569235s, for: 519.143638ms, unmountMajority: 3}
  - {at: 572.287037ms, for: 987.206159ms, wipeDisk: 5}
