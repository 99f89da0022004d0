"""Simplified models in which to search, and the translation of their lemmas back to the spec.

The passes are: comparisons of sizes as comparisons of sets or as quorums, weaker links and no
clocks, a slice, lists as maps from positions, and integers as counters or enums. None is trusted,
since the lemmas are verified on the spec itself.

Needed by `COUNTED_ELECTION` in tests/inference/test_simplify.py.
"""

import dataclasses
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, count

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.finite.domains import collection_sorts, has_computed_values, has_integers
from accordant.finite.steps import machine
from accordant.inference.language import Lemma
from accordant.inference.logs import find_log
from accordant.inference.numeric import (
    Abstraction,
    Positions,
    Unreadable,
    default_members,
    finitely_supported,
    guarded,
    is_guarded,
    without_middles,
)
from accordant.inference.printing import as_implication
from accordant.inference.sampling import Walks, sizes
from accordant.inference.set_comparisons import with_set_comparisons
from accordant.model.history import with_history
from accordant.model.slicing import Slice, weakened
from accordant.model.sorts import QuorumSort
from accordant.model.system import Boolean, Comparison, Condition, Model, QuorumLayout
from accordant.model.term import BOOL, INT, Sort, Symbol, Term, Var, symbols_of
from accordant.model.text import show_condition
from accordant.prove.encoding import (
    implied,
    is_quorum,
    size_tests,
    with_quorum_tests,
)
from accordant.prove.lemmas import Declaration, spec_words
from accordant.prove.obligations import uses_sums

_WALKS = 12
"""The random executions in which no counter may go below its least value."""


@dataclass(frozen=True)
class Simplified:
    """A `model` that is simpler than the `original`, which has the further `quorums`.

    `is_promising`: it suits other searches than the original, and is tried before that.
    `waits`: the original first gets a short turn, in which the search for integers may succeed.
    """

    original: Model
    quorums: tuple[Declaration, ...]
    sliced: Slice
    counters: Abstraction | None
    model: Model
    is_promising: bool
    waits: bool = False
    positions: Positions | None = None

    def lemmas(self, lemma: Lemma) -> list[Lemma]:
        """Return lemmas about the original that together say the same. Raises `Inexpressible`."""
        if (counters := self.counters) is None:
            return [self._widened(lemma)]
        lemma = without_middles(lemma)
        if self.can_state(plain := self._widened(counters.carried(lemma))):
            return [plain]
        cases = guarded(lemma, self.model, counters.counters, counters.opaques)
        return [self._widened(counters.carried(case)) for case in cases]

    def can_state(self, lemma: Lemma) -> bool:
        """Whether a lemma that was carried back guards its integers. New histories are finite."""
        formula = as_implication(lemma).formula
        histories = symbols_of(formula).difference(self.original.symbols)
        supported = finitely_supported(self.original) | histories
        return not self.counters or is_guarded(formula, supported, default_members(self.original))

    def _widened(self, lemma: Lemma) -> Lemma:
        return lemma.rewritten(self._back)

    def _back(self, term: Term) -> Term:
        return self.sliced.back(term if self.positions is None else self.positions.back(term))

    def with_histories(
        self, bodies: Iterable[tuple[Symbol, Sequence[Var], Term]]
    ) -> tuple[Model, dict[str, tuple[tuple[Var, ...], Term]]]:
        """Return the original with some histories of the simpler model, and their definitions."""
        model, found = self.original, {}
        for symbol, formals, body in bodies:
            if self.counters is not None:
                formals, body = self.counters.carried_relation(formals, body)
            found[symbol.name] = tuple(formals), self._back(body)
            model, _ = with_history(model, symbol.name, *found[symbol.name])
        return replace(model, properties=self.original.properties), found

    def bounds(self, histories: Iterable[Symbol]) -> list[Lemma]:
        """Return what the lemmas take for granted: that no counter is below its least value."""
        if self.counters is None:
            return []
        found = [*filter(None, map(self.counters.concrete, self.counters.all_bounds(histories)))]
        if self.positions is not None:  # no length or position of a list is negative anyway
            found = [one for one in found if not self.positions.is_position_bound(one)]
        own = {symbol for symbol in self.original.symbols if INT in symbol.arguments}
        infinite = own - finitely_supported(self.original) - default_members(self.original).keys()
        lemmas = map(self._widened, found)
        return [lemma for lemma in lemmas if infinite.isdisjoint(symbols_of(lemma.formula))]


