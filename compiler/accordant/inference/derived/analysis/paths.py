"""The paths through an action: what is known on each, and what it writes.

Lowering has merged the branches of a handler into conditional updates. They are split again here,
and the parameters that only name a value of the state are replaced by that value.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache

from accordant.deadline import spend
from accordant.inference.derived.analysis.literals import (
    canonical,
    cases,
    is_contradictory,
    literals_of,
    simplified,
    solved,
    substituted,
    table_of,
)
from accordant.model.formulas.forms import instantiate, rebuild, transform
from accordant.model.system import Action, Content, Model, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    And,
    Apply,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_variables,
    is_larger,
    ite,
    negation,
    subterms,
    symbols_of,
)

_SPLITS, _SPLIT_WORK = 60, 20_000
"""The most splits of one action, and the most subterms that they may rewrite together."""

_ALIASES = 2
"""The most further splits of a path, on whether two keys are equal."""

_SIZE, _DEPTH = 200, 30
"""A shared subterm that is larger or deeper keeps its name."""

type _Outcome = tuple[tuple[Term, ...], tuple[Term, ...]]
"""The values of an action's updates, and the literals that say which options have a content."""


@dataclass(frozen=True, slots=True)
class Write:
    """A `row` that a path changes where the `literals` hold. A function's row ends with its value.

    The variables among the `open` ones stand for any value.
    """

    row: tuple[Term, ...]
    literals: tuple[Term, ...]
    open: tuple[Var, ...]


def with_singles(model: Model, term: Term) -> Term:
    """Return a term that has the node of each single role in place of variables for it."""
    return canonical(_with_nodes(term, tuple(model.singles.items())))


@lru_cache(50_000)
def _with_nodes(term: Term, singles: tuple[tuple[Sort, Symbol], ...]) -> Term:
    if not singles:
        return term
    if type(term) is Var:
        return next((Apply(node, ()) for sort, node in singles if sort == term.sort), term)
    return rebuild(term, lambda part: _with_nodes(part, singles))


