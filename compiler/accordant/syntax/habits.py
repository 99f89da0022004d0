"""Habits of other languages: words where this one has others, and what to write instead."""

from __future__ import annotations

import re
from collections.abc import Sequence

from lark import Token

_IN_ORDER = "write `list T`"
_TYPES = {
    **dict.fromkeys(
        ("list", "array", "deque", "seq", "sequence", "queue", "vector", "log"), _IN_ORDER
    ),
    **dict.fromkeys(("dict", "dictionary", "hashmap"), "write `map K to V`"),
    **dict.fromkeys(("optional", "maybe"), "write `option T`"),
    "tuple": "write `(T, U)`",
}

IMPORTS = (
    "write `import lib.common` or `from lib.common import A, B` for the file `lib/common.accord`, "
    "relative to this one"
)

IN_FLIGHT = "for a message in flight, write `pending M(…) from a to b`"
IN_FLIGHT_WORDS = frozenset(
    {
        "flight",
        "in_flight",
        "inflight",
        "transit",
        "in_transit",
        "network",
        "pending",
        "undelivered",
    }
)

_TEMPORAL = {
    "always": "a safety property holds in every state: remove `always`",
    "never": "a safety property holds in every state: write `not` instead of `never`",
    "eventually": "liveness needs its own declaration: `eventually NAME: P leads to Q`",
}


_WITH_FIELDS = frozenset(
    {"RECORD", "UNION", "MESSAGE", "REQUEST", "OUTPUT", "ASK", "TIMER"}
    | {"FUNCTION", "PROCEDURE", "DEFINITION"}
)


def _in_fields(line: Sequence[Token], kinds: Sequence[str]) -> bool:
    """Whether the line ends with the type of a field or parameter."""
    return "RPAR" in kinds and "PLUS" not in kinds and any(t.type == "COLON" for t in line)


def for_bar(line: Sequence[Token], rest: str) -> str | None:
    """Return what to write instead of `T | None`; `rest` is the text after the `|`."""
    other = re.match(r"\s*(\w+)(\[?)", rest)
    if not line or other is None or line[0].type == "CASE":
        return None
    if other[1] in ("None", "none"):
        simple = line[-1].type == "NAME" and line[-2:-1] not in (["list"], ["set"])
        content = str(line[-1]) if simple else "T"
    elif line[-1] in ("None", "none"):
        content = "T" if other[2] else other[1]
    else:
        return None
    return f"for a value that may be missing, write `option {content}`"


def advice(token: Token, line: Sequence[Token], kinds: Sequence[str]) -> str | None:
    """Return what to write instead, where `token` can't follow the `line` but some `kinds` can."""
    if not line:
        return None
    first, last = line[0], line[-1]
    type_begins = len(line) > 1 and line[-2].type in {"COLON", "OPTION", "SET", "LIST", "MAP", "TO"}
    if type_begins and last.type == "NAME" and str(last).lower() in _TYPES:
        return _TYPES[str(last).lower()]
    if type_begins and str(last) in {"set", "option"} and token.type in {"LESS", "LSQB"}:
        return f"write `{last} T`, without brackets"
    if type_begins and str(last) == "map" and token.type in {"LESS", "LSQB"}:
        return _TYPES["dict"]
    if last.type == "COLON" and token.type == "LSQB" and "SET" in kinds:
        return _IN_ORDER
    if token.type == "COLON" and "RSQB" in kinds and any(t.type == "COLON" for t in line):
        return "a slice has no step: write `[x for (i, x) in enumerate(xs) where i % 2 = 0]`"
    if first.type == "ENUM" and token.type == "LPAR":
        return f"members with fields are the cases of a union: write `union {line[1]}:`"
    if first.type == "RECORD" and len(line) == 2:
        return f"the fields go in parentheses: `record {last}(name: T, other: U)`"
    if token.type == "EQUAL" and first.type in _WITH_FIELDS and _in_fields(line, kinds):
        return "there are no default values: remove this one, and give the value at each use"
    if last == "match" and last is not first:
        return (
            "`match` is a statement; in a function or other expression, write "
            "`a if e is Put(k, v) else b if e is Get(k) else c`"
        )
    if first.type == "UNION" and len(line) == 2:
        return f"write `union {last}: A(field: T), B`"
    if first.type == "UNION" and "COLON" in kinds:
        return f"a field has a name and a type: `value: {last}`"
    if first.type == "CASE" and token.type == "EQUAL":
        return "a pattern lists the fields in order, without their names; `_` skips one"
    if token.type == "DOT" and len(line) > 1 and line[-2].type in {"CASE", "IS"}:
        return "write the name of a case or member without its type"
    if last == "of" and len(line) > 1 and line[-2].type in {"LIST", "SET"}:
        return f"write `{line[-2]} {token}`, without `of`"
    if first.type in {"SEND", "BROADCAST"} and "TO" in kinds:
        return f"write `{first} M(…) to {'n' if first.type == 'SEND' else 'ROLE'}`"
    if first.type == "FUNCTION" or (first == "function" and token.type == "NAME"):
        return "write `function NAME(x: T): U = …`, with one expression and without `return`"
    if first.type in {"IMPORT", "FROM"}:
        return IMPORTS
    if first.type == "PROCEDURE" and last.type != "COLON":
        return "write `procedure NAME(x: T):`; only a `function` has a result"
    if first.type == "CONST" and "EQUAL" in kinds and first.column == 1:
        return "write `const NAME = …`; a constant that differs between nodes belongs in a role"
    if len(line) > 1 and line[-2].type == "CLEAR":
        return f"write `{last} := {{}}` for all entries, or `clear {last}[k] where …` for some"
    if "ELSE" in kinds and first.type not in {"IF", "ELIF", "ELSE"}:
        return "write `a if c else b`; to run a statement conditionally, put `if c:` before it"
    if "IDLE" in kinds:
        return "only `if idle` can follow `arm`: for any other condition use an `if` statement"
    if token.type == "LBRACE" and "COLON" in kinds:
        return "a block begins with `:`, and its lines are indented; there are no braces around it"
    if token == "then":
        return "there is no `then`: the condition ends with `:`"
    if first.type == "EVENTUALLY" and "LEADS" in kinds:
        return "add a premise: `P leads to Q`, or `true leads to Q` if there is no condition"
    if token == "leads" and first.type in {"SAFETY", "INVARIANT", "POSSIBLE"}:
        return "liveness needs its own declaration: `eventually NAME: P leads to Q`"
    if str(last) in _TEMPORAL and first.type in {"SAFETY", "INVARIANT"}:
        return _TEMPORAL[str(last)]
    if token.type == "NAME" and str(last) in {"size", "len", "count"}:
        return "write `size(s)`, with parentheses"
    if token == "all" and last == "for":
        return "write `forall x: T: …`"
    return None
