"""Decides the declared quorum facts, and two implicit claims about each quorum.

A quorum is *available* if the set of all nodes is one, for all numbers of nodes that the
assumptions allow, with at least one of each role. Otherwise a protocol that waits for it would be
vacuously safe, and its sort would be empty, which the logic excludes. It is *monotone* if every
superset of a quorum is a quorum, which is what `S includes Q` means in code.

Values other than nodes may be too few for a quorum, and the model says so itself (`met`). For
those, the claim is that sufficiently many of them are a quorum.

`counting` decides each claim for all numbers of nodes at once.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, islice, product
from typing import Literal

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.finite.domains import evaluate_condition
from accordant.model.formulas.membership import at_shared_sets
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Axiom, Fact, Model, QuorumLayout
from accordant.model.term import Sort, conjunction
from accordant.verdict import Cause, FactProved, FactResult, Unknown
lazy from accordant.prove.quorums.counting import Contradictory, Counting, Unsupported

_FEW = 4
"""The bound on numbers of nodes and on parameters that are tried without a solver."""

_TRIED = 1000
"""The most combinations of such numbers that are tried."""


def usable(model: Model, facts: Sequence[FactResult]) -> tuple[Axiom, ...]:
    """Return the facts that are proved, as axioms for the induction.

    What is claimed of each quorum goes by the quorum's name, which a fact may have as well. A fact
    that holds where there is no quorum of some kind, whatever its formula says, is not used unless
    it is proved that there always is one.
    """
    proved = {(fact.kind, fact.name) for fact in facts if isinstance(fact.verdict, FactProved)}
    return tuple(
        Axiom(fact.name, conjunction((formula, *at_shared_sets(model, formula))), "fact", fact.span)
        for fact in model.facts
        if (formula := fact.formula) is not None
        and ("fact", fact.name) in proved
        and all(("available", sort.name) in proved for sort in fact.vacuous_without)
    )


def prove_facts(model: Model, cache: Cache | None = None) -> tuple[FactResult, ...]:
    """Return the verdict on each declared fact, and on two claims about each quorum.

    Proofs are remembered in `cache`; a run answered from it does not load the solver.
    """
    results = [prove_fact(model, fact, cache) for fact in model.facts]
    for quorum in model.quorums:
        if quorum.base is None:  # a set need not have a quorum
            results.append(_decide(model, "available", quorum.sort.name, None, quorum, cache))
        results.append(_decide(model, "monotone", quorum.sort.name, None, quorum, cache))
    return tuple(results)


def prove_fact(model: Model, fact: Fact, cache: Cache | None = None) -> FactResult:
    """Return the verdict on one fact about the quorums of a model."""
    return _decide(model, "fact", fact.name, fact, None, cache)


def contradictory(model: Model) -> bool:
    """Whether no numbers of nodes meet what is assumed of the parameters."""
    if not model.assumptions or _has_small_solution(model):
        return False
    try:
        Counting(model)
    except Contradictory:
        return True
    return False


def _has_small_solution(model: Model) -> bool:
    """Whether some small numbers satisfy the assumptions. This needs no solver."""
    names = [assumption.parameter for assumption in model.assumptions]
    numbers = product(range(1, _FEW + 1), *(range(_FEW + 1) for _ in names))
    for nodes, *values in islice(numbers, _TRIED):
        totals = {role.name: 1 if single else nodes for role, single in model.role_sorts()}
        parameters = dict(zip(names, values, strict=True))
        if all(evaluate_condition(a.condition, 0, totals, parameters) for a in model.assumptions):
            return True
    return False


def _decide(
    model: Model,
    kind: Literal["fact", "available", "monotone"],
    name: str,
    fact: Fact | None,
    quorum: QuorumLayout | None,
    cache: Cache | None,
) -> FactResult:
    span = fact.span if fact is not None else quorum.span if quorum is not None else None
    # The solver is given only what the key has.
    model = replace(model.without_instances, actions=(), properties=(), facts=())
    key = key_of(kind, name, fact, quorum, model)
    if cache is not None and cache.find(key, frozenset()) is not None:
        return FactResult(kind, name, FactProved(), span)
    try:
        counting = Counting(model)
        if fact is not None and fact.formula is not None:
            verdict = counting.fact(fact)
            for infinite in _infinite_sorts(model, fact):
                if isinstance(verdict, FactProved):
                    verdict = Counting(model, infinite).fact(fact)
        elif fact is not None:
            verdict = counting.survival(fact)
        elif kind == "available":
            assert quorum is not None
            verdict = counting.available(quorum)
        else:
            assert quorum is not None
            verdict = counting.monotone(quorum)
    except Unsupported as unsupported:
        verdict = Unknown(str(unsupported), cause=Cause.UNSUPPORTED)
    if cache is not None and isinstance(verdict, FactProved):
        cache.store(key, ())
    return FactResult(kind, name, verdict, span)


def _infinite_sorts(model: Model, fact: Fact) -> Iterator[frozenset[Sort]]:
    """Yield each choice of which of a fact's sorts are infinite."""
    assert fact.formula is not None
    quantified = {variable.sort for variable in bound_variables(fact.formula)}
    candidates = sorted(
        {q.of for q in model.quorums if q.met is not None and q.number is None}
        & (quantified | {q.of for q in model.quorums if q.sort in quantified}),
        key=str,
    )
    for count in range(1, len(candidates) + 1):
        yield from map(frozenset, combinations(candidates, count))
