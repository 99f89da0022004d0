"""Free quorums for samples: random small sets that satisfy only the quorum facts.

A proof knows only these facts, so a lemma that holds by counting majorities of three nodes is
useless. Free quorums refute it. They are also small, so executions get far in few steps.
"""

import random
from collections.abc import Iterable, Iterator
from dataclasses import replace

from accordant.finite.domains import Pair, Structure, Value, constants
from accordant.finite.fast import compile_formula
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import BOOL, conjunction
from accordant.modelcheck.sizes import Scope

_NEIGHBOUR = 0.5
"""The probability that a quorum's base set differs from a known set in one node."""


def of_nodes(model: Model) -> list[QuorumLayout]:
    """Return the kinds of quorums that always exist."""
    return [quorum for quorum in model.quorums if quorum.met is None]


def freed(
    model: Model, scope: Scope, structures: Iterable[Structure], rng: random.Random
) -> Iterator[Structure]:
    """Yield structures with few of their quorums, most of them as small as the facts allow."""
    facts = compile_formula(conjunction(a.formula for a in model.axioms if a.origin == "fact"))
    quorums = of_nodes(model)
    for structure in structures:
        carriers, relations = dict(structure.carriers), dict(structure.relations)
        rows = []
        for quorum in quorums:
            count = scope.size(quorum.sort.name)
            if quorum.base is None:
                chosen = rng.choices(carriers[quorum.sort], k=count)
            else:
                pairs = _likely_pairs(model, quorum, structure, count, rng)
                relations[quorum.base] = frozenset(
                    (node, place) for place, pair in enumerate(pairs) for node in pair.base
                )
                chosen = [*pairs]
            members = [
                (node, place)
                for place, one in enumerate(chosen)
                for node in carriers[quorum.of]
                if (node, one) in relations[quorum.member]
            ]
            carriers[quorum.sort] = tuple(range(len(chosen)))
            relations[quorum.member] = frozenset(members)
            rows += [(quorum.member, row) for row in members]
        state = Structure(carriers, relations, structure.functions)
        for member, row in rng.sample(rows, len(rows) // rng.choice((1, 1, 2, 8))):
            fewer = {**state.relations, member: state.relations[member] - {row}}
            if facts(smaller := replace(state, relations=fewer)):
                state = smaller
        yield state


def _likely_pairs(
    model: Model, quorum: QuorumLayout, structure: Structure, count: int, rng: random.Random
) -> list[Pair]:
    """Return quorums of sets that an execution is likely to use: constants and their neighbours."""
    nodes = structure.carriers[quorum.of]
    pairs = [pair for pair in structure.carriers[quorum.sort] if isinstance(pair, Pair)]
    sets: list[frozenset[Value]] = []
    for symbol in constants(model):
        if symbol.result == BOOL and symbol.arguments[-1:] == (quorum.of,) and not symbol.unique:
            rows = structure.relations[symbol]
            for key in sorted({row[:-1] for row in rows}, key=repr):
                sets.append(frozenset(row[-1] for row in rows if row[:-1] == key))
    sets = sets or [frozenset(nodes)]
    found: list[Pair] = []
    for _ in range(count):
        base = rng.choice(sets)
        if found and rng.random() < _NEIGHBOUR:
            base ^= {rng.choice(nodes)}
        found.append(rng.choice([pair for pair in pairs if pair.base == base] or pairs))
        sets.append(found[-1].base)
    return found
