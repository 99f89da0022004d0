"""Why a step is not one of the model's: the nearest action, and what of it is false or different.

The nearest action is the handler of the same event that comes closest: one that is enabled and
leads to another state, or else the one with the fewest false conditions (`false_conjuncts`).
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from accordant_runtime.contract import NodeId
from accordant_runtime.integers import show

from accordant.conformance.abstraction import Rows
from accordant.finite.domains import Structure, is_keyed, lookup
from accordant.finite.steps import Machine, false_conjuncts
from accordant.model.system import Action, EffectKind, Model
from accordant.model.term import BOOL, Symbol, Term, Var


@dataclass(frozen=True, slots=True)
class Difference:
    """The code's step and the model's differ in `symbol`, or in an `effect` (its kind and name).

    With neither, the code took no step.
    """

    symbol: Symbol | None
    text: str
    effect: tuple[EffectKind, str] | None = None


@dataclass(frozen=True, slots=True)
class Candidate:
    """An action that the step could have been, with the parameters that it determines.

    `differences` has one for each way in which it is enabled; it is empty if it is not.
    """

    action: Action
    known: Mapping[Var, Hashable]
    differences: Sequence[Difference]


@dataclass(frozen=True, slots=True)
class Failure:
    """A step that is not the model's, in the state `before` it."""

    model: Model
    machine: Machine
    before: Structure
    candidates: tuple[Candidate, ...]


@dataclass(frozen=True, slots=True)
class Nearest:
    """The action that comes closest, the conjuncts of its guard that are false, and differences.

    It has one of the two. Where a conjunct stands in the spec the action's `conditions` say.
    """

    action: Action
    false: tuple[Term, ...]
    differences: tuple[Difference, ...]


def nearest(failure: Failure) -> Nearest | None:
    """Return the nearest action; None if no handler of the role takes such an event."""
    for candidate in failure.candidates:
        if candidate.differences:
            return Nearest(candidate.action, (), tuple(dict.fromkeys(candidate.differences)))
    found = [
        Nearest(
            candidate.action,
            false_conjuncts(failure.machine, candidate.action, candidate.known, failure.before),
            (),
        )
        for candidate in failure.candidates
    ]
    return min(found, key=lambda near: len(near.false), default=None)


def node_difference(node: NodeId, rows: Rows, structure: Structure) -> Difference | None:
    """Return the first difference between the `rows` of a node and `structure`, if there is one."""
    for symbol, table in rows.items():
        if symbol.result == BOOL:
            holds = {row for row in structure.relations[symbol] if row[0] == node}
            if holds != table.keys():
                text = f"{symbol}: the code has {few(table)}, the model {few(holds)}"
                return Difference(symbol, text)
            continue
        function, compared = structure.functions[symbol], [*table]
        if is_keyed(symbol):  # either side may have an entry where the other has the default
            compared += [row for row in function if row[0] == node and row not in table]
        for row in compared:
            code, model = lookup(symbol, table, row), lookup(symbol, function, row)
            if code != model:
                place = f"{symbol}({', '.join(map(_text, row))})"
                text = f"{place}: the code has {_text(code)}, the model {_text(model)}"
                return Difference(symbol, text)
    return None


def few(rows: Iterable[object], limit: int = 4) -> str:
    """Return some of the rows in words, in an order that does not depend on hashes."""
    words = sorted(map(_text, rows))
    if not words:
        return "nothing"
    return ", ".join(words[:limit]) + (", …" if len(words) > limit else "")


def _text(value: object) -> str:
    return show(value) if type(value) in (int, tuple) else str(value)
