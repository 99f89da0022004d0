"""Whether the form of a formula shows that it holds of finitely many values in each state.

These sets are finite:

- A history, the pending messages and the armed timers, since each step adds finitely many rows.
- The values below an ordered value, as in generated code, and the integers between two bounds.
- The content of an option, the sets of code, and the members of a value of a set type.
- Any other relation that begins empty, if the form of each of its updates shows that it has
  finitely many rows afterwards. That may rely on all such relations being finite before the step,
  so it is an induction over the execution. The parameters of a step have one value each. This
  covers the keys of a table, but not those of a map whose entries begin as `some` or `true`, nor a
  ghost that is assigned an infinite set.

The analysis keeps a set of *unbounded* variables. Its invariant is that the assignments which
satisfy the formula give all other variables together finitely many tuples of values.
"""

from collections.abc import Collection, Iterator, Sequence, Set
from functools import cached_property

from accordant.model.formulas.forms import instantiate, numbered
from accordant.model.layout import Stored, StoredMap, StoredProduct, StoredSet, leaves
from accordant.model.liveness.context import Context
from accordant.model.sorts import SetSort
from accordant.model.system import Update
from accordant.model.term import (
    FALSE,
    INT,
    And,
    Apply,
    AtMost,
    Equal,
    Ite,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    free_variables,
    negation,
)


class FiniteSets:
    """The finite relations of a model that has `ghosts` for timers and messages."""

    def __init__(self, context: Context, ghosts: Collection[Symbol]) -> None:
        model = context.model
        self._model = model
        self._is_finite = context.is_finite
        self._ghosts = ghosts
        self._orders = set(model.orders.values())
        self._members = {declaration.member for declaration in model.sorts_of(SetSort)}
        of_code = (v for role in model.roles for v in role.variables if v.kind != "ghost")
        self._element_widths = dict(pair for v in of_code for pair in _sets(v.stored))
        self._new_variable = numbered("witness of a set ")

    def unbounded(self, variables: Sequence[Var], parts: Sequence[Term]) -> list[Var]:
        """Return the variables of which a conjunction may allow infinitely many values."""
        left = self._unbounded(self._infinite(variables), parts, frozenset())
        if left:  # only now is the analysis of all updates worth its time
            left = self._unbounded(left, parts, self._finite_relations)
        return [variable for variable in variables if variable in left]

    def _infinite(self, variables: Sequence[Var]) -> set[Var]:
        return {variable for variable in variables if not self._is_finite(variable.sort)}

    @cached_property
    def _finite_relations(self) -> set[Symbol]:
        """The greatest set of relations that begin empty, and together stay finite."""
        finite = {update.symbol for update in self._model.initial if update.value == FALSE}
        updates = [update for action in self._model.actions for update in action.updates]
        while True:
            own = (update for update in updates if update.symbol in finite)
            doubtful = {update.symbol for update in own if not self._stays_finite(update, finite)}
            if not doubtful:
                return finite
            finite -= doubtful

    def _stays_finite(self, update: Update, finite: Set[Symbol]) -> bool:
        """Whether an update leaves finitely many rows. Each key of an option has one content."""
        keys = update.formals[: len(update.formals) - update.symbol.unique]
        left = self._unbounded(self._infinite(update.formals), (update.value,), finite)
        return left.isdisjoint(keys)

    def _unbounded(self, given: Set[Var], parts: Sequence[Term], finite: Set[Symbol]) -> set[Var]:
        """Return those of some unbounded variables that a conjunction leaves so.

        The variables of an `exists` count like the others. A disjunction bounds the variables that
        each of its cases bounds, since a finite union of finite sets is finite.
        """
        left = set(given)
        atoms: list[Term] = []
        choices: list[Sequence[Term]] = []
        todo = list(parts)
        for part in todo:
            match part:
                case And(operands=operands):
                    todo += operands
                case Quantified(kind="exists", variables=own, body=body):
                    hidden = [*map(self._new_variable, own)]
                    left |= self._infinite(hidden)
                    todo.append(instantiate(body, dict(zip(own, hidden, strict=True))))
                case Or(operands=operands):
                    choices.append(operands)
                case Ite(condition=test, then=then, otherwise=otherwise):
                    cases = conjunction((test, then)), conjunction((negation(test), otherwise))
                    choices.append(cases)
                case _:
                    atoms.append(part)
        tried: dict[int, set[Var]] = {}
        while not left.isdisjoint(given):
            before = left
            left = {one for one in left if not self._is_bounded(one, atoms, left, finite)}
            for number, choice in enumerate(choices):
                if not left.isdisjoint(given) and tried.get(number) != left:
                    each = [self._unbounded(left, (*atoms, case), finite) for case in choice]
                    left = tried[number] = set[Var]().union(*each)
            if left == before:
                break
        return left.intersection(given)

    def _is_bounded(
        self, variable: Var, atoms: Sequence[Term], unbounded: Set[Var], finite: Set[Symbol]
    ) -> bool:
        """Whether a variable has finitely many values for each value of the bounded ones."""
        if any(self._is_element(variable, atom, unbounded, finite) for atom in atoms):
            return True
        pairs = [pair for atom in atoms for pair in self._comparisons(atom)]
        above = any(low == variable and _is_free_of(high, unbounded) for low, high in pairs)
        below = any(high == variable and _is_free_of(low, unbounded) for low, high in pairs)
        return above and (below or variable.sort != INT)

    def _comparisons(self, part: Term) -> list[tuple[Term, Term]]:
        """Return the pairs of which a formula implies that the first is at most the second."""
        match part:
            case Equal(left=left, right=right):
                return [(left, right), (right, left)]
            case AtMost(left=low, right=high) | Not(operand=AtMost(left=high, right=low)):
                return [(low, high)]
            case Apply(symbol=less, arguments=(low, high)) if less in self._orders:
                return [(low, high)]
            case Not(operand=Apply(symbol=less, arguments=(high, low))) if less in self._orders:
                return [(low, high)]
            case _:
                return []

    def _is_element(
        self, variable: Var, atom: Term, unbounded: Set[Var], finite: Set[Symbol]
    ) -> bool:
        """Whether an atom puts a variable into a finite set that no `unbounded` one selects."""
        if not isinstance(atom, Apply):
            return False
        if atom.symbol in finite:
            return variable in atom.arguments
        keys, element = self._split(atom.symbol, atom.arguments)
        return variable in element and all(_is_free_of(key, unbounded) for key in keys)

    def _split(self, symbol: Symbol, row: Sequence[Term]) -> tuple[Sequence[Term], Sequence[Term]]:
        """Return the columns that select a finite set, and those of an element, if any."""
        if symbol.is_history or symbol in self._ghosts:
            return (), row
        if symbol in self._members:
            return row[-1:], row[:-1]
        keys = len(row) - (symbol.unique or self._element_widths.get(symbol, 0))
        return row[:keys], row[keys:]


def _is_free_of(term: Term, variables: Set[Var]) -> bool:
    return free_variables(term).isdisjoint(variables)


def _sets(stored: Stored) -> Iterator[tuple[Symbol, int]]:
    """Yield the sets in a variable, each with the number of columns of an element."""
    if isinstance(stored, StoredSet):
        yield stored.symbol, len([*leaves(stored.element)])
    elif isinstance(stored, StoredMap):
        yield from _sets(stored.value)
    elif isinstance(stored, StoredProduct):
        for part in stored.parts:
            yield from _sets(part)
