/* The model of synod.accord. Sets of acceptors are bit masks. A value is 1..Value, and none is 0.

   The messages of ballot b are at index b - 1. A proposer has sent Prepare for each ballot up to its
   own, and one Accept at most in each. An acceptor has sent one Promise at most in each. */
#include "sizes.h"

#define IN(set, a) ((set) >> (a) & 1)
#define COUNT(a, set) + IN(set, a)
#define MAJORITY(set) (2 * (0 OTHER_Acceptor(COUNT, set)) > Acceptor)
#define AT(p, b) ((p) * MaxBallot + (b) - 1)
#define PROMISE(a, p, b) m1b[AT(p, b) * Acceptor + a]
#define REPORT(a, p) (PROMISE(a, p, ballot[p]) - 1)

byte ballot[Proposer], proposal[Proposer], highest[Proposer], decided[Proposer];
byte promises[Proposer], accepts[Proposer];
byte promised[Acceptor], voted[Acceptor], vote[Acceptor];
byte m1b[Proposer * MaxBallot * Acceptor];  /* 1 + (voted << 4 | vote) */
byte m2a[Proposer * MaxBallot];             /* the value */
byte m2b[Proposer * MaxBallot];             /* the senders */

inline propose(p, v) {
    !decided[p] && ballot[p] < MaxBallot;
    ballot[p]++; proposal[p] = v; highest[p] = 0; promises[p] = 0; accepts[p] = 0
}

inline on_prepare(a, p, b) {
    b > promised[a] && b <= ballot[p];
    promised[a] = b;
    PROMISE(a, p, b) = 1 + (voted[a] << 4 | vote[a])
}

inline on_promise(a, p) {
    ballot[p] && PROMISE(a, p, ballot[p]) && !IN(promises[p], a) && !MAJORITY(promises[p]);
    promises[p] = promises[p] | 1 << a;
    if
    :: REPORT(a, p) >> 4 > highest[p] ->
        highest[p] = REPORT(a, p) >> 4; proposal[p] = REPORT(a, p) & 15
    :: else
    fi;
    if :: MAJORITY(promises[p]) -> m2a[AT(p, ballot[p])] = proposal[p] :: else fi;
    skip
}

inline on_accept(a, p, b) {
    m2a[AT(p, b)] && b >= promised[a] && b > voted[a];
    promised[a] = b; voted[a] = b; vote[a] = m2a[AT(p, b)];
    m2b[AT(p, b)] = m2b[AT(p, b)] | 1 << a
}

#define AGREES(q, p) && (!decided[q] || decided[q] == decided[p])

inline on_accepted(a, p) {
    ballot[p] && !decided[p] && IN(m2b[AT(p, ballot[p])] & ~accepts[p], a);
    accepts[p] = accepts[p] | 1 << a;
    if
    :: MAJORITY(accepts[p]) -> decided[p] = proposal[p]; assert(true OTHER_Proposer(AGREES, p))
    :: else
    fi;
    skip
}

#define VALUE(v, p) :: d_step { propose(p, (v + 1)) }
#define ROUND(r, a, p) :: d_step { on_prepare(a, p, (r + 1)) } :: d_step { on_accept(a, p, (r + 1)) }
#define ACCEPTOR(a, p) \
    :: d_step { on_promise(a, p) } :: d_step { on_accepted(a, p) } EACH_MaxBallot(ROUND, a, p)
#define PROPOSER(p, _) EACH_Value(VALUE, p) EACH_Acceptor(ACCEPTOR, p)

active proctype all() {
end:
    do
    EACH_Proposer(PROPOSER, _)
    od
}
