seed: 1225600522
profile: clock
seconds: 4.459911309
conditions:
  drift: 0ppm
  tableCapacity: 4096
  retainedBytes: 0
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
  - {rule: daily, keys: 3, perNode: 20}
faults:
  - {at: 89.256209ms, for: 3.3706551s, pause: leader}
  - {at: 1.206570663s, for: 500.840284ms, wipeDisk: leader}
  - {at: 789.999819ms, for: 1.320420555s, leave: 1}
