/*
 * The axis: how a new owner continues the clock of a range.
 *
 * Invariant: a new owner's axis never starts ahead of the axis by which spans were handed out before it, or of
 * one that was released since. It is "granters are never too late" of docs/internals/proof.md, under "One axis";
 * docs/internals/design.md, section 4.
 *
 * Each node has a clock of its own, which may miss any tick but not two in a row. So the drift grows with the interval.
 * That matters because an anchor with two stamps adds up two intervals. Stamps from outages are certain here; those
 * from wall clocks, and those that come late, are in outage.pml.
 */

#define NODES   2
#define TENURES 3      /* the last one only begins */
#define COVERS  3
#define START   1
#define END     4

#define max(a, b) (a > b -> a : b)

typedef Anchor {       /* Anchors.Anchor; its times are ages by the node's clock */
    bool isKnown;
    bool isFromCover;
    byte epoch;
    byte stamp;
    byte age;          /* the axis had reached the stamp this long ago (clock) */
    byte appliedAge    /* the stamp's cover was applied this long ago (appliedAt) */
}

typedef Node {
    bool hasMissed;    /* whether its clock has missed the last tick */
    byte applied;      /* the number of covers and outages that it has applied */
    Anchor anchor
}
Node node[NODES];

/* What the log says about the range, now and after each cover or outage. */
byte epoch;
byte owner;
byte stamp = START;
byte covers;
byte epochAt[COVERS], stampAt[COVERS];
bool isOutageAt[COVERS];
bool isReleased;

bool hasBegun;         /* whether the owner has applied its assignment */
byte axis;             /* the newest tenure's axis */
byte lastGranter;      /* the node of the last tenure that could hand out spans, and ... */
byte lastAxis;         /* ... that tenure's axis */
byte releaser;         /* the same for a tenure that was released since; the axis is 0 if there is none */
byte releasedAxis;

/* A cover on its way to the log. It may arrive after the end of its tenure. */
byte coverEpoch, coverStamp;

byte ticks;

#define known(n)     node[n].anchor
#define isBehind(n)  (node[n].applied < covers)
#define nextEpoch(n) epochAt[node[n].applied]
#define nextStamp(n) stampAt[node[n].applied]

/* The shortest and the longest time that another clock may have counted meanwhile. */
#ifndef NO_GUARD_DRIFT
#define shortest(time) ((time) / 2)
#else
#define shortest(time) (time)
#endif
#ifndef NO_GUARD_EARLIER_DRIFT
#define longest(time) (2 * (time))
#else
#define longest(time) (time)
#endif
#define reading(n) (known(n).isKnown -> max(stamp, known(n).stamp + shortest(known(n).age)) : stamp)

/* A newer tenure's cover replaces the anchor even if the stamp is the same, since the new axis may have fallen back. */
#ifndef NO_GUARD_ANCHOR_EPOCH
#define isOld(n) (known(n).stamp >= nextStamp(n) && known(n).epoch == nextEpoch(n))
#else
#define isOld(n) (known(n).stamp >= nextStamp(n))
#endif

/* The earlier stamp also says when the axis reached the new one, if both are on the same axis. */
#ifndef NO_GUARD_EARLIER_EPOCH
#define hasEarlier(n) (known(n).isFromCover && known(n).epoch == nextEpoch(n))
#else
#define hasEarlier(n) known(n).isFromCover
#endif
#define ageByEarlier(n) (known(n).appliedAge - longest(nextStamp(n) - known(n).stamp))

inline setAnchor(n, newEpoch, newStamp, newAge) {
    known(n).age = newAge;
    known(n).appliedAge = 0;
    known(n).isFromCover = false;
    known(n).epoch = newEpoch;
    known(n).stamp = newStamp;
    known(n).isKnown = (newStamp != 0)
}

/* Anchors.covered */
inline learn(n) {
    printf("%d: node %d applies stamp %d of epoch %d\n", ticks, n, nextStamp(n), nextEpoch(n));
    if
    :: isOld(n) -> skip
    :: !isOld(n) && hasEarlier(n) && ageByEarlier(n) > 0 ->
        setAnchor(n, nextEpoch(n), nextStamp(n), ageByEarlier(n));
        known(n).isFromCover = true;
        printf("%d: node %d dates it back by %d\n", ticks, n, known(n).age)
    :: else -> setAnchor(n, nextEpoch(n), nextStamp(n), 0); known(n).isFromCover = true
    fi;
    node[n].applied++
}

/* Anchors.measured */
inline learnOutage(n) {
    printf("%d: node %d applies the outage's stamp %d\n", ticks, n, nextStamp(n));
    if
    :: known(n).epoch == nextEpoch(n) && known(n).stamp + shortest(known(n).age) >= nextStamp(n) -> skip
    :: else -> setAnchor(n, nextEpoch(n), nextStamp(n), 0)
    fi;
    node[n].applied++
}

inline append(isOutage) {
    epochAt[covers] = epoch;
    stampAt[covers] = stamp;
    isOutageAt[covers] = isOutage;
    covers++
}

/* Owner.stamps */
#define mayMeasure(n) (covers > 0 && covers < COVERS && !isBehind(n) && (known(n).epoch == epoch || isReleased))

inline measure(n) {
    stamp = reading(n);
    append(true);
    printf("%d: the log takes stamp %d from an outage of node %d\n", ticks, stamp, n)
}

/* The stamp of a release replaces no anchor. */
inline release() {
    stamp = max(stamp, axis);
    isReleased = true;
    releaser = owner;
    releasedAxis = axis;
    printf("%d: epoch %d is released, stamp %d\n", ticks, epoch, stamp)
}

