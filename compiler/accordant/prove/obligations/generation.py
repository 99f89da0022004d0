"""Generates the verification conditions: weakest preconditions of the encoded model.

For each property P the initial state must satisfy P, and each action must keep it: if all
properties hold and the guard does, P holds of the updated symbols. The updated symbols are
put into P (`P[updates]`, the weakest precondition), so that an obligation has one copy of the
state, not two. An action that changes no symbol of P, or whose weakest precondition is P
again, keeps it and nothing is sent to the solver.

Take `forall a: Account: a.balance >= 0`, and a handler that runs `balance -= amount` when
`amount <= balance`. Besides the properties, the solver gets these two formulas, in which `p1` is
the node that steps, `p2` the amount, and `c1` an account that would break the property:

    p2 <= balance(p1)
    not (if c1 = p1 then balance(p1) - p2 else balance(c1)) >= 0

A `Goal` is an obligation that is not encoded yet, since most need only the `light` encoding. Its
`Task` holds the *negation* of what is to be shown, in negation normal form, miniscoped, its
outermost existentials turned into constants (free variables): the obligation holds if the task's
formulas and the hypotheses together have no model.

All names of variables are canonical (`a1`, `p1`, `c1`, …), so the text of a formula, and the
digest of that text, do not depend on how the spec names its variables, on spans or on order of
declaration. The cache files proofs under these digests.
"""

import hashlib
from collections.abc import Callable, Container, Iterable, Mapping, Sized
from copy import copy
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from typing import NamedTuple, assert_never

from msgspec import structs

from accordant.model.formulas.forms import (
    instantiate,
    lift_conditionals,
    members,
    miniscope,
    negation_normal,
    numbered,
    rebuild,
    rename,
    transform,
    uniqueness,
    without_finite,
)
from accordant.model.formulas.membership import mentioned
from accordant.model.formulas.tags import padding_invariants
from accordant.model.sorts import IntegerSort, ListSort
from accordant.model.system import Action, Axiom, Model, Property, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equivalence,
    free_variables,
    subterms,
    symbols_of,
)
from accordant.prove.goals import (
    Goal,
    Hypothesis,
    Premise,
    Question,
    Task,
    axioms_about_totals,
    with_known_bases,
)
from accordant.prove.light import Light
from accordant.verdict import Obligation


class Source:
    """A `model` before it is encoded, and what each property of the `encoded` model says of it.

    The encoding adds that the graph of a function has one value for each argument. A state of the
    model has the function itself, so there such a property is simply true.
    """

    def __init__(self, model: Model, encoded: Model) -> None:
        self.model = model
        self.actions = {action.name: action for action in model.actions}
        stated: dict[str, Term] = {}
        for claim in (*model.properties, *padding_invariants(model)):
            stated[claim.name] = conjunction((stated.get(claim.name, TRUE), claim.formula))
        options = (symbol for symbol in model.symbols if symbol.unique and symbol.mutable)
        stated |= {f"unique {symbol.name}": uniqueness(symbol) for symbol in options}
        graphs = {f"unique {symbol.name}" for symbol in encoded.symbols if symbol.unique}
        self.properties = {
            p.name: TRUE if p.name in graphs and p.name not in stated else stated[p.name]
            for p in encoded.properties
        }


@dataclass(frozen=True, slots=True)
class Obligations:
    """All that must be shown of a model: `goals` by a solver, `untouched` not.

    `model` is the encoded model, whose symbols the formulas use. `axioms` and `premises` are the
    hypotheses. `total` are the relations of it that relate all that there is to something: those
    that stand for a function of the original model, and a counter's values to the next ones.
    """

    model: Model
    axioms: tuple[Hypothesis, ...]
    premises: tuple[Premise, ...]
    goals: tuple[Goal, ...]
    untouched: tuple[Obligation, ...]
    total: tuple[Symbol, ...]
    members: Mapping[Sort, tuple[Element, ...]] = field(repr=False)
    source: Source = field(repr=False)
    light: Light = field(repr=False)

    @property
    def names(self) -> frozenset[str]:
        """The names of the premises."""
        return frozenset(premise.name for premise in self.premises)

    @property
    def properties(self) -> tuple[Hypothesis, ...]:
        """The premises, encoded."""
        return tuple(premise.hypothesis for premise in self.premises)

    def assuming(self, names: Container[str]) -> Obligations:
        """Return the same goals with only some of the premises."""
        return replace(self, premises=tuple(one for one in self.premises if one.name in names))

    @property
    def tasks(self) -> tuple[Task, ...]:
        """The tasks of all goals but those that turn out to need no solver."""
        return tuple(goal.task for goal in self.goals if not goal.task.is_unchanged)


