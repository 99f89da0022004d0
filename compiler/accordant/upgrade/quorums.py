"""How a quorum of one version stands in for a quorum of another, in proofs about both.

Suppose that an upgrade raises a threshold from a majority to two thirds. The two kinds of quorum
are different sorts, and an old invariant says that some majority has voted. A new node preserves it
only because its quorum includes a majority. Such inclusions are proposed in both directions, as
facts that still need a proof.
"""

from collections.abc import Iterator
from itertools import permutations, product

from accordant.model.system import Axiom, Model
from accordant.model.term import Apply, Var, conjunction, equivalence, exists, forall, implication
from accordant.upgrade.composition import Composed


def inclusions(composed: Composed) -> Iterator[tuple[str, str]]:
    """Yield the names and texts of candidate facts: each quorum includes one of another version."""
    versions = [set(version.names.values()) for version in composed.versions]
    plain = [q for q in composed.model.quorums if q.base is None and q.met is None]
    for one, other in permutations(plain, 2):
        pairs = permutations(versions, 2)
        apart = any(one.name in a - b and other.name in b - a for a, b in pairs)
        if apart and one.of == other.of:
            name = f"{one.name}_includes_{other.name}"
            claim = f"exists q_: {other.name}: forall n_: {one.of}: n_ in q_ implies n_ in p_"
            yield name, f"fact {name}: forall p_: {one.name}: {claim}\n"


def of_all_nodes(composed: Composed, model: Model) -> Iterator[Axiom]:
    """Yield that a plain quorum is a quorum of the set of all nodes, and conversely.

    That holds by definition. It matters if only some versions take quorums of a set.
    """
    counts = {sum(q.base is not None for q in v.compiled.model.quorums) for v in composed.versions}
    for plain, pair in product(model.quorums if len(counts) > 1 else (), repeat=2):
        same = (plain.of, plain.threshold) == (pair.of, pair.threshold)
        if same and plain.base is None and plain.met is None and pair.base is not None:
            node, p, q = Var("n", plain.of), Var("p", plain.sort), Var("q", pair.sort)
            whole = forall((node,), Apply(pair.base, (node, q)))
            members = equivalence(Apply(pair.member, (node, q)), Apply(plain.member, (node, p)))
            equal = forall((node,), members)
            there = forall((p,), exists((q,), conjunction((whole, equal))))
            back = forall((q,), implication(whole, exists((p,), equal)))
            yield Axiom(f"{plain.sort} is a {pair.sort}", there, "quorum")
            yield Axiom(f"{pair.sort} is a {plain.sort}", back, "quorum")
