"""The places of a state that may say something about a log: messages, outputs and variables."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain, product

from accordant.inference.logs.formulas import Formulas
from accordant.inference.shapes import argument_shapes, cases_of
from accordant.model.forms import replace
from accordant.model.system import Model
from accordant.model.term import BOOL, FALSE, TRUE, Apply, Sort, Symbol, Term, Var


@dataclass(frozen=True, slots=True)
class Place:
    """Some `values` that belong together where the `premises` hold: a row of a `symbol`.

    `node`: whose variables they are. `guards`: tests of its state, or of the fields of a message.
    """

    symbol: Symbol | None
    premises: tuple[Term, ...]
    values: tuple[Term, ...]
    guards: tuple[Term, ...]
    node: Term | None = None

    def of(self, sort: Sort) -> list[Term]:
        """Return the values of a sort."""
        return [value for value in self.values if value.sort == sort]


def places(f: Formulas) -> Iterator[Place]:
    """Yield the nodes, the entries of their maps and sets, the messages and the outputs.

    A node that keeps no log itself may keep the position of another's in its other variables.
    """
    own = {*f.log.symbols, *f.histories.bodies}
    for role in dict.fromkeys(action.node.sort for action in f.model.actions):
        node = Var("node", role)
        yield Place(None, (), (node, *f.scalars(node)), f.states(node), node)
    for symbol in f.symbols:
        if not symbol.mutable or symbol in own or symbol.kind == "requested":
            continue
        for row in _rows(f.model, symbol):
            atom, free = Apply(symbol, row), tuple(x for x in row if isinstance(x, Var))
            premises = (atom,) if symbol.result == BOOL else ()
            values: tuple[Term, ...] = free if premises else (*free, atom)
            if not symbol.holder:
                yield Place(symbol, premises, values, f.tests(free))
            elif len(row) > 1:
                more = f.scalars(row[0]) if row[0].sort != f.log.node.sort else []
                yield Place(symbol, premises, (*values, *more), f.states(row[0]), row[0])


def _rows(model: Model, symbol: Symbol) -> list[tuple[Term, ...]]:
    """Return a row of variables for each case of the options and unions in a symbol."""
    row = tuple(Var(f"field{i}", sort) for i, sort in enumerate(symbol.arguments))
    if (shape := argument_shapes(model).get(symbol)) is not None:
        return cases_of(shape, row)
    fields: list[list[tuple[tuple[Term, Term], ...]]] = []
    for signature in (*model.messages, *model.outputs):
        for history in (one for one in signature.histories if one.symbol == symbol):
            for field, tag, payload in signature.split(history, row):
                values = cases_of(field.shape, payload) if payload else [()]
                if not isinstance(tag, bool):
                    values = [*((TRUE, *value) for value in values), (FALSE, *field.blanks)]
                    payload = (tag, *payload)
                fields.append([tuple(zip(payload, value, strict=True)) for value in values])
    cases = (dict(chain(*case)) for case in product(*fields))
    return [tuple(replace(column, case) for column in row) for case in cases]
