/*
 * Verdicts: what an owner says later about requests that had to wait for the log.
 *
 * Invariant: an owner forgets a verdict only after the holder has got it. So a lost message loses no verdict.
 * It is described in docs/internals/design.md, section 5.
 *
 * Verdicts are numbered, and are sent in batches. Batches and reports may be lost, late and repeated.
 */

#define VERDICTS 4

/* The owner (Conversations.Session). The verdicts from `firstUnseen` to `last` are kept. */
byte firstUnseen = 1;
byte last;
byte lastSent;

/* The batches that were sent: row `first`, bit `last`. */
byte batches[VERDICTS + 1];

/* The holder. Each report acknowledges the verdicts up to `seen`. */
byte seen;
byte has;                              /* one bit for each verdict */
bool isAcknowledged[VERDICTS + 1];     /* the reports that were sent */

/* The bits of the verdicts from one to another. */
#define span(first, end) ((1 << (end + 1)) - (1 << first))


inline sendBatch(first) {
    batches[first] = batches[first] | (1 << last);
    printf("owner: sends verdicts %d to %d\n", first, last);
    lastSent = last
}

/* A gap must not be acknowledged. */
#ifndef NO_GUARD_GAP
#define isNext(first) (first <= seen + 1)
#else
#define isNext(first) true
#endif

inline receiveBatch(first, end) {
    printf("holder: gets verdicts %d to %d\n", first, end);
    has = has | span(first, end);
    if
    :: isNext(first) && end > seen -> seen = end
    :: else -> skip
    fi
}

inline report() {
    isAcknowledged[seen] = true;
    printf("holder: reports that it has seen verdict %d\n", seen)
}

inline acknowledge(number) {
    printf("owner: forgets the verdicts up to %d\n", number);
    forgotten = (number < last -> number : last);
    assert((has & span(firstUnseen, forgotten)) == span(firstUnseen, forgotten));
    firstUnseen = forgotten + 1;
    forgotten = 0
}

/* The owner may restart while the holder goes on with the conversation. Then the numbers begin again. */
inline forget() {
#ifndef NO_GUARD_MEMORY
    skip
#else
    firstUnseen = 1;
    last = 0;
    lastSent = 0;
    has = 0;
    batches[1] = 0;
    batches[2] = 0;
    batches[3] = 0;
    batches[4] = 0;
    printf("owner: restarts, and numbers its verdicts from 1 again\n")
#endif
}

#define mayForget(number)  (isAcknowledged[number] && firstUnseen <= number && firstUnseen <= last)
#define isSent(first, end) (end >= first && (batches[first] & (1 << end)))

active proctype owner() {
    byte forgotten;
    do
    :: d_step { last < VERDICTS -> last++ }
    :: d_step { lastSent < last && lastSent >= firstUnseen -> sendBatch(lastSent + 1) }
    :: d_step { firstUnseen <= last -> sendBatch(firstUnseen) }
    :: d_step { mayForget(1) -> acknowledge(1) }
    :: d_step { mayForget(2) -> acknowledge(2) }
    :: d_step { mayForget(3) -> acknowledge(3) }
    :: d_step { mayForget(4) -> acknowledge(4) }
    :: d_step { seen != 0 -> forget() }
    :: firstUnseen > VERDICTS -> break
    od
}

active proctype holder() {
    byte first, end;
    do
    :: atomic {
        select(first : 1 .. VERDICTS);
        select(end : 1 .. VERDICTS);
        if
        :: isSent(first, end) -> d_step { receiveBatch(first, end) }
        :: else -> skip
        fi;
        first = 0;
        end = 0
       }
    :: d_step { seen != 0 && !isAcknowledged[seen] -> report() }
    :: firstUnseen > VERDICTS -> break
    od
}

/* Where the guards are in the code:
 *
 *   GAP              `Conversation.acknowledge` acknowledges no verdict after a missing one
 *   MEMORY           an assumption: see README.md
 */
