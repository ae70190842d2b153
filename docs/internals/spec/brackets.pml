/*
 * Brackets: how late it may be on the axis of a range, as a holder knows it.
 *
 * Invariant: when a holder spends an allowance, the bracket by which it spends is not behind the axis of the tenure that
 * lent it. It is "spenders are never too early" of docs/internals/proof.md, under "One axis"; docs/internals/design.md, section 4.
 *
 * One holder talks to two owners. The second one takes over from the first, which does not know it. Each clock may miss
 * one tick while the model runs. A report is repeated until it is answered, or given up. Answers may be very late.
 */

#define REPORTS 2      /* to each owner */
#define DRIFT   1
#define START   4      /* what the first owner's axis reads at the beginning */
#define BACK    2      /* how much the second owner's axis may fall back */
#define END     2

byte clock;            /* the holder's */
byte axis[3] = START;  /* of epochs 1 and 2 */
byte missed[3];        /* the ticks that the holder's clock has missed, and those of the two owners */
byte epoch = 1;
byte ticks;

/* A conversation with one owner: the report in flight, and the owner's answers, each with its reading of the axis. */
typedef Line {
    byte number;
    bool isOutstanding;
    byte firstSent;
    byte lastSent;
    byte reading[REPORTS + 1]
}
Line line[3];          /* by epoch */

#define me (_pid + 1)

/* What the holder has: a bracket, and an allowance. The axis is at most `base + clock`. */
byte bracketEpoch;
short base;
byte lender;           /* the epoch that lent the allowance; 0 if there is none */
short lentBase;        /* the bracket that was stored with it */

#ifndef NO_GUARD_DRIFT
#define longest(time) (time + DRIFT)
#else
#define longest(time) (time)
#endif

/* The bracket begins when the report was first sent. */
#if defined(NO_GUARD_SENT)
#define sent clock
#elif defined(NO_GUARD_FIRST_SENT)
#define sent line[me].lastSent
#else
#define sent line[me].firstSent
#endif

/* Exactly one answer is taken for each report. */
#ifndef NO_GUARD_NUMBER
#define isExpected(n) (line[me].isOutstanding && line[me].number == n)
#else
#define isExpected(n) true
#endif

/* An answer of an earlier epoch than the bracket's brings no allowance. */
#ifndef NO_GUARD_EPOCH
#define isCurrent (me == bracketEpoch)
#else
#define isCurrent true
#endif

inline send() {
    line[me].number++;
    line[me].isOutstanding = true;
    line[me].firstSent = clock;
    line[me].lastSent = clock;
    printf("holder: sends report %d to owner %d at its clock's %d\n", line[me].number, me, clock)
}

inline repeat() {
    line[me].lastSent = clock;
    printf("holder: repeats report %d to owner %d at its clock's %d\n", line[me].number, me, clock)
}

inline answer() {
    line[me].reading[line[me].number] = axis[me];
    printf("owner %d: answers report %d at axis %d\n", me, line[me].number, axis[me])
}

inline receive(n) {
    line[me].isOutstanding = false;
    if
    :: me > bracketEpoch || (me == bracketEpoch && longest(line[me].reading[n] - sent) < base) ->
        bracketEpoch = me;
        base = longest(line[me].reading[n] - sent)
    :: else -> skip
    fi;
    if
    :: isCurrent ->
        lender = me;
        lentBase = base
    :: else -> skip
    fi;
    printf("holder: takes answer %d of owner %d, its bracket reads %d\n", n, me, base + clock)
}

inline spend() {
    printf("holder: spends at %d, while axis %d reads %d\n", lentBase + clock, lender, axis[lender]);
    assert(lentBase + clock >= axis[lender])
}

inline takeOver(reading) {
    epoch = 2;
    axis[2] = reading;
    printf("owner: epoch 2 begins at axis %d\n", reading)
}

/* Time passes, and one clock may miss the tick: 0 is the holder's, 3 means none. */
#define counted(i, slow) (i == slow -> 0 : 1)

inline tick(slow) {
    ticks++;
    clock = clock + counted(0, slow);
    axis[1] = axis[1] + counted(1, slow);
    axis[2] = axis[2] + (epoch == 2 -> counted(2, slow) : 0);
    if
    :: slow < 3 -> missed[slow]++
    :: else -> skip
    fi
}

active [2] proctype conversation() {
    do
    :: d_step { me <= epoch && !line[me].isOutstanding && line[me].number < REPORTS -> send() }
    :: d_step { line[me].isOutstanding && line[me].lastSent != clock -> repeat() }
    :: d_step { line[me].isOutstanding -> line[me].isOutstanding = false }
    :: d_step { line[me].number != 0 && line[me].reading[line[me].number] == 0 -> answer() }
    :: d_step { line[me].reading[1] != 0 && isExpected(1) -> receive(1) }
    :: d_step { line[me].reading[2] != 0 && isExpected(2) -> receive(2) }
    :: ticks == END -> break
    od
}

active proctype world() {
    do
    :: d_step { lender != 0 -> spend() }
    :: d_step { epoch == 1 -> takeOver(axis[1]) }
    :: d_step { epoch == 1 -> takeOver(axis[1] - BACK) }
    :: d_step { ticks < END -> tick(3) }
    :: d_step { ticks < END && missed[0] < DRIFT -> tick(0) }
    :: d_step { ticks < END && missed[1] < DRIFT -> tick(1) }
    :: d_step { ticks < END && missed[2] < DRIFT -> tick(2) }
    :: ticks == END -> break
    od
}

/* Where the guards are in the code:
 *
 *   DRIFT            `DriftBound.longest`
 *   EPOCH            `Holder.receive` skips allowances of an earlier epoch than the bracket's
 *   FIRST_SENT       `Holder.receive` begins the bracket when the report was first sent
 *   NUMBER           `Holder.receive` takes one answer for each number
 *   SENT             the same, and not when the answer arrives
 */
