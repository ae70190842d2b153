seed: 1160492
profile: disk
nodes: 5
seconds: 6
conditions:
  loss: 3.4%
  duplicates: 3.5%
  late: 0.1%
  tableCapacity: 4096
  logsInFiles: true
  slotsPerSecond: 10
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  compactAfterEntries: 40
rules:
  - name: hot
    rate: 200/s
    reserveForCritical: 20%
  - name: warm
    rate: 100/s
    burst: 50
load:
  - {rule: hot, perNode: 90, critical: 10%, overDemand: true}
  - {rule: warm, cost: {from: 1, to: 3}, perNode: 30}
faults:
  - {at: 354.01224ms, misdirectedWrite: 5}
  - {at: 835.679288ms, for: 1.061324444s, slowDisk: 219.643234ms, on: 1}
  - {at: 1.660074903s, for: 1.617009957s, wipeDisk: 5}
  - {at: 2.731628657s, bitRot: 1}
  - {at: 3.663383142s, for: 2.242393351s, slowDisk: 14.675626ms, on: 4}
  - {at: 4.644901172s, bitRot: leader}
  - {at: 4.946555839s, misdirectedWrite: 3}
  - {at: 887.616521ms, for: 344.419422ms, leave: 3, withNext: 1}
