"""Which counter has issued a value, where there is one counter for each node or key.

With `last: map Group to Number`, two groups hand out the same numbers, and only the pair of a group
and a number is unique. So a lemma about a copy of a number must name its group too. In
`Used(group, number)` that is another column, in a message it may be the sender, and for a task's
local it may be another local, or `group_of(key)`. An `Issuer` says where to find it.

Needed by tests/inference/derived/counter_per_key.accord.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from accordant.inference.derived.analysis.flow import Flow
from accordant.inference.derived.analysis.literals import matched, substituted
from accordant.inference.derived.analysis.paths import Path, Write
from accordant.model.formulas.forms import rebuild
from accordant.model.term import Apply, Symbol, Term, Var


@dataclass(frozen=True, slots=True)
class Issuer:
    """The `keys` of a counter, which are meaningful where the `premises` hold.

    A key that is kept in an option is one of the variables `contents`, which the premises define.
    The issuer of a place is stated over placeholders for the columns of a row; see `of_row`.
    """

    keys: tuple[Term, ...] = ()
    premises: tuple[Term, ...] = ()
    contents: tuple[Var, ...] = ()

    def of_row(self, row: Sequence[Term], prefix: str) -> Issuer:
        """Return the issuer for one row of its place. Its variables get names with a prefix."""
        renamed = {one: Var(f"{prefix} {one.name}", one.sort) for one in self.contents}
        values = dict(zip(_placeholders(row), row, strict=True))
        return self._with({**values, **renamed}, tuple(renamed.values()))

    def given(self, literals: Sequence[Term]) -> Issuer:
        """Return it with the names that a step's literals have for the contents of its options."""
        values: dict[Var, Term] = {}
        for premise in self.premises:
            for literal in literals:
                values |= matched(premise, literal, self.contents) or {}
        return self._with(values, self.contents)

    def _with(self, values: Mapping[Var, Term], contents: tuple[Var, ...]) -> Issuer:
        keys = tuple(substituted(key, values) for key in self.keys)
        return Issuer(keys, tuple(substituted(one, values) for one in self.premises), contents)


class _NotKept(Exception):
    """A step stores a value, but nothing beside it from which one of its keys follows."""


def kept(flow: Flow, path: Path, symbol: Symbol, write: Write, before: Issuer) -> Issuer | None:
    """Return how the keys that a step knows `before` can be read from a row that it writes."""
    columns = _placeholders(write.row)
    known: dict[Term, Issuer] = {}
    for value, column in zip(write.row, columns, strict=True):
        known.setdefault(value, Issuer((column,)))
    for value, beside in _beside(flow, path, symbol, write, before.premises):
        known.setdefault(value, beside)
    used: list[Issuer] = []

    def restated(term: Term) -> Term:
        if term in known:
            used.append(known[term])
            return known[term].keys[0]
        if isinstance(term, Var) or (isinstance(term, Apply) and term.symbol.mutable):
            raise _NotKept
        return rebuild(term, restated)

    try:
        keys = tuple(map(restated, before.keys))
    except _NotKept:
        return None
    premises = dict.fromkeys(premise for one in used for premise in one.premises)
    contents = dict.fromkeys(content for one in used for content in one.contents)
    return Issuer(keys, tuple(premises), tuple(contents))


def _beside(
    flow: Flow, path: Path, target: Symbol, write: Write, facts: Sequence[Term]
) -> Iterator[tuple[Term, Issuer]]:
    """Yield the values that the same task or node has after a step, and how each is read."""
    task = next((task for task in flow.tasks if target in task.symbols), None)
    for symbol in [*task.locals, *task.answers] if task else _written_with(flow, path, target):
        width = len(symbol.arguments) - symbol.unique
        if symbol == target or symbol.arguments[:width] != target.arguments[:width]:
            continue
        key = write.row[:width]
        sorts = enumerate(symbol.arguments[width:])
        contents = tuple(Var(f"{symbol.name} {number}", sort) for number, sort in sorts)
        entry = Apply(symbol, (*_placeholders(key), *contents))
        in_scope = (task.has_value(entry),) if task else ()
        if not symbol.unique:
            yield path.after(Apply(symbol, key)), Issuer((entry,), in_scope)
            continue
        for row in _rows_after(path, symbol, (*path.literals, *write.literals, *facts)):
            if row[:width] == key:
                for value, content in zip(row[width:], contents, strict=True):
                    yield value, Issuer((content,), (*in_scope, entry), contents)


def _written_with(flow: Flow, path: Path, target: Symbol) -> list[Symbol]:
    """Return the variables that a step assigns together with one, outside of tasks."""
    of_tasks = {symbol for task in flow.tasks for symbol in task.symbols}
    variables = [s for s in path.updates if s.kind == "variable" and s not in of_tasks]
    return variables if target in variables else []


def _rows_after(path: Path, option: Symbol, literals: Sequence[Term]) -> list[tuple[Term, ...]]:
    if option in path.updates:
        return [write.row for write in path.gains[option]]
    return [one.arguments for one in literals if isinstance(one, Apply) and one.symbol == option]


def _placeholders(row: Sequence[Term]) -> tuple[Var, ...]:
    return tuple(Var(f"place {number}", value.sort) for number, value in enumerate(row))
