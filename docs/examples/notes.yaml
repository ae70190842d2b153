# The rules for the commands of docs/notes.md.
rules:
  - name: api
    rate: {tokens: 5, per: 1s}
    burst: 10
  - name: reports
    rate: {tokens: 2, per: 1m}
  - name: partner
    rate: {tokens: 10, per: 1s}
    burst: 10
  - name: renderer
    concurrency: 20
  - name: total
    rate: {tokens: 100, per: 1s}
  - name: render
    concurrency: 4
    weights: {alice: 2}
  # A token is a byte: a megabyte a second for each key.
  - name: bandwidth
    rate: {tokens: 1000000, per: 1s}
    burst: 100000
