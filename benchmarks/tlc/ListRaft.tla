---- MODULE ListRaft ----
\* The model of benchmarks/rivals/list_raft.accord, with terms 0..MaxTerm and logs up to MaxLen.
EXTENDS Naturals, Sequences, FiniteSets
CONSTANTS Node, Command, MaxTerm, MaxLen, Nobody
VARIABLES term, voted, log, committed, leads, votes, stored, campaigns, ballots, replaces, acks

Last(l) == IF l = <<>> THEN 0 ELSE l[Len(l)][1]
Current(a, b) == Last(a) > Last(b) \/ (Last(a) = Last(b) /\ Len(a) >= Len(b))
Prefix(a, b) == Len(a) <= Len(b) /\ SubSeq(b, 1, Len(a)) = a
Majority(s) == 2 * Cardinality(s) > Cardinality(Node)
Min(a, b) == IF a < b THEN a ELSE b

Init == /\ term = [n \in Node |-> 0] /\ voted = [n \in Node |-> Nobody]
        /\ log = [n \in Node |-> <<>>] /\ committed = [n \in Node |-> <<>>]
        /\ leads = [n \in Node |-> FALSE] /\ votes = [n \in Node |-> {}]
        /\ stored = [n \in Node |-> [m \in Node |-> 0]]
        /\ campaigns = {} /\ ballots = {} /\ replaces = {} /\ acks = {}

Elect(n) == /\ ~leads[n] /\ term[n] < MaxTerm
            /\ term' = [term EXCEPT ![n] = @ + 1] /\ voted' = [voted EXCEPT ![n] = n]
            /\ votes' = [votes EXCEPT ![n] = {n}]
            /\ campaigns' = campaigns \cup {<<n, term[n] + 1, log[n]>>}
            /\ UNCHANGED <<log, committed, leads, stored, ballots, replaces, acks>>

OnCampaign(n, m) == /\ m[2] > term[n] /\ Current(m[3], log[n])
                    /\ term' = [term EXCEPT ![n] = m[2]] /\ voted' = [voted EXCEPT ![n] = m[1]]
                    /\ leads' = [leads EXCEPT ![n] = FALSE] /\ votes' = [votes EXCEPT ![n] = {}]
                    /\ ballots' = ballots \cup {<<n, m[1], m[2]>>}
                    /\ UNCHANGED <<log, committed, stored, campaigns, replaces, acks>>

OnVote(m) == LET n == m[2]  won == Majority(votes[n] \cup {m[1]}) IN
             /\ m[3] = term[n] /\ voted[n] = n /\ ~leads[n]
             /\ votes' = [votes EXCEPT ![n] = @ \cup {m[1]}]
             /\ leads' = [leads EXCEPT ![n] = won]
             /\ stored' = IF won THEN [stored EXCEPT ![n] = [k \in Node |-> 0]] ELSE stored
             /\ UNCHANGED <<term, voted, log, committed, campaigns, ballots, replaces, acks>>

Submit(n, c) == LET longer == Append(log[n], <<term[n], c>>) IN
                /\ leads[n] /\ Len(log[n]) < MaxLen
                /\ log' = [log EXCEPT ![n] = longer]
                /\ stored' = [stored EXCEPT ![n][n] = Len(longer)]
                /\ replaces' = replaces \cup {<<n, term[n], longer>>}
                /\ UNCHANGED <<term, voted, committed, leads, votes, campaigns, ballots, acks>>

OnReplace(n, m) == /\ m[2] = term[n] /\ ~leads[n] /\ ~Prefix(m[3], log[n])
                   /\ log' = [log EXCEPT ![n] = m[3]]
                   /\ acks' = acks \cup {<<n, m[1], m[2], Len(m[3])>>}
                   /\ UNCHANGED <<term, voted, committed, leads, votes, stored, campaigns, ballots, replaces>>

OnStored(m) == LET n == m[2]  now == [stored[n] EXCEPT ![m[1]] = m[4]] IN
               /\ m[3] = term[n] /\ leads[n] /\ m[4] > stored[n][m[1]]
               /\ stored' = [stored EXCEPT ![n] = now]
               /\ committed' = IF Majority({k \in Node : now[k] >= m[4]}) /\ m[4] > Len(committed[n])
                               THEN [committed EXCEPT ![n] = SubSeq(log[n], 1, Min(m[4], Len(log[n])))] ELSE committed
               /\ UNCHANGED <<term, voted, log, leads, votes, campaigns, ballots, replaces, acks>>

Next == \/ \E n \in Node : \/ Elect(n) \/ (\E c \in Command : Submit(n, c))
                           \/ (\E m \in campaigns : OnCampaign(n, m)) \/ (\E m \in replaces : OnReplace(n, m))
        \/ (\E m \in ballots : OnVote(m)) \/ (\E m \in acks : OnStored(m))

Agreement == \A a, b \in Node : Prefix(committed[a], committed[b]) \/ Prefix(committed[b], committed[a])
====
