rules:
  - name: partner
    rate: {tokens: 10, per: 1s}
    burst: 10
  - name: renderer
    concurrency: 20
