"""Single states whose elements are numbers, and terms as Python expressions over such a state.

The number of an ordered value is its rank, so comparisons need no table. In the expressions `T` has
the table of each symbol, `N` the size of each sort, and `Q` the quantified formulas seen so far.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, assert_never

from accordant.finite.domains import Structure
from accordant.model.sorts import OrderedSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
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
    Term,
    Truth,
    Var,
)

Row = tuple[int, ...]


@dataclass(eq=False, slots=True)
class State:
    """`tables`: for each symbol of the model, its rows and their values; a relation's are 1."""

    sizes: Mapping[Sort, int]
    tables: Sequence[Mapping[Row, int]]
    rows: dict[object, list[Row]] = field(default_factory=dict)
    """The rows of each kind of record, once they were asked for."""
    truths: dict[object, bool] = field(default_factory=dict)


def numbering(model: Model, state: Structure) -> dict[Sort, dict[object, int]]:
    """Return the number of each element of a structure."""
    carriers: dict[Sort, Sequence[object]] = {**state.carriers, **model.enums, BOOL: (False, True)}
    for order in model.sorts_of(OrderedSort):
        elements, less = state.carriers[order.sort], state.relations[order.less]
        carriers[order.sort] = sorted(elements, key=lambda y: sum((x, y) in less for x in elements))
    return {sort: {x: i for i, x in enumerate(elements)} for sort, elements in carriers.items()}


def state_of(model: Model, state: Structure) -> State:
    """Return a structure as a state."""
    numbers, tables = numbering(model, state), []
    for symbol in model.symbols:
        columns = [numbers[sort] for sort in symbol.arguments]
        if symbol.kind == "less":
            cells = []
        elif symbol.result == BOOL:
            cells = [(row, 1) for row in state.relations[symbol]]
        else:
            cells = [(row, numbers[symbol.result][x]) for row, x in state.functions[symbol].items()]
        rows = ((tuple(map(dict.__getitem__, columns, row)), x) for row, x in cells)
        tables.append(dict(sorted(rows)))  # a set's order would depend on the hash seed
    return State({sort: len(elements) for sort, elements in numbers.items()}, tables)


class Compiler:
    """Writes functions of a state and the values of some variables."""

    def __init__(self, model: Model) -> None:
        self.index = {symbol: number for number, symbol in enumerate(model.symbols)}
        self._enums = model.enums
        self._sorts = [BOOL, *(declaration.sort for declaration in model.sorts)]

    def function(self, parameters: Sequence[str], lines: Sequence[str]) -> Callable[..., Any]:
        """Return the function of a state and some `parameters` whose body are the `lines`."""
        head = [
            f"def run(state, {', '.join(parameters)}):",
            "T, N, Q = state.tables, state.sizes, state.truths",
        ]
        space: dict[str, Any] = {"S": self._sorts}
        exec("\n ".join([*head, *lines]), space)  # the text has no name from the spec
        return space["run"]  # type: ignore[no-any-return]  # it was defined just above

    def text(self, term: Term, names: Mapping[Term, str]) -> str:
        """Return an expression. `names` are those of the free variables, and of other terms."""
        if term in names:
            return names[term]
        match term:
            case Truth(value=value):
                return str(int(value))
            case Element(name=name, sort=sort):
                return str(self._enums[sort].index(name))
            case Apply(symbol=symbol, arguments=(left, right)) if symbol.kind == "less":
                return f"({self.text(left, names)} < {self.text(right, names)})"
            case Apply(symbol=symbol, arguments=arguments):
                row = "".join(f"{self.text(argument, names)}," for argument in arguments)
                table = f"T[{self.index[symbol]}]"
                return f"(({row}) in {table})" if symbol.result == BOOL else f"{table}[({row})]"
            case Equal(left=left, right=right):
                return f"({self.text(left, names)} == {self.text(right, names)})"
            case Not(operand=operand):
                return f"(not {self.text(operand, names)})"
            case And(operands=operands) | Or(operands=operands):
                word = " and " if isinstance(term, And) else " or "
                return f"({word.join(self.text(operand, names) for operand in operands)})"
            case Implies(left=left, right=right):
                return self.text(Or((Not(left), right)), names)
            case Quantified(kind=kind, variables=variables, body=body):
                inner = dict(names)
                inner.update((v, f"b{len(names)}_{i}") for i, v in enumerate(variables))
                loops = " ".join(f"for {inner[v]} in {self.range(v)}" for v in variables)
                return f"{'any' if kind == 'exists' else 'all'}({self.text(body, inner)} {loops})"
            case (
                Var()
                | Iff()
                | Ite()
                | Number()
                | Arithmetic()
                | AtMost()
                | Sum()
                | Join()
                | Operation()
            ):
                raise ValueError("records have no such terms")
            case _:
                assert_never(term)

    def range(self, variable: Var) -> str:
        """Return an expression for the elements that a variable may stand for."""
        return f"range(N[S[{self._sorts.index(variable.sort)}]])"
