/*
 * Slack: what an owner may hand out without asking the log, and where the next owner starts.
 *
 * Invariant: in every window of time, the bucket admits at most its burst and what flows in meanwhile. A single ideal
 * bucket counts along with real time, and never overflows. It is the promise of docs/internals/proof.md, for the two inequalities
 * under "Spans are disjoint"; docs/internals/design.md, section 3.
 *
 * One token takes one unit of time. A tenure that has lost its range never learns of it here, which is the worst case.
 * Real time is what the fastest permitted clock counts, so other clocks miss a tick now and then.
 */

#define TENURES 3
#define TAU     3      /* the burst */
#define SLACK   1
#define HORIZON 1
#define GRACE   1
#define DRIFT   1      /* the ticks that a clock may miss within HORIZON + GRACE */
#define MARGIN  DRIFT
#define START   4      /* so that 0 means "never" */
#define END     9

#define max(a, b) (a > b -> a : b)
#define min(a, b) (a < b -> a : b)

/* A tenure, with what its own replica has applied. For the newest one, that is what the log says. */
typedef Tenure {
    byte axis;
    byte tat;          /* 0 if there is no record of the bucket */
    byte missed;       /* the ticks that its clock has missed since its last cover */
    byte stamp;
    byte floor;
    byte horizon;
    byte bound
}
Tenure tenure[TENURES + 1];
byte epoch;            /* the newest tenure */
byte now = START;
byte ideal;            /* the tat of the ideal bucket */

#define log tenure[epoch]

/* Where a bucket without a record starts: behind all that earlier tenures may hand out, now or later. */
#ifndef NO_GUARD_START_SLACK
#define uncovered(e) (tenure[e].floor + SLACK)
#else
#define uncovered(e) (tenure[e].floor)
#endif
#ifndef NO_GUARD_MARGIN
#define start(e) (max(tenure[e].bound, uncovered(e)) + MARGIN)
#else
#define start(e) max(tenure[e].bound, uncovered(e))
#endif

/* A new tenure. Its axis begins at or before that of the last one, and not before the last stamp: see axis.pml. */
inline assign(reading) {
    tenure[epoch + 1].axis = reading;
    tenure[epoch + 1].stamp = log.stamp;
    tenure[epoch + 1].bound = log.bound;
    tenure[epoch + 1].horizon = log.horizon;
#ifndef NO_GUARD_FLOOR
    tenure[epoch + 1].floor = max(log.floor, log.horizon);
#else
    tenure[epoch + 1].floor = log.floor;
#endif
    epoch++;
    printf("%d: tenure %d begins, axis %d\n", now, epoch, log.axis)
}

/* A cover of the newest tenure reaches the log. Earlier ones would be ignored. */
inline cover(newBound) {
    log.stamp = log.axis;
    log.horizon = max(log.horizon, log.axis + HORIZON);
    log.bound = max(log.bound, newBound);
    log.missed = 0;
    printf("%d: tenure %d is covered, horizon %d, bound %d\n", now, epoch, log.horizon, log.bound)
}

/* The log forgets a bound that nobody can reach any more. */
#ifndef NO_GUARD_PASSED_BOUND
#define isPassed (log.bound + MARGIN <= log.stamp)
#else
#define isPassed (log.bound <= log.stamp)
#endif

inline dropBound() {
    log.bound = 0;
    printf("%d: the log drops the bound\n", now)
}

/* The two inequalities. */
#ifndef NO_GUARD_BURST
#define allowedEnd(e) (tenure[e].axis + TAU)
#else
#define allowedEnd(e) 255
#endif
#ifndef NO_GUARD_HORIZON
#define covered(e) min(tenure[e].axis, tenure[e].horizon)
#else
#define covered(e) tenure[e].axis
#endif
#define coveredEnd(e) max(tenure[e].bound, covered(e) + SLACK)

#ifndef NO_GUARD_GRACE
#define isInTime(e) (tenure[e].axis <= tenure[e].horizon + GRACE)
#else
#define isInTime(e) true
#endif

#define tat(e) (tenure[e].tat != 0 -> tenure[e].tat : start(e))
#ifndef NO_GUARD_EXPIRY
#define next(e) max(tat(e), tenure[e].axis)
#else
#define next(e) tat(e)
#endif

#define mayAdmit(e) (e <= epoch && isInTime(e) && next(e) < allowedEnd(e) && next(e) < coveredEnd(e))

inline admit(e) {
    tenure[e].tat = next(e) + 1;
    ideal = max(ideal, now) + 1;
    printf("%d: tenure %d admits a request, axis %d, tat %d\n", now, e, tenure[e].axis, tenure[e].tat);
    assert(ideal <= now + TAU)
}

/* The process distrusts its clock, and ends its tenure. Then a snapshot shows the same epoch again, which must not begin
 * a second time. */
inline resume() {
#ifndef NO_GUARD_ENDED_EPOCH
    skip
#else
    log.tat = 0;
    printf("%d: tenure %d begins again\n", now, epoch)
#endif
}

/* Time passes. One clock may miss the tick: a few times before its tenure's grace is over, and then without limit. */
#define mayMiss(e) (e <= epoch && (tenure[e].missed < DRIFT || tenure[e].axis > tenure[e].horizon + GRACE))

inline tick(slow) {
    now++;
    tenure[1].axis = tenure[1].axis + (slow != 1 && epoch >= 1 -> 1 : 0);
    tenure[2].axis = tenure[2].axis + (slow != 2 && epoch >= 2 -> 1 : 0);
    tenure[3].axis = tenure[3].axis + (slow != 3 && epoch >= 3 -> 1 : 0);
    tenure[slow].missed = min(tenure[slow].missed + 1, DRIFT);
    tenure[0].missed = 0
}

init {
    d_step { log.axis = START; log.stamp = START; assign(START) }
    do
    :: d_step { epoch < TENURES -> assign(log.axis) }
    :: d_step { epoch < TENURES -> assign(log.stamp) }
    :: d_step { cover(0) }
    :: d_step { cover(log.axis + TAU + 1) }
    :: d_step { log.bound != 0 && isPassed -> dropBound() }
    :: d_step { mayAdmit(1) -> admit(1) }
    :: d_step { mayAdmit(2) -> admit(2) }
    :: d_step { mayAdmit(3) -> admit(3) }
    :: d_step { log.tat != 0 -> resume() }
    :: d_step { now < END -> tick(0) }
    :: d_step { now < END && mayMiss(1) -> tick(1) }
    :: d_step { now < END && mayMiss(2) -> tick(2) }
    :: d_step { now < END && mayMiss(3) -> tick(3) }
    :: now == END -> break
    od
}

/* Where the guards are in the code:
 *
 *   BURST            `Tenure.allowedEnd`
 *   ENDED_EPOCH      `Owner.restored` compares with `lastEpochs`
 *   EXPIRY           `Tenure.admit` starts no span before the axis
 *   FLOOR            `RangeState.assign` raises the floor to the horizon
 *   GRACE            `Tenure.coveredEnd` gives nothing after the horizon and the grace
 *   HORIZON          `Tenure.coveredEnd` adds the slack to the horizon at most
 *   MARGIN           `Tenure.start` adds the margin
 *   PASSED_BOUND     `RangeState.cover` keeps a bound until the stamp is one margin beyond it
 *   START_SLACK      `Tenure.start` adds the slack to the floor
 *
 * PASSED_BOUND: a zombie with a slow clock may not have reached a bound that the stamp has, and still hands out the
 * rest. If the log dropped the bound then, the new owner would add no margin to it.
 */
