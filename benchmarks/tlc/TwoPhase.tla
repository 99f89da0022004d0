---- MODULE TwoPhase ----
\* The model of tests/native/two_phase_tla.accord, for benchmarks.explore and benchmarks.rivals.
CONSTANT RM
VARIABLES rm, tm, prepared, sent

Init == /\ rm = [r \in RM |-> "working"]
        /\ tm = "init"
        /\ prepared = {}
        /\ sent = {}

Hear(r) == /\ tm = "init"
           /\ r \in sent
           /\ prepared' = prepared \cup {r}
           /\ UNCHANGED <<rm, tm, sent>>

Decide(what) == /\ tm = "init"
                /\ what = "commit" => prepared = RM
                /\ tm' = "done"
                /\ sent' = sent \cup {what}
                /\ UNCHANGED <<rm, prepared>>

Prepare(r) == /\ rm[r] = "working"
              /\ rm' = [rm EXCEPT ![r] = "prepared"]
              /\ sent' = sent \cup {r}
              /\ UNCHANGED <<tm, prepared>>

Refuse(r) == /\ rm[r] = "working"
             /\ rm' = [rm EXCEPT ![r] = "aborted"]
             /\ UNCHANGED <<tm, prepared, sent>>

Learn(r, what, state) == /\ what \in sent
                         /\ rm' = [rm EXCEPT ![r] = state]
                         /\ UNCHANGED <<tm, prepared, sent>>

Next == \/ Decide("commit") \/ Decide("abort")
        \/ \E r \in RM : \/ Hear(r) \/ Prepare(r) \/ Refuse(r)
                         \/ Learn(r, "commit", "committed") \/ Learn(r, "abort", "aborted")

Consistent == \A a, b \in RM : ~(rm[a] = "aborted" /\ rm[b] = "committed")
====