def obligations(
    model: Model,
    encoded: Model,
    facts: Iterable[Axiom] = (),
    *,
    lemmas: bool = True,
    only: Container[str] | None = None,
) -> Obligations:
    """Return everything to be shown so that all properties of `encoded` are inductive.

    `encoded` is `model` after `relationalise` (or `model` itself); the obligations name the
    actions of `model`. `facts` are the quorum facts that were proved. With `lemmas`, an action's
    assertions are given to what it has to show besides them. With `only`, the other properties are
    hypotheses that the caller has proved.
    """
    return Generator(model, Encodings(model, model, encoded), facts, lemmas=lemmas)(only)


class Encodings(NamedTuple):
    """A model in three forms. Each has all steps of the one before, and actions of the same names.

    The light encoding reads the `source`. The `direct` engine reads it with some of its tables as
    `columns`. The other engines read that after `relationalise`.
    """

    source: Model
    columns: Model
    relational: Model


class Generator:
    """Gives the obligations of a `model` for some of its properties, and shares the rest."""

    def __init__(
        self, model: Model, forms: Encodings, facts: Iterable[Axiom], *, lemmas: bool
    ) -> None:
        encoded = self._encoded = forms.relational
        enums = self._enums = members(encoded)
        self._lemmas = lemmas
        self._originals = {action.name: action for action in model.actions}
        self._direct = _Direct(forms.columns, encoded) if model.sorts_of(ListSort) else None
        self._steps: dict[tuple[str, int], Transition] = {}
        given = [one for a in (*encoded.axioms, *facts) for one in with_known_bases(encoded, a)]
        totals = tuple(axioms_about_totals(model)) if uses_sums(model) else ()
        axioms = tuple(hypothesis(axiom.name, axiom.formula, enums) for axiom in (*given, *totals))
        if model.clocks is not None:  # true in every reachable state, whatever the handlers do
            axioms += tuple(hypothesis(*named, enums) for named in model.clocks.invariants())
        premises = tuple(Premise(p.name, partial(self._hypothesis, p)) for p in encoded.properties)
        graphs = zip(forms.columns.symbols, encoded.symbols, strict=True)
        total = (*model.counters.values(), *(after for before, after in graphs if before != after))
        source = Source(forms.source, encoded)
        light = Light(source.model, axioms, source.properties)
        self._common = Obligations(encoded, axioms, premises, (), (), total, enums, source, light)

    def __call__(self, only: Container[str] | None) -> Obligations:
        """Return the obligations of all assertions, and of some properties; None: of all."""
        wanted = [p for p in self._encoded.properties if only is None or p.name in only]
        symbols = {p.name: symbols_of(p.formula) for p in wanted}
        source = self._common.source
        goals: list[Goal] = []
        untouched: list[Obligation] = []
        for claim in wanted:
            obligation = Obligation("initial", claim.name, None)
            question = Question(None, source.model.initial, source.properties[claim.name])
            encode = partial(self._after, obligation, None, claim.formula, ())
            goals.append(Goal(obligation, question, False, (), encode))
        for action in self._encoded.actions:
            original, plain = self._originals[action.name], source.actions[action.name]
            given: tuple[str, ...] = ()
            assumed: tuple[Term, ...] = ()
            for assertion, stated in zip(action.assertions, plain.assertions, strict=True):
                obligation = Obligation("assertion", assertion.name, original)
                question = Question(plain, (), stated.formula, assumed)
                encode = partial(self._before, obligation, action, assertion.formula, given)
                goals.append(Goal(obligation, question, True, given, encode))
                # An assertion serves only the obligations after it, so no proof is circular.
                if self._lemmas:
                    given += (assertion.name,)
                    assumed += (stated.formula,)
            changed = action.changed
            for claim in wanted:
                obligation = Obligation("preserved", claim.name, original)
                if changed.isdisjoint(symbols[claim.name]):
                    untouched.append(obligation)
                    continue
                question = Question(plain, plain.updates, source.properties[claim.name], assumed)
                encode = partial(self._after, obligation, action, claim.formula, given)
                goals.append(Goal(obligation, question, True, given, encode))
        return replace(self._common, goals=tuple(goals), untouched=tuple(untouched))

    def _hypothesis(self, claim: Property) -> Hypothesis:
        encoded = hypothesis(claim.name, claim.formula, self._enums)
        return encoded if self._direct is None else self._direct.hypothesis(encoded)

    def _step(self, action: Action | None, given: int) -> Transition:
        """Return the start, or an action with so many of its first assertions given."""
        key = "" if action is None else action.name, given
        if key not in self._steps:
            if action is None:
                step = Transition(None, self._encoded.initial, self._enums)
            elif not given:
                step = Transition(action, action.updates, self._enums)
            else:
                step = copy(self._step(action, given - 1))
                step.give(action.assertions[given - 1].name, action.assertions[given - 1].formula)
            self._steps[key] = step
        return self._steps[key]

    def _before(self, obligation: Obligation, action: Action, formula: Term, given: Sized) -> Task:
        step = self._step(action, len(given))
        task = step.task(obligation, step.before(formula))
        return task if self._direct is None else self._direct.task(task)

    def _after(
        self, obligation: Obligation, action: Action | None, formula: Term, given: Sized
    ) -> Task:
        step = self._step(action, len(given))
        after = step.after(formula)
        task = step.task(obligation, after)
        if action is not None and after == lift_conditionals(_apart(formula)):
            return replace(task, is_unchanged=True)
        return task if self._direct is None else self._direct.task(task)


