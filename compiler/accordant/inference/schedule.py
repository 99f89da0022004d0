"""Which sources of lemmas work on a model, in which order, and when each must wait.

The shape of a spec decides their order and shares of the work, but excludes none that can read it.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import partial

from accordant.deadline import Deadline
from accordant.finite.domains import has_computed_values
from accordant.inference.candidate_sources import Backward, Mined, Replicated
from accordant.inference.counterexample_sources import Bounded, General
from accordant.inference.denial_search import compares_logs, is_applicable
from accordant.inference.language import tag_sorts
from accordant.inference.logs import find_log
from accordant.inference.sampling import is_finite, sizes
from accordant.inference.simplify import Simplified, simplifications
from accordant.inference.source import Options, Problem, Source
from accordant.model.sorts import IntegerSort, SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT
from accordant.prove.obligations import uses_sums

_UNLIKELY = 10.0
"""The unlikely sources together get as much work as the likely ones, and at least this."""

_BACKWARD = 30.0
"""The work after which the backward search makes way for all others; it mostly wins by then."""

_BACKWARD_SHARE = 1 / 8
"""Its work from then on, as a fraction of that of the other likely sources."""


@dataclass(frozen=True, slots=True)
class _Shape:
    """A kind of model, the sources that are `likely` to prove it in their order, and the others."""

    fits: Callable[[Model, Options], bool]
    likely: tuple[type[Source], ...]
    unlikely: tuple[type[Source], ...] = ()


def _has_clocks(model: Model, options: Options) -> bool:
    return has_computed_values(model) and model.clocks is not None


def _has_tagged_sets(model: Model, options: Options) -> bool:
    """Whether sets hold numbers, such as tags or timestamps, and nothing is counted."""
    if not has_computed_values(model) or uses_sums(model):
        return False
    members = {declaration.member for declaration in model.sorts_of(SetSort)}
    sets = (s for s in model.symbols if s in members or (s.kind == "variable" and s.result == BOOL))
    numbers = {INT} if model.sorts_of(IntegerSort) else {INT, *model.counters}
    return any(not (numbers.isdisjoint(symbol.arguments) or symbol.unique) for symbol in sets)


def _has_numbers(model: Model, options: Options) -> bool:
    return has_computed_values(model)


def _lacks_bounded_language(model: Model, options: Options) -> bool:
    return not (options.native and is_applicable(model))


def _suits_bounded_language(model: Model, options: Options) -> bool:
    return compares_logs(model) or find_log(model) is not None


_SHAPES = (
    _Shape(_has_clocks, (Backward, Mined)),
    _Shape(_has_tagged_sets, (Replicated, Backward, Mined)),
    _Shape(_has_numbers, (Replicated, Mined, Backward)),
    _Shape(_lacks_bounded_language, (General,), (Backward, Mined)),
    _Shape(_suits_bounded_language, (Bounded, General), (Backward, Mined)),
    _Shape(lambda model, options: True, (General, Bounded), (Backward, Mined)),
)
"""The first shape that fits a model counts. `Replicated` is left out if there are no quorums."""


def _kinds(model: Model, options: Options) -> tuple[list[type[Source]], list[type[Source]]]:
    """Return the sources that are likely to prove a model, in their order, and the others."""
    shape = next(shape for shape in _SHAPES if shape.fits(model, options))
    likely = [kind for kind in shape.likely if kind is not Replicated or model.quorums]
    return likely, [*shape.unlikely]


@dataclass(frozen=True, slots=True)
class _Shares:
    """The rules that say whether a source may continue, by the work that all have done."""

    likely: list[Source]
    unlikely: list[Source]

    def allows_unlikely(self) -> bool:
        return _work(self.unlikely) < max(_UNLIKELY, _work(self.likely))

    def allows_backward(self, backward: Source) -> bool:
        share = max(_BACKWARD, _work(self._forward()) * _BACKWARD_SHARE)
        return backward.work < share or self._forward_has_ended()

    def allows_takeover(self) -> bool:
        return _work(self.likely) >= _UNLIKELY or self._forward_has_ended()

    def _forward(self) -> list[Source]:
        return [source for source in self.likely if not isinstance(source, Backward)]

    def _forward_has_ended(self) -> bool:
        return not any(source.is_wanted and not source.has_ended for source in self._forward())


def _work(sources: Iterable[Source]) -> float:
    return sum(source.work for source in sources)


def scheduled(
    model: Model, options: Options, deadline: Deadline, progress: Callable[[str], None]
) -> list[Source]:
    """Return the sources for a model and for its simplifications, the most promising one first."""

    def of(simple: Simplified | None) -> tuple[list[Source], list[Source]]:
        own = model if simple is None else simple.model
        if (scope := sizes.first(own)) is None:
            return [], []
        chosen = options if simple is None else replace(options, name="")
        problem = Problem(own, scope, chosen, deadline, progress, simple)
        first, second = _kinds(own, options)
        return [kind(problem) for kind in first], [kind(problem) for kind in second]

    likely, unlikely = of(None)
    for simple in reversed([*simplifications(model)] if options.simplify else []):
        own, others = of(simple)
        if simple.is_promising:
            likely[simple.waits : simple.waits] = own
        unlikely += others if simple.is_promising else own + others

    shares = _Shares(likely, unlikely)
    for source in unlikely:
        source.is_allowed = shares.allows_unlikely
    for source in likely:
        if isinstance(source, Backward):
            source.is_allowed = partial(shares.allows_backward, source)
    if options.native and tag_sorts(model) and is_finite(model):
        # The general search has atoms for each case of a union. It ends soon, or is lost in them.
        first = next(s for s in unlikely if isinstance(s, Backward) and not s.problem.simple)
        first.is_allowed = shares.allows_takeover
        return [first, *likely, *(source for source in unlikely if source is not first)]
    return likely + unlikely
