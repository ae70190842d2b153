seed: 1356
profile: takeovers
seconds: 2.562475152
conditions:
  loss: 3.7%
  duplicates: 7.9%
  late: 4.4%
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 500ms
  bucketsPerRange: 16
  retainedBytes: 0
  wallSkew: 1h
  boundsPerCommand: 8
rules:
  - name: swing
    rate: 5/s
    burst: 20
  - name: stream
    rate: 400/s
    burst: 200
load:
  - {rule: swing, keys: 2, perNode: 100}
  - {rule: stream, keys: 3, perNode: 60}
faults:
  - {at: 1.131805769s, changeRule: swing, burst: 94%, on: 3}
  - {at: 1.253326672s, changeRule: swing, burst: 216.8%, on: 1}
  - {at: 1.554011948s, changeRule: swing, burst: 260.8%, on: 2}
  - {at: 1.562475152s, changeRule: swing, burst: 138.6%, on: 3}
