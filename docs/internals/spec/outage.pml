/*
 * Outages: restarted nodes tell the log how far a range's axis has come while they were down.
 *
 * Invariant: the stamp never passes the axis of the newest tenure that has a cover or may get one, as if its owner had
 * kept running. So the next owner's axis does not jump ahead.
 * It is "Outages" of docs/internals/proof.md; docs/internals/design.md, section 4.
 *
 * An axis is real time less its lag. Clocks do not drift here: see axis.pml. A reading may reach the log at any time,
 * any number of times, or never. The wall clock of node 0 may gain during a reboot; that is a minority.
 */

#define NODES   3
#define TENURES 3
#define START   1
#define END     3
#define GAIN    2

#define max(a, b) (a > b -> a : b)
#define min(a, b) (a < b -> a : b)

/* What a node has stored for its next process: an epoch (0 for none), and the lag of its axis. */
byte savedEpoch[NODES];
byte savedLag[NODES];

/* What the log says about the range. */
byte epoch;
byte coveredEpoch;
byte since;            /* the first epoch whose readings count */
byte axisLag;
byte stamp = START;
byte estimate[NODES];  /* 0 for none */

byte now = START;
byte lag;              /* of the newest tenure */
byte anchorLag;        /* of the last tenure that was covered, which is all that other nodes know */
bool isReleased;

/* The bracket of the next owner, as tight as it can be: an epoch (0 for none), and the lag of its axis. */
byte bracketEpoch;
byte bracketLag;

#define axis (now - lag)
#define isCovered (coveredEpoch == epoch)

/* A new tenure. Its axis begins at or before that of the last one, and not before the stamp: see axis.pml. */
inline assign(reading) {
    lag = now - (reading);
    epoch++;
    isReleased = false;
    printf("%d: epoch %d begins at axis %d\n", now, epoch, axis)
}

inline cover() {
    if
    :: !isCovered ->
#ifndef NO_GUARD_NEW_ESTIMATES
        estimate[0] = 0;
        estimate[1] = 0;
        estimate[2] = 0;
#endif
        since = (bracketEpoch == 0 -> epoch : bracketEpoch);
        axisLag = (bracketEpoch == 0 -> 0 : lag - bracketLag)
    :: else
    fi;
    stamp = axis;
    anchorLag = lag;
    coveredEpoch = epoch;
    printf("%d: epoch %d is covered, stamp %d\n", now, epoch, stamp)
}

/* A tenure that ends without a cover has handed out nothing, so the axis before it goes on. */
inline release() {
    stamp = max(stamp, axis);
    lag = anchorLag;
    isReleased = true;
    printf("%d: epoch %d is released\n", now, epoch)
}

/* An epoch without a cover may have begun below the anchor. */
#ifndef NO_GUARD_BEGUN
#define named coveredEpoch
#else
#define named epoch
#endif

inline save(n) {
    savedEpoch[n] = named;
    savedLag[n] = anchorLag;
    printf("%d: node %d stores axis %d of epoch %d\n", now, n, now - anchorLag, named)
}

#ifndef NO_GUARD_OWN_EPOCH
#define counts(n) (savedEpoch[n] != 0 && savedEpoch[n] >= since)
#else
#define counts(n) (savedEpoch[n] != 0)
#endif

#ifndef NO_GUARD_AXIS_LAG
#define behind(n) (savedEpoch[n] == coveredEpoch -> 0 : axisLag)
#else
#define behind(n) 0
#endif

#define low(a, b) min(estimate[a], estimate[b])
#ifndef NO_GUARD_MAJORITY
#define agreed max(low(0, 1), max(low(0, 2), low(1, 2)))
#else
#define agreed max(estimate[0], max(estimate[1], estimate[2]))
#endif

/* A reading is certain only if the machine kept running, so that no wall clock was needed. */
#ifndef NO_GUARD_SAME_BOOT
#define isCertain(hasRebooted) (!hasRebooted)
#else
#define isCertain(hasRebooted) true
#endif

inline measure(n, hasRebooted, gain) {
    estimate[n] = max(now - savedLag[n] + gain - behind(n), 0);
#ifndef NO_GUARD_ENDS
    if
    :: !isCovered && (agreed > stamp || isCertain(hasRebooted) && estimate[n] > stamp) ->
        lag = anchorLag;
        isReleased = true
    :: else
    fi;
#endif
    stamp = max(stamp, agreed);
    stamp = max(stamp, (isCertain(hasRebooted) -> estimate[n] : 0));
    printf("%d: node %d has measured %d in epoch %d; stamp %d, axis %d\n", now, n, estimate[n], savedEpoch[n], stamp,
        axis);
    assert(stamp <= axis)
}

inline step(n) {
    if
    :: d_step { coveredEpoch != 0 -> save(n) }
    :: d_step { counts(n) -> measure(n, false, 0) }
    :: d_step { counts(n) -> measure(n, true, 0) }
    fi
}

init {
    d_step { assign(START) }
    do
    :: d_step { epoch < TENURES -> assign(stamp) }
    :: d_step { epoch < TENURES -> assign(axis) }
    :: d_step { !isReleased -> cover() }
    :: d_step { !isReleased -> release() }
    :: d_step { isCovered && !isReleased -> bracketEpoch = epoch; bracketLag = lag }
    :: step(0)
    :: step(1)
    :: step(2)
    :: d_step { counts(0) -> measure(0, true, GAIN) }
    :: d_step { now < END -> now++ }
    :: now == END -> break
    od
}

/* Where the guards are in the code:
 *
 *   BEGUN            `Owner.stamps` names the last epoch that had a cover
 *   ENDS             `RangeState.measure` ends a tenure without a cover when it moves the stamp
 *   MAJORITY         `RangeState.measure` moves the stamp as far as a majority has measured
 *   NEW_ESTIMATES    `RangeState.cover` drops the readings of the last epoch
 *   OWN_EPOCH        `RangeState.measure` ignores readings from before the axis lag's epoch
 *   SAME_BOOT        `SavedAxes.outage` is certain only on the same boot
 *   AXIS_LAG         `RangeState.measure` subtracts the axis lag from a reading of an earlier epoch
 */
