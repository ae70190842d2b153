seed: 1110219
profile: beyond
nodes: 5
seconds: 5.846169173
conditions:
  drift: 0ppm
  tableCapacity: 4096
  audit: true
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
faults:
  - {at: 2.192321012s, for: 2.653848161s, pause: 2}
  - {at: 3.399427474s, monotonicJump: -176.49414ms, on: {ownerOfLoad: 5}}
  - {at: 1.101797519s, for: 1.104690394s, staggeredStop: all, reboot: true}
