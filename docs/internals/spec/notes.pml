/*
 * Notes: an owner replaces a quiet key's record by a note beside its bound, and makes the record again later.
 *
 * Invariant: no span is handed out twice, and a note costs its key nothing unless a snapshot drops it. It is the end of
 * "Bounds that fall" of docs/internals/proof.md.
 *
 * Notes are not replicated, so the model follows one replica. To that replica, another node's tenure looks like one
 * that takes no notes. A zombie is a tenure whose replica has yet to apply the next assignment. Bounds arrive in their
 * order and once, which lowering.pml checks. All tenures have the same axis, and a horizon ends with its tenure.
 */

#define TENURES 3
#define TOKENS  6
#define PENDING 2      /* the bounds in flight */
#define MARGIN  1
#define SLACK   3      /* of a fast limit; a slow one has none */
#define AHEAD   2      /* Tenure.negligibleLookAhead */
#define END     3
#define NEVER   (-9)

#define max(a, b) (a > b -> a : b)

/* The replica (RangeState, BoundTable). */
byte epoch = 1;
short floorTime = NEVER;
short bound = NEVER;
short note;            /* the look-ahead plus one; 0 is no note */
byte notesEpoch;

/* The tenure, and its record of the key. */
bool hasRecord;
short tat;
short proposed;
byte lowering;         /* the bounds in flight up to the last lowering: loweredAt - appliedBounds */
bool isRevived;
short pending[PENDING];
byte pendingCount;

byte axis;
byte slack;

/* Only for the invariant. */
bool isOut[TOKENS];
short notedTat = NEVER;

/* Tenure.loggedRecord */
#ifndef NO_GUARD_NOTE_EPOCH
#define isNoted (note != 0 && notesEpoch == epoch)
#else
#define isNoted (note != 0)
#endif
#ifndef NO_GUARD_MARGIN
#define unnotedTat (bound + MARGIN)
#else
#define unnotedTat bound
#endif
#define isLive    (bound + MARGIN > axis)
#define loggedTat (isNoted -> bound - (note - 1) : unnotedTat)

/* Tenure.open, with passSlack */
inline open() {
    hasRecord = true;
    if
    :: isLive ->
        tat = loggedTat;
        proposed = bound;
        isRevived = isRevived || isNoted
    :: else ->
        tat = NEVER;
        proposed = NEVER
    fi;
    tat = max(tat, floorTime + slack + MARGIN);
    printf("%d: tenure %d makes a record with tat %d\n", axis, epoch, max(tat, axis));
    assert(notedTat == NEVER || tat <= max(notedTat, axis));
    notedTat = NEVER
}

inline dropRecord() {
    hasRecord = false;
    tat = 0;
    proposed = 0;
    lowering = 0
}

#define next       max(tat, axis)
#define coveredEnd max((lowering == 0 -> bound : NEVER), axis + slack)

inline admit() {
    printf("%d: tenure %d hands out token %d\n", axis, epoch, next);
    assert(!isOut[next]);
    isOut[next] = true;
    tat = next + 1
}

#define mayPropose      (hasRecord && pendingCount < PENDING)
#define mayRaise(ahead) (mayPropose && next + ahead > proposed && next + ahead <= TOKENS)

inline propose() {
    pending[pendingCount] = proposed;
    pendingCount++;
    printf("%d: tenure %d proposes bound %d\n", axis, epoch, proposed)
}

inline raise(ahead) {
    proposed = next + ahead;
    propose()
}

inline lower() {
    proposed = tat;
    propose();
    lowering = pendingCount
}

/* BoundTable.set. It keeps a passed bound here, since the stamp may be old; a separate step drops it. */
inline setBound(newBound) {
    bound = newBound;
    note = 0;
    printf("%d: the log sets the bound to %d\n", axis, bound)
}

inline apply() {
    setBound(pending[0]);
    pending[0] = pending[1];
    pending[1] = 0;
    pendingCount--;
    lowering = max(lowering - 1, 0)
}

/* Tenure.note. The bound may equal the last proposal although a lowering and a raise are still in flight. */
#ifndef NO_GUARD_LOWERING
#define isLowered (lowering == 0)
#else
#define isLowered true
#endif
#ifndef NO_GUARD_APPLIED_BOUND
#define isApplied (bound == proposed)
#else
#define isApplied true
#endif
/* Slack may take the tat beyond the bound. A note could not keep that, since it ends with a snapshot or its bound. */
#ifndef NO_GUARD_WITHIN_BOUND
#define fitsNote (tat <= proposed && proposed - tat <= AHEAD)
#else
#define fitsNote (proposed - tat <= AHEAD)
#endif
#ifndef NO_GUARD_AS_LOGGED
#define isAsLogged (tat == proposed + MARGIN)
#else
#define isAsLogged (tat > proposed)
#endif
#ifndef NO_GUARD_BEGUN
#define takesNotes (notesEpoch == epoch)
#else
#define takesNotes true
#endif
#define mayNote (hasRecord && takesNotes && proposed > axis && isLowered && isApplied && (isAsLogged || fitsNote))

