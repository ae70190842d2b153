seed: 76
profile: raft
seconds: 6
conditions:
  tableCapacity: 4096
  tinyBatches: true
  logsInFiles: true
  gatheringsPerSecond: 20
  readsPerSecond: 10
  audit: true
  wallSkew: 1h
  compactAfterEntries: 40
  lost: [2]
  leapingWallClocks: [2]
rules:
  - name: fast
    rate: 20/s
  - name: daily
    rate: 100/day
    lend: true
load:
  - {rule: fast, perNode: 12, overDemand: true}
  - {rule: daily, keys: 3, perNode: 6}
faults:
  - {at: 344.782761ms, for: 103.587568ms, partition: [2, 3]}
  - {at: 479.682615ms, for: 242.200214ms, slowDisk: 233.418423ms, on: 3}
  - {at: 527.74983ms, changeRule: fast, on: 1}
  - {at: 621.50203ms, for: 173.88325ms, storm: 44.7%}
  - {at: 711.535921ms, for: 148.679014ms, storm: 42.4%}
  - {at: 779.036867ms, for: 256.452231ms, slowDisk: 252.805162ms, on: 3}
  - {at: 842.503925ms, for: 167.674678ms, storm: 25.2%}
  - {at: 913.60696ms, changeRule: fast, reserveForCritical: 55%}
  - {at: 923.71258ms, for: 330.950617ms, slowDisk: 126.630033ms, on: 3}
  - {at: 990.014571ms, for: 54.356581ms, failedSync: leader}
  - {at: 1.04715966s, for: 189.226284ms, partition: [3]}
  - {at: 1.097799595s, for: 127.747212ms, partition: [1, 3]}
  - {at: 1.209776151s, for: 165.101841ms, partition: [3]}
  - {at: 1.338413603s, for: 369.394377ms, partition: [2, 3]}
  - {at: 1.488309064s, for: 91.47885ms, storm: 34.3%}
  - {at: 1.625442473s, for: 444.473311ms, delay: 166.137297ms, on: 1}
  - {at: 1.736332093s, for: 57.978194ms, storm: 41%}
  - {at: 1.835723204s, for: 120.860041ms, sendDelay: 153.94948ms, on: 2}
  - {at: 1.965441168s, changeRule: fast, rate: 66.1%, on: {ownerOfLoad: 0}}
  - {at: 2.072773953s, for: 76.580179ms, sendDelay: 362.253583ms, on: 3}
  - {at: 2.216380933s, changeRule: fast, burst: 26.8%, rate: 82.1%, reserveForCritical: 4%, firstKeyOnly: true, on: {ownerOfLoad: 0}}
  - {at: 2.235596161s, for: 125.103004ms, sendDelay: 182.858659ms, on: 2}
  - {at: 2.339072168s, for: 66.979117ms, storm: 37.8%}
  - {at: 2.414487833s, for: 162.314584ms, storm: 23.2%}
  - {at: 2.417046241s, changeRule: fast, burst: 242.9%, rate: 86.7%, toggleExact: true, reserveForCritical: 49%, on: 1}
  - {at: 2.417715577s, changeRule: fast, toggleExact: true, reserveForCritical: 32%, wait: 172.670583ms, on: 1}
  - {at: 2.418650523s, changeRule: fast, burst: 32.8%, toggleExact: true, on: 1}
  - {at: 2.419515074s, changeRule: fast, burst: 64%, wait: 0s, on: 1}
  - {at: 2.420089542s, changeRule: fast, burst: 195.2%, rate: 160%, on: 1}
  - {at: 2.421082114s, changeRule: fast, burst: 216.6%, rate: 80.5%, on: 1}
  - {at: 2.422048659s, changeRule: fast, burst: 156.1%, rate: 117.9%, on: 1}
  - {at: 2.422357788s, changeRule: fast, burst: 35.2%, rate: 96.3%, toggleExact: true, wait: 0s, on: 1}
  - {at: 2.423269382s, changeRule: fast, burst: 174.8%, wait: 0s, on: 1}
  - {at: 2.423704398s, changeRule: fast, burst: 90%, toggleExact: true, on: 1}
  - {at: 2.424305615s, changeRule: fast, burst: 68%, rate: 268.6%, on: 1}
  - {at: 2.42479223s, changeRule: fast, burst: 99.8%, on: 1}
  - {at: 2.425567372s, changeRule: fast, burst: 111.4%, rate: 280.1%, on: 1}
  - {at: 2.425646933s, changeRule: fast, burst: 174.9%, toggleExact: true, on: 1}
  - {at: 2.426523708s, changeRule: fast, burst: 174.3%, wait: 336.391533ms, on: 1}
  - {at: 2.427043728s, changeRule: fast, on: 1}
  - {at: 2.461660358s, for: 76.260687ms, failedSync: 2}
  - {at: 2.500696251s, for: 329.437476ms, slowDisk: 247.163644ms, on: 3}
  - {at: 2.572817622s, changeRule: fast, burst: 268.7%, wait: 0s, on: 2}
  - {at: 2.654343789s, for: 347.725136ms, slowDisk: 147.195514ms, on: 3}
  - {at: 2.767184068s, for: 412.187447ms, partition: [2, 3]}
  - {at: 2.91294085s, for: 323.864882ms, sendDelay: 498.922018ms, on: {ownerOfLoad: 0}}
  - {at: 2.96008657s, for: 371.155373ms, delay: 179.031488ms, on: 3}
  - {at: 2.993484105s, changeRule: fast, burst: 77.9%, rate: 63.7%, reserveForCritical: 11%, on: 2}
  - {at: 3.058702149s, changeRule: fast, rate: 377.2%, on: 1}
  - {at: 3.18745865s, for: 129.965319ms, storm: 49.1%}
  - {at: 3.230953455s, for: 222.01048ms, storm: 8.5%}
  - {at: 3.285083888s, for: 117.253827ms, slowDisk: 111.126686ms, on: 1}
  - {at: 3.320410356s, changeRule: fast, burst: 102.8%, rate: 261.9%, on: {ownerOfLoad: 1}}
  - {at: 3.325082205s, for: 165.505616ms, slowDisk: 78.794611ms, on: 1}
  - {at: 3.460609488s, for: 314.071049ms, partition: [2, 3]}
  - {at: 3.601354021s, for: 136.97367ms, slowDisk: 118.760307ms, on: 3}
  - {at: 3.698587153s, for: 285.760734ms, slowDisk: 176.404091ms, on: 3}
  - {at: 3.738582705s, for: 52.905856ms, storm: 31.6%}
  - {at: 3.86687893s, for: 120.818994ms, slowDisk: 91.956115ms, on: leader}
  - {at: 3.883459374s, for: 291.499072ms, storm: 12.4%}
  - {at: 4.010661857s, for: 20.872236ms, sendDelay: 458.636721ms, on: 1}
  - {at: 4.110788664s, for: 285.666038ms, storm: 18.4%}
  - {at: 4.258337145s, for: 464.689452ms, partition: [2, 3]}
  - {at: 4.293688479s, for: 318.492942ms, delay: 32.154019ms, on: {ownerOfLoad: 1}}
  - {at: 4.443269542s, changeRule: fast, burst: 112.4%, rate: 67.7%, firstKeyOnly: true, on: 2}
  - {at: 4.487384571s, changeRule: fast, burst: 244.8%, rate: 36%, wait: 0s, firstKeyOnly: true}
  - {at: 4.599797102s, for: 216.806494ms, sendDelay: 215.996335ms, on: leader}
  - {at: 4.723152981s, for: 34.978907ms, failedSync: 3}
  - {at: 4.780824278s, changeRule: fast, burst: 154.3%, rate: 41.8%, firstKeyOnly: true}
  - {at: 4.823443721s, for: 78.214473ms, partition: [2]}
  - {at: 4.848431025s, for: 70.247911ms, failedSync: 2}
  - {at: 4.965395738s, for: 324.651468ms, slowDisk: 183.775236ms, on: {ownerOfLoad: 0}}
  - {at: 5.072435331s, changeRule: fast, burst: 134.6%, rate: 48.3%, firstKeyOnly: true, on: 3}
  - {at: 5.080868869s, for: 48.878352ms, sendDelay: 422.641829ms, on: 1}
  - {at: 5.15158955s, changeRule: fast, burst: 61.3%, rate: 320.2%, firstKeyOnly: true, on: 3}
  - {at: 5.174419993s, for: 106.052041ms, storm: 41.6%}
  - {at: 5.298151127s, for: 201.023072ms, delay: 196.948621ms, on: 1}
  - {at: 2.002379441s, for: 1.973104291s, staggeredStop: all, reboot: true}
