"""Quorums of which nothing is true but the facts, for samples.

Among three nodes, what is in each majority is in two of them. No proof counts, so a lemma that is
true for such a reason leads nowhere. With these quorums it is seen to be false. And as they are
small, executions come far in few steps.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator
from dataclasses import replace

from accordant.finite.compiled import compile_formula
from accordant.finite.relative import Pair
from accordant.finite.rigid import constants
from accordant.finite.structure import Structure, Value
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import BOOL, conjunction
from accordant.modelcheck.scope import Scope

_NEIGHBOUR = 0.5
"""How often a quorum is of a set that differs from a known one in a node."""


def of_nodes(model: Model) -> list[QuorumLayout]:
    """Return the kinds of quorums of which there always is one."""
    return [quorum for quorum in model.quorums if quorum.met is None]


def freed(
    model: Model, scope: Scope, structures: Iterable[Structure], chance: random.Random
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
                chosen = chance.choices(carriers[quorum.sort], k=count)
            else:
                pairs = _likely_pairs(model, quorum, structure, count, chance)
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
        for member, row in chance.sample(rows, len(rows) // chance.choice((1, 1, 2, 8))):
            fewer = {**state.relations, member: state.relations[member] - {row}}
            if facts(smaller := replace(state, relations=fewer)):
                state = smaller
        yield state


def _likely_pairs(
    model: Model, quorum: QuorumLayout, structure: Structure, count: int, chance: random.Random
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
        base = chance.choice(sets)
        if found and chance.random() < _NEIGHBOUR:
            base ^= {chance.choice(nodes)}
        found.append(chance.choice([pair for pair in pairs if pair.base == base] or pairs))
        sets.append(found[-1].base)
    return found
