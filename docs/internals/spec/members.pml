/*
 * Members: voters that change while leaders change, and a disk that is lost.
 *
 * Invariant: whoever is elected has every committed entry. So two majorities never decide apart from each other,
 * although two operators ask for different members at the same time. It is the rule of
 * docs/decisions/0016-members-and-disks.md.
 *
 * There are four disks. Disks 0, 1 and 2 vote at first. One operator replaces disk 2 by disk 3, and another one wants disk 1
 * alone. Every entry of the log says who votes. A leader sends its whole log at once.
 */

#define DISKS   4
#define LENGTH  4      /* the maximum length of a log */
#define TERMS   3

/* Who votes, as an entry says. While voters change, both majorities are needed. */
#define FIRST      0
#define TO_SECOND  1
#define SECOND     2
#define TO_THIRD   3
#define THIRD      4

#define in(mask, d)     ((mask >> d) & 1)
#define first(mask)     (in(mask, 0) + in(mask, 1) + in(mask, 2) >= 2)
#define second(mask)    (in(mask, 0) + in(mask, 1) + in(mask, 3) >= 2)
#define third(mask)     (in(mask, 1) == 1)
#define decides(voters, mask) \
    (((voters != FIRST && voters != TO_SECOND && voters != TO_THIRD) || first(mask)) \
        && ((voters != TO_SECOND && voters != SECOND) || second(mask)) \
        && ((voters != TO_THIRD && voters != THIRD) || third(mask)))

typedef Log {
    byte length;
    byte term[LENGTH];
    byte voters[LENGTH]
}
Log log[DISKS];
Log committed;
byte seen[DISKS];      /* the latest term that a disk has seen */
bool leads[DISKS];     /* whether it leads in that term */
byte stored[DISKS];    /* as a leader knows: which disks have its whole log */
byte lost = 0;         /* the disks that were emptied */
byte term = 1;         /* the latest term */

#define last(d)     (log[d].length - 1)
#define lastTerm(d) (log[d].length == 0 -> 0 : log[d].term[last(d)])
#define voters(d)   log[d].voters[last(d)]

/* An answer names the disk that it comes from. Only the disk that the log names counts as a voter. */
#ifndef NO_GUARD_DISK
#define counts(d) (in(lost, d) == 0)
#else
#define counts(d) true
#endif

#define mayVote(d, candidate) \
    (counts(d) && (lastTerm(d) < lastTerm(candidate) \
        || (lastTerm(d) == lastTerm(candidate) && log[d].length <= log[candidate].length)))

#define agrees(d, votes, candidate) (in(votes, d) == 0 || mayVote(d, candidate))
#define mayWin(d, votes) \
    (log[d].length > 0 && in(lost, d) == 0 && in(votes, d) == 1 && agrees(0, votes, d) && agrees(1, votes, d) \
        && agrees(2, votes, d) && agrees(3, votes, d) && decides(voters(d), votes))

inline copy(from, to) {
    to.length = from.length;
    for (i : 0 .. LENGTH - 1) {
        to.term[i] = from.term[i];
        to.voters[i] = from.voters[i]
    }
}

/* Some of those that may vote for the candidate do so. */
inline elect(candidate, votes) {
    term++;
    for (i : 0 .. DISKS - 1) {
        if
        :: in(votes, i) == 1 -> seen[i] = term; leads[i] = false
        :: else
        fi
    }
    leads[candidate] = true;
    stored[candidate] = 1 << candidate;
    printf("disk %d leads in term %d, by the votes %d\n", candidate, term, votes);
    assert(log[candidate].length >= committed.length
        && log[candidate].term[committed.length - 1] == committed.term[committed.length - 1])
}

inline append(leader, who) {
    log[leader].term[log[leader].length] = seen[leader];
    log[leader].voters[log[leader].length] = who;
    log[leader].length++;
    stored[leader] = 1 << leader;
    printf("disk %d appends entry %d: voters %d\n", leader, log[leader].length, who)
}

