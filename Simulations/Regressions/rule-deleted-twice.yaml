seed: 950048
profile: raft
nodes: 5
seconds: 6
conditions:
  loss: 6.3%
  duplicates: 3.7%
  late: 2%
  syncTime: 38.63059ms
  tableCapacity: 4096
  slotsPerSecond: 10
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  leapingWallClocks: [1, 2]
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
  - {at: 1.238006793s, for: 177.088993ms, replaceRule: fast, rate: 172.6%, toggleExact: true}
  - {at: 3.466612246s, for: 401.182201ms, slowDisk: 174.163103ms, on: 3}
  - {at: 3.597525331s, for: 200.850187ms, sendDelay: 426.035582ms, on: 5}
  - {at: 3.91215117s, for: 129.682442ms, sendDelay: 370.842156ms, on: 1}
  - {at: 4.033166312s, for: 230.528731ms, oneWayPartition: 4, to: 1}
  - {at: 4.107079653s, for: 109.578708ms, pause: 1}
  - {at: 4.183695504s, election: {ownerOfLoad: 0}}
  - {at: 4.287985271s, election: 5}
  - {at: 4.385702101s, for: 107.182724ms, storm: 14.5%}
  - {at: 4.610497298s, for: 308.118976ms, slowDisk: 289.522891ms, on: leader}
  - {at: 4.61467219s, for: 288.474828ms, crash: nextWriter}
  - {at: 4.713648534s, changeRule: fast, burst: 178.7%, rate: 50.4%, on: 4}
  - {at: 4.734113942s, election: 3}
  - {at: 4.930635798s, for: 469.099908ms, oneWayPartition: 3, to: 5}
  - {at: 5.06638162s, for: 46.482889ms, replaceRule: fast, rate: 31.9%, reserveForCritical: 19%, on: 2}
