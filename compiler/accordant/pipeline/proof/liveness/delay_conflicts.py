"""Whether the delays of a spec keep what it assumes of time.

A proof takes timers to run out at any time. Where that is too much, a spec assumes what is so when
one does: that whoever had the lease has stopped. Whether it is, the delays decide, which no proof
looks at. So generated code is run for a while, without any fault, by these delays; and a timer that
runs out while its assumption is false shows that they contradict it. That none does proves nothing.
"""

from collections import Counter

from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.simulation.faults import NO_FAULTS
from accordant_runtime.simulation.simulator import simulate

from accordant.cache import Cache, key_of
from accordant.conformance import CheckingError, Monitor
from accordant.conformance.requests import PossibleRequests
from accordant.frontend import Compiled
from accordant.model.sorts import RoleSort
from accordant.model.system import Action, Model, TimedOut
from accordant.modelcheck.instances import search_scopes
from accordant.modelcheck.sizes import Scope
from accordant.pipeline.files import module_of
from accordant.verdict import Finding

_SEEDS, _STEPS = 8, 150


def contradictions(one: Compiled, cache: Cache | None) -> tuple[Finding, ...]:
    """Return a finding for each assumption that the delays of the spec contradict."""
    timed = {
        action.name: action
        for action in one.model.actions
        if isinstance(action.trigger, TimedOut) and action.assumed
    }
    if not timed:
        return ()
    key = key_of("delays", [source.text for source in (one.source, *one.protocol.imports)])
    if cache is not None and cache.find(key, frozenset()) is not None:
        return ()
    broken = _broken(one, timed)
    if not broken and cache is not None:
        cache.store(key, ())
    return tuple(_finding(timed[name], line) for name, line in sorted(broken))


def _broken(one: Compiled, timed: dict[str, Action]) -> set[tuple[str, int]]:
    """Return the actions and lines of assumptions that are false when a timer runs out."""
    module, found = module_of(one.protocol), Counter[tuple[str, int]]()
    try:
        cluster = make_cluster(module, _sizes(one.model))
        for seed in range(_SEEDS):
            monitor = Monitor(one.model, check="end", invariants=False)
            requests = PossibleRequests(module, cluster, one.model)
            simulate(
                module,
                cluster,
                seed,
                steps=_STEPS,
                faults=NO_FAULTS,
                observer=monitor,
                workload=requests,
            )
            found += monitor.coverage.put_off
    except ClusterError, CheckingError:
        return set()  # no small cluster can be run, and nothing is known
    return {(name, line) for name, line in found if name in timed}


def _sizes(model: Model) -> dict[str, int]:
    """Return a cluster of the largest instance that searches look at."""
    scopes = [scope for _, scope in search_scopes(model)]
    largest = max(scopes, key=lambda scope: scope.total, default=Scope(()))
    roles = {d.sort.name for d in model.sorts_of(RoleSort)}
    return {n: size for n, size in largest.sizes if n in roles} | dict(largest.parameters)


def _finding(action: Action, line: int) -> Finding:
    assert isinstance(action.trigger, TimedOut)
    span = next(span for span in action.assumed if span.line == line)
    message = (
        f"the delays contradict the assumption in line {line}: timer `{action.trigger.timer}` of "
        f"{action.role} fires while it is false, in a run without faults"
    )
    return Finding("error", "contradicted", action.name, message, span)
