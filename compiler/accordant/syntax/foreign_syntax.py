"""Hints for syntax errors that come from other languages: what to write instead."""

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

_SEQUENTIAL = {
    "OPERATION": "write `operation f(x: T):` or `operation f(x: T): R:` and a block, or "
    "`operation f(x: T): R = …`",
    "ASYNC": "write `async on request R(j, k, v) by j, k when …:`, or "
    "`async procedure f(x: T): R:`",
    "EVERY": "write the delay in milliseconds: `every 50 to 100:`",
    "TRY": "write `try:` and its block, and then `except Unknown:`",
    "EXCEPT": "write `except Unknown:`, after the block of a `try:`",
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


BOUNDS = (
    "write any of these, with numbers of milliseconds and no names: "
    "`clocks drift 1 percent, skew 500, timers late 100, messages within 50`"
)
DRIFT = "write `clocks drift 1 percent`, `clocks drift 200 ppm` or `clocks drift 0`"

_LINKS = {
    **dict.fromkeys(("tcp", "perfect"), "write `fifo, reliable`"),
    **dict.fromkeys(
        ("udp", "lossy", "unordered", "async", "asynchronous", "default", "any"),
        "write `unreliable` for the default links, which lose, reorder and duplicate messages",
    ),
    **dict.fromkeys(("exactly", "exactly_once", "once"), "write `at most once, reliable`"),
    **dict.fromkeys(("least", "at_least_once", "lossless"), "write `reliable`"),
    **dict.fromkeys(("ordered", "in", "in_order", "fifo"), "write `fifo`"),
    **dict.fromkeys(("at_most_once", "no", "unique"), "write `at most once`"),
    **dict.fromkeys(
        ("sync", "synchronous", "bounded", "delay"),
        "delays have no bound; state what a timeout relies on with `assume` in its handler",
    ),
}


def _for_systems(token: Token, line: Sequence[Token], kinds: Sequence[str]) -> str | None:
    """Return advice about links, clocks, quorums of a set and objects."""
    first, last, word = line[0], line[-1], str(token).lower()
    types = [t.type for t in line]
    if first.type in {"NETWORK", "MESSAGE"} and {"FIFO", "MOST", "ONCE"}.intersection(kinds):
        known = "the links can be `fifo` or `at most once`, and `reliable`"
        if first.type == "NETWORK":
            return _LINKS.get(word) or f"{known}: write `network fifo, reliable`"
        return _LINKS.get(word) or (known if "LPAR" not in kinds else None)
    if first.type == "CLOCKS" and ("COMMA" in types or word in ("skew", "timers", "messages")):
        return BOUNDS
    if first.type == "CLOCKS":
        return f"write `{last} percent`" if token.type == "REMAINDER" else DRIFT
    if first.type == "LINEARIZABLE":
        return "write `linearizable NAME: Object`, or `linearizable NAME: Object by FIELD`"
    if first.type == "SERVICE":
        return "write `service NAME:` and its operations, or `service NAME: Bucket of K to V`"
    if first.type == "OBJECT":
        return "write `object NAME:`, with its variables and request handlers indented below"
    if token.type == "AT" and "PENDING" in types and "TO" in kinds:
        return "a message is pending on a link: write `to n` for its receiver"
    if last == "pending" and "PENDING" not in types and {"FORALL", "EXISTS"}.intersection(types):
        return "write `all(e for pending M(x))`, or `forall x: T: pending M(x) implies e`"
    begins = token.type == "IN" and "PENDING" in kinds
    if begins or (token.type == "NAME" and last.lower() in IN_FLIGHT_WORDS - {"pending"}):
        return IN_FLIGHT if not begins or first.type in {"SAFETY", "INVARIANT"} else None
    if token.type == "NAME" and last in ("received", "delivered"):
        return "a delivered message is `sent M(…) and not pending M(…)`, if it is sent only once"
    if "OF" in kinds and first.type not in {"QUORUM", "BYZANTINE"} and last[0].isupper():
        relative = word in ("in", "over", "within", "among", "from")
        if relative or token.type in {"LPAR", "LSQB"}:
            return f"for a quorum of a set `s`, write `{last} of s`"
    if last.type == "INT" and word in DURATIONS and "AFTER" not in types:
        return f"times are in milliseconds: write `{int(last) * DURATIONS[word]}`"
    return None


DURATIONS = {
    **dict.fromkeys(("ms", "millisecond", "milliseconds"), 1),
    **dict.fromkeys(("s", "sec", "second", "seconds"), 1000),
    **dict.fromkeys(("minute", "minutes"), 60_000),
}
"""Units of time, in milliseconds."""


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
    if (found := _for_systems(token, line, kinds)) is not None:
        return found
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
        return "write `procedure NAME(x: T):`; a `function` or an `async procedure` has a result"
    if first.type in _SEQUENTIAL:
        return _SEQUENTIAL[first.type]
    if first.type == "CONST" and token.type == "EQUAL" and last.type != "COLON" and "DOC" in kinds:
        return "a constant function has no body: remove it, or write `function` for `const`"
    if first.type == "CONST" and last.type == "RPAR" and list(kinds) == ["COLON"]:
        return f"add the type of the result: `const {line[1]}(…): T`"
    if first.type == "CONST" and "EQUAL" in kinds and first.column == 1:
        return "write `const NAME = …`, or `const NAME: T` for a value that the cluster is given"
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
    if first.type == "EVENTUALLY" and "FAIR" in kinds:
        return "write `with fair NAME`, for a request or a question"
    if first.type == "EVENTUALLY" and "LEADS" in kinds:
        return "add a premise: `P leads to Q`, or `true leads to Q` if there is no condition"
    if token == "leads" and first.type in {"SAFETY", "INVARIANT", "POSSIBLE"}:
        return "liveness needs its own declaration: `eventually NAME: P leads to Q`"
    if str(last) in _TEMPORAL and first.type in {"SAFETY", "INVARIANT"}:
        return _TEMPORAL[str(last)]
    if first.type == "INVARIANT" and len(line) == 2 and first.column != 1 and token == ":":
        return "in a handler, write `invariant F` without a name; a named one begins in column one"
    if (
        first.type == "INVARIANT"
        and len(line) <= 2
        and first.column == 1
        and token.type != "_NEWLINE"
    ):
        return "write `invariant NAME: F`; only in a handler or procedure it has no name"
    if token.type == "NAME" and str(last) in {"size", "len", "count"}:
        return "write `size(s)`, with parentheses"
    if token == "all" and last == "for":
        return "write `forall x: T: …`"
    return None
