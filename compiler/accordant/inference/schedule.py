"""Which sources of lemmas work on a model, in which order, and when each must wait.

The shape of a spec decides their order and shares of the work, but excludes none that can read it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace

from accordant.deadline import Deadline
from accordant.finite.domains.integers import has_computed_values
from accordant.inference.candidate_sources import Mined, Replicated
from accordant.inference.counterexample_sources import Bounded, General
from accordant.inference.denial.ic3 import compares_logs, is_applicable
from accordant.inference.logs.shape import find_log
from accordant.inference.sampling import sizes
from accordant.inference.simplify import Simplified, simplifications
from accordant.inference.source import Options, Problem, Source
from accordant.model.system import Model

_UNLIKELY = 10.0
"""The unlikely sources together get as much work as the likely ones, and at least this."""


def _kinds(model: Model, options: Options) -> tuple[list[type[Source]], list[type[Source]]]:
    """Return the sources that are likely to prove a model, in their order, and the others."""
    if has_computed_values(model):
        return [Replicated, Mined] if model.quorums and model.clocks is None else [Mined], []
    if not (options.native and is_applicable(model)):
        return [General], [Mined]
    has_log = compares_logs(model) or find_log(model) is not None
    return [Bounded, General] if has_log else [General, Bounded], [Mined]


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
    for source in unlikely:
        source.is_allowed = lambda: _work(unlikely) < max(_UNLIKELY, _work(likely))
    return likely + unlikely