class _Direct:
    """Adds the formulas of a model with lists to hypotheses and tasks, for the `direct` engine."""

    def __init__(self, model: Model, encoded: Model) -> None:
        own = frozenset(model.symbols)
        self._model = model
        self._actions = {action.name: action for action in model.actions}
        self._sources = {
            p.name: p.formula for p in encoded.properties if symbols_of(p.formula) <= own
        }
        self._sources |= {p.name: p.formula for p in model.properties}

    def hypothesis(self, one: Hypothesis) -> Hypothesis:
        return replace(one, source=self._sources.get(one.name))

    def task(self, task: Task) -> Task:
        name, action = task.obligation.name, task.obligation.action
        action = action and self._actions[action.name]
        assertions = action.assertions if action is not None else ()
        assumed = tuple(a.formula for a in assertions[: len(task.given)])
        # The names of assertions have line numbers, which are not to be in the keys of the cache.
        action = action and structs.replace(action, assertions=())
        if task.obligation.kind == "assertion":
            goal = conjunction(a.formula for a in assertions if a.name == name)
            return replace(task, question=Question(action, (), goal, assumed))
        if name not in self._sources:
            return task
        updates = self._model.initial if action is None else action.updates
        return replace(task, question=Question(action, updates, self._sources[name], assumed))


def exclusion(work: Obligations, action: Action) -> Goal:
    """Return the goal to show that the properties exclude the guard of `action` (encoded)."""
    obligation = Obligation("assertion", "never", action)

    def encode() -> Task:
        return Transition(action, action.updates, work.members).task(obligation, FALSE)

    return Goal(obligation, Question(work.source.actions[action.name], (), FALSE), True, (), encode)


