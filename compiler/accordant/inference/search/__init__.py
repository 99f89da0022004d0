"""The IC3-style loop: block each counterexample to induction with a lemma.

Lemmas are clauses over atoms from the spec: its variables, messages, guards and definitions, and
statements about all members of a quorum. `loop.py` has the algorithm.

Some statements hold only because an instance is small: with three nodes, what a member of every
majority knows is known to two. So the search takes any sets that satisfy the facts as quorums, and
lets counters have gaps.

For a spec with async handlers, the atoms also say where a task waits, whether its call is answered,
and what its locals are. The samples then come from executions that pause some tasks while others
run to their end.
"""

# mypy: implicit-reexport

lazy from accordant.inference.search import cti
lazy from accordant.inference.search.argument import is_existential, weight
lazy from accordant.inference.search.cti import CTI, Claim
lazy from accordant.inference.search.cti_solver import StepSolver
lazy from accordant.inference.search.induction import Proofs
lazy from accordant.inference.search.loop import MINIMIZING, LemmaSearch, Stuck
lazy from accordant.inference.search.sparse import SparseTransition, narrowed
