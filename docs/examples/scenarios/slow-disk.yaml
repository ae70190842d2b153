# How much slower do calls get if every disk takes 100 ms longer to sync?
# Each call under the quota waits for the disks. Most calls under the rate do not.
nodes: 3
seconds: 10
rules:
  - {name: search, rate: 10/s}
  - {name: api, quota: 10000/month}
load:
  - {rule: search, keys: 2, perSecond: 40}  # twice what the limit allows
  - {rule: api, keys: 10, perSecond: 20}
faults:
  - {at: 1s, for: 8s, slowDisk: 100ms}
expect: {failed: 0, overLimit: 0, wronglyBilled: 0, longestWait: 1s}
