---- MODULE Synod ----
\* The model of benchmarks/rivals/synod.accord, with ballots 0..MaxBallot.
EXTENDS Naturals, FiniteSets
CONSTANTS Proposer, Acceptor, Value, MaxBallot, None
VARIABLES ballot, proposal, highest, promises, accepts, decided, promised, voted, vote,
          m1a, m1b, m2a, m2b

Majority(s) == 2 * Cardinality(s) > Cardinality(Acceptor)

Init == /\ ballot = [p \in Proposer |-> 0] /\ proposal = [p \in Proposer |-> None]
        /\ highest = [p \in Proposer |-> 0] /\ promises = [p \in Proposer |-> {}]
        /\ accepts = [p \in Proposer |-> {}] /\ decided = [p \in Proposer |-> None]
        /\ promised = [a \in Acceptor |-> 0] /\ voted = [a \in Acceptor |-> 0]
        /\ vote = [a \in Acceptor |-> None]
        /\ m1a = {} /\ m1b = {} /\ m2a = {} /\ m2b = {}

\* Sends Prepare: <<proposer, ballot>>.
Propose(p) ==
    /\ decided[p] = None /\ ballot[p] < MaxBallot
    /\ ballot' = [ballot EXCEPT ![p] = @ + 1] /\ highest' = [highest EXCEPT ![p] = 0]
    /\ promises' = [promises EXCEPT ![p] = {}] /\ accepts' = [accepts EXCEPT ![p] = {}]
    /\ m1a' = m1a \cup {<<p, ballot[p] + 1>>}
    /\ UNCHANGED <<decided, promised, voted, vote, m1b, m2a, m2b>>
    /\ \E v \in Value : proposal' = [proposal EXCEPT ![p] = v]

\* Sends Promise: <<acceptor, proposer, ballot, voted, vote>>.
OnPrepare(a, m) ==
    /\ m[2] > promised[a]
    /\ promised' = [promised EXCEPT ![a] = m[2]]
    /\ m1b' = m1b \cup {<<a, m[1], m[2], voted[a], vote[a]>>}
    /\ UNCHANGED <<ballot, proposal, highest, promises, accepts, decided, voted, vote, m1a, m2a, m2b>>

\* Sends Accept: <<proposer, ballot, value>>.
OnPromise(m) ==
    LET p == m[2]  newer == m[4] > highest[p] IN
    /\ m[3] = ballot[p] /\ m[1] \notin promises[p] /\ ~Majority(promises[p])
    /\ promises' = [promises EXCEPT ![p] = @ \cup {m[1]}]
    /\ highest' = IF newer THEN [highest EXCEPT ![p] = m[4]] ELSE highest
    /\ proposal' = IF newer THEN [proposal EXCEPT ![p] = m[5]] ELSE proposal
    /\ m2a' = IF Majority(promises'[p]) THEN m2a \cup {<<p, m[3], proposal'[p]>>} ELSE m2a
    /\ UNCHANGED <<ballot, accepts, decided, promised, voted, vote, m1a, m1b, m2b>>

\* Sends Accepted: <<acceptor, proposer, ballot>>.
OnAccept(a, m) ==
    /\ m[2] >= promised[a] /\ m[2] > voted[a]
    /\ promised' = [promised EXCEPT ![a] = m[2]] /\ voted' = [voted EXCEPT ![a] = m[2]]
    /\ vote' = [vote EXCEPT ![a] = m[3]]
    /\ m2b' = m2b \cup {<<a, m[1], m[2]>>}
    /\ UNCHANGED <<ballot, proposal, highest, promises, accepts, decided, m1a, m1b, m2a>>

OnAccepted(m) ==
    LET p == m[2] IN
    /\ m[3] = ballot[p] /\ decided[p] = None /\ m[1] \notin accepts[p]
    /\ accepts' = [accepts EXCEPT ![p] = @ \cup {m[1]}]
    /\ decided' = IF Majority(accepts'[p]) THEN [decided EXCEPT ![p] = proposal[p]] ELSE decided
    /\ UNCHANGED <<ballot, proposal, highest, promises, promised, voted, vote, m1a, m1b, m2a, m2b>>

Next == \/ \E p \in Proposer : Propose(p)
        \/ \E a \in Acceptor : (\E m \in m1a : OnPrepare(a, m)) \/ (\E m \in m2a : OnAccept(a, m))
        \/ \E m \in m1b : OnPromise(m)
        \/ \E m \in m2b : OnAccepted(m)

Agreement == \A p, q \in Proposer : decided[p] = None \/ decided[q] = None \/ decided[p] = decided[q]
====
