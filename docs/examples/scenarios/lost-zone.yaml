# What do callers notice if a zone with two of five nodes is lost?
# The other three are a majority, and the clients go to them. So no call should fail.
nodes: 5
seconds: 15
zones: {a: [1, 2], b: [3, 4], c: [5]}
rules:
  - {name: search, rate: 10/s}
  - {name: api, quota: 10000/month}
load:
  - {rule: search, keys: 2, perSecond: 40}  # twice what the limit allows
  - {rule: api, keys: 10, perSecond: 20}
faults:
  - {at: 2s, for: 12s, crash: a}
expect: {failed: 0, overLimit: 0, wronglyBilled: 0, longestWait: 3s}
