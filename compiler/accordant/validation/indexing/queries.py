"""Reads the one form in which code may ask an index.

    self._index.found if self._index and self._index.find(KIND, lambda: [QUERY, …]) else SCAN

`find` sets `found`, and in this form nothing can come between the two. A query is
`(INDEX, [GROUP, …], SKIPPED, [(SIGN, BOUND), …])`, perhaps followed by `if GUARD else None`. For a
sum, `find` has a third argument: `lambda ELEMENT: SUMMAND`.
"""

import ast
from dataclasses import dataclass
from typing import Final

from accordant.validation.indexing.indexes import ATTRIBUTE
from accordant.validation.python.source import outside, plain

_KINDS: Final = ("any", "pick", "first", "size", "sum", "rows")
_SIGNS: Final = ("<", "<=", ">", ">=", "!=")


@dataclass(frozen=True, slots=True)
class Query:
    """If the `guard` holds, the rows of an index in a `group` whose keys are within the `bounds`.

    The bounds apply after the first `skipped` parts of the key.
    """

    index: int
    guard: ast.expr | None
    group: tuple[ast.expr, ...]
    skipped: int
    bounds: tuple[tuple[str, ast.expr], ...]


@dataclass(frozen=True, slots=True)
class Search:
    """The `queries` to the `searcher`, and the code that runs if they are not answered."""

    searcher: ast.expr
    kind: str
    queries: tuple[Query, ...]
    scan: ast.expr
    summand: ast.Lambda | None


def search_in(node: ast.expr) -> Search | None:
    """Return the search that an expression is, if it is one. Raises `Unsupported`."""
    match node:
        case ast.IfExp(
            body=ast.Attribute(value=ast.Attribute(value=ast.Name()) as searcher, attr="found"),
            test=ast.BoolOp(
                op=ast.And(),
                values=[
                    tested,
                    ast.Call(
                        func=ast.Attribute(value=asked, attr="find"),
                        args=[ast.Constant(value=str(kind)), ast.Lambda() as queries, *rest],
                        keywords=[],
                    ),
                ],
            ),
        ) if searcher.attr == ATTRIBUTE:
            is_one = ast.dump(searcher) == ast.dump(tested) == ast.dump(asked)
            if not is_one or kind not in _KINDS or ast.unparse(queries.args):
                raise outside(node.test)
            if not isinstance(queries.body, ast.List):
                raise outside(queries)
            summand = rest[0] if rest and isinstance(rest[0], ast.Lambda) else None
            if rest != ([summand] if kind == "sum" else []):
                raise outside(node.test)
            asked_for = tuple(map(_query, queries.body.elts))
            return Search(searcher, kind, asked_for, node.orelse, summand)
        case _:
            return None


def _query(node: ast.expr) -> Query:
    guard = None
    match node:
        case ast.IfExp(orelse=ast.Constant(value=None)):
            guard = node.test
            node = node.body
    match node:
        case ast.Tuple(
            elts=[
                index,
                ast.List(elts=group),
                ast.Constant(value=int(skipped)),
                ast.List(elts=bounds),
            ]
        ) if type(number := plain(index)) is int:
            return Query(number, guard, tuple(group), skipped, tuple(map(_bound, bounds)))
    raise outside(node)


def _bound(node: ast.expr) -> tuple[str, ast.expr]:
    match node:
        case ast.Tuple(elts=[ast.Constant(value=str(sign)), value]) if sign in _SIGNS:
            return sign, value
    raise outside(node)
