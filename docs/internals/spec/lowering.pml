/*
 * Lowering: a key's bound may fall again, although proposals are lost, repeated and reordered.
 *
 * Invariant: no span is handed out twice. It is "Bounds that fall" of docs/internals/proof.md;
 * docs/internals/design.md, section 3.
 *
 * Time stands still and there is no slack, so only the bound covers a span. Each proposal has one bound. It may reach
 * the log at any time, any number of times, or never. A tenure that has lost its range never learns of it here, which
 * is the worst case.
 */

#define TENURES   3
#define TOKENS    3
#define PROPOSALS 3    /* of each tenure; the last one only takes what is left */

typedef Tenure {
    byte tat;
    byte proposed;     /* the key's bound once all proposals are applied */
    byte count;        /* the number of proposals */
    byte loweredAt;    /* that number after the last lowering */
    byte proposal[PROPOSALS];
    byte bound;        /* what the log says in this epoch ... */
    byte applied;
    byte seenBound;    /* ... and what the tenure's own replica has applied of it */
    byte seenApplied
}
Tenure tenure[TENURES + 1];
byte epoch;
bool isOut[TOKENS];

#define log tenure[epoch]

inline assign() {
    tenure[epoch + 1].bound = log.bound;
    epoch++;
    log.seenBound = log.bound;
    log.proposed = log.bound;
    log.tat = log.bound;
    printf("tenure %d begins at %d\n", epoch, log.tat)
}

inline propose(e, newBound) {
    tenure[e].proposal[tenure[e].count] = newBound;
    tenure[e].proposed = newBound;
    printf("tenure %d proposes bound %d as its number %d\n", e, newBound, tenure[e].count);
    tenure[e].count++
}

#define mayPropose(e)         (e <= epoch && tenure[e].count < PROPOSALS)
#define mayRaise(e, newBound) (mayPropose(e) && tenure[e].proposed < newBound)
#define mayLower(e)           (mayPropose(e) && tenure[e].proposed > tenure[e].tat)

inline lower(e) {
    propose(e, tenure[e].tat);
    tenure[e].loweredAt = tenure[e].count
}

/* The log takes the bounds of the current epoch only, in their order, and once. */
#ifndef NO_GUARD_COVER_EPOCH
#define isCurrent(e) (e == epoch)
#else
#define isCurrent(e) true
#endif
#ifndef NO_GUARD_ORDER
#define isNext(number) (number == log.applied)
#else
#define isNext(number) true
#endif
#define counts(e, number) (number < tenure[e].count && isCurrent(e) && isNext(number))

inline commit(e, number) {
    log.bound = tenure[e].proposal[number];
    log.applied = number + 1;
    printf("log: number %d of tenure %d sets the bound to %d\n", number, e, log.bound)
}

#define isBehind(e) (tenure[e].seenBound != tenure[e].bound || tenure[e].seenApplied != tenure[e].applied)

inline catchUp(e) {
    tenure[e].seenBound = tenure[e].bound;
    tenure[e].seenApplied = tenure[e].applied;
    printf("tenure %d applies bound %d\n", e, tenure[e].seenBound)
}

/* While a lowering is on its way, the bound may fall at any moment. */
#ifndef NO_GUARD_LOWERING
#define coveredEnd(e) (tenure[e].loweredAt <= tenure[e].seenApplied -> tenure[e].seenBound : 0)
#else
#define coveredEnd(e) tenure[e].seenBound
#endif

inline admit(e) {
    printf("tenure %d hands out token %d\n", e, tenure[e].tat);
    assert(!isOut[tenure[e].tat]);
    isOut[tenure[e].tat] = true;
    tenure[e].tat++
}

inline step(e) {
    if
    :: d_step { mayRaise(e, 1) -> propose(e, 1) }
    :: d_step { mayRaise(e, 2) -> propose(e, 2) }
    :: d_step { mayRaise(e, TOKENS) -> propose(e, TOKENS) }
    :: d_step { mayLower(e) -> lower(e) }
    :: d_step { counts(e, 0) -> commit(e, 0) }
    :: d_step { counts(e, 1) -> commit(e, 1) }
    :: d_step { counts(e, 2) -> commit(e, 2) }
    :: d_step { isBehind(e) -> catchUp(e) }
    :: d_step { tenure[e].tat < coveredEnd(e) -> admit(e) }
    fi
}

init {
    do
    :: d_step { epoch < TENURES -> assign() }
    :: step(1)
    :: step(2)
    :: d_step { mayRaise(3, TOKENS) -> propose(3, TOKENS) }
    :: d_step { counts(3, 0) -> commit(3, 0); catchUp(3) }
    :: d_step { tenure[3].tat < coveredEnd(3) -> admit(3) }
    :: epoch == TENURES -> break
    od
}

/* Where the guards are in the code:
 *
 *   COVER_EPOCH      `RangeState.cover` ignores covers of other epochs
 *   LOWERING         `Tenure.coveredEnd` does not use a bound before its last lowering is applied
 *   ORDER            `RangeState.cover` takes bounds only if `firstBound` is the number that it has applied
 */
