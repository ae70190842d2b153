/*
 * Rates: a key's record is converted to another rate, while its range changes owners.
 *
 * Invariant: the new limit admits at most its burst. It is "Rules that change" of docs/internals/proof.md;
 * docs/internals/design.md, section 7.
 *
 * Time stands still at 0. A token takes two units of time at the old rate, which has no slack, and one unit at the new
 * rate. Bounds count in their order: see lowering.pml. A tenure that has lost its range never learns of it here.
 */

#define TENURES 3
#define TAU     5      /* the burst of the new limit */
#define SLACK   2      /* at the new rate */
#define OLD     2      /* the time of a token at the old rate */

#define max(a, b) (a > b -> a : b)

/* A tenure, with what its own replica has applied. For the newest one, that is what the log says. */
typedef Tenure {
    byte tat;
    bool isConverted;  /* whether the tat is written in the new rate */
    byte bound;
    bool isNewBound;   /* the same for the bound */
    bool isLowering;   /* whether the bound that replaces the old one is on its way */
    byte lowered
}
Tenure tenure[TENURES + 1];
byte epoch;
byte admitted;         /* under the new limit */

#define log tenure[epoch]

/* How far earlier tenures may have come at the new rate without a bound. */
#define slackStart(e) (e > 1 -> SLACK : 0)

inline assign() {
    tenure[epoch + 1].bound = log.bound;
    tenure[epoch + 1].isNewBound = log.isNewBound;
    epoch++;
    log.isConverted = log.isNewBound;
    log.tat = (log.isNewBound -> max(log.bound, slackStart(epoch)) : log.bound);
    printf("tenure %d begins at %d; at the new rate: %d\n", epoch, log.tat, log.isConverted)
}

inline admitOld() {
    log.tat = log.tat + OLD;
    log.bound = log.tat;
    printf("tenure %d admits a request at the old rate, bound %d\n", epoch, log.bound)
}

inline convert(e) {
    tenure[e].tat = tenure[e].tat / OLD;
#ifndef NO_GUARD_CONVERTED_START
    /* An earlier tenure may have converted the key, and used its slack, without the log hearing of it. */
    tenure[e].tat = max(tenure[e].tat, slackStart(e));
#endif
    tenure[e].isConverted = true;
    tenure[e].isLowering = true;
    tenure[e].lowered = tenure[e].tat;
    printf("tenure %d converts the key, tat %d\n", e, tenure[e].tat)
}

inline commit(newBound) {
    log.bound = newBound;
    log.isNewBound = true;
    log.isLowering = false;
    printf("log: bound %d at the new rate\n", log.bound)
}

/* A bound of the old rate covers nothing at the new one. */
#ifndef NO_GUARD_OLD_BOUND
#define coveredEnd(e) (tenure[e].isLowering -> SLACK : max(tenure[e].bound, SLACK))
#else
#define coveredEnd(e) max(tenure[e].bound, SLACK)
#endif

inline admit(e) {
    tenure[e].tat++;
    admitted++;
    printf("tenure %d admits a request at the new rate, tat %d\n", e, tenure[e].tat);
    assert(admitted <= TAU)
}

inline step(e) {
    if
    :: d_step { e <= epoch && !tenure[e].isConverted -> convert(e) }
    :: d_step { tenure[e].isConverted && tenure[e].tat < TAU && tenure[e].tat < coveredEnd(e) -> admit(e) }
    fi
}

init {
    d_step { assign() }
    do
    :: d_step { epoch < TENURES -> assign() }
    :: d_step { !log.isConverted && log.tat < 3 * OLD -> admitOld() }
    :: d_step { log.isLowering -> commit(log.lowered) }
    :: d_step { log.isConverted && !log.isLowering && log.bound < TAU -> commit(log.bound + 1) }
    :: step(1)
    :: step(2)
    :: step(3)
    :: epoch == TENURES -> break
    od
}

/* Where the guards are in the code:
 *
 *   CONVERTED_START  a converted key starts beyond the slack that earlier tenures had at the new rate
 *   OLD_BOUND        `Tenure.convert` lowers the bound, so that the old one is not used
 */
