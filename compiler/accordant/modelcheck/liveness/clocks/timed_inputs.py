"""Inputs that meet a clock take any value: durations and deadlines of every length.

An integer *meets* a clock if it is compared with a reading, or computed with one, or flows into a
value that is. A few small values are not enough for such an input, since the times that pass can be
longer than all of them. So it gets a *mark*: a relation of the kind `arbitrary`, which the guard of
its action requires of it. An axiom says the same of a constant or a parameter.

A mark holds of every integer. Flow analyses treat marked values like readings, and zones make them
vague: they know only that the clocks pass them in the end. Z3 finds the values for a lasso.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator

from msgspec.structs import replace

from accordant.finite.domains.clock_taint import (
    arbitrary_symbols,
)
from accordant.finite.domains.collections import computed_sorts, sorts_inside
from accordant.finite.domains.integer_classes import IntegerClasses, Place, Slot, leaves, result_of
from accordant.finite.domains.integers import inputs
from accordant.finite.domains.rigid import constants
from accordant.finite.steps.priority import event_inputs
from accordant.model.formulas import forms
from accordant.model.slicing import relevant
from accordant.model.sorts import IntegerSort, SetSort
from accordant.model.system import (
    Action,
    Axiom,
    Effect,
    Elements,
    Eventuality,
    Forged,
    Model,
    Property,
    Requested,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    ZERO,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    forall,
    subterms,
    symbols_of,
)
from accordant.model.thresholds import quantities
from accordant.modelcheck.liveness.calls import call_step, is_late
from accordant.modelcheck.liveness.observed import observed_symbols
from accordant.modelcheck.liveness.reductions import keeps_all_executions
from accordant.modelcheck.untimed import formals
from accordant.native.zones import Unsupported


@keeps_all_executions("a mark holds of every integer")
def with_marks(model: Model, claim: Eventuality, given: Collection[str]) -> Model:
    """Return the model with marks, except on parameters that are `given`. Raises `Unsupported`."""
    marked = set[Symbol]()
    while True:
        whole = _marking(model, marked)
        classes = IntegerClasses(_analysed(whole, claim))
        met = _meeting(classes)
        related = _related(classes, met)
        found = {
            mark
            for action in model.actions
            for variable, mark in _inputs(model, action)
            if classes.find((action.name, variable)) in related
        }
        for constant in _integer_constants(model):
            is_given = constant.kind == "parameter" and constant.declared in given
            if classes.find(result_of(constant)) in met and not is_given:
                found.add(_mark(constant.name))
        if found <= marked:
            break
        marked |= found
    if not met.isdisjoint(map(classes.find, _inside_collections(model))):
        places = (
            place
            for place, test in classes.tests
            if classes.is_timed(place, test.left) or classes.is_timed(place, test.right)
        )
        spans = {action.name: action.span for action in model.actions}
        raise Unsupported(
            "a list, set, map or option from outside has integers that meet a clock",
            next(filter(None, map(spans.get, places)), None),
            "pass each duration in an `int` field of its own",
        )
    return whole


@keeps_all_executions("a mark holds of every integer")
def without_marks(model: Model) -> Model:
    """Return a model that the solver and the evaluator can interpret."""
    marks = {symbol for symbol in model.symbols if symbol.kind == "arbitrary"}

    def unmarked(term: Term) -> Term:
        if marks.isdisjoint(symbols_of(term)):
            return term
        return forms.transform(term, lambda atom: TRUE if atom.symbol in marks else atom)

    return replace(
        model,
        symbols=tuple(symbol for symbol in model.symbols if symbol not in marks),
        axioms=tuple(a for a in model.axioms if marks.isdisjoint(symbols_of(a.formula))),
        initial=tuple(update for update in model.initial if update.symbol not in marks),
        actions=tuple(with_changed_terms(action, unmarked) for action in model.actions),
    )


def free_parameters(model: Model) -> set[str]:
    """Return the marked parameters that no instance fixes: only axioms restrict them."""
    free = {symbol.declared for symbol in arbitrary_symbols(model) if symbol.kind == "parameter"}
    bounds = (*(q.threshold for q in model.quorums), *(b.limit for b in model.byzantine))
    free -= {quantity.name for bound in bounds for quantity in quantities(bound)}
    conditions = [
        {one.parameter, *(quantity.name for quantity in quantities(one.condition))}
        for one in model.assumptions
    ]
    while tied := {name for names in conditions if names - free for name in names & free}:
        free -= tied
    return free


@keeps_all_executions("the variables start with any values, whatever is assumed of the constants")
def with_constants_as_variables(model: Model) -> Model:
    """Return the model in which marked constants are stored, so that the clocks can pass them."""
    stored = {
        symbol: replace(symbol, name=f"stored {symbol}", mutable=True, kind="variable")
        for symbol in sorted(arbitrary_symbols(model), key=str)
        if not symbol.mutable
    }
    if not stored:
        return model
    free = free_parameters(model)
    gone = {s for s in stored if s.kind != "parameter" or s.declared in free}

    def read(term: Term) -> Term:
        return forms.transform(term, lambda a: Apply(stored.get(a.symbol, a.symbol), a.arguments))

    def at_first(update: Update) -> Update:
        value = forms.transform(update.value, lambda a: ZERO if a.symbol in stored else a)
        return replace(update, value=value)

    axioms = (
        replace(axiom, formula=read(axiom.formula)) if axiom.origin == "clock" else axiom
        for axiom in model.axioms
    )
    sorts = (
        replace(d, parameters=tuple(p for p in d.parameters if p not in gone))
        if isinstance(d, IntegerSort)
        else d
        for d in model.sorts
    )
    return replace(
        model,
        sorts=tuple(sorts),
        symbols=(*(symbol for symbol in model.symbols if symbol not in gone), *stored.values()),
        axioms=tuple(axiom for axiom in axioms if gone.isdisjoint(symbols_of(axiom.formula))),
        assumptions=tuple(one for one in model.assumptions if one.parameter not in free),
        initial=(
            *map(at_first, model.initial),
            *(Update(symbol, formals(symbol.arguments), ZERO) for symbol in stored.values()),
        ),
        actions=tuple(with_changed_terms(action, read) for action in model.actions),
    )


def _mark(name: str) -> Symbol:
    return Symbol(f"any {name}", (INT,), BOOL, mutable=True, kind="arbitrary")


def _inputs(model: Model, action: Action) -> Iterator[tuple[Var, Symbol]]:
    """Yield the integer inputs with their marks. All handlers of an event have the same ones."""
    trigger = action.trigger
    named = [
        (f"answer to {choice.name}", choice.variables)
        for choice in action.choices
        if choice.kind == "ask"
    ]
    if isinstance(trigger, Requested | Forged):
        event = trigger.request if isinstance(trigger, Requested) else trigger.message
        for number, field in enumerate(trigger.fields):
            named.append((f"field {number} of {event} at {action.role}", field.variables))
    chosen = set(inputs(action))
    if is_late(model, action):  # its fields are the stored arguments of a call
        chosen -= set(event_inputs(action))
    for name, variables in named:
        for number, variable in enumerate(variables):
            if variable in chosen:
                yield variable, _mark(f"{name}, part {number}")


def _integer_constants(model: Model) -> list[Symbol]:
    """Return the parameters, and the integer constants that have finitely many rows."""
    parameters = (symbol for d in model.sorts_of(IntegerSort) for symbol in d.parameters)
    computed = computed_sorts(model)
    return [
        symbol
        for symbol in (*parameters, *constants(model))
        if symbol.result == INT and symbol.kind != "start"
        if not any(sort in computed for sort in symbol.arguments)
    ]


def _inside_collections(model: Model) -> Iterator[Slot]:
    """Yield the slots with integers from outside that cannot be marked."""
    markable = _integer_constants(model)
    sorts = list[Sort]()
    for symbol in constants(model):
        if symbol.kind != "start" and symbol not in markable:
            yield from ((symbol, column) for column in range(len(symbol.arguments) + 1))
            sorts += (*symbol.arguments, symbol.result)
    for action in model.actions:
        is_call = call_step(model, action) is not None or is_late(model, action)
        if isinstance(action.trigger, Requested | Forged) and not is_call:
            sorts += (variable.sort for variable in event_inputs(action))
        sorts += (v.sort for c in action.choices if c.kind == "ask" for v in c.variables)
    inside = sorts_inside(model, *sorts)
    yield from ((sort, None) for sort in inside)
    for member in (d.member for d in model.sorts_of(SetSort) if d.sort in inside):
        yield from ((member, column) for column in range(len(member.arguments)))


@keeps_all_executions("a mark holds of every integer")
def _marking(model: Model, marks: Collection[Symbol]) -> Model:
    """Return the model with some marks. What starts at a marked constant gets its mark too."""
    if not marks:
        return model
    marked = {c: _mark(c.name) for c in _integer_constants(model) if _mark(c.name) in marks}
    for update in model.initial:
        read = sorted(symbols_of(update.value) & marked.keys(), key=str)
        if read and update.symbol not in _integer_variables(model):
            raise Unsupported(
                f"the first value of {update.symbol} depends on {read[0]}",
                advice="assign that value in `on start`",
            )
        if read:
            marked[update.symbol] = marked[read[0]]
    axioms = []
    for symbol, mark in marked.items():
        row = formals(symbol.arguments)
        axioms.append(
            Axiom(f"any {symbol}", forall(row, Apply(mark, (Apply(symbol, row),))), "clock")
        )

    def marking(action: Action) -> Action:
        own = (
            Apply(mark, (variable,)) for variable, mark in _inputs(model, action) if mark in marks
        )
        return replace(action, guard=conjunction((action.guard, *own)))

    ordered = sorted(marks, key=str)
    return replace(
        model,
        symbols=(*model.symbols, *ordered),
        axioms=(*model.axioms, *axioms),
        initial=(*model.initial, *(Update(mark, formals((INT,)), FALSE) for mark in ordered)),
        actions=tuple(map(marking, model.actions)),
    )


def _integer_variables(model: Model) -> set[Symbol]:
    return {symbol for symbol in model.symbols if symbol.mutable and symbol.result == INT}


@keeps_all_executions("it drops only what no step and no claim reads")
def _analysed(model: Model, claim: Eventuality) -> Model:
    """Return a model with the flows and comparisons that matter to a claim."""
    kept = relevant(model, observed_symbols(model, claim))
    assumed = (axiom.formula for axiom in model.axioms if axiom.origin == "parameter")
    formulas = enumerate((claim.before, claim.after, *assumed))
    actions = (
        replace(a, updates=tuple(u for u in a.updates if u.symbol in kept), assertions=())
        for a in model.actions
    )
    properties = (Property("safety", f"formula {n}", formula) for n, formula in formulas)
    return replace(model, actions=tuple(actions), properties=tuple(properties))


def _read(classes: IntegerClasses, place: Place, *terms: Term) -> set[Slot]:
    """Return the classes from which some integer terms are computed."""
    parts = (part for term in terms for leaf in leaves(term) for part in subterms(leaf))
    slots = (classes.of(place, part) for part in parts if part.sort == INT)
    return {slot for slot in slots if slot is not None}


def _meeting(classes: IntegerClasses) -> set[Slot]:
    """Return the classes that meet a clock, or a value that is marked already."""
    met = set(classes.timed)
    for place, test in classes.tests:
        if classes.is_timed(place, test.left) or classes.is_timed(place, test.right):
            met |= _read(classes, place, test.left, test.right)
    flows = [(slot, _read(classes, place, term)) for slot, place, term in classes.sources]
    while more := {one for slot, sources in flows if slot in met for one in sources} - met:
        met |= more
    return met


def _related(classes: IntegerClasses, met: Collection[Slot]) -> set[Slot]:
    """Return some classes, and all that comparisons and arithmetic connect with them.

    The search for ever new values leaves the inputs in all of these to the zones.
    """
    groups = [_read(classes, place, test.left, test.right) for place, test in classes.tests]
    groups += ({slot, *_read(classes, place, term)} for slot, place, term in classes.sources)
    found = set(met)
    while more := {slot for group in groups if group & found for slot in group} - found:
        found |= more
    return found


def with_changed_terms(action: Action, change: Callable[[Term], Term]) -> Action:
    """Return an action with a change to each term that a liveness check reads."""

    def updated(updates: Iterable[Update]) -> tuple[Update, ...]:
        return tuple(replace(update, value=change(update.value)) for update in updates)

    def occurring(effect: Effect) -> Effect:
        fields = (
            replace(field, formula=change(field.formula))
            if isinstance(field, Elements)
            else tuple(map(change, field))
            for field in effect.fields
        )
        return replace(effect, condition=change(effect.condition), fields=tuple(fields))

    return replace(
        action,
        contents=tuple(replace(c, formula=change(c.formula)) for c in action.contents),
        updates=updated(action.updates),
        arming=updated(action.arming),
        restarts=updated(action.restarts),
        effects=tuple(map(occurring, action.effects)),
        questions=tuple(map(occurring, action.questions)),
        **{
            name: change(getattr(action, name)) for name in ("guard", "assumption", "sets", "above")
        },
    )
