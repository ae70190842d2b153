/*
 * Tenures: who may hand out the spans of a range.
 *
 * Invariant: no span of a bucket is handed out twice, whoever owns the range, and whoever still believes that it does.
 * It is the premise "spans are disjoint" of docs/internals/proof.md, and section 3 of docs/internals/design.md.
 *
 * The model has one bucket without slack. Its virtual time is cut into unit spans, 0, 1, 2 and so on. Two nodes apply
 * the same log, each as late as it likes. So an owner that has lost its range goes on until it hears of that.
 */

#define NODES    2
#define ENTRIES 6
#define RESTARTS 1

/* What the log says about the range after each entry (RangeState). Entries that are ignored are left out. */
typedef Range {
    byte epoch;        /* the index of the assignment in force */
    byte owner;        /* the node that it names, and ... */
    byte incarnation;  /* ... the process on that node */
    byte bound         /* the log covers the spans before this one */
}
Range log[ENTRIES + 1];
byte committed;

typedef Node {
    byte incarnation;
    byte applied;      /* how much of the log this node has applied */
    byte tenure;       /* the epoch in which this process hands out spans; 0 for none */
    byte tat           /* the spans before this one are handed out */
}
Node node[NODES];

byte handedOut[ENTRIES]; /* how often each span was handed out */
byte restarts;

#define replica(n) log[node[n].applied]
#define latest     log[committed]
#define me         (_pid - 1)

inline append() {
    log[committed + 1].epoch = latest.epoch;
    log[committed + 1].owner = latest.owner;
    log[committed + 1].incarnation = latest.incarnation;
    log[committed + 1].bound = latest.bound;
    committed++
}

/* The leader assigns the range to the process that now runs on a node. It may be wrong about the present owner. */
inline assign(n) {
    append();
    latest.epoch = committed;
    latest.owner = n;
    latest.incarnation = node[n].incarnation;
    printf("log %d: assign to node %d, process %d\n", committed, n, latest.incarnation)
}

inline cover() {
    append();
    latest.bound++;
    printf("log %d: cover of epoch %d, bound %d\n", committed, latest.epoch, latest.bound)
}

/* Proposals get late. A cover that was proposed before the last one does not lower the bound. For bounds
 * that are meant to fall, see lowering.pml. */
inline lateCover() {
#ifndef NO_GUARD_BOUNDS_RISE
    skip
#else
    append();
    latest.bound--;
    printf("log %d: late cover of epoch %d, bound %d\n", committed, latest.epoch, latest.bound)
#endif
}

inline end(n) {
    node[n].tenure = 0;
    node[n].tat = 0
}

/* Whether the node's replica says that this process is the owner. */
#ifndef NO_GUARD_INCARNATION
#define isOurs(n) (replica(n).owner == n && replica(n).incarnation == node[n].incarnation)
#else
#define isOurs(n) (replica(n).owner == n)
#endif

/* A new tenure starts the bucket behind everything that earlier ones may have handed out. */
inline takeOver(n) {
    node[n].tenure = replica(n).epoch;
#ifndef NO_GUARD_TAKEOVER_BOUND
    node[n].tat = replica(n).bound;
#endif
    printf("node %d: takes over in epoch %d, from span %d\n", n, node[n].tenure, node[n].tat)
}

/* The node applies the next entry. An assignment ends its tenure, and may begin another. */
inline apply(n) {
    node[n].applied++;
    if
    :: replica(n).epoch == node[n].applied ->
#ifndef NO_GUARD_OWN_END
        end(n);
#endif
        if
        :: isOurs(n) -> takeOver(n)
        :: else -> skip
        fi
    :: else -> skip
    fi
}

/* The node gets a snapshot instead of the entries. */
inline restore(n) {
    node[n].applied = committed;
    printf("node %d: gets a snapshot of entry %d\n", n, committed);
    if
    :: node[n].tenure != replica(n).epoch ->
#ifndef NO_GUARD_SNAPSHOT_ENDS
        end(n);
#endif
        if
        :: node[n].tenure == 0 && replica(n).epoch != 0 && isOurs(n) -> takeOver(n)
        :: else -> skip
        fi
    :: else -> skip
    fi
}

inline restart(n) {
    restarts++;
    node[n].incarnation++;
    node[n].applied = 0;
    end(n);
    printf("node %d: restarts\n", n)
}

/* Up to where the owner may hand out spans: what its own replica has applied. */
#ifndef NO_GUARD_APPLIED_BOUND
#define coveredEnd(n) replica(n).bound
#else
#define coveredEnd(n) ENTRIES
#endif

inline handOut(n) {
    printf("node %d: hands out span %d in epoch %d\n", n, node[n].tat, node[n].tenure);
    handedOut[node[n].tat]++;
    assert(handedOut[node[n].tat] == 1);
    node[n].tat++
}

active proctype leader() {
    do
    :: d_step { committed < ENTRIES -> assign(0) }
    :: d_step { committed < ENTRIES && committed > 0 -> assign(1) }
    :: d_step { committed < ENTRIES && latest.epoch != 0 -> cover() }
    :: d_step { committed < ENTRIES && latest.bound != 0 -> lateCover() }
    :: committed == ENTRIES -> break
    od
}

active [NODES] proctype process() {
    do
    :: d_step { node[me].applied < committed -> apply(me) }
    :: d_step { node[me].applied < committed -> restore(me) }
    :: d_step { node[me].tenure != 0 && node[me].tat < coveredEnd(me) -> handOut(me) }
    :: d_step { restarts < RESTARTS -> restart(me) }
    :: committed == ENTRIES -> break
    od
}

/* Where the guards are in the code:
 *
 *   APPLIED_BOUND    `Tenure.coveredEnd` takes the bound from the node's own replica, and not from a proposal
 *   BOUNDS_RISE      a late cover lowers no bound: `BoundTable.raise` in legacy tenures, and ORDER of lowering.pml in
 *                    others
 *   INCARNATION      `Owner.isOurs` compares the process, and not only the node
 *   OWN_END          `Owner.applied` ends the tenure at each assignment
 *   SNAPSHOT_ENDS    `Owner.restored` ends the tenure if the epoch has changed
 *   TAKEOVER_BOUND   `Tenure.load` begins at the bound
 */
