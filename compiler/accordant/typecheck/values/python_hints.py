"""What to write instead of Python's functions and methods for collections."""

from typing import Final

from accordant.syntax import tree
from accordant.typecheck.tree.types import ListType, MapType, RecordType, SetType, Type
from accordant.typecheck.values.keyword_arguments import as_keyword

SIZE_WORDS: Final = ("size", "len", "length", "count", "cardinality", "card")
"""What the number of elements is called in other languages."""

FUNCTIONS: Final = {
    "sorted": "there is no sorting: take `min(s)` or `max(s, key=lambda x: …)`, or keep the list "
    "in order with `[e for e in xs where e <= x] + [x] + [e for e in xs where e > x]`",
    "always": "after `leads to`, leave a space before the parenthesis: `always (…)`",
    "reversed": "write `[xs[len(xs) - 1 - i] for i in range(len(xs))]`",
    "zip": "iterate over the indexes: `(xs[i], ys[i]) for i in range(min(len(xs), len(ys)))`",
    "enumerate": "`enumerate` follows a pair of names: `for (i, x) in enumerate(xs)`",
    "list": "write `[]` or `[e for x in xs]`; a list is a value, so it needs no copy",
    "dict": "write `{}` or `{k: e for k in s}`; a map is a value, so it needs no copy",
    "filter": "write `[x for x in xs where c]`",
    "map": "write `[e for x in xs]`",
    "last": "write `xs[-1]`",
    "first": "write `xs[0]`",
    "head": "write `xs[0]`",
    "tail": "write `xs[1:]`",
    "append": "write `xs + [x]`",
    "isinstance": "test the case of a union with `e is Case`",
}

_COPY: Final = "write `{s}`: values are immutable, so they need no copy"
_KEYS: Final = (
    "write `for k in {s}` and read `{s}[k]`. That needs a map to options, since any other has an "
    "entry for every key"
)

# By the method's name and number of arguments; `{s}` is the subject.
_METHODS: Final[dict[type, dict[tuple[str, int], str]]] = {
    SetType: {
        ("add", 1): "write `{s} += {0}`",
        ("update", 1): "write `{s} += {0}`",
        ("remove", 1): "write `{s} -= {0}`",
        ("discard", 1): "write `{s} -= {0}`",
        ("clear", 0): "write `{s} := {{}}`",
        ("union", 1): "write `{s} + {0}`",
        ("difference", 1): "write `{s} - {0}`",
        ("intersection", 1): "write `{{e in {s} where e in {0}}}`",
        ("issubset", 1): "write `{s} <= {0}`",
        ("issuperset", 1): "write `{s} >= {0}`",
        ("isdisjoint", 1): "write `all(e not in {0} for e in {s})`",
        ("append", 1): "write `{s} += {0}`",
        ("copy", 0): _COPY,
    },
    ListType: {
        ("append", 1): "in an expression, write `{s} + [{0}]`",
        ("extend", 1): "in an expression, write `{s} + {0}`",
        ("add", 1): "write `{s}.append({0})`",
        ("push", 1): "write `{s}.append({0})`",
        ("pop", 0): "read `{s}[-1]`, then write `{s} := {s}[:-1]`",
        ("popleft", 0): "read `{s}[0]`, then write `{s} := {s}[1:]`",
        ("pop", 1): "read `{s}[{0}]`, then write `{s} := {s}[:{0}] + {s}[{0} + 1:]`",
        ("insert", 2): "write `{s} := {s}[:{0}] + [{1}] + {s}[{0}:]`",
        ("remove", 1): "to remove every occurrence, write `{s} := [e for e in {s} where e != {0}]`",
        ("clear", 0): "write `{s} := []`",
        ("count", 1): "write `sum(1 for e in {s} where e = {0})`",
        ("index", 1): "write `min(j for (j, e) in enumerate({s}) where e = {0})`",
        ("contains", 1): "write `{0} in {s}`",
        ("startswith", 1): "write `is_prefix({0}, {s})`",
        ("reverse", 0): "write `{s} := [{s}[len({s}) - 1 - j] for j in range(len({s}))]`",
        ("sort", 0): FUNCTIONS["sorted"],
        ("last", 0): "write `{s}[-1]`",
        ("len", 0): "write `len({s})`",
        ("copy", 0): _COPY,
    },
    MapType: {
        ("get", 1): "write `{s}[{0}]`",
        ("get", 2): "write `{s}[{0}]`",
        ("pop", 1): "write `clear {s}[key] where key = {0}`",
        ("clear", 0): "write `{s} := {{}}`",
        ("keys", 0): _KEYS,
        ("values", 0): _KEYS,
        ("items", 0): _KEYS,
        ("copy", 0): _COPY,
    },
}


def for_method(type_: Type, call: tree.CallExpression) -> str | None:
    """Return what to write instead of a method of a value of that type."""
    assert call.node is not None
    arguments = [argument.span.text for argument in call.arguments]
    name = call.function.text
    if isinstance(type_, RecordType) and name in ("_replace", "replace", "copy"):
        new = {k.name.text: k.value.span.text for k in map(as_keyword, call.arguments) if k}
        parts = (new.get(field, f"{call.node.span.text}.{field}") for field, _ in type_.fields)
        return f"build a new record: `{type_}({', '.join(parts)})`"
    if isinstance(type_, ListType) and name == "pop" and arguments in (["0"], ["-1"]):
        name, arguments = "popleft" if arguments == ["0"] else "pop", []
    text = _METHODS.get(type(type_), {}).get((name, len(arguments)))
    return None if text is None else text.format(*arguments, s=call.node.span.text)
