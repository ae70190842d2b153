/*
 * Reports: numbered questions to an owner, and what their answers bring.
 *
 * Invariants: an allowance is installed once; a process counts the usage in a report once; a request gets one verdict.
 * It is the end of "Spans are disjoint" in docs/internals/proof.md; docs/internals/design.md, section 5.
 *
 * There is one holder and one owner, and either may restart. A message that was sent once may arrive at any time, any
 * number of times, or never. Each report has usage, one request, and a wish for an allowance.
 */

#define SESSIONS 2     /* a restarted holder begins a new session */
#define REPORTS  2     /* in each session */
#define PROCESSES 2    /* of the owner */
#define ANSWERS  5

/* The holder (Conversation). */
byte session;
byte number;
bool isOutstanding;

/* The owner (Conversations.Session), by session. */
byte process;
byte lastNumber[SESSIONS];

/* The reports that were sent, each with its request. */
typedef Report {
    bool isSent;
    bool isWaiting;            /* whether the request has a ticket, which ends with its verdict */
    byte verdicts;
    byte counted[PROCESSES]    /* how often each process has counted the usage */
}
typedef Session { Report report[REPORTS + 1] }
Session sent[SESSIONS];

/* The answers that were sent. Each has a verdict, and an allowance of its own. */
typedef Answer { byte session; byte number; byte installed }
Answer answer[ANSWERS + 1];
byte answers;

inline send() {
    number++;
    isOutstanding = true;
    sent[session].report[number].isSent = true;
    sent[session].report[number].isWaiting = true;
    printf("holder: sends report %d of session %d\n", number, session)
}

/* Another report would ask again, with another ticket. */
inline giveUp() {
    isOutstanding = false;
    sent[session].report[number].isWaiting = false;
    printf("holder: gives up report %d of session %d\n", number, session)
}

inline restartHolder() {
    number = 0;
    isOutstanding = false;
    sent[session].report[1].isWaiting = false;
    sent[session].report[2].isWaiting = false;
#ifndef NO_GUARD_SESSION
    session++;
#endif
    holderRestarts++;
    printf("holder: restarts with session %d\n", session)
}
byte holderRestarts;

/* A repeated report gets the same answer again, which is in the network already. */
#ifndef NO_GUARD_REPEATED
#define isNew(s, n) (n > lastNumber[s])
#else
#define isNew(s, n) true
#endif

inline serve(s, n) {
    lastNumber[s] = n;
    answers++;
    answer[answers].session = s;
    answer[answers].number = n;
    sent[s].report[n].counted[process]++;
    printf("owner: process %d answers report %d of session %d with allowance %d\n", process, n, s, answers);
    assert(sent[s].report[n].counted[process] == 1)
}

inline restartOwner() {
    process++;
    lastNumber[0] = 0;
    lastNumber[1] = 0;
    printf("owner: restarts\n")
}

#define request(a) sent[answer[a].session].report[answer[a].number]

/* The first verdict ends the request's ticket. */
inline decide(a) {
    if
    :: request(a).isWaiting ->
#ifndef NO_GUARD_TICKET
        request(a).isWaiting = false;
#endif
        request(a).verdicts++;
        assert(request(a).verdicts == 1)
    :: else -> skip
    fi
}

#ifndef NO_GUARD_NUMBER
#define isExpected(a) (isOutstanding && answer[a].number == number)
#else
#define isExpected(a) true
#endif

inline receive(a) {
    printf("holder: gets answer %d, to report %d of session %d\n", a, answer[a].number, answer[a].session);
    decide(a);
    if
    :: isExpected(a) ->
        isOutstanding = false;
        answer[a].installed++;
        assert(answer[a].installed == 1)
    :: else -> skip
    fi
}

#define mayServe(s, n) (answers < ANSWERS && sent[s].report[n].isSent && isNew(s, n))
#define mayReceive(a)  (a <= answers && answer[a].session == session)

active proctype holder() {
    do
    :: d_step { !isOutstanding && number < REPORTS -> send() }
    :: d_step { isOutstanding -> giveUp() }
    :: d_step { holderRestarts < SESSIONS - 1 -> restartHolder() }
    :: d_step { mayReceive(1) -> receive(1) }
    :: d_step { mayReceive(2) -> receive(2) }
    :: d_step { mayReceive(3) -> receive(3) }
    :: d_step { mayReceive(4) -> receive(4) }
    :: d_step { mayReceive(5) -> receive(5) }
    :: answers == ANSWERS -> break
    od
}

active proctype owner() {
    do
    :: d_step { mayServe(0, 1) -> serve(0, 1) }
    :: d_step { mayServe(0, 2) -> serve(0, 2) }
    :: d_step { mayServe(1, 1) -> serve(1, 1) }
    :: d_step { mayServe(1, 2) -> serve(1, 2) }
    :: d_step { process < PROCESSES - 1 -> restartOwner() }
    :: answers == ANSWERS -> break
    od
}

/* Where the guards are in the code:
 *
 *   NUMBER           `Conversation.accept` takes one answer for each number
 *   REPEATED         `Conversations.heard` recognises a repeated report
 *   SESSION          `OwnerConversations.line` begins each conversation with a random number
 *   TICKET           `Tickets.take` ends the ticket with the first verdict
 */
