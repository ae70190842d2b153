seed: 960243
profile: disk
seconds: 5.986565337
conditions:
  drift: 0ppm
  tableCapacity: 4096
  tinyBatches: true
  logsInFiles: true
  readsPerSecond: 10
  wallStart: 1801439996.382475683s
  wallSkew: 1s
  quotas: true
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
  - {at: 711.66588ms, for: 1.950194564s, oldDisk: 1}
  - {at: 1.706429902s, bitRot: 2}
  - {at: 2.801887282s, for: 791.323607ms, staggeredStop: all, reboot: true}
  - {at: 4.986565337s, majorityClockJump: -132407714.261052082s, on: 3}
  - {at: 4.986565337s, distrustClock: 3}
