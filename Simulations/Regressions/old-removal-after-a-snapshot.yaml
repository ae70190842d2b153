seed: 1225500021
profile: all
nodes: 5
seconds: 4.014298157
conditions:
  duplicates: 4.8%
  late: 0.6%
  tableCapacity: 4096
  bucketsPerRange: 16
  retainedBytes: 0
  logsInFiles: true
  wallSkew: 1h
  compactAfterEntries: 40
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
  - {rule: hot, perNode: 40, overDemand: true}
  - {rule: exact, perNode: 8}
  - {rule: open, perNode: 3}
faults:
  - {at: 583.874499ms, for: 1.551513462s, pause: 5}
  - {at: 1.811322093s, for: 1.202976064s, storm: 44%}
  - {at: 1.906654617s, for: 404.698526ms, leave: 1, withNext: 3}
  - {at: 45.108426ms, for: 91.671024ms, changeAddress: 5}
  - {at: 560.652607ms, for: 950.824977ms, leave: 5}
