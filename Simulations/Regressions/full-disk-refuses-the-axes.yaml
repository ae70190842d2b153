seed: 950387
profile: disk
seconds: 6
conditions:
  drift: 0ppm
  syncTime: 30.9641ms
  tableCapacity: 4096
  boundsPerRange: 16
  retainedBytes: 0
  logsInFiles: true
  slotsPerSecond: 10
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  leapingWallClocks: [2]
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
  - {rule: fast, perNode: 20, overDemand: true}
  - {rule: hot, perNode: 40, overDemand: true}
  - {rule: tiny, perNode: 20}
  - {rule: slow, perNode: 4}
  - {rule: one, perNode: 1.5}
  - {rule: whole, cost: 20, perNode: 2}
  - {rule: daily, perNode: 5}
  - {rule: exact, perNode: 8}
  - {rule: delayed, perNode: 12}
  - {rule: hoard, perNode: 0, pattern: {bursts: {every: 4s, of: 100}}}
  - {rule: cold, keys: 200, perNode: 8}
faults:
  - {at: 4.600887618s, for: 1.59990506s, powerLoss: nextWriter}
  - {at: 4.828748754s, for: 80.152602ms, staggeredPowerLoss: all}
  - {at: 4.857761623s, for: 25.192898ms, crash: leader}
  - {at: 5.111558427s, for: 1.977172965s, fullDisk: 1}
  - {at: 628.501391ms, for: 2.879748672s, stop: 1}
  - {at: 2.529844837s, for: 1.660742833s, staggeredPowerLoss: all}
