seed: 704
profile: lossy
seconds: 6
conditions:
  loss: 3.7%
  duplicates: 0.9%
  late: 0.5%
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 500ms
  retainedBytes: 0
  gatheringsPerSecond: 20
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
  - {at: 128.256975ms, for: 1.93751987s, delay: 192.299938ms, on: 3}
  - {at: 410.901001ms, for: 518.250934ms, delay: 186.779061ms, on: {ownerOfLoad: 8}}
  - {at: 1.296748096s, for: 1.503613265s, delay: 34.070144ms, on: 1}
  - {at: 2.163194637s, for: 1.412253272s, delay: 146.539206ms, on: {ownerOfLoad: 4}}
  - {at: 2.679658888s, for: 1.958524955s, delay: 192.323383ms, on: 2}
  - {at: 2.806548073s, for: 2.925725718s, delay: 168.338193ms, on: 3}
  - {at: 3.163880021s, for: 1.842068031s, delay: 31.48592ms, on: {ownerOfLoad: 1}}
  - {at: 3.730257174s, for: 717.420189ms, delay: 151.879642ms, on: 1}
  - {at: 3.834193804s, for: 2.742424216s, delay: 19.213436ms, on: leader}
  - {at: 4.553054799s, for: 1.296355435s, delay: 141.322331ms, on: 1}
