seed: 960050
profile: clients
seconds: 6
conditions:
  loss: 5.8%
  duplicates: 3.1%
  late: 1.3%
  rho: 20000ppm
  drift: 10000ppm
  tableCapacity: 4096
  grace: 500ms
  retainedBytes: 0
  clients: 100
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  compactAfterEntries: 40
  leapingWallClocks: [3]
rules:
  - name: daily
    rate: 100/day
    lend: true
  - name: hourly
    rate: 60/hour
    burst: 30
    lend: true
  - name: yearly
    rate: 5/365d
    lend: true
  - name: minute
    rate: 60/min
    burst: 30
load:
  - {rule: daily, keys: 3, perNode: 20}
  - {rule: hourly, keys: 3, perNode: 10}
  - {rule: yearly, perNode: 2}
  - {rule: minute, perNode: 6}
faults:
  - {at: 18.209266ms, for: 122.101701ms, killWhileDraining: 1}
  - {at: 641.090787ms, for: 1.09223739s, storm: 27.9%}
  - {at: 1.789446246s, for: 1.401940521s, storm: 13.5%}
  - {at: 2.039094854s, for: 2.939051781s, pause: {ownerOfLoad: 0}}
  - {at: 2.352277717s, for: 580.299543ms, storm: 38.3%}
  - {at: 3.225909139s, changeRule: daily, rate: 111.8%, wait: 0s, on: 1}
  - {at: 3.226501039s, changeRule: daily, burst: 229.4%, on: 1}
  - {at: 3.226966564s, changeRule: daily, burst: 145.2%, rate: 379.9%, on: 1}
  - {at: 3.227544853s, changeRule: daily, burst: 296.5%, wait: 370.10138ms, on: 1}
  - {at: 3.228331126s, changeRule: daily, rate: 381.4%, on: 1}
  - {at: 3.228589479s, changeRule: daily, burst: 129.1%, rate: 74.8%, toggleExact: true, on: 1}
  - {at: 3.229514313s, changeRule: daily, rate: 30.7%, toggleExact: true, on: 1}
  - {at: 4.099076723s, for: 1.635685057s, storm: 42.2%}
  - {at: 5.108302473s, for: 2.354250297s, cutFromLog: 2}