inline replicate(leader, follower) {
    seen[follower] = seen[leader];
    leads[follower] = false;
    copy(log[leader], log[follower]);
    stored[leader] = stored[leader] | (1 << follower);
    printf("disk %d has the log of disk %d\n", follower, leader)
}

#define isCommitted(leader) \
    (committed.length == log[leader].length && committed.term[last(leader)] == lastTerm(leader))

/* The next step of a change: both majorities first, then the new one alone. */
#ifndef NO_GUARD_JOINT
#define begins(step) (step == TO_SECOND || step == TO_THIRD)
#else
#define begins(step) (step == SECOND || step == THIRD)
#endif
#ifndef NO_GUARD_STEP_COMMITTED
#define mayEnd(leader) isCommitted(leader)
#else
#define mayEnd(leader) true
#endif

#define mayAppend(d) (leads[d] && log[d].length < LENGTH)

init {
    byte i, d, other, votes, step;
    d_step {
        for (i : 0 .. DISKS - 1) {
            log[i].length = 1;
            log[i].term[0] = 1;
            seen[i] = 1
        }
        log[3].length = 0;
        log[3].term[0] = 0;
        committed.length = 1;
        committed.term[0] = 1;
        leads[0] = true;
        stored[0] = 7
    }
    do
    :: atomic { term < TERMS ->
        select(d : 0 .. DISKS - 1);
        select(votes : 1 .. 15);
        if
        :: (mayWin(d, votes)) -> d_step { elect(d, votes) }
        :: else
        fi;
        d = 0; votes = 0; i = 0 }
    :: atomic { select(d : 0 .. DISKS - 1);
        if
        /* A new leader commits what it found by an entry of its own. */
        :: mayAppend(d) && lastTerm(d) < seen[d] -> d_step { append(d, voters(d)) }
        :: mayAppend(d) && voters(d) == FIRST ->
            select(step : TO_SECOND .. THIRD);
            if
            :: begins(step) -> d_step { append(d, step) }
            :: else
            fi
        :: mayAppend(d) && (voters(d) == TO_SECOND || voters(d) == TO_THIRD) && mayEnd(d) ->
            d_step { append(d, voters(d) + 1) }
        :: else
        fi;
        d = 0; step = 0; i = 0 }
    :: atomic { select(d : 0 .. DISKS - 1);
        select(other : 0 .. DISKS - 1);
        if
        :: leads[d] && d != other && seen[other] <= seen[d] && in(stored[d], other) == 0 && counts(other) ->
            d_step { replicate(d, other) }
        :: else
        fi;
        d = 0; other = 0; i = 0 }
    :: atomic { select(d : 0 .. DISKS - 1);
        if
        :: leads[d] && lastTerm(d) == seen[d] && decides(voters(d), stored[d]) && log[d].length > committed.length ->
            d_step { copy(log[d], committed); printf("%d entries are committed\n", committed.length) }
        :: else
        fi;
        d = 0; i = 0 }
    /* One disk is lost, and its node comes back with an empty one. */
    :: atomic { lost == 0 ->
        select(d : 0 .. 2);
        d_step {
            lost = 1 << d;
            log[d].length = 0;
            for (i : 0 .. LENGTH - 1) { log[d].term[i] = 0; log[d].voters[i] = 0 }
            seen[d] = 0;
            leads[d] = false;
            stored[d] = 0;
            printf("disk %d is lost\n", d)
        };
        d = 0; i = 0 }
    :: committed.length == LENGTH -> break
    od
}

/* Where the guards are in the code:
 *
 *   DISK             `Electorate` counts answers of the disks that the log names
 *   JOINT            `RaftNode.nextMembership` begins with both groups of voters
 *   STEP_COMMITTED   `RaftNode.advanceChange` waits until the previous step is committed
 */