def consequence(work: Obligations, name: str) -> Obligations:
    """Return the work of showing that a property follows from the others, without a step."""
    obligation = Obligation("assertion", name, None)

    def encode() -> Task:
        formula = next(p.formula for p in work.model.properties if p.name == name)
        step = Transition(None, (), work.members)
        task = replace(step.task(obligation, step.before(formula)), inductive=True)
        if (
            source := next(p.hypothesis.source for p in work.premises if p.name == name)
        ) is not None:
            task = replace(task, question=Question(None, (), source))
        return task

    goal = Goal(obligation, Question(None, (), work.source.properties[name]), True, (), encode)
    return replace(work.assuming(work.names - {name}), goals=(goal,), untouched=())


def contradiction(work: Obligations) -> Obligations:
    """Return the work of showing that the axioms alone are contradictory.

    Everything follows from such axioms, so a success here means that the proofs are vacuous.
    """
    obligation = Obligation("assertion", "axioms", None)
    task = Task(obligation, (), False, "", frozenset())
    goal = Goal(obligation, Question(None, (), FALSE), False, (), lambda: task)
    return replace(work, goals=(goal,), untouched=())


def hypothesis(name: str, formula: Term, enums: Mapping[Sort, tuple[Element, ...]]) -> Hypothesis:
    """Return a closed formula of the encoded model as a hypothesis."""
    canonical = normal_form(formula, enums)
    return Hypothesis(name, canonical, digest((canonical,), enums), symbols_of(canonical))


def normal_form(formula: Term, enums: Mapping[Sort, tuple[Element, ...]]) -> Term:
    """Return a formula as the solver is given it. No free variable may be called `a1`, `a2`, …"""
    return _apart(_solver_form(_apart(formula), True, enums))


def has_integers(term: Term) -> bool:
    """Whether an integer occurs in a term."""
    return any(part.sort == INT for part in subterms(term))


def has_sums(term: Term) -> bool:
    """Whether a `Sum` occurs in a term."""
    return any(type(part) is Sum for part in subterms(term))


def uses_sums(model: Model) -> bool:
    """Whether a `Sum` occurs in a property or an action."""
    return bool(model.sorts_of(IntegerSort)) and any(map(has_sums, mentioned(model)))


@lru_cache(10_000)
def _apart(formula: Term) -> Term:
    """Give the bound variables of a formula names of their own, the same whatever theirs were."""
    return rename(formula, numbered("a"), {})


@lru_cache(10_000)
def _probe_conjunct(formula: Term, enums: tuple[tuple[Sort, tuple[Element, ...]], ...]) -> Term:
    constants = {one: Var(f"p {one.name}", one.sort) for one in free_variables(formula)}
    return _solver_form(rename(formula, numbered("g"), constants), True, dict(enums))


