/* The model of list_raft.accord. Sets of nodes are bit masks; `voted` is a node plus 1, or 0.

   A log is one byte: two entries at most, of four bits each, the first one lowest. An entry is
   term * Command + command, which is not 0. Messages are indexed by sender and term: a node sends
   one Campaign and one Vote at most in a term, and one Replace of each length. */
#include "sizes.h"
#if MaxLen > 2 || (MaxTerm + 1) * Command > 16
#error a log does not fit in a byte
#endif

#define IN(set, n) ((set) >> (n) & 1)
#define COUNT(n, set) + IN(set, n)
#define MAJORITY(set) (2 * (0 OTHER_Node(COUNT, set)) > Node)
#define LEN(l) (((l) > 0) + ((l) > 15))
#define FIRST(l, k) ((l) & ((1 << 4 * (k)) - 1))
#define LAST(l) (((l) > 15 -> (l) >> 4 : (l)) / Command)
#define PREFIX(a, b) (FIRST(b, LEN(a)) == (a))
#define CURRENT(a, b) (LAST(a) > LAST(b) || (LAST(a) == LAST(b) && LEN(a) >= LEN(b)))
#define AT(n, t) ((n) * MaxTerm + (t) - 1)
#define STORED(n, m) stored[(n) * Node + m]
#define REPLACE(n, t, k) replaces[AT(n, t) * MaxLen + k - 1]
#define ACKS(n, t, k) acks[AT(n, t) * MaxLen + k - 1]

byte term[Node], voted[Node], logs[Node], committed[Node], votes[Node], stored[Node * Node];
byte leads;
byte campaigns[Node * MaxTerm];          /* the log plus 1, which fits: it has older terms only */
byte ballots[Node * MaxTerm];            /* the voters, by candidate */
byte replaces[Node * MaxTerm * MaxLen];  /* the log */
byte acks[Node * MaxTerm * MaxLen];      /* the followers, by leader */

inline elect(n) {
    !IN(leads, n) && term[n] < MaxTerm;
    term[n]++; voted[n] = n + 1; votes[n] = 1 << n;
    campaigns[AT(n, term[n])] = logs[n] + 1
}

inline on_campaign(n, m, t) {
    t > term[n] && campaigns[AT(m, t)] && CURRENT(campaigns[AT(m, t)] - 1, logs[n]);
    term[n] = t; voted[n] = m + 1; leads = leads & ~(1 << n); votes[n] = 0;
    ballots[AT(m, t)] = ballots[AT(m, t)] | 1 << n
}

#define CLEAR(m, n) STORED(n, m) = 0;

inline on_vote(n, m) {
    voted[n] == n + 1 && !IN(leads, n) && IN(ballots[AT(n, term[n])] & ~votes[n], m);
    votes[n] = votes[n] | 1 << m;
    if :: MAJORITY(votes[n]) -> OTHER_Node(CLEAR, n) leads = leads | 1 << n :: else fi;
    skip
}

inline submit(n, c) {
    IN(leads, n) && LEN(logs[n]) < MaxLen;
    logs[n] = logs[n] | (term[n] * Command + c) << 4 * LEN(logs[n]);
    STORED(n, n) = LEN(logs[n]);
    REPLACE(n, term[n], LEN(logs[n])) = logs[n]
}

inline on_replace(n, m, k) {
    term[n] && REPLACE(m, term[n], k) && !IN(leads, n) && !PREFIX(REPLACE(m, term[n], k), logs[n]);
    logs[n] = REPLACE(m, term[n], k);
    ACKS(m, term[n], k) = ACKS(m, term[n], k) | 1 << n
}

#define HAS(m, n, k) + (STORED(n, m) >= k)
#define AGREES(m, n) && (PREFIX(committed[m], committed[n]) || PREFIX(committed[n], committed[m]))

inline on_stored(n, m, k) {
    IN(leads, n) && IN(ACKS(n, term[n], k), m) && k > STORED(n, m);
    STORED(n, m) = k;
    if
    :: 2 * (0 OTHER_Node(HAS, n, k)) > Node && k > LEN(committed[n]) ->
        committed[n] = FIRST(logs[n], k);
        assert(true OTHER_Node(AGREES, n))
    :: else
    fi;
    skip
}

#define COMMAND(c, n) :: d_step { submit(n, c) }
#define TERM(t, n, m) :: d_step { on_campaign(n, m, (t + 1)) }
#define LENGTH(k, n, m) :: d_step { on_replace(n, m, (k + 1)) } :: d_step { on_stored(n, m, (k + 1)) }
#define PEER(m, n) :: d_step { on_vote(n, m) } EACH_MaxTerm(TERM, n, m) EACH_MaxLen(LENGTH, n, m)
#define NODE(n, _) :: d_step { elect(n) } EACH_Command(COMMAND, n) OTHER_Node(PEER, n)

active proctype all() {
end:
    do
    EACH_Node(NODE, _)
    od
}
