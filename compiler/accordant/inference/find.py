"""Finding the invariants that make a spec's properties inductive, by a portfolio of algorithms.

Each algorithm is a *source* of lemmas:

- `General`: an IC3-style loop that generalizes counterexamples to induction against samples.
- `Bounded`: that loop over a finite language of clauses about quorums, and a schema for logs.
- `Backward`: backward reachability with approximations (BRAB), as in Cubicle.
- `Mined`: dynamic invariant detection as in Daikon, followed by Houdini.
- `Replicated`: Houdini on the instances of a schema for replicated logs in lists.

The sources are interleaved, on the model and on its simplifications, until one has a proof. The
shape of a spec decides their order and shares of the work, but excludes none that can read it.

Nothing here is a verdict. The result is text for a spec, and whoever uses it has the spec verified
with it like any other.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial

from accordant.deadline import Deadline, OutOfTime, limited, meter, time_left
from accordant.finite.integers import has_computed_values
from accordant.inference.candidate_sources import Backward, Mined, Replicated
from accordant.inference.counterexample_sources import Bounded, General
from accordant.inference.denial.search import compares_logs, is_applicable
from accordant.inference.logs.shape import find_log
from accordant.inference.printing.formulas import Inexpressible
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import is_finite
from accordant.inference.shapes import tag_sorts
from accordant.inference.simplify import Simplified, simplifications
from accordant.inference.source import LAST_SECONDS, Problem, Source
from accordant.inference.source import Found as Found
from accordant.inference.source import Options as Options
from accordant.model.sorts import IntegerSort, SetSort
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import BOOL, INT
from accordant.prove.obligations import uses_sums
from accordant.turns import in_turns

_UNLIKELY = 10.0
"""The unlikely sources together get as much work as the likely ones, and at least this."""

_BACKWARD = 30.0
"""The work after which the backward search makes way for all others; it mostly wins by then."""


def find(
    model: Model,
    options: Options | None = None,
    progress: Callable[[str], None] = lambda text: None,
) -> Found:
    """Return invariants that the safety properties and assertions of a model need."""
    if sizes.first(model) is None:
        return Found((), False, "the spec allows no small number of nodes", exhausted=True)
    chosen = options or Options()
    chosen = replace(chosen, seconds=min(chosen.seconds, time_left()))
    try:
        return limited(chosen.seconds, lambda: _find(model.without_instances, chosen, progress))
    except OutOfTime:
        return Found((), False, "time ran out")


def _find(model: Model, options: Options, progress: Callable[[str], None]) -> Found:
    start = meter().done
    deadline = Deadline(options.seconds - min(LAST_SECONDS, options.seconds / 10))
    sources = _sources(model, options, deadline, progress)
    with closing(in_turns(sources)) as ended:
        for source in (source for source in ended if not source.reason):
            simple = source.problem.simple
            with suppress(Inexpressible):
                printed = (*(simple.quorums if simple else ()), *source.proof())
                return Found(
                    printed, True, simplified=simple is not None, work=meter().done - start
                )
    exhausted = all(s.is_exhausted or not s.is_wanted for s in sources) and deadline.remaining > 0
    found = _failure([source for source in sources if source.problem.simple is None])
    if deadline.remaining <= 0 and any(s.is_wanted and not s.is_exhausted for s in sources):
        settled = any(source.problem.settled_by and not source.problem.simple for source in sources)
        found = found if settled else replace(found, reason="time ran out")
    return replace(found, exhausted=exhausted, work=meter().done - start)


def _sources(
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

    forward = [source for source in likely if not isinstance(source, Backward)]

    def has_share() -> bool:
        return sum(s.work for s in unlikely) < max(_UNLIKELY, sum(s.work for s in likely))

    def have_ended() -> bool:
        return not any(source.is_wanted and not source.has_ended for source in forward)

    def has_turn(backward: Source) -> bool:
        share = max(_BACKWARD, sum(source.work for source in forward) / 8)
        return backward.work < share or have_ended()

    for source in unlikely:
        source.is_allowed = has_share
    for source in (source for source in likely if isinstance(source, Backward)):
        source.is_allowed = partial(has_turn, source)
    if options.native and tag_sorts(model) and is_finite(model):
        # The general search has atoms for each case of a union. It ends soon, or is lost in them.
        first = next(s for s in unlikely if isinstance(s, Backward) and not s.problem.simple)
        first.is_allowed = lambda: sum(s.work for s in likely) >= _UNLIKELY or have_ended()
        return [first, *likely, *(source for source in unlikely if source is not first)]
    return likely + unlikely


def _kinds(model: Model, options: Options) -> tuple[list[type[Source]], list[type[Source]]]:
    """Return the sources that are likely to prove a model, in their order, and the others."""
    if has_computed_values(model):
        if model.clocks is not None:
            return [Backward, Mined], []
        kinds: list[type[Source]] = [Backward, Mined]
        kinds = kinds if _has_tagged_sets(model) else kinds[::-1]
        return [Replicated] * bool(model.quorums) + kinds, []
    if _sends_tagged_sets(model):
        return [Backward, General, Mined], []
    others: list[type[Source]] = [Backward, Mined]
    if not (options.native and is_applicable(model)):
        return [General], others
    has_log = compares_logs(model) or find_log(model) is not None
    return [Bounded, General] if has_log != options.swapped else [General, Bounded], others


def _has_tagged_sets(model: Model) -> bool:
    """Whether sets hold numbers, such as tags or timestamps, and nothing is counted."""
    members = {declaration.member for declaration in model.sorts_of(SetSort)}
    sets = (s for s in model.symbols if s in members or (s.kind == "variable" and s.result == BOOL))
    numbers = {INT} if model.sorts_of(IntegerSort) else {INT, *model.counters}
    tagged = any(not (numbers.isdisjoint(symbol.arguments) or symbol.unique) for symbol in sets)
    return tagged and not uses_sums(model)


def _sends_tagged_sets(model: Model) -> bool:
    """Whether a model without integers sends sets of numbered things, and has no quorums.

    Small instances of it have too many such sets for the IC3-style search to sample well.
    """
    columns = (declaration.member.arguments for declaration in model.sorts_of(SetSort))
    tagged = any(
        len(sorts) > 2 and not model.counters.keys().isdisjoint(sorts) for sorts in columns
    )
    return tagged and not model.quorums


def _failure(sources: Sequence[Source]) -> Found:
    """Return the report of the source that has proved most of the spec's own claims."""

    def merit(source: Source) -> tuple[bool, int, bool, float]:
        proved = sum(isinstance(claim, Property | Assertion) for claim in source.inductive() or ())
        return source is source.problem.settled_by, proved, source.explains, source.work

    best = max(sources, key=merit)
    return Found((), False, best.reason) if best.inductive() is None else best.failure()
