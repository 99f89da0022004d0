"""The result of `explore` as a document."""

from collections.abc import Iterator

from accordant.describe import common
from accordant.describe.handlers import handler_list, handler_titles
from accordant.describe.proofs.verify import excluded_by, execution
from accordant.document import runs as doc
from accordant.finite.domains import intervals
from accordant.frontend import Compiled
from accordant.model.assumptions import statements
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.model.term import INT
from accordant.modelcheck.exercise import covering
from accordant.modelcheck.explore import NO_COMPILER, Exploration, Visited
from accordant.modelcheck.instances import meets
from accordant.modelcheck.sizes import TICKS, Scope, faults, size_option
from accordant.report.text.plurals import plural


def exploration(
    one: Compiled, found: Exploration, status: str, operations: int | None, is_sized: bool = False
) -> doc.Exploration:
    """Return the document. `operations` is their limit on each linearizable object.

    `is_sized`: whether the user has given sizes.
    """
    model, violated = one.model, None if found.found is None else found.found.name
    caution = _never_ran(model, one.source.path, found)
    return doc.Exploration(
        **common.spec_header(one, status),
        reason=unchecked(model, one.source.path, found, is_sized) or None,
        deep=common.deep(model, found.deep),
        cautions=[caution] if is_sized and caution else [],
        sized=is_sized,
        ending=found.ending,
        resumable=bool(found.saved),
        engine="native" if found.without is None else "evaluator",
        operations=operations,
        has_lists=bool(model.sorts_of(ListSort)),
        notes=list(_notes(model, found, operations)),
        assumptions=statements(model),
        claims=common.claims(model),
        actions=common.actions(model),
        instances=[_instance(model, instance) for instance in found.visited],
        too_small_for={name: dict(needs) for name, needs in found.too_small_for(model).items()},
        unsure=list(found.unsure),
        violated=violated,
        execution=execution(model, found.found),
        excluded_by=excluded_by(model, found.found),
        searched=None if found.found is None else found.found.bound,
    )


def _notes(model: Model, found: Exploration, operations: int | None) -> Iterator[str]:
    if operations is not None:
        objects = " and on ".join(claim.object for claim in model.linearizabilities)
        yield f"Executions have at most {plural(operations, 'operation')} on {objects}."
    if live := len(model.possibilities) + len(model.eventualities) + len(model.on_demand):
        yield f"`explore` does not check liveness: {plural(live, 'claim')} left out."
    whole = [instance for instance in found.visited if instance.complete and instance.states]
    if found.found is None and whole and whole[-1].stopped:
        more = dict(whole[-1].scope.sizes).get(TICKS, 2) + 1
        yield f"Time stops where readings of more instants are stored; `tick={more}` goes further."
    timed = any(TICKS in dict(instance.scope.sizes) for instance in found.visited)
    if timed and found.without is not None:
        yield f"slow: {found.without}, so Python runs the search, with selected amounts of time."
    elif found.without is not None:
        yield f"slow: {found.without}, so Python runs the search."
        if found.without == NO_COMPILER:
            yield "With a C compiler it is 1,000 times faster: `pip install ziglang`."


def _instance(model: Model, instance: Visited) -> doc.Instance:
    scope, integers = instance.scope, None
    if INT.name in dict(scope.sizes):
        integers = [list(interval) for interval in intervals(scope.integers(model))]
    return doc.Instance(
        sizes=dict(scope.named_sizes(model)),
        parameters=dict(scope.parameters),
        description=instance.description or scope.describe(model),
        states=instance.states,
        distinct=instance.distinct,
        depth=instance.depth,
        complete=instance.complete,
        missing=instance.missing,
        integers=integers,
        limited=instance.limited,
        never_ran=handler_titles(model, instance.lacking),
    )


def _never_ran(model: Model, path: str, found: Exploration) -> str:
    """Say which reachable handlers ran in no complete instance, and where they do; or nothing."""
    if found.found is not None or not found.missing:
        return ""
    command = common.command("explore", path, *size_option(model, covering(found.missing.values())))
    return (
        f"{handler_list(model, found.missing)} ran in no fully explored instance; run `{command}`"
    )


def unchecked(model: Model, path: str, found: Exploration, is_sized: bool = False) -> str:
    """Say why the complete instances do not support a pass, and what to run; or return nothing."""
    whole = [v.scope for v in found.visited if v.complete and v.states]
    if found.found is not None or not whole:
        return ""

    def run(command: str, *options: str) -> str:
        return f"run `{common.command(command, path, *options)}`"

    asserted = [one.name for action in model.actions for one in action.assertions]
    asked = [*(p.name for p in model.properties if p.kind != "invariant"), *asserted]
    asked = asked or [p.name for p in model.properties]
    if not asked and (model.possibilities or model.eventualities or model.on_demand):
        return f"`explore` does not check `possible` or `eventually`; {run('verify')}"
    small = {name: needs for name, needs in found.too_small_for(model).items() if name in asked}
    excluded = [v.scope for v in found.visited if found.ending == "done" and not v.states]
    for name, needs in small.items():
        if any(meets(scope, needs) for scope in excluded):  # by the spec's assumptions
            continue
        larger = whole[-1]
        for sort, size in needs.items():
            larger = larger.resized(sort, max(size, larger.size(sort)))
        larger = Scope(larger.sizes)
        return f"{name} was not checked; {run('explore', *size_option(model, larger))}"
    if found.unsure:
        return f"{', '.join(found.unsure)} cannot be decided in these instances; {run('verify')}"
    covered = {fault for scope in whole for fault in faults(model, scope)}
    values = {p: {dict(s.parameters)[p] for s in whole} for p, _ in whole[0].parameters}
    for scope in (v.scope for v in found.visited if not v.complete):
        new = [p for p, n in scope.parameters if len(values[p]) == 1 and n not in values[p]]
        if new or not faults(model, scope) <= covered:
            what = f"another value of {new[0]}" if new else "a faulty node"
            return (
                f"no instance with {what} was fully explored; "
                f"{run('explore', *size_option(model, scope))}"
            )
    if (doubt := found.doubt) is not None:
        sized = f"{run('explore', *doubt.options)}, or " if doubt.options else ""
        return f"{doubt.reason}; {sized}{run('verify')}"
    return "" if is_sized else _never_ran(model, path, found)
