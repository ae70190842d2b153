seed: 1
profile: disk
seconds: 3
conditions:
  drift: 0ppm
  syncTime: 2ms
  tableCapacity: 4096
  retainedBytes: 0
  logsInFiles: true
rules:
  - name: exact
    rate: 20/s
    exact: true
load:
  - {rule: exact, perNode: 8}
faults:
  - {at: 500ms, for: 100ms, failedSync: nextWriter}
  - {at: 1.8s, for: 100ms, staggeredPowerLoss: all}
