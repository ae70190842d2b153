seed: 52
profile: clients
nodes: 5
seconds: 5.99393705
conditions:
  rho: 20000ppm
  drift: 0ppm
  syncTime: 24.129772ms
  tableCapacity: 4096
  grace: 500ms
  bucketsPerRange: 16
  tinyBatches: true
  logsInFiles: true
  clients: 4
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
rules:
  - name: cold
    rate: 2/min
    burst: 4
    lend: true
  - name: fast
    rate: 50/s
load:
  - {rule: cold, keys: 1500, perNode: 80}
  - {rule: fast, perNode: 25, overDemand: true}
faults:
  - {at: 1.035720692s, for: 6.372924ms, powerLoss: {ownerOfLoad: 1}, tornWrite: 2}
  - {at: 2.768215627s, for: 71.743981ms, killWhileDraining: 4}
  - {at: 2.844807618s, for: 2.149129432s, powerLoss: {ownerOfLoad: 0}, tornWrite: 2}
  - {at: 3.783437914s, for: 93.282679ms, killWhileDraining: 3}
