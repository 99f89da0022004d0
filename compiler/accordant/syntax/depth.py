"""The limit on nesting in the text, and flat chains that only the parser nests.

The parser reads `a and b and c and d` as `((a and b) and c) and d`. Where that alone would exceed
the limit, the chain becomes `(a and b) and (c and d)`, which evaluates the same operands in the
same order. Other chains stay as they are, since their shape counts in `SPEC_SHA256`.
"""

from collections.abc import Iterator, Sequence
from typing import Final, cast

from lark import Token, Tree

from accordant.syntax.builder import is_enclosed
from accordant.syntax.indentation import CLOSING, DEDENT, INDENT, Problem

DEEPEST: Final = 120
"""Levels of a syntax tree. The stages after this one walk a tree by recursion."""

type _Tree = Tree[Token]

_CHAINS: Final = {"AND": "and", "OR": "or", "PLUS": "sum", "MINUS": "sum"}
_OPPOSITE: Final = {"PLUS": ("MINUS", "-"), "MINUS": ("PLUS", "+")}
_LEVELS: Final[dict[str, int]] = {
    **dict.fromkeys((*CLOSING, INDENT, Problem.UNOPENED_BRACKET), 1),
    **dict.fromkeys((*CLOSING.values(), DEDENT, Problem.UNCLOSED_BRACKET), -1),
}


def too_deep_token(tokens: Sequence[Token]) -> Token | None:
    """Return the first bracket beyond the limit. This spares the time for parsing."""
    depth = 0
    for token in tokens:
        depth += _LEVELS.get(token.type, 0)
        if depth > DEEPEST and token.type in CLOSING:
            return token
    return None


def too_deep_tree(parsed: _Tree) -> _Tree | None:
    """Regroup the chains beyond the limit. Return an innermost tree that is still too deep."""
    level = [parsed]
    for _ in range(DEEPEST):
        level = [child for tree in level for child in _subtrees(tree)]
    if not level:
        return None
    heights = {id(tree): height for tree, height in _heights(parsed)}
    waiting = [(parsed, DEEPEST)]
    while waiting:
        tree, room = waiting.pop()
        if heights[id(tree)] > room > 0:
            operands = _regroup(tree) if _chain(tree) else _subtrees(tree)
            levels = (len(operands) - 1).bit_length() if _chain(tree) else 1
            waiting += ((operand, room - levels) for operand in operands)
    return next((tree for tree, height in _heights(parsed) if height > DEEPEST), None)


def _subtrees(tree: _Tree) -> list[_Tree]:
    return [child for child in tree.children if isinstance(child, Tree)]


def _heights(parsed: _Tree) -> Iterator[tuple[_Tree, int]]:
    heights: dict[int, int] = {}
    for tree in parsed.iter_subtrees():  # children come before their parents
        heights[id(tree)] = 1 + max((heights[id(child)] for child in _subtrees(tree)), default=0)
        yield tree, heights[id(tree)]


def _chain(tree: _Tree) -> str | None:
    operator = tree.children[1] if tree.data in ("binary", "regrouped") else None
    return _CHAINS.get(operator.type) if isinstance(operator, Token) else None


def _regroup(chain: _Tree) -> list[_Tree]:
    """Make a balanced tree of a chain, and return its operands."""
    operands, operators, rest = list[_Tree](), list[Token](), chain
    while _chain(rest) == _chain(chain) and (rest is chain or not is_enclosed(rest.meta)):
        rest, operator, operand = cast("tuple[_Tree, Token, _Tree]", rest.children)
        operators.append(operator)
        operands.append(operand)
    operands.append(rest)
    if len(operands) > 2:
        balanced = _balanced(operands[::-1], operators[::-1])
        chain.data, chain.children = balanced.data, balanced.children
    return operands


def _balanced(operands: Sequence[_Tree], operators: Sequence[Token]) -> _Tree:
    if not operators:
        return operands[0]
    half = (len(operands) + 1) // 2
    operator, later = operators[half - 1], operators[half:]
    if operator.type == "MINUS":  # `a - b + c` is `a - (b - c)`
        later = [other.update(*_OPPOSITE[other.type]) for other in later]
    left = _balanced(operands[:half], operators[: half - 1])
    right = _balanced(operands[half:], later)
    tree: _Tree = Tree("regrouped", [left, operator, right])
    for name in ("line", "column", "start_pos", "end_line", "end_column"):
        meta = (right if name.startswith("end") else left).meta
        # The container of an operand includes its parentheses.
        setattr(tree.meta, name, getattr(meta, f"container_{name}", getattr(meta, name)))
    return tree
