seed: 1120109
profile: clients
seconds: 6
conditions:
  loss: 4.3%
  duplicates: 2.5%
  late: 0.2%
  tableCapacity: 4096
  grace: 500ms
  bucketsPerRange: 16
  clients: 4
  slotsPerSecond: 10
  wallStart: 1801439997.092446633s
  quotas: true
  compactAfterEntries: 40
rules:
  - name: daily
    rate: 100/day
    lend: true
  - name: hourly
    rate: 60/hour
    burst: 30
    lend: true
  - name: yearly
    rate: 5/365d
    lend: true
  - name: minute
    rate: 60/min
    burst: 30
load:
  - {rule: daily, keys: 3, perNode: 20}
  - {rule: hourly, keys: 3, perNode: 10}
  - {rule: yearly, perNode: 2}
  - {rule: minute, perNode: 6}
faults:
  - {at: 274.014395ms, for: 153.376974ms, partition: {ownerOfLoad: 2}}
  - {at: 470.801728ms, for: 14.58255ms, killWhileDraining: 3}
  - {at: 1.284104387s, for: 1.898307139s, crashClients: 1}
  - {at: 1.688737926s, for: 701.786545ms, pauseClients: 1}
  - {at: 2.27889255s, for: 955.746333ms, pauseClients: 4}
  - {at: 3.456064554s, for: 1.100984185s, crashClients: 5}
  - {at: 3.76501338s, for: 697.779909ms, crashClients: 4}
  - {at: 4.759884164s, for: 2.100083333s, pauseClients: 2}
  - {at: 2.337816139s, for: 1.58532172s, staggeredPowerLoss: all, tornWrite: 1}
  - {at: 2.487993753s, for: 2.223317644s, staggeredStop: all, reboot: true}
  - {at: 4.722601928s, for: 304.134105ms, majorityClockJump: 1.702073024s}
  - {at: 4.722601928s, distrustClock: leader}
  - {at: 4.201457411s, clockJump: 63903.319563412s, on: 2}
