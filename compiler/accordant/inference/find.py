"""Finding the invariants that make a spec's properties inductive, by a portfolio of algorithms.

Each algorithm is a *source* of lemmas:

- `General`: an IC3-style loop that generalizes counterexamples to induction against samples.
- `Bounded`: that loop over a finite language of clauses about quorums, and a schema for logs.
- `Backward`: backward reachability with approximations (BRAB), as in Cubicle.
- `Mined`: dynamic invariant detection as in Daikon, followed by Houdini.
- `Replicated`: Houdini on the instances of a schema for replicated logs in lists.

The sources are interleaved, on the model and on its simplifications, until one has a proof.
`schedule` decides their order and shares of the work.

Nothing here is a verdict. The result is text for a spec, and whoever uses it has the spec verified
with it like any other.
"""

from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial

from accordant.deadline import OutOfTime, limited, meter, time_left
from accordant.inference.patience import STALLED, Progress, UntilStalled
from accordant.inference.printing import Inexpressible
from accordant.inference.sampling import sizes
from accordant.inference.schedule import scheduled
from accordant.inference.source import LAST_SECONDS, Source
from accordant.inference.source import Found as Found
from accordant.inference.source import Options as Options
from accordant.model.system import Assertion, Model, Property
from accordant.turns import in_turns
from accordant.verdict import TIME_RAN_OUT

_LIKELY = 1000
"""The most candidates in `Found.likely`."""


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
        return Found((), False, TIME_RAN_OUT, out_of_time=True)


def _find(model: Model, options: Options, progress: Callable[[str], None]) -> Found:
    start = meter().done
    watch = Progress(options.patience)
    deadline = UntilStalled(options.seconds - min(LAST_SECONDS, options.seconds / 10), watch)
    sources = scheduled(model, options, deadline, progress)
    with closing(in_turns(sources, partial(watch.note_turn, sources))) as ended:
        for source in (source for source in ended if not source.reason):
            simple = source.problem.simple
            with suppress(Inexpressible):
                printed = (*(simple.quorums if simple else ()), *source.proof())
                return Found(
                    printed, True, simplified=simple is not None, work=meter().done - start
                )
    exhausted = all(s.is_exhausted or not s.is_wanted for s in sources) and deadline.remaining > 0
    found = _failure([source for source in sources if source.problem.simple is None])
    problems = [source.problem for source in sources if source.problem.simple is None]
    settled = any(problem.settled_by for problem in problems)
    is_cut = deadline.remaining <= 0 and any(s.is_wanted and not s.is_exhausted for s in sources)
    if is_cut and not settled:
        reason = STALLED if watch.has_stalled else TIME_RAN_OUT
        found = replace(
            found, reason=reason, stalled=watch.has_stalled, out_of_time=not watch.has_stalled
        )
    violated = settled or any(problem.samples.broken for problem in problems)
    return replace(found, exhausted=exhausted, violated=violated, work=meter().done - start)


def _failure(sources: Sequence[Source]) -> Found:
    """Return the report of the source that has proved most of the spec's own claims."""

    def merit(source: Source) -> tuple[bool, int, bool, float]:
        proved = sum(isinstance(claim, Property | Assertion) for claim in source.inductive() or ())
        return source is source.problem.settled_by, proved, source.explains, source.work

    best = max(sources, key=merit)
    lemmas = dict.fromkeys(lemma for source in sources for lemma in source.likely())
    simplest = sorted(lemmas, key=lambda lemma: lemma.price)[:_LIKELY]
    found = Found((), False, best.reason) if best.inductive() is None else best.failure()
    likely = tuple(lemma.formula for lemma in simplest)
    return replace(found, likely=likely, out_of_time=best.out_of_time)
