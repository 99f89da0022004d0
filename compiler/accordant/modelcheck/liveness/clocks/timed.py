"""`eventually` where steps or the claim read clocks: the model whose state graph has zones.

The zones are those of `native.liveness_zones`. Each execution in which time diverges is a path of
their graph that takes the event `PASSING` infinitely often. That path is fair if the execution is,
because whether an event is enabled does not depend on the times within a zone:

- Comparisons in the claim, in an `assume`, and in the guard of a fair request or a call are *flags*
  of the state. Each step sets them again, and so splits the zone where they can go either way.
- A message on default links is enabled whatever the time is, and has a step that ignores it.
- Other messages, and timers, have such a step already. A timer counts as enabled where it is due at
  some time of the zone; if it stays armed, it becomes due at all of them.

Ticks renumber instants, so an event stands for all that differ only in readings. That asks less of
an execution, except for what is sent or asked with ever new readings; see `new_readings`. The graph
also has paths that are not real; see `lasso_times`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace as changed
from itertools import zip_longest
from math import prod
from typing import Final, NamedTuple, cast

from msgspec.structs import replace

from accordant.finite.domains.clock_taint import (
    arbitrary_inputs,
    arbitrary_symbols,
    timed_parameters,
    timed_symbols,
)
from accordant.finite.domains.collections import computed_sorts
from accordant.finite.domains.integer_classes import IntegerClasses, Place, leaves, result_of
from accordant.finite.evaluate import carrier
from accordant.finite.structure import Row, Structure
from accordant.model.formulas import forms
from accordant.model.slicing import relevant
from accordant.model.system import Action, Elements, Eventuality, Model, Requested, Ticked, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    ZERO,
    Apply,
    AtMost,
    Equal,
    Ite,
    Number,
    Operation,
    Quantified,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    free_variables,
    ite,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.instances.scope import Scope
from accordant.modelcheck.liveness import links
from accordant.modelcheck.liveness.calls import call_step
from accordant.modelcheck.liveness.clocks.equal_readings import with_explicit_comparisons
from accordant.modelcheck.liveness.clocks.new_readings import excused, excusing, without_fair_loss
from accordant.modelcheck.liveness.clocks.refusals import UNSUPPORTED as UNSUPPORTED
from accordant.modelcheck.liveness.fairness import GROUPS, Labelled
from accordant.modelcheck.liveness.observed import fair_arguments, observed_symbols
from accordant.modelcheck.liveness.reductions import Bound, keeps_all_executions
from accordant.modelcheck.untimed import formals, retimed
from accordant.native.liveness_zones import liveness_zones
from accordant.native.zones import TIME, Unsupported, Zones, any_value, located
from accordant.verdict import Cause, Reachable, Step, Unknown

SPURIOUS: Final = Unknown(
    "a cycle avoids the goal, but no times were found with which it repeats",
    cause=Cause.UNCONFIRMED,
)
ONCE: Final = "messages that arrive at most once differ only in readings"
_INEXACT: Final = "a formula reads a deadline, or a reading in a message"

FLAG: Final = "comparison "
"""Begins the names of the flags."""

_STORING: Final = ("variable", "counted", "repeated", "before")
"""The kinds of relations in which it matters if two rows become one."""

INSTANTS: Final = 6
"""The most instants that a zone keeps; earlier readings are vague."""


class Precision(NamedTuple):
    """What zones keep: how many `instants`, and two restrictions for finding counterexamples.

    Clocks that are `aligned` have no drift or rounding. If the network is stable `at_once`, no time
    passes before it is. Without `fair_loss`, a lossy link may lose a message each time it is sent.
    """

    instants: int = 0
    aligned: bool = False
    at_once: bool = False
    fair_loss: bool = True


def merges_messages(model: Model, has_budget: bool) -> bool:
    """Whether a capacity or a budget counts messages that differ only in readings as equal."""
    once = any(link.order == "at most once" for link in model.links)
    return (has_budget or once) and any(map(_is_message, timed_symbols(model)))


def delayed_calls(model: Model, scopes: Collection[Scope]) -> Iterator[Bound]:
    """Yield the bound on delayed calls with readings, of which a tick can make two equal."""
    if model.call_sort is not None and _late(model) & timed_symbols(model):
        count = min(scope.size(model.call_sort.name) for scope in scopes)
        calls = "1 delayed call" if count == 1 else f"{count} delayed calls"
        yield Bound(f"up to {calls} with the same arguments apart from times", model.call_sort.name)


def _late(model: Model) -> set[Symbol]:
    """Return the relations of the delayed calls."""
    return {
        s
        for s in model.symbols
        if s.mutable and model.call_sort in s.arguments and s.kind == "variable"
    }


def after(updates: Iterable[Update], formula: Term, prefix: str = "later ") -> Term:
    """Return that a formula holds after some updates. Its variables get names with a `prefix`.

    `IntegerClasses` knows a variable by its name. So two results in one action need different
    prefixes, or it would take a count in one for a reading in the other.
    """

    def value(atom: Apply) -> Term:
        if (update := own.get(atom.symbol)) is None:
            return atom
        given = dict(zip(update.formals, atom.arguments, strict=True))
        return forms.rename(update.value, fresh, given)

    own, fresh = {update.symbol: update for update in updates}, forms.numbered(prefix)
    return forms.transform(forms.rename(formula, fresh, {}), value)


def rewritten(action: Action, change: Callable[[Term], Term]) -> Action:
    """Return an action with a change to its guard, its contents and its updates."""
    contents = tuple(replace(c, formula=change(c.formula)) for c in action.contents)
    updates = tuple(replace(u, value=change(u.value)) for u in action.updates)
    return replace(action, guard=change(action.guard), contents=contents, updates=updates)


def _is_message(symbol: Symbol) -> bool:
    return symbol.kind in ("sent", "pending")


@keeps_all_executions("its callers drop only what no step and no claim reads")
def _without_updates(model: Model, gone: Collection[Symbol]) -> Model:
    actions = (
        replace(a, updates=tuple(u for u in a.updates if u.symbol not in gone), assertions=())
        for a in model.actions
    )
    return replace(model, actions=tuple(actions), properties=())


def _without(action: Action, gone: Collection[Symbol | None]) -> Action:
    """Return an action without the parts of its guard that read some symbols."""
    guard = conjunction(c for c in conjuncts(action.guard) if symbols_of(c).isdisjoint(gone))
    return replace(action, guard=guard)


@keeps_all_executions("it only weakens guards")
def without_deadlines(model: Model) -> Model:
    """Return the model whose timers and messages take any time. It has all executions, and more."""
    assert model.clocks is not None
    if not (gone := {*model.clocks.deadlines, *model.clocks.stamps}):
        return model
    clocks = replace(model.clocks, deadlines=(), stamps=(), late=None, within=None)
    model = replace(model, actions=tuple(_without(a, gone) for a in model.actions), clocks=clocks)
    return _without_updates(model, gone)


@keeps_all_executions("any value includes the computed one")
def without_collections(model: Model, claim: Eventuality) -> Model:
    """Return the model that stores any value for one computed from a list or set of readings.

    It has all executions, and more. If anything else needs such a collection, return `model`.
    """
    assert model.clocks is not None
    clocks, timed, classes = model.clocks, timed_symbols(model), IntegerClasses(model)
    asked = observed_symbols(model, claim)
    variables = {s for s in timed if s.kind == "variable"}
    numbers = {s for s in variables if classes.find(result_of(s)) in classes.timed}
    gone = {s for s in variables if s.result != INT and not s.unique}
    dropped = {action.name: set[Var]() for action in model.actions}

    def reads(action: Action, term: Term) -> bool:
        lists = (part for part in subterms(term) if isinstance(part, Operation))
        return bool(gone & symbols_of(term) or dropped[action.name] & free_variables(term)) or any(
            timed & symbols_of(one) for part in lists for one in action.unfolded(part)
        )

    def vague(action: Action, cell: Apply, term: Term) -> Term:
        if isinstance(term, Ite) and not reads(action, term.condition):
            return ite(
                term.condition, *(vague(action, cell, t) for t in (term.then, term.otherwise))
            )
        return any_value(cell.symbol.name, cell.arguments) if reads(action, term) else term

    def storing(action: Action) -> Action:
        if not any(clock.arguments == (action.node.sort,) for clock in clocks.clocks):
            return action
        own = dropped[action.name]
        for content in action.contents:
            own.update(content.variables if reads(action, content.formula) else ())
        return replace(
            action,
            parameters=tuple(p for p in action.parameters if p not in own),
            contents=tuple(c for c in action.contents if own.isdisjoint(c.variables)),
            updates=tuple(
                replace(u, value=vague(action, Apply(u.symbol, u.formals), u.value))
                if u.symbol in numbers and reads(action, u.value)
                else u
                for u in action.updates
            ),
        )

    new = replace(model, actions=tuple(map(storing, model.actions)))
    if new.actions == model.actions or gone & (kept := relevant(new, asked)):
        return model
    new = _without_updates(new, {s for s in timed - kept if s.kind in ("variable", "output")})
    for action in new.actions:
        values = (u.value for u in (*action.updates, *action.arming, *action.restarts))
        terms = (action.guard, *values, *fair_arguments(model, action, claim))
        if any(reads(action, term) for term in terms):
            return model
    return new


@keeps_all_executions("flags only record comparisons, and it only adds steps")
def prepared(
    model: Model, claim: Eventuality, *, fair_loss: bool = True
) -> tuple[Model, Eventuality]:
    """Return a model and a claim with flags, and with ignoring steps. Raises `Unsupported`.

    `fair_loss` is that of the `Precision` with which the result will be checked.
    """
    assert model.clocks is not None
    timed, computed, flags = timed_symbols(model), computed_sorts(model), dict[Term, Update]()
    stamps = model.clocks.stamps

    def flagged(term: Term) -> Term:
        if timed.isdisjoint(symbols_of(term)):
            return term
        binds = isinstance(term, Quantified) and any(v.sort in computed for v in term.variables)
        if term.sort != BOOL or not (binds or any(c.sort == INT for c in children(term))):
            return forms.rebuild(term, flagged)
        row = sorted(free_variables(term), key=lambda variable: variable.name)
        if any(_is_message(s) or s.kind == "deadline" for s in symbols_of(term)):
            raise Unsupported(_INEXACT)
        if any(variable.sort in computed for variable in row):
            raise Unsupported("a formula compares a reading with an integer of its own")
        own = formals([variable.sort for variable in row])
        value = forms.rename(term, forms.numbered("flagged "), dict(zip(row, own, strict=True)))
        symbol = Symbol(f"{FLAG}{len(flags)}", tuple(v.sort for v in row), BOOL, mutable=True)
        return Apply(flags.setdefault(value, Update(symbol, own, value)).symbol, tuple(row))

    def is_mark(term: Term) -> bool:
        return isinstance(term, Apply) and term.symbol.kind == "arbitrary"

    def waiting(action: Action) -> Action:
        request = action.trigger.request if isinstance(action.trigger, Requested) else None
        owed = request in claim.fair or call_step(model, action)
        waits = action.guard if owed else action.assumption if request is None else None
        new, readings = dict[Term, Term](), timed_parameters(action, timed)
        met = _met_by_some_input(model, action)
        for part in () if waits is None else conjuncts(waits):
            given = free_variables(part) & arbitrary_inputs(action)
            if given and (not owed or is_mark(part) or part in met):
                continue  # there is such a value, or nothing is owed: no such answer is fair
            whole = part
            for variable, value in reversed(action.definitions_in(part).items()):
                whole = forms.instantiate(whole, {variable: value})
            if free_variables(whole) & readings:
                raise Unsupported("a step waits for a reading in a message or an option")
            new[part] = flagged(whole) if timed & symbols_of(whole) else part
        guard, assumption, above, sets = (
            conjunction(new.get(part, part) for part in conjuncts(formula))
            for formula in (action.guard, action.assumption, action.above, action.sets)
        )
        return replace(action, guard=guard, assumption=assumption, above=above, sets=sets)

    def setting(action: Action) -> Action:
        new = set(action.changed)
        if isinstance(action.trigger, Ticked):  # the first state has no real values for these
            new |= arbitrary_symbols(model)
        read = (flag for flag in flags.values() if symbols_of(flag.value) & new)
        updates = (_later(flag, action.updates) for flag in read)
        return replace(action, updates=(*action.updates, *updates))

    def ignoring(handlers: list[Action]) -> Iterator[Action]:
        own = [_without(handler, stamps) for handler in handlers]  # to expire is to be lost
        if any(timed & symbols_of(term) for a in own for term in a.unfolded(a.guard)):
            step = links.ignoring(model, own, lambda h, row: Apply(h, (*row[: len(h.arguments)],)))
            yield replace(step, name=f"{step.name} at this time")

    own_names = forms.numbered("claimed ")  # the claim becomes a part of every action
    premise, goal = (forms.rename(one, own_names, {}) for one in (claim.before, claim.after))
    claim = replace(claim, before=flagged(premise), after=flagged(goal))
    waited = []
    for action in model.actions:
        with located(action.span):
            waited.append(waiting(action))
    if any(symbol.kind == "arbitrary" for symbol in model.symbols):
        known = [f for f in flags.values() if not symbols_of(f.value) & arbitrary_symbols(model)]
        waited = [_consulting(action, known) for action in waited]
    actions = tuple(map(setting, waited))
    first = (_later(flag, model.initial) for flag in flags.values())
    symbols = (*model.symbols, *(flag.symbol for flag in flags.values()))
    model = replace(model, symbols=symbols, initial=(*model.initial, *first), actions=actions)
    kept = relevant(model, observed_symbols(model, claim))
    inexact = {s for s in timed if _is_message(s) or s.kind == "deadline"}  # merged, or left out
    for action in model.actions:
        stored = (u for u in action.updates if u.symbol in kept and u.symbol.kind == "variable")
        read = action.unfolded(action.assumption, *(update.value for update in stored))
        if any(inexact & symbols_of(term) for term in read):
            raise Unsupported(_INEXACT, action.span)
    unread = {s for s in timed - kept if not _is_message(s) and s.kind != "clock"}
    model = _without_updates(model, unread)
    reliable = {link.message for link in model.links if link.reliable}
    lossy = (s for s in timed if _is_message(s) and s.declared not in reliable)
    is_owed_by_time = any(
        timed & symbols_of(term) or timed_parameters(action, timed) & free_variables(term)
        for action in model.actions
        for term in fair_arguments(model, action, claim)
    )
    if not stamps and not is_owed_by_time and (claim.stable or not fair_loss or not any(lossy)):
        model = _with_blank_messages(model)
    timed = timed_symbols(model)
    ignored = (step for own in links.channels(model).values() for step in ignoring(own))
    return replace(model, actions=(*model.actions, *(() if claim.stable else ignored))), claim


def _later(flag: Update, updates: Iterable[Update]) -> Update:
    return replace(flag, value=after(updates, flag.value, f"{flag.symbol} "))


def _consulting(action: Action, flags: Iterable[Update]) -> Action:
    """Return an action whose updates agree with the flags that are true to their comparisons.

    A zone guesses each comparison with a vague value anew, so a step could contradict the claim.
    """

    def own(atom: Apply) -> Term:
        return action.node if atom.symbol.kind == "the" and atom.sort == action.node.sort else atom

    same = dict[Term, Term]()
    for flag in flags:
        if all(formal.sort == action.node.sort for formal in flag.formals):
            nodes = dict.fromkeys(flag.formals, action.node)
            test = forms.transform(forms.instantiate(flag.value, nodes), own)
            if isinstance(test, AtMost):
                same[test] = Apply(flag.symbol, tuple(nodes.values()))
                reverse = AtMost(test.right, test.left)
                same.setdefault(reverse, disjunction((negation(same[test]), reverse)))

    def consulted(term: Term) -> Term:
        if isinstance(term, Quantified) and action.node in term.variables:
            return term
        return same[term] if term in same else forms.rebuild(term, consulted)

    if not same or isinstance(action.trigger, Ticked):
        return action
    contents = tuple(replace(c, formula=consulted(c.formula)) for c in action.contents)
    updates = tuple(replace(u, value=consulted(u.value)) for u in action.updates)
    return replace(action, contents=contents, updates=updates)


def _met_by_some_input(model: Model, action: Action) -> set[Term]:
    """Return the parts of a request's guard, such as `ms > 0`, that one fixed input always meets.

    Fairness to that input is fairness to the request. With several handlers, there may be none.
    """
    trigger = action.trigger
    if not isinstance(trigger, Requested) or any(
        isinstance(other.trigger, Requested)
        and (other.role, other.trigger.request) == (action.role, trigger.request)
        for other in model.actions
        if other is not action
    ):
        return set()
    found = set[Term]()
    literal = [part for part in conjuncts(action.guard) if not symbols_of(part)]
    for variable in arbitrary_inputs(action):
        parts = [part for part in literal if free_variables(part) == {variable}]
        whole = conjunction(parts)
        numbers = (part.value for part in subterms(whole) if isinstance(part, Number))
        near = (Number(value + step) for value in numbers for step in (-1, 0, 1))
        if any(forms.instantiate(whole, {variable: value}) == TRUE for value in near):
            found.update(parts)
    return found


@keeps_all_executions("no step reads what it removes, and no message is owed for being repeated")
def _with_blank_messages(model: Model) -> Model:
    """Return the model with zeros for the readings in messages, if nothing depends on them."""
    classes = IntegerClasses(model)
    columns = ((s, n) for s in model.symbols if _is_message(s) for n in range(len(s.arguments)))
    in_messages = classes.timed.intersection(map(classes.find, columns))
    used = [(place, side) for place, test in classes.tests for side in (test.left, test.right)]
    used += classes.operands
    used += ((place, term) for slot, place, term in classes.sources if slot not in in_messages)
    owners = (owner for whole in in_messages for owner, _ in classes.slots(whole))
    if any(
        classes.of(place, leaf) in in_messages for place, term in used for leaf in leaves(term)
    ) or any(isinstance(s, Symbol) and s.result == BOOL and not _is_message(s) for s in owners):
        return model

    def zero(place: Place, term: Term) -> Term:
        reads = term.sort == INT and not isinstance(term, Var) and classes.is_timed(place, term)
        return ZERO if reads else term

    def blank(place: Place, term: Term) -> Term:
        bound = classes.bindings.get((place, term))
        if (
            isinstance(term, Equal)
            and bound is not None
            and classes.of(place, bound) in in_messages
        ):
            return Equal(zero(place, term.left), zero(place, term.right))
        if isinstance(term, Apply) and _is_message(term.symbol):
            return Apply(term.symbol, tuple(zero(place, one) for one in term.arguments))
        return forms.rebuild(term, lambda child: blank(place, child))

    def blanked(action: Action) -> Action:
        def sent(field: tuple[Term, ...] | Elements) -> tuple[Term, ...] | Elements:
            return field if isinstance(field, Elements) else tuple(zero(at, one) for one in field)

        at = action.name
        effects = tuple(replace(e, fields=tuple(map(sent, e.fields))) for e in action.effects)
        action = replace(action, effects=effects, above=blank(at, action.above))
        return rewritten(action, lambda term: blank(at, term))

    return replace(model, actions=tuple(map(blanked, model.actions)))


def restored(model: Model, found: Reachable) -> Reachable:
    """Return a lasso of the `prepared` model as one of the model, in which no reading is blank."""
    timed, actions = timed_symbols(model), {action.name: action for action in model.actions}

    def own(step: Step) -> Step:
        action = actions.get(step.action.name)
        read = timed_parameters(action, timed) if action else set()
        return Step(step.action, {v: x for v, x in step.arguments.items() if x or v not in read})

    trace = replace(found.trace, steps=tuple(map(own, found.trace.steps)))
    return retimed(model, replace(found, trace=trace))


def _with_own_formals(action: Action) -> Action:
    """Return an action in which no two updates have the same name for an integer column."""

    def renamed(update: Update) -> Update:
        integers = (formal for formal in update.formals if formal.sort == INT)
        names = {formal: Var(f"{formal.name} of {update.symbol}", INT) for formal in integers}
        if not names:
            return update
        row = tuple(names.get(formal, formal) for formal in update.formals)
        return Update(update.symbol, row, forms.instantiate(update.value, names))

    return replace(action, updates=tuple(map(renamed, action.updates)))


@keeps_all_executions("it asks less of a fair execution")
def projected(asked: Labelled) -> tuple[Labelled, dict[Symbol, list[int]]]:
    """Return a labelled model whose events have no readings, and the columns that have some."""
    unread = {s for s in asked.model.symbols if s not in asked.kept and s.kind != "clock"}
    model = _without_updates(asked.model, unread)
    model = replace(model, actions=tuple(map(_with_own_formals, model.actions)))
    classes = IntegerClasses(model)
    timed = {slot for whole in classes.timed for slot in classes.slots(whole)}
    columns = {s: sorted(cast(int, n) for owner, n in timed if owner == s) for s in model.symbols}
    excuses = excused(changed(asked, model=model), classes)
    events, new = [], dict[Symbol, tuple[Symbol, set[int]]]()
    for event in asked.events:
        gone = {n for group in GROUPS for n in columns.pop(event.symbol(group))}
        sorts = tuple(sort for n, sort in enumerate(event.columns) if n not in gone)
        events.append(changed(event, columns=sorts))
        new |= {event.symbol(g): (events[-1].symbol(g), gone) for g in GROUPS if gone}

    def label(update: Update) -> Update:
        if update.symbol not in new:
            return update
        symbol, gone = new[update.symbol]
        row = tuple(v for n, v in enumerate(update.formals) if n not in gone)
        return Update(symbol, row, exists([update.formals[n] for n in sorted(gone)], update.value))

    def labelling(action: Action) -> Action:
        pairs = zip(asked.events, events, strict=True)
        own = (event for old, event in pairs if action.name in excuses.get(old, ()))
        return excusing(replace(action, updates=tuple(map(label, action.updates))), own)

    symbols = tuple(new[s][0] if s in new else s for s in model.symbols)
    model = replace(
        model,
        symbols=symbols,
        initial=tuple(map(label, model.initial)),
        actions=tuple(map(labelling, model.actions)),
    )
    kept = asked.kept.union(symbol for symbol, _ in new.values())
    readings = {s: own for s, own in columns.items() if own and s.kind != "arbitrary"}
    return changed(asked, model=model, events=tuple(events), kept=kept), readings


@keeps_all_executions(
    "see liveness_zones.h; no claim holds in a graph with a restricted `Precision`"
)
def zoned(asked: Labelled, start: Structure, precision: Precision) -> tuple[Labelled, Zones]:
    """Return an instance of a labelled model with zones in place of clocks. Raises `TooLarge`."""
    asked, readings = projected(asked if precision.fair_loss else without_fair_loss(asked))
    relations = dict.fromkeys(asked.labels, frozenset[Row]()) | {**start.relations}
    start = changed(start, relations=relations)
    written = {symbol for action in asked.model.actions for symbol in action.changed}
    cells = [s for s in readings if s in written and (s.result != BOOL or s.unique)]
    messages = any(
        s.result == BOOL and not s.unique for s in readings
    )  # these get one instant more
    sizes = (
        [len(carrier(start, sort)) for n, sort in enumerate(s.arguments) if n not in readings[s]]
        for s in cells
    )
    count = messages + sum(map(prod, sizes))
    armed = [timer.armed for timer in asked.model.timers]
    rows = {s for s in readings if s.result == BOOL and not _is_message(s)} - _late(asked.model)
    for s in (s for s in rows if s.holder or s in armed or s.kind in _STORING):
        if not s.unique or (s.kind == "deadline" and readings[s][1:]):
            writers = (action.span for action in asked.model.actions if s in action.changed)
            problem = "a reading is in a set or in a timer's fields"
            raise Unsupported(problem, next(filter(None, writers), None))
    stores = {s for s in rows if s.kind in (*_STORING, "output", "requested")}
    model = with_explicit_comparisons(asked.model, stores)
    if precision.at_once:
        steps = zip_longest(model.actions, asked.lasts)
        actions = (
            a if lasts or not isinstance(a.trigger, Ticked) else replace(a, guard=FALSE)
            for a, lasts in steps
        )
        model = replace(model, actions=tuple(actions))
    zones = liveness_zones(model, start, min(count, precision.instants), precision.aligned)
    names = zones.originals.items()
    kept = {TIME, *(new for new, old in names if old in asked.kept or new != old)}
    monotone = frozenset(new for new, old in names if old in asked.monotone)
    return changed(asked, model=zones.model, kept=frozenset(kept), monotone=monotone), zones
