# What do callers notice if the leader stands still, as in a paused virtual machine?
# They wait for it until their attempt times out, and then ask another node. When it wakes up, it finds their old
# calls, which must not be billed again.
nodes: 3
seconds: 15
rules:
  - {name: search, rate: 10/s}
  - {name: api, quota: 10000/month}
load:
  - {rule: search, keys: 2, perSecond: 40}  # twice what the limit allows
  - {rule: api, keys: 10, perSecond: 20}
faults:
  - {at: 2s, for: 12s, pause: leader}
expect: {failed: 0, overLimit: 0, wronglyBilled: 0, longestWait: 5s}
