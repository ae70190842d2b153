seed: 4567
profile: clients
seconds: 4.010333473
conditions:
  drift: 0ppm
  syncTime: 24.867847ms
  tableCapacity: 4096
  retainedBytes: 0
  tinyBatches: true
  clients: 20
  wallSkew: 1h
rules:
  - name: spiky
    rate: 500/s
    burst: 60
  - name: spike
    rate: 2000/s
    burst: 100
  - name: long
    rate: 50/s
    burst: 500
load:
  - {rule: spiky, perNode: 0, pattern: {bursts: {every: 400ms, of: 30}}}
  - {rule: spike, perNode: 0, pattern: {bursts: {every: 300ms, of: 40}}}
  - {rule: spike, perNode: 20}
  - {rule: long, perNode: 0, pattern: {bursts: {every: 3s, of: 100}}}
faults:
  - {at: 689.22551ms, for: 206.051366ms, storm: 27.9%}
  - {at: 1.058979956s, for: 1.951353517s, storm: 48.8%}
  - {at: 1.761971841s, for: 215.557884ms, oneWayPartition: {ownerOfLoad: 1}, to: 3}
  - {at: 2.267210115s, changeRule: spiky, burst: 71.5%, on: {ownerOfLoad: 0}}
