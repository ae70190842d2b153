rules:
  - name: api
    rate: {tokens: 5, per: 1s}
    burst: 10
  - name: address
    rate: {tokens: 100, per: 1s}
    burst: 200
  - name: reports
    rate: {tokens: 2, per: 1m}
