"""Recognition of a replicated log: its variables, its epoch, and the condition for a leader.

The handlers suggest some candidates. The first one that random executions confirm is taken: in each
epoch the leader's log only grows, and every log is a prefix of a leader's.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import combinations, islice, pairwise, product
from typing import Any, Final

from accordant.finite.domains import Row, Structure
from accordant.finite.steps import machine
from accordant.inference.atoms import of_all_nodes
from accordant.inference.logs.log import Log, unfolded
from accordant.inference.logs.maps import MapLog, appended_maps
from accordant.inference.logs.walks import Executions
from accordant.inference.sampling import sizes
from accordant.model.system import Action, Model, QuorumLayout, Received
from accordant.model.term import (
    INT,
    TRUE,
    Element,
    Equal,
    Sort,
    Term,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    free_variables,
    subterms,
    symbols_of,
)

_PROBES: Final = 25
"""The executions on which candidates are tested."""

_CONDITIONS: Final = 40
"""The most conditions for a leader that are tried for one handler."""


type _Appended[L: Log] = Callable[
    [Model, Action, Sequence[QuorumLayout]], Iterable[tuple[Term, Sequence[L]]]
]
"""Finds the appends to one kind of log in an action: a condition, and logs that lack a leader."""


@lru_cache(maxsize=4)
def find_log(model: Model) -> MapLog | None:
    """Return the log in maps of a model, if it has one.

    Without a candidate that executions confirm, it is one that a handler states literally, since
    some of the lemmas may hold all the same.

    Needed by tests/inference/logs/terms.accord without its proof, for the lemmas of `schema`.
    """
    literal = (
        replace(logs[0], leads=conjunction(tests))
        for action, tests, logs in _appends(model, appended_maps)
        if tests and action.changed.isdisjoint(symbols_of(conjunction(tests)))
    )
    return recognise(model, appended_maps) or next(literal, None)


def recognise[L: Log](model: Model, appended: _Appended[L], seed: int = 0) -> L | None:
    """Return the first candidate log that some executions confirm."""
    candidates = dict.fromkeys(
        replace(log, leads=leads)
        for _, tests, logs in _appends(model, appended)
        for leads, log in product(_wider(model, tests), logs)
    )
    if not candidates or (scope := sizes.first(model)) is None:
        return None
    probes = Executions(model, scope, {log.epoch for log in candidates}, seed)
    executions = [probes.execution() for _ in range(_PROBES)]
    return next((log for log in candidates if _fits(model, log, executions)), None)


def _appends[L: Log](
    model: Model, appended: _Appended[L]
) -> Iterator[tuple[Action, list[Term], Sequence[L]]]:
    """Yield the steps that append, each with what it asks of the node and its candidates."""
    every = of_all_nodes(model)
    for action in sorted(model.actions, key=lambda a: isinstance(a.trigger, Received)):
        quorums = [quorum for quorum in every if quorum.of == action.node.sort]
        for condition, logs in appended(model, action, quorums) if quorums else ():
            given = conjunction((unfolded(action, action.guard), condition))
            yield action, about_node(action, given, logs[0].indexes), logs


def about_node(action: Action, condition: Term, indexes: Sort) -> list[Term]:
    """Return the conjuncts that test the acting node's own variables, but not its indexes."""
    return [
        part
        for part in dict.fromkeys(conjuncts(condition))
        if free_variables(part) == {action.node}
        and not any(s.kind == "phase" or s.is_history for s in symbols_of(part))
        and all(term.sort != indexes for term in subterms(part))
    ]


def _wider(model: Model, parts: Sequence[Term]) -> list[Term]:
    """Return a condition, then weaker ones: a leader may set up its log before it appends."""

    def options(part: Term) -> Iterator[tuple[int, Term]]:
        yield 0, part
        if isinstance(part, Equal) and isinstance(value := part.right, Element):
            others = [Element(name, value.sort) for name in model.enums[value.sort]]
            others.remove(value)
            for count in (1, 2):
                for more in combinations(others, count):
                    yield count, disjunction(equal(part.left, one) for one in (*more, value))
        yield 2, TRUE

    choices = sorted(
        islice(product(*map(options, parts)), _CONDITIONS**2),
        key=lambda choice: sum(cost for cost, _ in choice),
    )
    found = (conjunction(part for _, part in choice) for choice in choices[:_CONDITIONS])
    return [condition for condition in found if condition != TRUE]


def _fits(model: Model, log: Log, executions: Sequence[Sequence[Structure]]) -> bool:
    leads = machine(model).compile(log.leads, (log.node,))
    sort, changed = log.epoch.result, False
    for execution in filter(None, executions):
        first = execution[0]
        nodes = first.carriers[log.node.sort]
        rank: Any = int if sort == INT else first.carriers[sort].index
        known = {first.functions[log.epoch][nodes[0],]: log.value(first, nodes[0])}
        for before, state in pairwise(execution):
            epochs, logs = state.functions[log.epoch], {n: log.value(state, n) for n in nodes}
            for node, entries in logs.items():
                if rank(epochs[node,]) < rank(before.functions[log.epoch][node,]):
                    return False
                if leads(state, node):
                    if not _is_prefix(known.get(epochs[node,], ()), entries):
                        return False
                    known[epochs[node,]] = entries
            for node, entries in (pair for pair in logs.items() if pair[1]):
                stamp = log.stamp
                by = entries[-1][stamp] if isinstance(stamp, int) else state.functions[stamp][node,]
                if not _is_prefix(entries, known.get(by, ())) or rank(by) > rank(epochs[node,]):
                    return False
        changed |= sum(map(bool, known.values())) > 1
    return changed


def _is_prefix(part: Sequence[Row], whole: Sequence[Row]) -> bool:
    return tuple(whole[: len(part)]) == tuple(part)
