seed: 1010213
profile: beyond
seconds: 1.329105017
conditions:
  rho: 20000ppm
  drift: 0ppm
  tableCapacity: 4096
  bucketsPerRange: 16
  boundsPerRange: 16
  retainedBytes: 0
  gatheringsPerSecond: 20
  slotsPerSecond: 10
  readsPerSecond: 10
  wallSkew: 1h
  minimumMissesOfSoleOwner: 4
  lost: [1]
  leapingWallClocks: [3]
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
  - {rule: spiky, perNode: 0, pattern: {bursts: {every: 400ms, of: 30}}, at: 2}
  - {rule: spike, perNode: 0, pattern: {bursts: {every: 300ms, of: 40}}, at: 2}
  - {rule: spike, perNode: 60, at: 2}
faults:
  - {at: 329.105017ms, monotonicJump: -162.164024ms, on: leader}
