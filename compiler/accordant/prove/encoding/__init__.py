"""Turns the model's formulas into ones that a solver handles well. Soundness depends on it.

Read `relational` first.

The aim is a decidable fragment. The *quantifier alternation graph* has an edge from the sort A to B
for every function from A to B, and for every `exists` over B inside a `forall` over A. If it is
acyclic, only finitely many terms can be built: this is stratified EPR. `relational` and
`projections` remove edges. A spec need not be in the fragment, and the bundled Paxos is not.

Sums and lists have no meaning for the solver but their laws. These are incomplete, so a solution
that only obeys them is never reported as a counterexample.
"""

# mypy: implicit-reexport

lazy from accordant.prove.encoding.collection_encoding import Collections
lazy from accordant.prove.encoding.collection_laws import Strength
lazy from accordant.prove.encoding.collection_rewriting import Rewriter, all_equal
lazy from accordant.prove.encoding.direct_terms import Clause, Encoder, bound_in, is_element, size
lazy from accordant.prove.encoding.fixed_keys import with_fixed_keys
lazy from accordant.prove.encoding.fragment import (
    adds_no_cycle,
    alternation_cycles,
    alternations,
    functions,
)
lazy from accordant.prove.encoding.integer_order import IntegerOrder
lazy from accordant.prove.encoding.projections import Projections
lazy from accordant.prove.encoding.relational import relationalise
lazy from accordant.prove.encoding.rules import Rule, Signature
lazy from accordant.prove.encoding.sizes_as_quorums import (
    implied,
    is_quorum,
    size_tests,
    with_quorum_tests,
)
lazy from accordant.prove.encoding.sum_laws import Depth, sum_lemmas
lazy from accordant.prove.encoding.sums import abstracted, with_witnesses
lazy from accordant.prove.encoding.translate import Translator, assume
lazy from accordant.prove.encoding.triggers import Form, Matching, is_pattern, noticed
