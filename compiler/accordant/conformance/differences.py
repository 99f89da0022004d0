"""How the variables of a node differ from a state of the model, in words."""

from __future__ import annotations

from collections.abc import Iterable

from accordant_runtime.contract import NodeId
from accordant_runtime.integers import show

from accordant.conformance.abstraction import Rows
from accordant.conformance.explain import Difference
from accordant.finite.integers import is_keyed, lookup
from accordant.finite.structure import Structure
from accordant.model.term import BOOL


def node_difference(node: NodeId, rows: Rows, structure: Structure) -> Difference | None:
    """Return the first difference between the `rows` of a node and `structure`, if there is one."""
    for symbol, table in rows.items():
        if symbol.result == BOOL:
            holds = {row for row in structure.relations[symbol] if row[0] == node}
            if holds != table.keys():
                text = f"{symbol}: the code has {few(table)}, the model {few(holds)}"
                return Difference(symbol, text)
            continue
        function, compared = structure.functions[symbol], [*table]
        if is_keyed(symbol):  # either side may have an entry where the other has the default
            compared += [row for row in function if row[0] == node and row not in table]
        for row in compared:
            code, model = lookup(symbol, table, row), lookup(symbol, function, row)
            if code != model:
                place = f"{symbol}({', '.join(map(_text, row))})"
                text = f"{place}: the code has {_text(code)}, the model {_text(model)}"
                return Difference(symbol, text)
    return None


def few(rows: Iterable[object], limit: int = 4) -> str:
    """Return some of the rows in words, in an order that does not depend on hashes."""
    words = sorted(map(_text, rows))
    if not words:
        return "nothing"
    return ", ".join(words[:limit]) + (", …" if len(words) > limit else "")


def _text(value: object) -> str:
    return show(value) if type(value) in (int, tuple) else str(value)
