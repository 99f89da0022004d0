"""A search for the same bug under a stronger link, before a report suggests declaring that.

A declaration may rule out one execution and leave the bug, for example if a reordering in it is
incidental. Advice to declare it would then only add an assumption.
"""

import re
from contextlib import suppress
from functools import lru_cache, partial
from typing import Final

from accordant.deadline import OutOfTime, limited, optional_time, time_left, uncounted
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source
from accordant.heuristics import heuristic
from accordant.model.claims import assertions_of
from accordant.model.system import Model
from accordant.modelcheck.bugs import NoveltySearch
from accordant.native import using_cores
from accordant.verdict import Reachable

_NETWORK: Final = re.compile(r"(?m)^network\b([^#\n]*)")

_WORK_PER_STEP: Final = 0.1
_MOST_WORK: Final = 2.0
"""The work of the search grows with the length of the known execution, up to this."""

_LEAST_WORK: Final = 0.4
"""It has no more work than the search that has found that execution, but enough to compile."""


def is_violated_under(declaration: str, model: Model, found: Reachable) -> bool | None:
    """Whether a short search still violates a claim under `network DECLARATION`.

    Return None if there can be no search: the claim is no safety claim, the model is not that of
    one spec, or no time is left.
    """
    claims = (*model.properties, *assertions_of(model))
    span = next((one.span for one in claims if one.name == found.name), None)
    if span is None or any(one.name == found.name for one in model.linearizabilities):
        return None
    guarded = heuristic(f"the search under `network {declaration}`")
    with uncounted(), optional_time(), guarded, suppress(OutOfTime, SpecError):
        source = _declaring(span.source, declaration)
        return limited(None, partial(_is_violated, source, model, found))
    return None


def _declaring(source: Source, declaration: str) -> Source:
    """Return a spec with another order of its links, and with all its lines in their places."""
    written = _NETWORK.search(source.text)
    if written is None:
        return Source(source.path, f"{source.text}\nnetwork {declaration}\n")
    loss = ", reliable" if re.search(r"\breliable", written[1]) else ""
    return Source(source.path, _NETWORK.sub(f"network {declaration}{loss} ", source.text, 1))


def _is_violated(source: Source, model: Model, found: Reachable) -> bool | None:
    """The search is told the sizes of the known execution, since the bug may need them."""
    known = {action.name for action in _model(source).actions}
    if any(action.name not in known for action in model.actions):
        return None
    carriers = found.trace.states[0].carriers
    sorts = (one.sort for one in model.sorts if one.atomic and one.sort != model.positions)
    sizes = tuple((sort.name, size) for sort in sorts if (size := len(carriers[sort])) > 1)
    work = min(_MOST_WORK, _WORK_PER_STEP * len(found.trace.steps))
    work = work if found.work is None else min(work, max(_LEAST_WORK, found.work))
    return _search(source, found.name, sizes, work)


@lru_cache(2)
def _model(source: Source) -> Model:
    return compile_source(source).model


@lru_cache(16)  # a report is made again whenever a verdict arrives
def _search(source: Source, name: str, sizes: tuple[tuple[str, int], ...], work: float) -> bool:
    search = NoveltySearch(_model(source), [dict(sizes)], draws_large=False)
    with using_cores(1):
        found = search.find([name], work)
    if found is not None:
        return True
    if time_left() <= 0:
        raise OutOfTime
    return False
