"""A union-find analysis of how integers flow through a model.

A *slot* is a column of a symbol, a variable, or the inside of a list or map sort. Slots between
which a value can be copied form a *class*. Its *sources* are the terms that put other values into
it: literals, arithmetic, and clocks. This is unification-based flow analysis, as in Steensgaard's
points-to analysis. Inference joins more classes, by overriding `_flow` and `_compared`.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator

from accordant.finite.domains.bounds import contributes
from accordant.model.clocks import is_clock
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    INT,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Implies,
    Ite,
    Join,
    Not,
    Operation,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    subterms,
)

type Slot = tuple[Hashable, Hashable]
"""A symbol and a column, where the result is the last; a place and a variable; a sort and None."""

type Place = str
"""The scope of a variable: the name of an action, property, initial value or assumption."""


class IntegerClasses:
    """The classes of a model's initial state, actions, properties and assumptions.

    `bindings`: the equations that give a variable its value, each with that variable. `tests`: the
    other comparisons. `operands`: terms that are computed with, other than by arithmetic.
    `unguarded`: variables that need not have a stored or named value, such as those of a `range`.
    `counted`: the variables of sums. `timed`: the classes that may hold readings of clocks.
    """

    def __init__(self, model: Model) -> None:
        self._parents: dict[Slot, Slot] = {}
        self._sources: list[tuple[Slot, Place, Term]] = []
        self.bindings: dict[tuple[Place, Term], Var] = {}
        self.unguarded: set[Slot] = set()
        self.counted: list[Slot] = []
        self.tests: list[tuple[Place, Equal | AtMost]] = []
        self.operands: list[tuple[Place, Term]] = []
        for update in model.initial:
            self._read(f"initial {update.symbol}", (update,), ())
        for axiom in (axiom for axiom in model.axioms if axiom.origin == "assumption"):
            self._read(f"assumed {axiom.name}", (), (axiom.formula,))
        for claim in model.properties:
            self._read(claim.name, (), (claim.formula,))
        for action in model.actions:
            for content in action.contents:
                self._bind(action.name, content.variables, content.formula)
            picked = (
                v for choice in action.choices if choice.kind == "pick" for v in choice.variables
            )
            self._bind(action.name, picked, action.guard)
            self._read(action.name, action.updates, _formulas(action))
        self.timed: set[Slot] = set()
        while new := {c for c, at, term in self.sources if self.is_timed(at, term)} - self.timed:
            self.timed |= new

    @property
    def sources(self) -> list[tuple[Slot, Place, Term]]:
        """Each source, after its class."""
        return [(self.find(slot), place, term) for slot, place, term in self._sources]

    def find(self, slot: Slot) -> Slot:
        """Return the class of a slot, which is one of its slots."""
        while (parent := self._parents.setdefault(slot, slot)) != slot:
            slot = parent
        return slot

    def join(self, one: Slot, other: Slot) -> None:
        """Make two classes one."""
        self._parents[self.find(other)] = self.find(one)

    def slots(self, whole: Slot) -> list[Slot]:
        """Return the slots of a class."""
        return [slot for slot in list(self._parents) if self.find(slot) == whole]

    def of(self, place: Place, term: Term) -> Slot | None:
        """Return the class from which an integer term copies its value, if it is just a copy."""
        match term:
            case Var():
                return self.find((place, term))
            case Apply(symbol=symbol) if not is_clock(term):
                return self.find(result_of(symbol))
            case Operation(operator="at" | "get", arguments=(whole, *_)):
                return self.find((whole.sort, None))
            case _:
                return None

    def is_timed(self, place: Place, term: Term) -> bool:
        """Whether a reading may flow into the value of an integer term."""
        return any(is_clock(leaf) or self.of(place, leaf) in self.timed for leaf in leaves(term))

    def _read(self, place: Place, updates: Iterable[Update], formulas: Iterable[Term]) -> None:
        terms = list(formulas)
        for update in (u for u in updates if u.symbol.kind != "clock"):
            self._row(place, update.symbol, (*update.formals, update.value))
            self._bind_anywhere(place, update.formals, update.value)
            terms.append(update.value)
        for part in (part for term in terms for part in self._parts(term)):
            if isinstance(part, Quantified):
                self._bind(place, part.variables, part.body, part.kind == "exists")
            elif isinstance(part, Sum | Join):
                self._bind(place, part.variables, contributes(part.body))
            match part:
                case Apply(symbol=symbol, arguments=arguments):
                    self._row(place, symbol, arguments)
                case Equal() | AtMost() if part.left.sort == INT:
                    self._compared(place, part)
                case Sum(variables=variables, body=body):
                    self.operands.append((place, body))
                    self.counted += ((place, v) for v in variables if v.sort == INT)
                case Operation(operator=operator, arguments=arguments):
                    whole = part if operator in ("unit", "entry") or not arguments else arguments[0]
                    for argument in (a for a in arguments if a.sort == INT):
                        if operator in ("at", "slice"):
                            self.operands.append((place, argument))
                        else:
                            self._flow((whole.sort, None), place, argument)
                case _:
                    pass

    def _parts(self, term: Term) -> Iterator[Term]:
        """Yield the subterms to analyse, binders before their bodies."""
        return subterms(term)

    def _bind(
        self, place: Place, variables: Iterable[Var], formula: Term, holds: bool = True
    ) -> None:
        """Note the equations that give values to variables where a formula `holds`, or fails."""
        for variable in (v for v in variables if v.sort == INT):
            if (found := guarding(formula, variable, holds)) is None:
                self.unguarded.add((place, variable))
                self._bind_anywhere(place, (variable,), formula)
            else:
                self.bindings.update(((place, equation), variable) for equation in found)

    def _bind_anywhere(self, place: Place, variables: Collection[Var], term: Term) -> None:
        for part in (part for part in subterms(term) if isinstance(part, Equal)):
            for side in (part.right, part.left):
                if isinstance(side, Var) and side in variables:
                    self.bindings[place, part] = side

    def _compared(self, place: Place, atom: Equal | AtMost) -> None:
        if (variable := self.bindings.get((place, atom))) is None:
            self.tests.append((place, atom))
        else:
            self._flow((place, variable), place, atom.right if atom.left == variable else atom.left)

    def _row(self, place: Place, symbol: Symbol, terms: Iterable[Term]) -> None:
        for column, term in enumerate(terms):
            if term.sort == INT:
                self._flow((symbol, column), place, term)

    def _flow(self, slot: Slot, place: Place, term: Term) -> None:
        for branch in alternatives(term):
            if (other := self.of(place, branch)) is None:
                self._sources.append((slot, place, branch))
            else:
                self.join(slot, other)


def result_of(symbol: Symbol) -> Slot:
    """Return the slot of a function's values."""
    return symbol, len(symbol.arguments)


