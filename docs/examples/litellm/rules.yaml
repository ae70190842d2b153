rules:
  - name: teams                    # the budget and the bill, in tokens
    quota: 100000/month
    plans:
      pro: {quota: 10000000/month, overage: 100000000}
    journal: month
  - name: keys                     # requests of one API key
    rate: 600/min
    plans:
      trial: {rate: 2/min}
  - name: models                   # tokens of one model, for all teams together
    rate: 1000000/min
    plans:
      scarce: {rate: 5000/min}
