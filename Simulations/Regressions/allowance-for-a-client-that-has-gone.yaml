seed: 1100144
profile: clients
seconds: 6
conditions:
  drift: 0ppm
  tableCapacity: 4096
  clients: 4
  wallStart: 1801439998.4159024s
  quotas: true
  lost: [2]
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
faults:
  - {at: 162.979438ms, for: 1.063755908s, crashClients: 3}
  - {at: 2.361194258s, for: 1.278104868s, pauseClients: 3}
  - {at: 2.415540582s, for: 519.701004ms, pause: leader}