def alternatives(term: Term) -> Iterator[Term]:
    """Yield the branches of a conditional term, or the term."""
    if isinstance(term, Ite):
        yield from alternatives(term.then)
        yield from alternatives(term.otherwise)
    else:
        yield term


def leaves(term: Term) -> Iterator[Term]:
    """Yield the terms from which conditionals, sums and arithmetic compute an integer."""
    for branch in alternatives(term):
        if isinstance(branch, Arithmetic):
            yield from leaves(branch.left)
            yield from leaves(branch.right)
        elif isinstance(branch, Sum):
            yield from leaves(branch.body)
        else:
            yield branch


def guarding(formula: Term, variable: Var, holds: bool) -> list[Term] | None:
    """Return few equations such that, where a formula `holds` or fails, a variable has its value
    from one of them or from a stored row. None if it may have any other."""
    match formula:
        case Truth(value=value):
            return None if value is holds else []
        case Not(operand=operand):
            return guarding(operand, variable, not holds)
        case Implies(left=left, right=right):
            return guarding(Or((Not(left), right)), variable, holds)
        case Ite(condition=condition, then=then, otherwise=otherwise):
            cases = zip((condition, Not(condition)), (then, otherwise), strict=True)
            either = (And((test, value if holds else Not(value))) for test, value in cases)
            return guarding(Or(tuple(either)), variable, True)
        case And(operands=operands) | Or(operands=operands):
            parts = [guarding(operand, variable, holds) for operand in operands]
            found = [part for part in parts if part is not None]
            if isinstance(formula, And) is holds:
                return min(found, key=len, default=None)
            return [one for part in found for one in part] if len(found) == len(parts) else None
        case Quantified(kind=kind, body=body) if (kind == "exists") is holds:
            return guarding(body, variable, holds)
        case Apply(arguments=arguments) | Operation(arguments=arguments):
            return [] if holds and variable in arguments else None
        case Equal(left=left, right=right):
            return [formula] if holds and variable in (left, right) else None
        case _:
            return None


def _formulas(action: Action) -> Iterator[Term]:
    yield action.guard
    yield from (content.formula for content in action.contents)
    yield from (assertion.formula for assertion in action.assertions)
