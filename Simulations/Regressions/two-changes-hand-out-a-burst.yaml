seed: 1308
profile: takeovers
seconds: 6
conditions:
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 0s
  retainedBytes: 0
  wallSkew: 1h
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
  - {at: 315.82653ms, changeRule: swing, burst: 38.1%, on: 1}
  - {at: 411.787591ms, changeRule: swing, burst: 221.8%, on: 2}
  - {at: 532.023997ms, changeRule: swing, burst: 71.6%, on: 3}
  - {at: 630.688513ms, changeRule: swing, burst: 252.2%, on: 2}
  - {at: 729.232947ms, changeRule: swing, burst: 48.4%, on: 2}
  - {at: 870.368392ms, changeRule: swing, burst: 297.8%, on: 3}
  - {at: 1.72533758s, changeRule: swing, burst: 262.3%, on: 3}
  - {at: 1.749638158s, changeRule: swing, burst: 181.3%, on: 2}
  - {at: 1.845574856s, changeRule: swing, burst: 294.8%, on: 3}
  - {at: 1.94290599s, changeRule: swing, burst: 263.8%, on: 2}
  - {at: 1.998586567s, changeRule: swing, burst: 179.7%, on: 2}
  - {at: 2.112093893s, changeRule: swing, burst: 77.5%, on: 3}
  - {at: 2.253265433s, changeRule: swing, burst: 254.8%, on: 1}
  - {at: 2.367229523s, changeRule: swing, burst: 213.4%, on: 2}
  - {at: 2.484573139s, changeRule: swing, burst: 70.7%, on: 3}
  - {at: 2.587571038s, changeRule: swing, burst: 182.5%, on: 3}
  - {at: 4.622763943s, for: 378.637168ms, cutFromLog: 3}
  - {at: 4.663479667s, noticedMonotonicJump: 1.041265859s, on: 3}
  - {at: 5.010218054s, changeRule: swing, burst: 159.8%, on: 2}
  - {at: 5.053438505s, changeRule: swing, burst: 243.8%, on: 1}
  - {at: 5.198136351s, for: 131.163824ms, cutFromLog: 1}
  - {at: 5.27846315s, noticedMonotonicJump: 94.729109ms, on: 1}