class Path:
    """The steps of an `action` in which the `literals` hold before."""

    def __init__(
        self, step: _Step, condition: Term, values: Sequence[Term], present: Sequence[Term]
    ) -> None:
        self.action, self._step = step.action, step
        own = [*literals_of(canonical(condition)), *present]
        table = table_of(own)
        given = [one for part in step.guard for one in literals_of(simplified(part, table))]
        known = [*given, *own]
        known = step.with_absent(known)
        known += step.contents_for(values, known)
        known = [one for literal in known for one in _decided(literal, own)]
        tests = (one.condition for one in known if isinstance(one, Ite))
        self.aliases = [test for test in tests if isinstance(test, Equal)]
        self._values, self.literals = solved(step.parameters, known)
        self.table = table_of((*self.literals, *(substituted(one, self._values) for one in own)))
        self.node = self.read(self.action.node)
        self._after: dict[Term, Term] = {}
        self.updates: dict[Symbol, Update] = {}
        written = dict(zip((update.symbol for update in step.writes), values, strict=True))
        for update in self.action.updates:
            if update.symbol in written:
                value = simplified(substituted(written[update.symbol], self._values), self.table)
            else:
                value = self.read(update.value)
            if value != step.translated(Apply(update.symbol, update.formals)):
                self.updates[update.symbol] = Update(update.symbol, update.formals, value)

    def value(self, term: Term) -> Term:
        """Return a term of the action in the terms of this path, without simplifying it."""
        return substituted(self._step.translated(term), self._values)

    def read(self, term: Term) -> Term:
        """Return what a term of the action is on this path."""
        return simplified(self.value(term), self.table)

    def contents_for(self, terms: Sequence[Term]) -> list[Term]:
        """Return what defines the parameters in some terms that stand for an option's content."""
        return [*map(self.value, self._step.contents_for(terms, self.literals))]

    def after(self, term: Term) -> Term:
        """Return the value that a term has after the step, in terms of the state before."""

        def updated(applied: Apply) -> Term:
            if (update := self.updates.get(applied.symbol)) is None:
                return applied
            return instantiate(
                update.value, dict(zip(update.formals, applied.arguments, strict=True))
            )

        if term not in self._after:
            changes = not self.updates.keys().isdisjoint(symbols_of(term))
            value = transform(term, updated) if changes else term
            self._after[term] = simplified(canonical(value), self.table)
        return self._after[term]

    def making(
        self, variables: Sequence[Var], premise: Sequence[Term], *, kept: bool = False
    ) -> Iterator[tuple[dict[Var, Term], tuple[Term, ...]]]:
        """Yield the cases in which some literals hold after the step, as `solved` gives them.

        A case in which they have held before is left out, unless those are `kept` too.
        """
        spend(2e-4)
        for case in cases(self.after(conjunction(premise))):
            values, rest = solved(variables, case)
            known = {*rest, *self.literals}
            rest = tuple(literals_of(conjunction(simplified(one, self.table) for one in rest)))
            if is_contradictory({*known, *rest}):
                continue
            if kept or not known.issuperset(substituted(one, values) for one in premise):
                yield values, rest

    @cached_property
    def gains(self) -> dict[Symbol, list[Write]]:
        """The rows that it adds to each relation, and the new values of each function."""
        return {symbol: [*self._writes(symbol, True)] for symbol in self.updates}

    @cached_property
    def recorded(self) -> list[tuple[Apply, tuple[Term, ...]]]:
        """The rows of histories that `gains` splits by their columns, whole, with conditions."""
        found: list[tuple[Apply, tuple[Term, ...]]] = []
        for symbol, update in self.updates.items():
            has_cases = symbol.is_history and any(one.literals for one in self.gains[symbol])
            for added in update.value.operands if has_cases and type(update.value) is Or else ():
                values, rest = solved(update.formals, literals_of(added))
                if len(values) == len(update.formals):
                    found.append((Apply(symbol, tuple(values[v] for v in update.formals)), rest))
        return found

    @cached_property
    def losses(self) -> dict[Symbol, list[Write]]:
        """The rows that it may remove from each relation."""
        return {s: [*self._writes(s, False)] for s in self.updates if s.result == BOOL}

    def _writes(self, symbol: Symbol, adds: bool) -> Iterator[Write]:
        sorts = symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)
        variables = [Var(f"written {number}", sort) for number, sort in enumerate(sorts)]
        row = [*map(self._step.translated, variables)]
        atom: Term = Apply(symbol, tuple(row[: len(symbol.arguments)]))
        atom = atom if symbol.result == BOOL else canonical(equal(atom, row[-1]))
        for values, rest in self.making(variables, [atom if adds else negation(atom)]):
            if substituted(atom, values) == TRUE:  # a function keeps this value
                continue
            if adds or not is_contradictory({substituted(atom, values), *rest, *self.literals}):
                unsolved = tuple(v for v in variables if v in row and v not in values)
                yield Write(tuple(substituted(term, values) for term in row), rest, unsolved)


def paths_of(model: Model, action: Action) -> list[Path]:
    """Return the paths through an action. Those of a large action are split only in part."""
    step = _Step(model, action)
    found = (
        path
        for outcome, condition in step.outcomes().items()
        for path in _by_aliasing(step, condition, outcome)
    )
    return [path for path in found if not is_contradictory({*path.literals})]


def _by_aliasing(
    step: _Step, condition: Term, outcome: _Outcome, splits: int = _ALIASES
) -> Iterator[Path]:
    """Yield a path for each case of whether the step reads a row that it has written.

    After `rows[a].status := Active`, the code reads as `rows[b]` the new row if `a = b`, and else a
    stored one. Only in separate paths is it known where the other columns come from.
    """
    path = Path(step, condition, *outcome)
    if not splits or not path.aliases:
        yield path
        return
    for literal in (path.aliases[0], negation(path.aliases[0])):
        yield from _by_aliasing(step, conjunction((condition, literal)), outcome, splits - 1)


def _decided(literal: Term, known: Collection[Term]) -> Iterator[Term]:
    """Yield a literal, or those of its branch if it is a conditional with a `known` condition."""
    if isinstance(literal, Ite) and {literal.condition, negation(literal.condition)} & {*known}:
        branch = literal.then if literal.condition in known else literal.otherwise
        for one in literals_of(branch):
            yield from _decided(one, known)
    else:
        yield literal


