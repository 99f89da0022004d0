"""What the services of a model do with the items that a claim is about."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence, Set
from itertools import product
from typing import NamedTuple

from accordant.inference.liveness.usual.tables import Tables, optional_columns, table_in
from accordant.model.clocks import rounded
from accordant.model.formulas.forms import instantiate, lift_conditionals, members
from accordant.model.layout import symbols_in
from accordant.model.system import Action, Eventuality, Model
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Implies,
    Ite,
    Number,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    arithmetic,
    calculate,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    subterms,
    symbols_of,
)


class Count(NamedTuple):
    """A `value` of an item that `rises` or falls, and that code compares with a `bound`."""

    value: Term
    bound: Term
    rises: bool


class Order(NamedTuple):
    """A `first`: the `condition` of an item, and that it is `ahead` of another one, or level."""

    condition: Term
    ahead: Term


class Queue:
    """Terms about an `item`, and about an `other` one, with a function for each column.

    The `subject` is the claim's variable for its item.

    | attribute | has |
    | --- | --- |
    | `sets` | that it is in a set or table |
    | `statuses` | for each enum or flag that it has, a formula for each value |
    | `cells` | its other values, each with the condition that it is not `none` |
    | `counts` | its counters |
    | `deadlines` | formulas `now <= t`, after which no comparison with `now` changes any more |
    | `timed` | those comparisons |
    | `orders` | the ways in which items are chosen |
    | `references` | that it names the other one |
    """

    def __init__(self, model: Model, tables: Tables, subject: Var) -> None:
        self.subject = subject
        self._model = model
        self._tables = tables
        self.item = Var("an item", subject.sort)
        self.other = Var("another item", subject.sort)
        self.sets: list[Term] = []
        self.statuses: list[list[Term]] = []
        self.cells: dict[Apply, Term] = {}
        self.references: list[Term] = []
        self.counts: list[Count] = []
        self.deadlines: list[AtMost] = []
        self.timed: list[Term] = []
        self.orders: list[Order] = []
        self._read_variables()
        if self.sets:
            self._read_operations()

    # --- variables ---

    def _read_variables(self) -> None:
        for role in (role for role in self._model.roles if role.name in self._model.services):
            for variable in (one for one in role.variables if one.kind != "ghost"):
                rows = table_in(variable.stored)
                tags = dict(optional_columns(rows.content)) if rows else {}
                for symbol in symbols_in(variable.stored):
                    self._read_symbol(symbol, tags)

    def _read_symbol(self, symbol: Symbol, tags: Mapping[int, int]) -> None:
        table = self._tables.columns.tables.get(symbol)
        if table is not None:
            symbol = table.has
        if self.item.sort not in symbol.arguments[1:]:
            return
        service = Apply(self._model.singles[symbol.arguments[0]], ())
        keys = [Var(f"key {n}", sort) for n, sort in enumerate(symbol.arguments[1:])]
        keys[symbol.arguments[1:].index(self.item.sort)] = self.item
        read = Apply(symbol, (service, *keys))
        if symbol.result == BOOL:
            self.sets.append(exists([key for key in keys if key != self.item], read))
        if len(keys) > 1:
            return
        if symbol.result != BOOL:
            self._read_cell(read, TRUE)
        cells = [Apply(column, read.arguments) for column in table.columns] if table else []
        for position, cell in enumerate(cells):
            if position not in tags.values():
                self._read_cell(cell, cells[tags[position]] if position in tags else TRUE)

    def _read_cell(self, cell: Apply, is_present: Term) -> None:
        guarded = self._tables.guarded
        if cell.sort == BOOL:
            self.statuses.append([guarded(cell), guarded(negation(cell))])
        elif values := members(self._model).get(cell.sort):
            self.statuses.append([guarded(equal(cell, value)) for value in values])
        else:
            self.cells[cell] = is_present
        if cell.sort == self.item.sort:
            self.references.append(guarded(conjunction((is_present, equal(cell, self.other)))))

    # --- operations ---

    def _read_operations(self) -> None:
        comparisons: list[AtMost] = []
        steps: dict[Term, bool] = {}
        written: list[tuple[Symbol, Term]] = []
        requests = {site.runs for site in self._model.calls}
        for original in self._model.actions:
            if getattr(original.trigger, "request", None) not in requests:
                continue
            action = self._tables.columns.action(original)
            values = self._parameters(action)
            numbers = (one for one in action.updates if one.symbol.result == INT)
            written += ((one.symbol, instantiate(one.value, values)) for one in numbers)
            terms = (action.guard, *(update.value for update in action.updates))
            whole = (*terms, *(content.formula for content in action.contents))
            for part in dict.fromkeys(part for term in whole for part in subterms(term)):
                if isinstance(part, AtMost) or (isinstance(part, Equal) and part.left.sort == INT):
                    plain = lift_conditionals(instantiate(AtMost(part.left, part.right), values))
                    comparisons += (one for one in subterms(plain) if isinstance(one, AtMost))
                elif isinstance(part, Arithmetic) and part.operator in "+-":
                    value = self._of_an_item(instantiate(part.left, values))
                    if value in self.cells and isinstance(part.right, Number):
                        steps[value] = (part.operator == "+") == (part.right.value > 0)
                elif isinstance(part, Quantified) and part.kind == "forall":
                    self._read_order(action, part, values)
        for comparison in comparisons:
            if isinstance(own := self._of_an_item(comparison), AtMost):
                self._read_comparison(own, steps)
        self._read_times_in_orders(written)
        self.counts = [*dict.fromkeys(self.counts)]
        self.deadlines = [*dict.fromkeys(self.deadlines)]
        self.timed = [*dict.fromkeys(self.timed)]
        self.orders = [*dict.fromkeys(self.orders)]

    def _parameters(self, action: Action) -> dict[Var, Term]:
        """Return terms for an operation's parameters. A setting gets its greatest value."""
        singles = self._model.singles
        values: dict[Var, Term] = {
            one: Apply(singles[one.sort], ()) for one in action.parameters if one.sort in singles
        }
        equations = [equal(variable, value) for variable, value in action.definitions.items()]
        for part in conjuncts(action.guard):
            equations += conjuncts(part.right if isinstance(part, Implies) else part)
        for equation in (one for one in equations if isinstance(one, Equal)):
            for side, value in (equation.left, equation.right), (equation.right, equation.left):
                if isinstance(side, Var) and side.sort != self.item.sort and side not in values:
                    constants = self._constants(value, {}, frozenset())
                    is_local = isinstance(value, Apply) and constants
                    values[side] = Number(max(constants)) if is_local else value
        for _ in values:  # one may be defined by another
            values = {one: instantiate(value, values) for one, value in values.items()}
            if all(free_variables(value).isdisjoint(values) for value in values.values()):
                break
        return values

    def _constants(
        self, term: Term, definitions: Mapping[Var, Term], seen: frozenset[Symbol]
    ) -> set[int]:
        """Return the extreme constants that a term may have, following the variables of roles."""
        found = set[int]()
        match term:
            case Number(value=value):
                found = {value}
            case Var() if term in definitions:
                found = self._constants(definitions[term], definitions, seen)
            case Ite(then=then, otherwise=otherwise):
                found = self._constants(then, definitions, seen)
                found |= self._constants(otherwise, definitions, seen)
            case Arithmetic(operator=operator, left=left, right=right):
                sides = (self._constants(side, definitions, seen) for side in (left, right))
                found = {calculate(operator, one, other) for one, other in product(*sides)}
            case Apply(symbol=symbol) if symbol.holder not in self._model.services:
                for action in self._model.actions if symbol not in seen else ():
                    for update in (one for one in action.updates if one.symbol == symbol):
                        found |= self._constants(update.value, action.definitions, seen | {symbol})
            case _:
                pass
        return {min(found), max(found)} if found else found

    def _of_an_item(self, term: Term) -> Term | None:
        """Return a term about the `item`, if its only variable is one of that sort."""
        free = [*free_variables(term)]
        if [variable.sort for variable in free] != [self.item.sort]:
            return None
        return instantiate(term, {free[0]: self.item})

    def _read_order(self, action: Action, least: Quantified, values: Mapping[Var, Term]) -> None:
        """Note a `first`, which says of a picked item that no other candidate is ahead of it."""
        picked = {v for choice in action.choices if choice.kind == "pick" for v in choice.variables}
        chosen = [one for one in free_variables(least) & picked if one.sort == self.item.sort]
        if len(chosen) != 1 or [one.sort for one in least.variables] != [self.item.sort]:
            return
        (rival,) = least.variables
        cases = [instantiate(case, values) for case in _disjuncts(least.body)]
        tests = (self._of_an_item(case) for case in cases if chosen[0] not in free_variables(case))
        condition = conjunction(negation(test) for test in tests if test is not None)
        order = disjunction(case for case in cases if chosen[0] in free_variables(case))
        if free_variables(order) == {chosen[0], rival}:
            ahead = instantiate(order, {chosen[0]: self.item, rival: self.other})
            self.orders.append(Order(condition, self._tables.guarded(ahead)))

    def _read_comparison(self, comparison: AtMost, steps: Mapping[Term, bool]) -> None:
        summands = _summands(comparison.left)
        summands.subtract(_summands(comparison.right))
        clocks = [term for term, factor in summands.items() if factor and rounded(term)]
        for term, factor in summands.items():
            if abs(factor) != 1:
                continue
            bound = _total({one: -n * factor for one, n in summands.items() if one != term})
            if clocks == [term]:
                self.deadlines.append(AtMost(term, bound))
                self.timed.append(comparison)
            elif term in steps and not clocks:
                # The counter may take one more step where it is at most the bound, or at least.
                if steps[term] == (factor > 0):
                    bound = arithmetic("+" if steps[term] else "-", bound, Number(1))
                self.counts.append(Count(term, bound, steps[term]))

    def _read_times_in_orders(self, written: Sequence[tuple[Symbol, Term]]) -> None:
        """Note the keys of orders that are times: no later item gets ahead once one is past."""
        clocks = self._model.clocks
        read = {part for order in self.orders for part in subterms(order.ahead)}
        times = set[Symbol]()
        for _ in self.cells:  # one may be a copy of another
            times |= {symbol for symbol, value in written if _is_time(value, times)}
        for cell in (cell for cell in self.cells if cell in read and cell.symbol in times):
            service = cell.arguments[0]
            if clocks is not None and clocks.clock_of(service.sort) is not None:
                self.deadlines.append(AtMost(clocks.reading(service), cell))


