seed: 1225000198
profile: raft
seconds: 6
conditions:
  loss: 7.1%
  duplicates: 2.6%
  late: 4.9%
  drift: 0ppm
  syncTime: 34.941811ms
  tableCapacity: 4096
  tinyBatches: true
  readsPerSecond: 10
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
  - {at: 325.563919ms, for: 8.210437ms, powerLoss: nextWriter}
  - {at: 345.167623ms, for: 120.919994ms, delay: 91.342808ms, on: 2}
  - {at: 369.922991ms, for: 225.755901ms, storm: 18.4%}
  - {at: 482.012908ms, election: {ownerOfLoad: 0}}
  - {at: 658.465382ms, for: 332.225967ms, powerLoss: nextWriter, tornWrite: 1}
  - {at: 799.189002ms, for: 175.372908ms, partition: [3]}
  - {at: 993.473514ms, for: 213.473634ms, delay: 122.069919ms, on: 2}
  - {at: 1.223476111s, for: 203.139242ms, partition: [1, 2]}
  - {at: 1.355949959s, for: 157.349585ms, crash: {ownerOfLoad: 1}}
  - {at: 1.487546928s, for: 6.815839ms, powerLoss: nextWriter}
  - {at: 1.670439168s, for: 480.678909ms, partition: [1, 2]}
  - {at: 1.679117667s, election: 1}
  - {at: 1.787502402s, election: 1}
  - {at: 1.856215537s, for: 1.627307ms, powerLoss: nextWriter, tornWrite: 2}
  - {at: 1.938686217s, for: 44.419809ms, failedSync: {ownerOfLoad: 1}}
  - {at: 1.986711632s, for: 255.022833ms, storm: 26.2%}
  - {at: 2.059569181s, for: 32.060171ms, failedSync: 2}
  - {at: 2.095244915s, for: 123.58275ms, storm: 21.9%}
  - {at: 2.137615994s, for: 343.862535ms, partition: [1]}
  - {at: 2.245815657s, for: 244.785778ms, powerLoss: leader, tornWrite: 1}
  - {at: 2.483883864s, for: 148.748344ms, delay: 36.144183ms, on: 1}
  - {at: 2.599613259s, for: 3.300075ms, crash: leader}
  - {at: 2.65536145s, election: 3}
  - {at: 2.685236304s, for: 163.081462ms, sendDelay: 251.824623ms, on: 2}
  - {at: 2.922979664s, for: 35.174232ms, failedSync: nextWriter}
  - {at: 3.105335528s, for: 318.929925ms, storm: 19.1%}
  - {at: 3.24555596s, for: 132.249715ms, partition: leader}
  - {at: 3.373385893s, election: 3}
  - {at: 3.514875556s, election: 3}
  - {at: 3.751025361s, for: 47.647222ms, staggeredPowerLoss: all}
  - {at: 3.867689118s, for: 127.187285ms, partition: [1]}
  - {at: 4.040551857s, for: 473.787944ms, delay: 129.255797ms, on: {ownerOfLoad: 0}}
  - {at: 4.117996951s, for: 443.165592ms, partition: [1, 2]}
  - {at: 4.479444685s, for: 103.835512ms, storm: 6.9%}
  - {at: 4.685528813s, for: 8.161787ms, crash: 2}
  - {at: 4.881430894s, for: 254.916195ms, storm: 40.7%}
  - {at: 5.091506858s, for: 310.434241ms, powerLoss: nextWriter}
  - {at: 5.108064069s, election: 2}
  - {at: 5.251029848s, for: 340.165261ms, partition: [2]}
  - {at: 4.931985719s, for: 1.200457484s, leave: 1, withNext: 1}