class Transition:
    """The initial state or one action, with variables renamed, ready to be put into properties."""

    def __init__(
        self,
        action: Action | None,
        updates: Iterable[Update],
        enums: Mapping[Sort, tuple[Element, ...]],
    ) -> None:
        self.enums = enums
        self.inductive = action is not None
        name = numbered("p")
        parameters = action.parameters if action is not None else ()
        self.constants = {parameter: name(parameter) for parameter in parameters}
        if probe := action is not None and action.is_probe:  # so that equal conjuncts stay equal
            self.constants = {one: Var(f"p {one.name}", one.sort) for one in parameters}
        formal = numbered("f")
        bound = numbered("u")
        self.conditions: dict[Term, Var] = {}
        self.updates: dict[Symbol, tuple[tuple[Var, ...], Term]] = {}
        for update in updates:
            formals = {variable: formal(variable) for variable in update.formals}
            value = rename(update.value, bound, {**self.constants, **formals})
            value = _name_conditions(value, frozenset(formals.values()), self.conditions)
            self.updates[update.symbol] = (tuple(formals.values()), value)
        guard = action.guard if action is not None else TRUE
        named = [equivalence(name_, condition) for condition, name_ in self.conditions.items()]
        if probe:
            parts = [_probe_conjunct(part, tuple(enums.items())) for part in conjuncts(guard)]
        else:
            apart = rename(guard, numbered("g"), self.constants)
            parts = [_solver_form(conjunction((apart, *named)), True, enums)]
        self.guard = conjuncts(conjunction(parts))
        self.given: tuple[str, ...] = ()

    def give(self, name: str, formula: Term) -> None:
        """Let the tasks made from now on take an assertion for granted.

        An assertion is an obligation of its own: it holds wherever the action is enabled and the
        properties hold. So what follows from it and them follows from them alone, if it is proved;
        each assertion is shown without itself and without those after it.
        """
        named = _put_names(self.before(formula), self.conditions)
        self.guard += conjuncts(_solver_form(named, True, self.enums))
        self.given += (name,)

    def after(self, formula: Term) -> Term:
        """Return the weakest precondition of a closed formula, its variables named apart."""
        substituted = self._after(_apart(formula))
        if any(type(part) is Sum or type(part) is Join for part in subterms(substituted)):
            # It may now be inside a copy of itself.
            substituted = _apart(substituted)
        return lift_conditionals(substituted)

    def before(self, formula: Term) -> Term:
        """Return a formula over the parameters as one over the constants that stand for them."""
        return rename(formula, numbered("a"), self.constants)

    def task(self, obligation: Obligation, goal: Term) -> Task:
        """Return the task for a goal that `after` or `before` has made."""
        # Instances of one update may have come into each other's arguments, so name apart again.
        negated = _solver_form(rename(goal, numbered("b"), {}), False, self.enums)
        constant = numbered("c")
        formulas: list[Term] = list(self.guard)
        for part in conjuncts(negated):
            formulas.extend(_open(part, constant))
        formulas = [_apart(part) for part in dict.fromkeys(formulas)]
        found = frozenset().union(*(symbols_of(part) for part in formulas))
        text = digest(formulas, self.enums)
        return Task(obligation, tuple(formulas), self.inductive, text, found, self.given)

    def _after(self, term: Term) -> Term:
        """Substitute the updates."""
        return transform(term, self._apply)

    def _apply(self, term: Apply) -> Term:
        found = self.updates.get(term.symbol)
        if found is None:
            return term
        formals, value = found
        actual: dict[Var, Term] = dict(zip(formals, term.arguments, strict=True))
        return instantiate(value, actual)


def _name_conditions(term: Term, formals: frozenset[Var], conditions: dict[Term, Var]) -> Term:
    """Put a Boolean constant for every quantified condition that does not depend on `formals`.

    A branch on "the votes include a majority" decides many updates, and each may occur many
    times in a property; the condition itself, with its quantifiers, then stands once, in the guard.
    """
    if isinstance(term, Quantified):
        canonical = _apart(term)
        if free_variables(canonical) & formals:
            return term
        if canonical not in conditions:
            conditions[canonical] = Var(f"d{len(conditions) + 1}", BOOL)
        return conditions[canonical]
    if isinstance(term, Sum | Join):
        formals = formals.union(term.variables)
    return rebuild(term, lambda child: _name_conditions(child, formals, conditions))


def _put_names(term: Term, conditions: Mapping[Term, Var]) -> Term:
    """Put the constants that stand for conditions into a formula that is no update."""
    if isinstance(term, Quantified):
        return conditions.get(_apart(term), term)
    if isinstance(term, Sum | Join):
        return term
    return rebuild(term, lambda child: _put_names(child, conditions))


def _solver_form(formula: Term, positive: bool, enums: Mapping[Sort, tuple[Element, ...]]) -> Term:
    """Return the formula or its negation in the form the solver is given."""
    finite = without_finite(lift_conditionals(formula), enums)
    return miniscope(negation_normal(finite, positive))


def opened(formulas: Iterable[Term]) -> tuple[Term, ...]:
    """Return a task's formulas with constants for the existentials in disjunctions as well.

    Where another operand holds, such a constant can be anything.
    """
    constant = numbered("s")

    def open_up(formula: Term) -> Term:
        if isinstance(formula, Or):
            return disjunction(map(open_up, formula.operands))
        parts = _open(formula, constant)
        if parts == [formula]:
            return formula
        return conjunction(map(open_up, parts))

    return tuple(map(open_up, formulas))