/* Tenure.isFull */
#define isFull (hasRecord && tat <= axis && proposed <= axis && lowering == 0 && (proposed + MARGIN <= axis || !isLive))

/* The next three are the parts of Owner.sweep. A tick need not reach the key's cell, or begin the range's notes. */
inline beginNotes() {
#ifndef NO_GUARD_CLEARED
    note = 0;
#endif
    notesEpoch = epoch;
    printf("%d: tenure %d begins its notes\n", axis, epoch)
}

inline clearRevived() {
    note = (isRevived -> 0 : note);
    isRevived = false
}

inline takeNote() {
#ifndef NO_GUARD_REVIVED_FIRST
    clearRevived();
#endif
    note = (isAsLogged || bound == NEVER -> 0 : proposed - tat + 1);
    notedTat = tat;
    printf("%d: tenure %d drops its record with tat %d, and notes %d\n", axis, epoch, tat, note);
    dropRecord()
}

/* BoundTable.reset. The tenure goes on, and keeps its records. */
inline restore() {
    note = 0;
    notesEpoch = 0;
    notedTat = NEVER;
    printf("%d: a snapshot replaces the replica\n", axis)
}

inline assign() {
    dropRecord();
    isRevived = false;
    pending[0] = 0;
    pending[1] = 0;
    pendingCount = 0;
    notedTat = NEVER;
    epoch++;
    printf("%d: tenure %d begins\n", axis, epoch)
}

/* Tenure.exactState. The note of a key that has a record again is out of date. */
#ifndef NO_GUARD_RECORD_FIRST
#define listsNote (isLive && isNoted && !hasRecord)
#else
#define listsNote (isLive && isNoted)
#endif
#define isNear(t)     (t - MARGIN <= bound && bound <= t)
#define isExact(t, p) (lowering == 0 && (t > axis -> p == bound && isNear(t) : max(bound, p) + MARGIN <= axis))

inline release() {
    printf("%d: tenure %d gives the range back\n", axis, epoch);
    if
    :: listsNote && !isExact(loggedTat, bound) -> tat = loggedTat; setBound(tat - MARGIN)
    :: !listsNote && hasRecord && !isExact(tat, proposed) -> setBound(tat - MARGIN)
    :: else -> skip
    fi
}

init {
    if
    :: slack = 0
    :: slack = SLACK
    fi;
    do
    :: d_step { !hasRecord -> open() }
    :: d_step { hasRecord && next < coveredEnd && next < TOKENS -> admit() }
    :: d_step { mayRaise(1) -> raise(1) }
    :: d_step { mayRaise(2) -> raise(2) }
    :: d_step { mayRaise(3) -> raise(3) }
    :: d_step { mayPropose && proposed > tat -> lower() }
    :: d_step { pendingCount > 0 -> apply() }
    :: d_step { bound != NEVER && !isLive -> setBound(NEVER) }
    :: d_step { notesEpoch != epoch -> beginNotes() }
    :: d_step { isRevived -> clearRevived(); printf("%d: tenure %d clears the revived key's note\n", axis, epoch) }
    :: d_step { mayNote -> takeNote() }
    :: d_step { isFull -> dropRecord(); printf("%d: tenure %d drops the full bucket's record\n", axis, epoch) }
    :: d_step { notesEpoch != 0 -> restore() }
    :: d_step { epoch < TENURES -> floorTime = axis; assign() }
    :: d_step { epoch < TENURES -> release(); assign() }
    :: d_step { axis < END -> axis++ }
    :: epoch == TENURES && axis == END -> break
    od
}

/* Where the guards are in the code:
 *
 *   APPLIED_BOUND    `Tenure.note` requires that the replica has the last proposed bound
 *   AS_LOGGED        `Tenure.note` lets the bound alone replace a record only if the `tat` is one margin beyond it
 *   BEGUN            `Owner.sweep` takes notes only after `beginNotes`; otherwise the key loses tokens
 *   CLEARED          `BoundTable.beginNotes` drops the notes of earlier tenures
 *   LOWERING         `Tenure.note` waits until the last lowering is applied
 *   MARGIN           `Tenure.loggedRecord` adds the margin to a bound without a note
 *   NOTE_EPOCH       `Tenure.loggedRecord` ignores the notes of other tenures
 *   RECORD_FIRST     `Tenure.exactState` ignores the note of a key that has a record
 *   REVIVED_FIRST    `Owner.sweep` clears the notes of revived keys before it takes new ones; otherwise the key loses
 *                    tokens
 *   WITHIN_BOUND     `RecordNote.init` refuses a `tat` beyond the bound
 */
