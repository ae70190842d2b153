/*
 * The axis: how a new owner continues the clock of a range.
 *
 * Invariant: a new owner's axis never starts ahead of the axis by which spans were handed out before it. It is
 * "granters are never too late" of docs/internals/proof.md, under "One axis"; docs/internals/design.md, section 4.
 *
 * Each node has a clock of its own, and each may miss one tick while the model runs. So two clocks differ by one tick at
 * most, whatever interval they measure.
 */

#define NODES   2
#define TENURES 3
#define DRIFT   1      /* the ticks that a clock may miss */
#define START   1
#define END     4

#define max(a, b) (a > b -> a : b)

typedef Anchor {       /* what the log said about the axis, and the node's clock when it heard of that (Anchors) */
    bool isKnown;
    byte epoch;
    byte stamp;
    byte clock
}

typedef Node {
    byte clock;
    byte missed;
    bool isBehind;     /* whether it has yet to apply the last cover */
    Anchor anchor
}
Node node[NODES];

/* What the log says about the range. */
byte epoch;
byte owner;
byte stamp = START;

short offset;          /* the newest tenure's axis is its node's clock plus this */
byte lastGranter;      /* the node of the last tenure that could hand out spans, and ... */
short lastOffset;      /* ... that tenure's offset */
bool hasGranter;

/* A cover on its way to the log. It may arrive after the end of its tenure. */
byte coverEpoch, coverStamp;

byte ticks;

#define axis       (node[owner].clock + offset)
#define lastAxis   (node[lastGranter].clock + lastOffset)
#define elapsed(n) (node[n].clock - node[n].anchor.clock)

/* The shortest time that another clock may have counted meanwhile. */
#ifndef NO_GUARD_DRIFT
#define shortest(time) (time > DRIFT -> time - DRIFT : 0)
#else
#define shortest(time) (time)
#endif
#define reading(n) (node[n].anchor.isKnown -> max(stamp, node[n].anchor.stamp + shortest(elapsed(n))) : stamp)

/* A newer tenure's cover replaces the anchor even if the stamp is the same, since the new axis may have fallen back. */
#ifndef NO_GUARD_ANCHOR_EPOCH
#define isOld(n) (node[n].anchor.isKnown && node[n].anchor.stamp >= stamp && node[n].anchor.epoch == epoch)
#else
#define isOld(n) (node[n].anchor.isKnown && node[n].anchor.stamp >= stamp)
#endif

inline learn(n) {
    node[n].isBehind = false;
    if
    :: isOld(n) -> skip
    :: else ->
        node[n].anchor.isKnown = true;
        node[n].anchor.epoch = epoch;
        node[n].anchor.stamp = stamp;
        node[n].anchor.clock = node[n].clock;
        printf("node %d: learns stamp %d of epoch %d at its clock's %d\n", n, stamp, epoch, node[n].clock)
    fi
}

/* The node applies its own assignment, after all covers before it. */
inline assign(n) {
    if
    :: node[n].isBehind -> learn(n)
    :: else -> skip
    fi;
    epoch++;
    owner = n;
    offset = reading(n) - node[n].clock;
    printf("node %d: begins epoch %d at axis %d; the last one reads %d\n", n, epoch, axis, lastAxis);
    assert(!hasGranter || axis <= lastAxis)
}

inline propose() {
    coverEpoch = epoch;
    coverStamp = axis;
    printf("node %d: proposes a cover of epoch %d with stamp %d\n", owner, epoch, axis)
}

#ifndef NO_GUARD_COVER_EPOCH
#define counts (coverEpoch == epoch)
#else
#define counts true
#endif

/* The cover reaches the log. From now on, the owner may hand out spans. */
inline cover() {
    if
    :: counts ->
        stamp = max(stamp, coverStamp);
        node[0].isBehind = true;
        node[1].isBehind = true;
        hasGranter = true;
        lastGranter = owner;
        lastOffset = offset;
        printf("log: cover of epoch %d, stamp %d\n", coverEpoch, stamp)
    :: else -> skip
    fi;
    coverEpoch = 0;
    coverStamp = 0
}

inline restart(n) {
    node[n].anchor.isKnown = false;
    node[n].anchor.epoch = 0;
    node[n].anchor.stamp = 0;
    node[n].anchor.clock = 0;
    node[n].isBehind = false;
    printf("node %d: restarts, and knows no anchor\n", n)
}

inline tick(first, second) {
    ticks++;
    node[0].clock = node[0].clock + first;
    node[1].clock = node[1].clock + second;
    node[0].missed = node[0].missed + 1 - first;
    node[1].missed = node[1].missed + 1 - second
}

init {
    do
    :: d_step { epoch < TENURES -> assign(0) }
    :: d_step { epoch < TENURES -> assign(1) }
    :: d_step { epoch != 0 -> propose() }
    :: d_step { coverEpoch != 0 -> cover() }
    :: d_step { node[0].isBehind -> learn(0) }
    :: d_step { node[1].isBehind -> learn(1) }
    :: d_step { node[0].anchor.isKnown -> restart(0) }
    :: d_step { node[1].anchor.isKnown -> restart(1) }
    :: d_step { ticks < END -> tick(1, 1) }
    :: d_step { ticks < END && node[0].missed < DRIFT -> tick(0, 1) }
    :: d_step { ticks < END && node[1].missed < DRIFT -> tick(1, 0) }
    :: ticks == END -> break
    od
}
