seed: 100
profile: takeovers
nodes: 5
seconds: 5.447105701
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  tinyBatches: true
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  minimumSlack: 5s
  leapingWallClocks: [1, 2]
rules:
  - name: crowd
    rate: 1/s
    burst: 5
  - name: fast
    rate: 50/s
load:
  - {rule: crowd, keys: 1500, cost: {from: 1, to: 5}, perNode: 100}
faults:
  - {at: 1.73478707s, for: 54.154193ms, killWhileDraining: 5}
  - {at: 4.447105701s, noticedMonotonicJump: 3.87560209s, on: 2}
