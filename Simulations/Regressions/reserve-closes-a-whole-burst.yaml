seed: 40047
profile: all
seconds: 5.363208424
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  logsInFiles: true
  audit: true
  wallStart: 1801439994.73975601s
  quotas: true
  leapingWallClocks: [1]
rules:
  - name: fast
    rate: 50/s
  - name: hot
    rate: 100/s
    burst: 40
  - name: tiny
    rate: 200/s
    burst: 2
  - name: slow
    rate: 10/s
    burst: 50
  - name: one
    rate: 1/s
  - name: whole
    rate: 20/s
  - name: daily
    rate: 1000/day
    lend: true
  - name: exact
    rate: 20/s
    exact: true
  - name: delayed
    rate: 30/s
    burst: 10
    onLimit: {delay: 300ms}
  - name: hoard
    rate: 50/s
    burst: 500
  - name: cold
    rate: 5/s
  - name: open
    rate: 20/s
    onIsolation: allow
load:
  - {rule: whole, cost: 20, perNode: 2}
faults:
  - {at: 4.363208424s, changeRule: whole, reserveForCritical: 26%, on: 2}
