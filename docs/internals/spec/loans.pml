/*
 * Loans: a key's rate changes while a holder has an allowance.
 *
 * Invariant: the owner counts at least as many used tokens as an ideal bucket, from which only the spent part of the
 * allowance was ever taken. It is "Rules that change" of docs/internals/proof.md.
 *
 * All amounts are tokens, so a conversion changes only their order. What the holder will spend is chosen when it
 * borrows. Bounds and takeovers are in rates.pml.
 */

#define BURST 6
#define SMALL 2      /* the burst of the limit that a conversion puts in force */
#define LOAN  3

#define min(a, b) (a < b -> a : b)
#define max(a, b) (a > b -> a : b)

byte used;           /* by the owner's record */
byte ideal;
bool isLent;
byte rest;           /* what the holder will not spend */
bool isConverted;    /* since the allowance was lent */
byte before;         /* the used tokens that drain before the allowance */
byte held;           /* what has not drained of the allowance */

inline lend(unspent) {
    isLent = true;
    isConverted = false;
    rest = unspent;
    before = used;
    held = LOAN;
    used = used + LOAN;
    ideal = ideal + LOAN - rest;
    printf("the owner lends %d tokens, of which %d will not be spent\n", LOAN, rest)
}

inline drain() {
    used--;
    ideal = max(ideal, 1) - 1;
    if
    :: before > 0 -> before--
    :: else -> held = max(held, 1) - 1
    fi;
    printf("a token drains, %d are used\n", used)
}

inline convert() {
#ifdef NO_GUARD_COUNTED
    used = max(used - held, min(used, SMALL));
#endif
    /* The allowance goes to the end of the usage. */
    before = used - min(used, held);
    isConverted = true;
    printf("the rate changes, %d tokens are used\n", used)
}

inline settle() {
#ifndef NO_GUARD_DRAINED
    used = used - min(rest, held);
#else
    used = used - min(rest, used);
#endif
    isLent = false;
    before = 0;
    held = 0;
    printf("%d tokens come back, %d are used\n", rest, used)
}

init {
    do
    :: d_step { !isLent && used + LOAN <= BURST -> lend(1) }
    :: d_step { !isLent && used + LOAN <= BURST -> lend(LOAN) }
    :: d_step { used < BURST -> used++; ideal++; printf("a request is admitted, %d tokens are used\n", used) }
    :: d_step { used > 0 -> drain() }
    :: d_step { isLent -> convert() }
    :: d_step { isLent && isConverted -> settle() }
    :: assert(used >= ideal)
    :: used == 0 -> break
    od
}

/* Where the guards are in the code:
 *
 *   COUNTED          `Tenure.convert` counts long allowances as used, even above the new burst
 *   DRAINED          `Tenure.takeBackEarlier` frees no more than has not drained
 */
