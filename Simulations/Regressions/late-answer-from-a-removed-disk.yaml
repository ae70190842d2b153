seed: 8100011
profile: lossy
seconds: 5.346327137
conditions:
  drift: 0ppm
  tableCapacity: 4096
  boundsPerRange: 16
  slotsPerSecond: 10
  wallSkew: 1h
rules:
  - name: hot
    rate: 200/s
    reserveForCritical: 20%
  - name: warm
    rate: 100/s
    burst: 50
load:
  - {rule: hot, perNode: 90, critical: 10%, overDemand: true}
faults:
  - {at: 641.655502ms, for: 621.079521ms, storm: 13.7%}
  - {at: 1.373413007s, for: 2.651792904s, delay: 62.482046ms, on: leader}
  - {at: 3.04045015s, for: 1.305876987s, leave: 2}
  - {at: 2.558523185s, for: 431.453229ms, leave: leader}
  - {at: 2.250251052s, for: 1.440300873s, leave: 2}
