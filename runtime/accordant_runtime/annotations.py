"""The annotations of a generated module, in the notation of its table `TYPES`."""

import ast
from typing import Any

_CONSTRUCTORS = {"frozenset": "set", "Mapping": "map", "dict": "map"}


def from_annotation(annotation: Any) -> Any:
    """Translate an annotation, as text or syntax tree, to the notation of the table."""
    text = getattr(annotation, "__forward_arg__", annotation)
    match ast.parse(text, mode="eval").body if isinstance(text, str) else text:
        case ast.BinOp(left=content, op=ast.BitOr(), right=ast.Constant(value=None)):
            return ("option", from_annotation(content))
        case ast.Subscript(value=ast.Name(id=name), slice=inner):
            arguments = inner.elts if isinstance(inner, ast.Tuple) else [inner]
            return (_CONSTRUCTORS.get(name, name), *map(from_annotation, arguments))
        case node:
            return ast.unparse(node)
