seed: 1
profile: clock
seconds: 6
conditions:
  tableCapacity: 4096
  boundsPerRange: 16
  wallStart: 1801439994.127942667s
  quotas: true
rules:
  - name: fast
    rate: 20/s
  - name: daily
    rate: 100/day
    lend: true
load:
  - {rule: fast, perNode: 1}
  - {rule: daily, keys: 3, perNode: 1}
faults:
  - {at: 0s, for: 6s, delay: 44ms, on: 2}
  - {at: 334ms, majorityClockJump: 2s, on: 1}
  - {at: 845ms, majorityClockJump: 2s, on: 1}
  - {at: 1.295s, majorityClockJump: 2s, on: 1}
  - {at: 1.516s, majorityClockJump: 2s, on: 1}
  - {at: 1.965s, majorityClockJump: 2s, on: 1}
  - {at: 2.33s, majorityClockJump: 2s, on: 1}
  - {at: 2.826s, majorityClockJump: 2s, on: 1}
  - {at: 3.294s, majorityClockJump: 2s, on: 1}
  - {at: 3.615s, majorityClockJump: 2s, on: 1}
  - {at: 4.02s, majorityClockJump: 2s, on: 1}
  - {at: 4.466s, majorityClockJump: 2s, on: 1}
  - {at: 4.797s, majorityClockJump: 2s, on: 1}
  - {at: 5.153s, majorityClockJump: 2s, on: 1}
