"""The subjects of lemmas about a replicated log: the rows of messages, outputs and variables."""

from collections.abc import Iterator
from dataclasses import dataclass

from accordant.inference.language import records
from accordant.inference.logs.formulas import Formulas
from accordant.inference.logs.maps import MapLog
from accordant.model.term import BOOL, Sort, Symbol, Term, Var


@dataclass(frozen=True, slots=True)
class Subject:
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


def subjects(f: Formulas[MapLog]) -> Iterator[Subject]:
    """Yield the nodes, the entries of their maps and sets, the messages and the outputs.

    A node that keeps no log itself may keep the position of another's in its other variables.
    """
    own = {*f.log.symbols, *f.histories.bodies}
    for role in dict.fromkeys(action.node.sort for action in f.model.actions):
        node = Var("node", role)
        yield Subject(None, (), (node, *f.scalars(node)), f.states(node), node)
    symbols = (symbol for symbol in f.symbols if symbol not in own and symbol.kind != "requested")
    for atom in records(f.model, symbols, lambda i, sort: Var(f"field{i}", sort)):
        symbol, row = atom.symbol, atom.arguments
        free = tuple(column for column in row if isinstance(column, Var))
        premises = (atom,) if symbol.result == BOOL else ()
        values: tuple[Term, ...] = free if premises else (*free, atom)
        if not symbol.holder:
            yield Subject(symbol, premises, values, f.tests(free))
        elif len(row) > 1:
            more = f.scalars(row[0]) if row[0].sort != f.log.node.sort else []
            yield Subject(symbol, premises, (*values, *more), f.states(row[0]), row[0])
