seed: 980063
profile: clients
nodes: 5
seconds: 5.269272736
conditions:
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  clients: 100
  gatheringsPerSecond: 20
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
  - {rule: spike, perNode: 20}
faults:
  - {at: 3.261912737s, for: 884.319466ms, crashClients: 7}
  - {at: 4.269133197s, changeRule: spiky, rate: 355%, toggleExact: true, firstKeyOnly: true, on: {ownerOfLoad: 0}}
  - {at: 4.269272736s, changeRule: spiky, burst: 232.4%, reserveForCritical: 17%, on: {ownerOfLoad: 0}}