def _open(formula: Term, constant: Callable[[Var], Var]) -> list[Term]:
    """Turn outermost existentials into constants; return the conjuncts.

    This is Skolemization, which preserves satisfiability. The negation of "no two nodes lead"
    becomes "`c1` and `c2` differ, and both lead". The constants are the first terms at which the
    solver instantiates the hypotheses.
    """
    if isinstance(formula, And):
        return [part for operand in formula.operands for part in _open(operand, constant)]
    if isinstance(formula, Quantified) and formula.kind == "exists":
        named: dict[Var, Term] = {v: constant(v) for v in formula.variables}
        return _open(instantiate(formula.body, named), constant)
    return [formula]


# --- text and digest ---------------------------------------------------------------------


def digest(formulas: Iterable[Term], enums: Mapping[Sort, tuple[Element, ...]]) -> str:
    """Return the SHA-256 of the formulas, as a set, and of the enums that they mention.

    A proof may go through all members of an enum. After `enum Color: Red, Green` gains `Blue`, the
    same text can be false, so the members belong to the key of the cached proof.
    """
    written = [*map(_written, formulas)]
    lines = sorted(text for text, _ in written)
    used = set[Sort]().union(*(sorts for _, sorts in written))
    for sort in sorted((s for s in used if s in enums), key=str):
        lines.append(f"{sort}={','.join(element.name for element in enums[sort])}")
    return hashlib.sha256("\n".join(lines).encode()).hexdigest()


def total_digest(symbol: Symbol) -> str:
    """Return the digest of the hypothesis that the function behind `symbol` is total."""
    columns = ",".join(str(sort) for sort in symbol.arguments)
    return hashlib.sha256(f"total {symbol.name}({columns})".encode()).hexdigest()


@lru_cache(10_000)
def _written(formula: Term) -> tuple[str, set[Sort]]:
    used: set[Sort] = set()
    return _text(formula, used), used


def _text(term: Term, used: set[Sort]) -> str:
    """Write a term so that equal texts mean equal terms."""
    match term:
        case Var(name=name, sort=sort):
            used.add(sort)
            return f"{name}:{sort}"
        case Truth(value=value):
            return str(value)
        case Element(name=name, sort=sort):
            used.add(sort)
            return f"{sort}.{name}"
        case Apply(symbol=symbol, arguments=arguments):
            used.add(symbol.result)
            columns = ",".join(_text(argument, used) for argument in arguments)
            return f"{symbol.name}/{symbol.result}[{columns}]"
        case Equal(left=left, right=right):
            return f"({_text(left, used)}={_text(right, used)})"
        case Not(operand=operand):
            return f"!{_text(operand, used)}"
        case And(operands=operands):
            return f"({'&'.join(_text(operand, used) for operand in operands)})"
        case Or(operands=operands):
            return f"({'|'.join(_text(operand, used) for operand in operands)})"
        case Implies(left=left, right=right):
            return f"({_text(left, used)}->{_text(right, used)})"
        case Iff(left=left, right=right):
            return f"({_text(left, used)}<->{_text(right, used)})"
        case Ite(condition=condition, then=then, otherwise=otherwise):
            parts = (condition, then, otherwise)
            return f"ite({';'.join(_text(part, used) for part in parts)})"
        case Quantified(kind=kind, variables=variables, body=body):
            names = ",".join(f"{v.name}:{v.sort}" for v in variables)
            used.update(v.sort for v in variables)
            return f"{kind} {names}.{_text(body, used)}"
        case Number(value=value):
            return f"#{value:x}"
        case Arithmetic(operator=operator, left=left, right=right):
            return f"({_text(left, used)} {operator} {_text(right, used)})"
        case AtMost(left=left, right=right):
            return f"({_text(left, used)}<={_text(right, used)})"
        case Operation(operator=function, arguments=arguments, sort=sort):
            used.add(sort)
            columns = ",".join(_text(argument, used) for argument in arguments)
            return f"<{function} {term.position}>/{sort}[{columns}]"
        case Sum(variables=variables, body=body) | Join(variables=variables, body=body):
            names = ",".join(f"{v.name}:{v.sort}" for v in variables)
            used.update(v.sort for v in variables)
            return f"{'sum' if isinstance(term, Sum) else 'join'}({names}.{_text(body, used)})"
    assert_never(term)