/* A snapshot may hide a takeover that left the stamp as it was. */
#ifndef NO_GUARD_SNAPSHOT_EPOCH
#define isSame(n) (known(n).stamp == stamp && known(n).epoch == epoch)
#else
#define isSame(n) (known(n).stamp == stamp)
#endif

/* The axis of the snapshot's epoch may not have begun yet. */
#ifndef NO_GUARD_UNKNOWN_EPOCH
#define restoredEpoch 0
#else
#define restoredEpoch epoch
#endif

/* Anchors.restored */
inline restore(n) {
    printf("%d: node %d adopts a snapshot of epoch %d with stamp %d\n", ticks, n, epoch, stamp);
    if
    :: isSame(n) -> skip
    :: else -> setAnchor(n, restoredEpoch, stamp, 0)
    fi;
    node[n].applied = covers
}

inline restart(n) {
    setAnchor(n, 0, 0, 0);
    printf("%d: node %d restarts, and knows no anchor\n", ticks, n)
}

/* The anchor of a node that will not own the range again would only add states. */
#define mayOwn(n) (epoch < TENURES || owner == n)

inline assign(n) {
    epoch++;
    owner = n;
    hasBegun = false;
    isReleased = false;
    axis = 0;
    if
    :: !mayOwn(1 - n) -> setAnchor(1 - n, 0, 0, 0); node[1 - n].applied = covers
    :: else -> skip
    fi;
    printf("%d: the log assigns epoch %d to node %d\n", ticks, epoch, n)
}

/* The owner applies its assignment, after all covers before it. */
inline begin() {
    hasBegun = true;
    axis = reading(owner);
    printf("%d: node %d begins epoch %d at axis %d; the last one reads %d\n", ticks, owner, epoch, axis, lastAxis);
    assert(covers == 0 || axis <= max(lastAxis, releasedAxis))
}

inline propose() {
    coverEpoch = epoch;
    coverStamp = axis;
    printf("%d: node %d proposes a cover of epoch %d with stamp %d\n", ticks, owner, epoch, axis)
}

#ifndef NO_GUARD_COVER_EPOCH
#define counts (coverEpoch == epoch)
#else
#define counts hasBegun
#endif

/* The cover reaches the log. From now on, the owner may hand out spans. */
inline cover() {
    if
    :: counts && !isReleased && covers < COVERS ->
        stamp = max(stamp, coverStamp);
        append(false);
        releaser = 0;
        releasedAxis = 0;
        lastGranter = owner;
        lastAxis = axis;
        printf("%d: the log takes a cover of epoch %d, stamp %d\n", ticks, coverEpoch, stamp)
    :: else -> skip
    fi;
    coverEpoch = 0;
    coverStamp = 0
}

inline advance(n, counted) {
    node[n].hasMissed = !counted;
    known(n).age = known(n).age + (counted && known(n).isKnown);
    known(n).appliedAge = known(n).appliedAge + (counted && known(n).isFromCover);
    releasedAxis = releasedAxis + (counted && releasedAxis > 0 && releaser == n);
    axis = axis + (counted && hasBegun && owner == n);
    lastAxis = lastAxis + (counted && covers > 0 && lastGranter == n)
}

inline tick(first, second) {
    ticks++;
    advance(0, first);
    advance(1, second)
}

inline step(n) {
    if
    :: d_step { epoch < TENURES -> assign(n) }
    :: d_step { isBehind(n) && !isOutageAt[node[n].applied] -> learn(n) }
    :: d_step { isBehind(n) && isOutageAt[node[n].applied] -> learnOutage(n) }
    :: d_step { mayMeasure(n) && reading(n) > stamp -> measure(n) }
    :: d_step { mayOwn(n) -> restore(n) }
    :: d_step { known(n).isKnown -> restart(n) }
    fi
}

init {
    d_step { assign(0); begin() };
    do
    :: step(0)
    :: step(1)
    :: d_step { !hasBegun && !isBehind(owner) -> begin() }
    :: d_step { hasBegun && !isReleased && epoch < TENURES && covers < COVERS -> propose() }
    :: d_step { hasBegun && !isReleased && epoch == TENURES - 1 -> release() }
    :: d_step { coverEpoch != 0 -> cover() }
    :: d_step { ticks < END -> tick(1, 1) }
    :: d_step { ticks < END && !node[0].hasMissed -> tick(0, 1) }
    :: d_step { ticks < END && !node[1].hasMissed -> tick(1, 0) }
    :: epoch == TENURES && hasBegun -> break
    od
}

/* Where the guards are in the code:
 *
 *   ANCHOR_EPOCH     `Anchors.covered` replaces the anchor of an earlier epoch
 *   COVER_EPOCH      `RangeState.cover` ignores covers of other epochs
 *   DRIFT            `Anchors.axis` subtracts the drift
 *   EARLIER_DRIFT    `Anchors.covered` adds the drift to the time between two stamps
 *   EARLIER_EPOCH    `Anchors.covered` uses the earlier stamp only if it has the same epoch
 *   SNAPSHOT_EPOCH   `Anchors.restored` keeps an anchor only if it has the snapshot's epoch
 *   UNKNOWN_EPOCH    `Anchors.restored` gives a new anchor epoch 0, so that the next cover replaces it
 *
 * COVER_EPOCH: a former owner's late cover brings a stamp that is ahead of the new owner's axis. The owner after that
 * would begin there, and the bucket would refill too early.
 */
