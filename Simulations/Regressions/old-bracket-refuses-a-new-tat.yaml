seed: 1225700108
profile: clock
nodes: 5
seconds: 6
conditions:
  loss: 4.3%
  duplicates: 4.2%
  late: 4.8%
  tableCapacity: 4096
  grace: 500ms
  gatheringsPerSecond: 20
  readsPerSecond: 10
  wallSkew: 1h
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
  - {rule: open, perNode: 3}
faults:
  - {at: 15.548678ms, for: 3.121855256s, cutFromLog: 5}
  - {at: 818.017799ms, for: 832.220671ms, cutFromLog: leader}
  - {at: 1.367138619s, for: 1.670632959s, suspend: leader}
  - {at: 1.706266646s, for: 1.857842664s, delay: 6.907171ms, on: {ownerOfLoad: 3}}
  - {at: 2.140589229s, for: 320.684754ms, suspend: 5}
  - {at: 2.234667328s, for: 839.91087ms, delay: 118.882275ms, on: 2}
  - {at: 2.36804526s, for: 605.522274ms, sendDelay: 212.098243ms, on: 1}
  - {at: 3.068869118s, for: 3.801952439s, suspend: leader}
  - {at: 3.956588723s, for: 1.538880387s, suspend: 1}
  - {at: 4.976016591s, for: 1.23179729s, delay: 100.748552ms, on: {ownerOfLoad: 4}}
