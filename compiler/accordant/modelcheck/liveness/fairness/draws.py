"""`fresh T` in an instance, which has only so many values of `T`.

Code never lacks a fresh value. `with_draws` therefore makes the assumption that a value is unused a
part of `Action.above`: where none is left, the event stays enabled, and the instance is open.

A node that draws for ever would still never return to a state. So a value is *recycled* once no
relevant symbol has it. Steps can only compare it with the values in the state, so it then behaves
like a new one, and the two models have the same executions up to names. `renewed` gives each
draw of a counterexample a value of its own again. This needs that nothing outside the state can
remember a value: no constant, no variable of the claim, no fair request or question.

The number of a new row runs out in the same way. It only has to be no key of a row, so there is no
set of used values, and nothing to recycle.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import combinations

from msgspec.structs import replace

from accordant.finite.domains import Structure, Value, collection_sorts, constants, sorts_inside
from accordant.finite.reference import element_names
from accordant.finite.steps import extend
from accordant.model.formulas.forms import numbered, rename, transform
from accordant.model.layout import leaves
from accordant.model.slicing import relevant
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    free_among,
    negation,
    symbols_of,
)
from accordant.modelcheck.executions import take
from accordant.modelcheck.liveness.fairness.reductions import (
    keeps_all_executions,
    leaves_out_executions,
)
from accordant.modelcheck.sizes import drawn_sorts
from accordant.verdict import Step


@leaves_out_executions("an instance `lacks` the values that run out")
def with_draws(model: Model) -> Model:
    """Return the model in which fresh values are no answers, but what an instance may lack."""
    questions = model.fresh_questions

    def drawing(action: Action) -> Action:
        drawn = [v for c in action.choices if c.name in questions for v in c.variables]
        written, assumed = dict(action.conditions), conjuncts(action.assumption)
        unused = [part for part in assumed if part not in written and free_among(drawn, part)]
        if not unused:
            return action
        return replace(
            action,
            choices=tuple(choice for choice in action.choices if choice.name not in questions),
            assumption=conjunction(part for part in assumed if part not in unused),
            fresh=(*action.fresh, *drawn),
            above=conjunction((action.above, *unused)),
        )

    return replace(model, actions=tuple(map(drawing, model.actions))) if questions else model


def used_symbols(model: Model) -> dict[Sort, Symbol]:
    """Return `T.used` for each `T` that a model `with_draws` draws."""
    read = (s for action in model.actions for s in symbols_of(action.above) if s.mutable)
    rows = {(sort,) for sort in drawn_sorts(model)}
    used = (s for s in read if s.arguments in rows and s.result == BOOL and not s.holder)
    return {symbol.arguments[0]: symbol for symbol in used}


def _hiding(model: Model) -> set[Sort]:
    """Return the sorts of which a state can have a value where `occurs` does not look."""
    found = {sort for s in constants(model) for sort in (*s.arguments, s.result)}
    found.update(*(leaves(d.element) for d in model.sorts_of(SetSort)))
    found.update(sorts_inside(model, *collection_sorts(model)), (q.of for q in model.quorums))
    return found | {d.sort for d in model.sorts if d.blank is not None}


def recyclable(model: Model, formulas: Iterable[Term], named: Iterable[Sort]) -> list[Symbol]:
    """Return the `used_symbols` of the sorts that can be recycled; those `named` cannot."""
    if not (used := used_symbols(model)):
        return []
    fixed = {*named, *_hiding(model)}
    terms = list(formulas)
    for action in model.actions:
        terms += (part for part in conjuncts(action.guard) if part not in conjuncts(action.above))
        terms += (content.formula for content in action.contents)
        terms += (update.value for update in action.updates if update.symbol not in used.values())
    read = set[Symbol]().union(*map(symbols_of, terms))
    return [symbol for sort, symbol in used.items() if sort not in fixed and symbol not in read]


def occurs(model: Model, symbols: Collection[Symbol], value: Term) -> Term:
    """Return that some symbols have a value in a row or result that is not the initial one."""
    cases = []
    for first in model.initial:
        symbol = first.symbol
        if symbol in symbols and value.sort in (*symbol.arguments, symbol.result):
            row = tuple(Var(f"held {n}", sort) for n, sort in enumerate(symbol.arguments))
            for place in (n for n, sort in enumerate(symbol.arguments) if sort == value.sort):
                own = (*row[:place], value, *row[place + 1 :])
                given = dict(zip(first.formals, own, strict=True))
                was = rename(first.value, numbered("at first "), given)
                same = (equivalence if symbol.result == BOOL else equal)(Apply(symbol, own), was)
                cases.append(exists((*row[:place], *row[place + 1 :]), negation(same)))
            if symbol.result == value.sort:
                cases.append(exists(row, equal(Apply(symbol, row), value)))
    return disjunction(cases)


def in_use(model: Model, kept: Collection[Symbol]) -> dict[Var, Term]:
    """Return for each type of `fresh` a variable, and that its value may differ from a new one.

    `kept` are the `holders` in a model `with_draws`. A set of used values has those that `occurs`
    misses. Numbers of rows have no such set, so where they can hide, each counts as in use.
    """
    hidden = _hiding(model).difference(used_symbols(model))
    values = (Var("drawn", sort) for sort in drawn_sorts(model))
    return {value: TRUE if value.sort in hidden else occurs(model, kept, value) for value in values}


def holders(model: Model, asked: Iterable[Symbol], used: Collection[Symbol]) -> frozenset[Symbol]:
    """Return the symbols that keep a value from being recycled."""
    return relevant(model, asked).difference(used)


@keeps_all_executions("a value that no state has behaves like a new one")
def recycled(model: Model, used: Collection[Symbol], kept: Collection[Symbol]) -> Model:
    """Return the model in which only the values that `kept` symbols have count as `used`."""

    def held(atom: Apply) -> Term:
        return occurs(model, kept, atom.arguments[0]) if atom.symbol in used else atom

    def changed(term: Term) -> Term:
        return term if symbols_of(term).isdisjoint(used) else transform(term, held)

    actions = (
        replace(
            action,
            guard=changed(action.guard),
            above=changed(action.above),
            updates=tuple(
                replace(u, value=changed(u.value)) for u in action.updates if u.symbol not in used
            ),
        )
        for action in model.actions
    )
    return replace(model, actions=tuple(actions)) if used else model


@keeps_all_executions("late calls can only land more often")
def with_any_late_values(model: Model, late: Collection[Symbol]) -> Model:
    """Return a model in which the `late` calls can land repeatedly, with any fresh values.

    It has all steps of the original unless a formula reads these calls, and they hold no value.
    """
    sorts = drawn_sorts(model)

    def loose(atom: Apply) -> Term:
        row = [
            Var(f"late {n}", x.sort) if x.sort in sorts else x for n, x in enumerate(atom.arguments)
        ]
        free = [x for x in row if isinstance(x, Var) and x.sort in sorts]
        return exists(free, Apply(atom.symbol, tuple(row))) if atom.symbol in late else atom

    def growing(update: Update) -> Update:
        new = exists([v for v in update.formals if v.sort in sorts], update.value)
        grown = disjunction(
            (Apply(update.symbol, update.formals), rename(new, numbered("late row "), {}))
        )
        return replace(update, value=grown) if update.symbol in late else update

    actions = (
        replace(
            action,
            guard=transform(action.guard, loose),
            assumption=transform(action.assumption, loose),
            updates=tuple(map(growing, action.updates)),
        )
        if not action.changed.isdisjoint(late)
        else action
        for action in model.actions
    )
    return replace(model, actions=tuple(actions))


def renewed(model: Model, start: Structure, steps: Sequence[Step]) -> tuple[Structure, list[Step]]:
    """Return an execution with a further value wherever a step draws a recycled one."""
    sorts, state, found = drawn_sorts(model), start, list(steps)
    for number in range(len(found) if sorts else 0):
        step = found[number]
        drawn = [variable for variable in step.action.fresh if variable.sort in sorts]
        # A draw in a branch that is not taken has any value, which must stay what it is.
        for chosen in (c for count in range(len(drawn) + 1) for c in combinations(drawn, count)):
            first, now, names = start, state, dict[tuple[Sort, Value], Value]()
            for variable in chosen:
                sort = variable.sort
                name = element_names(model, sort, len(now.carriers[sort]) + 1)[-1]
                first, now = (extend(model, one, sort, name) for one in (first, now))
                names[sort, step.arguments[variable]] = name
            if (taken := take(model, now, _renamed(step, names))) is not None:
                start, state = first, taken[1]
                found[number:] = (_renamed(later, names) for later in found[number:])
                break
        else:
            break
    return start, found


def _renamed(step: Step, names: Mapping[tuple[Sort, Value], Value]) -> Step:
    sorts = {sort for sort, _ in names}
    own = {
        v: names.get((v.sort, x), x) if v.sort in sorts else x for v, x in step.arguments.items()
    }
    return replace(step, arguments=own)