def keyed_variables(model: Model, claim: Eventuality, formula: Term) -> list[Var]:
    """Return those of a claim's variables by which a formula looks into a service."""
    services = {symbol for symbol in symbols_of(formula) if symbol.holder in model.services}
    reads = (p for p in subterms(formula) if isinstance(p, Apply) and p.symbol in services)
    keys = {key for read in reads for key in read.arguments[1:]}
    return [variable for variable in claim.variables if variable in keys]


def _is_time(value: Term, times: Set[Symbol]) -> bool:
    """Whether an integer may be computed from a clock's reading, or from one of some `times`."""
    match value:
        case Ite(then=then, otherwise=otherwise):
            return _is_time(then, times) or _is_time(otherwise, times)
        case Arithmetic(left=left, right=right):
            return rounded(value) is not None or _is_time(left, times) or _is_time(right, times)
        case Apply(symbol=symbol):
            return symbol in times
        case _:
            return False


def _disjuncts(formula: Term) -> Iterator[Term]:
    match formula:
        case Implies(left=left, right=right):
            yield from map(negation, conjuncts(left))
            yield from _disjuncts(right)
        case Or(operands=operands):
            yield from operands
        case _:
            yield formula


def _summands(term: Term) -> Counter[Term]:
    """Return the factor of each summand of an integer. That of 1 is its constant."""
    match term:
        case Number(value=value):
            return Counter({Number(1): value})
        case Arithmetic(operator="+" | "-", left=left, right=right):
            found = _summands(left)
            if term.operator == "+":
                found.update(_summands(right))
            else:
                found.subtract(_summands(right))
            return found
        case Arithmetic(operator="*", left=left, right=Number(value=value)):
            return Counter({one: factor * value for one, factor in _summands(left).items()})
        case _:
            return Counter({term: 1})


def _total(summands: Mapping[Term, int]) -> Term:
    """Return the integer with some summands, written with its constant last."""
    total: Term = ZERO
    for term in sorted(summands, key=lambda one: (isinstance(one, Number), summands[one] < 0)):
        if factor := summands[term]:
            multiple = arithmetic("*", term, Number(abs(factor)))
            total = arithmetic("+" if factor > 0 else "-", total, multiple)
    return total