def simplifications(model: Model) -> Iterator[Simplified]:
    """Yield simpler models: with sizes read as comparisons of sets, then only as quorums."""
    as_sets = with_set_comparisons(model)
    if as_sets is model or uses_sums(with_quorum_tests(_with_quorums(as_sets)[0])):
        yield from _simplifications(model, model)
        return
    yield from _simplifications(model, as_sets)
    for simple in _simplifications(model, model):
        # All nodes but one are a useful quorum only if the spec says that there are enough nodes.
        yield simple if model.assumptions else dataclasses.replace(simple, is_promising=False)


def _simplifications(model: Model, reading: Model) -> Iterator[Simplified]:
    """Yield those of a `reading` of a model: with weaker links and no clocks, then with its own."""
    original, quorums = _with_quorums(reading)
    counted = with_quorum_tests(original)
    if counted is original:
        original, counted, quorums = model, reading, ()
    weaker, before = weakened(counted), tuple[Symbol, ...]()
    for start in (counted,) if weaker is counted else (weaker, counted):
        sliced = Slice(start)
        if not sliced.model.actions or sliced.model.symbols == before:
            continue
        before = sliced.model.symbols
        if has_computed_values(sliced.model):
            positions = _positions(sliced.model)
            counters = _counters(sliced.model if positions is None else positions.model)
            if counters is not None:
                simple = counters.model()
                waits = bool(counters.classes.erased) and find_log(simple) is None
                yield Simplified(
                    original, quorums, sliced, counters, simple, True, waits, positions
                )
            sliced = Slice(start, fields=False)  # the searches for integers print their own lemmas
        if counted is not model or set(sliced.model.symbols) != set(model.symbols):
            is_other = counted is not model or _obstacles(sliced.model) != _obstacles(model)
            yield Simplified(original, quorums, sliced, None, sliced.model, is_other)


def _obstacles(model: Model) -> tuple[object, ...]:
    """Return what makes a search slow, or rules one out: state on links, integers and lists.

    So do steps that take a fresh value: executions of a small instance end when none is left.
    """
    hard = {INT, model.positions, *collection_sorts(model)}
    stored = [s for s in model.symbols if s.mutable and not s.is_history]
    fresh = sum(len(action.fresh) for action in model.actions)
    return has_computed_values(model), fresh, [s for s in stored if hard & {s.result, *s.arguments}]


def _positions(model: Model) -> Positions | None:
    """Return the reading of a model's lists as maps from positions, if it has such lists."""
    try:
        return Positions(model) if collection_sorts(model) else None
    except Unreadable:
        return None


def _counters(model: Model) -> Abstraction | None:
    """Return the reading of a model's integers as counters, if its claims need no arithmetic."""
    if not has_integers(model) or collection_sorts(model) or model.clocks is not None:
        return None
    counters = Abstraction(model)
    if not counters.keeps_claims or (scope := sizes.first(model)) is None:
        return None
    every = chain(counters.assumed_bounds(), counters.all_bounds(()))
    lemmas = filter(None, map(counters.concrete, every))
    bounds = [machine(model).compile(lemma.formula) for lemma in lemmas]
    states = Walks(model, scope, (0, 1), 0).states(_WALKS, Deadline(None))
    return counters if all(holds(state) for holds in bounds for state in states) else None


def _with_quorums(model: Model) -> tuple[Model, tuple[Declaration, ...]]:
    """Return the model with a quorum for each comparison of a size that tests for one."""
    declarations: list[Declaration] = []
    for role, condition in dict.fromkeys((node.sort, c) for node, _, c in size_tests(model)):
        names = chain(["Quorum"], (f"Quorum{number}" for number in count(2)))
        taken = spec_words(model)
        sort = Sort(next(name for name in names if name not in taken))
        member = Symbol(f"{sort}.member", (role, sort), BOOL, False, kind="member")
        for threshold in (condition, _opposite(condition), *implied(condition)):
            if any(q.of == role and is_quorum(model, q, threshold) for q in model.quorums):
                break
            quorum = QuorumLayout(sort, role, member, threshold)
            more = replace(
                model,
                sorts=(*model.sorts, QuorumSort(sort, member)),
                symbols=(*model.symbols, member),
                quorums=(*model.quorums, quorum),
            )
            if is_quorum(more, quorum, threshold):
                model, text = more, re.sub(rf"\btotal {role}\b", "total", show_condition(threshold))
                declarations.append(Declaration(sort.name, f"quorum {sort} of {role}: {text}\n"))
                break
    return model, tuple(declarations)


def _opposite(condition: Condition) -> Condition:
    if isinstance(condition, Comparison) and condition.operator == "<=":
        return replace(condition, operator=">")
    return Boolean("not", (condition,))