class _Step:
    """An action without the parameters that its guard defines.

    `writes` are its updates, except those that evaluate step properties. Splitting on these too
    would multiply the paths of every action with each such claim.
    """

    def __init__(self, model: Model, action: Action) -> None:
        self.action = action
        self.writes = [update for update in action.updates if update.symbol.kind != "step"]
        self._singles = tuple(model.singles.items())
        self._values: dict[Var, Term] = {}
        self.parameters = action.parameters[::-1]  # the node is the last one to be replaced
        for variable, value in action.definitions.items():
            if not is_larger(value := self.translated(value), _SIZE, _DEPTH):
                self._values[variable] = value
        contents = [content for content in action.contents if content.value is None]
        guard: list[Term] = []
        for part in conjuncts(action.enabling):
            if (option := _received_option(part)) is None:
                guard.append(part)
                continue
            flag, content = option
            contents.append(content)
            self._values[flag] = self.translated(exists(content.variables, content.formula))
        given = literals_of(conjunction(map(self.translated, guard)))
        values, self.guard = solved(self.parameters, given)
        self._values = {v: substituted(t, values) for v, t in self._values.items()} | values
        self._contents = {
            Content(c.variables, self.translated(c.formula)): self.translated(
                exists(c.variables, c.formula)
            )
            for c in contents
        }
        table = table_of(self.guard)
        self._updates = tuple(simplified(self.translated(u.value), table) for u in self.writes)
        self._formals = {formal for update in action.updates for formal in update.formals}
        self._size = 1 + sum(1 for value in self._updates for _ in subterms(value))
        self._splits = min(_SPLITS, _SPLIT_WORK // self._size)

    def translated(self, term: Term) -> Term:
        """Return a term of the action without the parameters that are replaced."""
        return canonical(_with_nodes(instantiate(term, self._values), self._singles))

    def with_absent(self, known: Iterable[Term]) -> list[Term]:
        """Return some literals. Where one denies a content's formula, there is no content."""
        absent = {negation(one.formula): negation(there) for one, there in self._contents.items()}
        return [absent.get(literal, literal) for literal in known]

    def contents_for(self, terms: Iterable[Term], known: Collection[Term]) -> list[Term]:
        """Return the formulas of the contents that exist, or that some terms use."""
        used = set[Var]().union(*map(free_variables, terms))
        found: list[Term] = []
        for content, there in reversed(self._contents.items()):
            is_used = not used.isdisjoint(content.variables)
            if there in known or (is_used and negation(there) not in known):
                found += literals_of(content.formula)
                used |= free_variables(content.formula)
        return found

    def outcomes(self) -> dict[_Outcome, Term]:
        """Return what the action can do, each with the condition for it."""
        return self._split(self._updates, ())

    def _split(self, values: tuple[Term, ...], present: tuple[Term, ...]) -> dict[_Outcome, Term]:
        tests = (test for value in values for test in _tests(value, self._formals))
        if self._splits <= 0 or (test := next(tests, None)) is None:
            return {(values, present): TRUE}
        self._splits -= 1
        spend(1e-5 * self._size)
        sides: list[Mapping[_Outcome, Term]] = []
        for literal in (test, negation(test)):
            table = table_of([literal])
            is_presence = any(test in (c.formula, there) for c, there in self._contents.items())
            decided = (*present, literal) if is_presence else present
            sides.append(self._split(tuple(simplified(v, table) for v in values), decided))
        yes, no = sides
        return {one: ite(test, yes.get(one, FALSE), no.get(one, FALSE)) for one in (*yes, *no)}


def _tests(term: Term, bound: Collection[Var]) -> Iterator[Term]:
    """Yield the atoms in the value of an update that are the same for all of its rows."""
    is_connective = type(term) in (And, Or, Not, Implies, Iff, Ite, Truth)
    is_atom = term.sort == BOOL and not is_connective
    if type(term) not in (Quantified, Sum, Join):
        for child in (c for c in children(term) if is_connective or not isinstance(c, Var)):
            yield from _tests(child, bound)
    if is_atom and free_variables(term).isdisjoint(bound):
        yield term


def _received_option(part: Term) -> tuple[Var, Content] | None:
    """Read `forall x: option(x) iff flag and x = value`: return the flag and the content."""
    match part:
        case Quantified(
            kind="forall",
            variables=bound,
            body=Iff(left=Apply() as row, right=And(operands=(Var() as flag, *equations))),
        ) if all(isinstance(equation, Equal | Iff) for equation in equations):
            values, rest = solved(bound, equations)
            variables = tuple(value for value in values.values() if isinstance(value, Var))
            if not rest and len(variables) == len(bound):
                return flag, Content(variables, instantiate(row, values))
        case _:
            pass
    return None
