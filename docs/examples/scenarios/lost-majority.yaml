# What happens if two of three nodes are down for longer than the 10 s for which a client repeats a call?
# Calls under the quota fail, and must not be billed. The rate goes over its limit instead, as its rule asks.
nodes: 3
seconds: 19
rules:
  - {name: search, rate: 10/s, onIsolation: allow}
  - {name: api, quota: 10000/month}
load:
  - {rule: search, keys: 2, perSecond: 40}  # twice what the limit allows
  - {rule: api, keys: 10, perSecond: 20}
faults:
  - {at: 2s, for: 16s, crash: [1, 2]}
expect: {failed: 15%, wronglyBilled: 0, longestWait: 11s}
