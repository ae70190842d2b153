# What do callers notice if the leader is cut off from the other nodes, while they can still reach it?
# The others elect a new leader. Calls that the old one could not finish are repeated, and must be billed once.
nodes: 3
seconds: 15
rules:
  - {name: search, rate: 10/s}
  - {name: api, quota: 10000/month}
load:
  - {rule: search, keys: 2, perSecond: 40}  # twice what the limit allows
  - {rule: api, keys: 10, perSecond: 20}
faults:
  - {at: 2s, for: 12s, partition: leader}
expect: {failed: 0, overLimit: 0, wronglyBilled: 0, longestWait: 5s}
