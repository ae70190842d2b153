seed: 22
profile: disk
nodes: 5
seconds: 6
conditions:
  drift: 0ppm
  tableCapacity: 4096
  tinyBatches: true
  logsInFiles: true
  wallSkew: 1h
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
  - {rule: hourly, keys: 3, perNode: 10}
  - {rule: yearly, perNode: 2}
  - {rule: minute, perNode: 6}
faults:
  - {at: 1.01391232s, for: 233.493937ms, staggeredPowerLoss: all}
  - {at: 1.328266135s, for: 382.265975ms, staggeredPowerLoss: all}
  - {at: 1.866366891s, bitRot: 2}
  - {at: 3.167807658s, for: 42.597978ms, powerLoss: 4, tornWrite: 2}
  - {at: 4.335867703s, for: 2.464597209s, powerLoss: nextWriter}
  - {at: 5.048937301s, for: 29.687979ms, crash: {ownerOfLoad: 0}}
