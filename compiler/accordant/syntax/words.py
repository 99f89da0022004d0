"""Words: which are reserved, and where a keyword is only a name.

The lexer knows a keyword by its letters alone. Most of the language's keywords are nevertheless
good names (`value`, `state`, `from`, `request`, `output` …) and a spec may use them: a keyword is
a name wherever the grammar has no place for the keyword, and, where it has a place for both,
wherever what follows shows it to be a name. Only `RESERVED` words are never names.

Some marks have two readings that a parser with one token of lookahead cannot tell apart; the
choice between them is made here, by looking further ahead: `{` of a comprehension, `:` before the
sender's role in `on M from n: Role:`, and `:` before the result in `operation f(): T:`.
"""

import difflib
import re
from collections.abc import Iterable, Sequence
from importlib.resources import files
from itertools import accumulate, islice, pairwise, takewhile

from lark import Token


def words(text: str) -> tuple[str, ...]:
    """Return the words of a text."""
    return tuple(text.split())


RESERVED = words(
    "and or not implies iff in is includes true false none some forall exists if elif else"
)
"""The words that are never names."""

DECLARATION_WORDS = words(
    "opaque ordered counter enum record message request output ask parameter quorum "
    "byzantine fact definition ghost safety invariant possible eventually role scenario assume "
    "function const import union network clocks object linearizable service setting"
)
TASK_WORDS = words("async every operation")
ROLE_WORDS = (*words("durable const ghost timer state on function procedure"), *TASK_WORDS)
STATEMENT_WORDS = words(
    "if elif else for let clear send reply broadcast become output pick arm disarm require assert "
    "assume unreachable match case pass linearize await return while break continue try"
)
KEYWORDS = frozenset(
    re.findall(r'"([a-z]+)"', files(__package__).joinpath("grammar.lark").read_text("utf-8"))
)
"""All words that the grammar quotes. `editors/generate.py` writes them into the highlighters."""

FUNCTIONS = (
    "write `function NAME(x: T): U = …` for a value, or `procedure NAME(x: T):` in a role for "
    "statements"
)

FOREIGN_WORDS = {
    **dict.fromkeys(("def", "func", "fn"), FUNCTIONS),
    "foreach": "write `for x in s:`",
    "finally": "a crash would skip it: repeat its statements after the call and in the `except`",
    "raise": "only an unknown outcome raises; end the task with `return`",
    "var": "bind a local with `let x = value`; declare a node's variables in its role",
    **dict.fromkeys(("emit", "print"), "notify the application with `output O(…)`"),
    "del": "remove an element of a list with `xs := xs[:i] + xs[i + 1:]`, and entries of a map "
    "with `clear m[k] where k = …`",
    "switch": "write `match e:`, with a `case PATTERN:` for each alternative",
}
"""Statements of other languages, and what to do instead."""

_VALUES = "declare a type: `opaque T`, `enum T: A, B`, `record T(x: U)`, "
_VALUES += "`union T: A(x: U), B`, `ordered T` or `counter T`"

FOREIGN_DECLARATIONS = {
    **dict.fromkeys(
        words("node process actor machine server client component module interface"),
        "nodes are declared by `role NAME:`",
    ),
    "class": "nodes are declared by `role NAME:`, and data by `record NAME(field: T)`",
    **dict.fromkeys(words("type typedef sort data alias set list map"), _VALUES),
    **dict.fromkeys(words("variant oneof"), "write `union NAME: A(field: T), B`"),
    **dict.fromkeys(words("struct tuple"), "write `record NAME(field: T)`"),
    **dict.fromkeys(
        words("question query call external extern"),
        "declare a call to the application with `ask NAME(field: T): U`",
    ),
    **dict.fromkeys(words("event signal input command"), "write `message NAME` or `request NAME`"),
    **dict.fromkeys(
        words("property theorem lemma axiom always never check"),
        "write `safety NAME: …` for an invariant, or `eventually NAME: …` for liveness",
    ),
    **dict.fromkeys(
        words("channel channels link links transport delivery fifo reliable tcp"),
        "write `network fifo, reliable`, or these words after the fields of a message",
    ),
    **dict.fromkeys(words("time drift"), "write `clocks drift 1 percent`"),
    **dict.fromkeys(
        words("atomic linearizability refines implements"), "write `linearizable NAME: Object`"
    ),
    **dict.fromkeys(words("liveness progress"), "write `eventually NAME: P leads to Q`"),
    **dict.fromkeys(
        words("var let global shared"),
        "a variable belongs in the body of a role: nodes share only messages, and constants "
        "declared as `const NAME: T`",
    ),
    **dict.fromkeys(words("func fun fn def"), FUNCTIONS),
    **dict.fromkeys(words("define predicate macro"), "write `definition NAME(x: T): …`"),
    **dict.fromkeys(words("include extends use using"), "write `import NAME`"),
}
"""What other languages begin a declaration with, and what to write instead."""

WORD_TYPES = frozenset(word.upper() for word in KEYWORDS)
"""The token types of all keywords; Lark calls a keyword's token by the word in capitals."""

CONDITION_TYPES = frozenset(
    word.upper() for word in (*DECLARATION_WORDS, *words("on if elif require assert assume expect"))
)
"""The token types that begin a line whose expression is a condition."""

RESERVED_TYPES = frozenset(word.upper() for word in RESERVED)

# Before a name these begin an expression; before anything else they are names.
_PREFIXES = frozenset({"TOTAL", "SENT", "REQUESTED", "OUTPUT", "ASK"})

# Like those, but also common as names of variables and procedures, at the beginning of a line too.
_EVENT_PREFIXES = frozenset({"PENDING", "INVOKED", "LINEARIZED"})
_INFIXES = frozenset({"BEFORE", "LEADS", "OF"})

# These go on with a phrase that has begun, so a keyword before them is a name.
_LINKS = frozenset({"FROM", "TO", "AT", "WHEN", "WHERE", "SURVIVES", "FOR"})

# What can follow a name in an expression or at the beginning of a line, but not a keyword that
# begins a declaration, a statement or an event.
_AFTER_NAMES = frozenset(
    {"ASSIGN", "ADD", "REMOVE", "DOT", "LSQB", "COLON", "COMMA", "RPAR", "RSQB", "RBRACE"}
    | {"EQUAL", "UNEQUAL", "LESS", "AT_MOST", "MORE", "AT_LEAST", "PLUS", "TIMES", "QUOTIENT"}
    | {"REMAINDER"}
)

_AFTER_FORMULAS = frozenset(words("_NEWLINE DOC AND OR IMPLIES IFF IF IS IN INCLUDES"))

# Keywords that a colon does follow.
_BEFORE_COLON = frozenset({"START", "RECOVER", "SINGLE", "CRASHES", "STOPS"})

# What ends the right operand of a comparison, and what it can't contain outside brackets.
_AFTER_OPERANDS = frozenset(words("COMMA COLON AND OR IMPLIES IFF IF FOR"))
_NOT_IN_OPERANDS = frozenset(
    words("NOT FORALL EXISTS EQUAL UNEQUAL LESS AT_MOST MORE AT_LEAST IN IS INCLUDES")
)

_CONTROL = frozenset(words("RETURN WHILE BREAK CONTINUE"))
_ASSIGNMENTS = frozenset(words("ASSIGN ADD REMOVE"))

_BRACKETS = {"LPAR": 1, "LSQB": 1, "LBRACE": 1, "RPAR": -1, "RSQB": -1, "RBRACE": -1}


def can_be_name(token: Token) -> bool:
    """Whether a token is a name, or a keyword that can be one."""
    return token.type == "NAME" or (token.type in WORD_TYPES and token.type not in RESERVED_TYPES)


def is_name_here(tokens: Sequence[Token], index: int) -> bool:
    """Whether a keyword is a name by what follows it.

    Asked only where the grammar has a place for the keyword and for a name.
    """
    word = tokens[index].type
    follower = tokens[index + 1] if index + 1 < len(tokens) else None
    if word in RESERVED_TYPES or follower is None:
        return False
    if follower.type == "BY" and _is_within_first(tokens, index):
        return True
    if word in {"FRESH", "AWAIT"}:  # a name is never followed by another on its line
        called = index + 2 < len(tokens) and tokens[index + 2].type in {"DOT", "LPAR"}
        named = follower.type == "NAME" or (called and can_be_name(follower))
        return (
            not named or follower.type in _LINKS | _INFIXES or follower.line != tokens[index].line
        )
    if word in {"TRY", "EXCEPT"}:  # alone on its line, it lacks its colon
        return follower.type not in {"COLON", "NAME", "_NEWLINE"}
    if word in _CONTROL:
        head = takewhile(lambda kind: kind != "COLON", _rest_of_line(tokens, index))
        declared = _calls_procedure(tokens, index)
        return declared or follower.type == "DOT" or not _ASSIGNMENTS.isdisjoint(head)
    if word == "INVARIANT" and _calls_procedure(tokens, index):
        return True
    if word == "LIST":
        return follower.type != "LPAR" and (not can_be_name(follower) or follower.type in _LINKS)
    if word in _EVENT_PREFIXES:
        return not can_be_name(follower) or follower.type in _LINKS | _INFIXES
    if word == "LINEARIZE":  # `linearize(e)` is a call, which the checker reads as the statement
        return follower.type not in {"_NEWLINE", "DOC", "INT"} and not can_be_name(follower)
    if word == "ALWAYS":  # a keyword only before something that cannot continue an expression
        after = tokens[index + 2].type if index + 2 < len(tokens) else None
        if follower.type in {"LPAR", "MINUS"}:
            return follower.type == "MINUS" or follower.start_pos == tokens[index].end_pos
        if follower.type in {"BEFORE", "SURVIVES"}:
            return after not in _AFTER_NAMES | _AFTER_FORMULAS
        return follower.type in _AFTER_NAMES | _AFTER_FORMULAS or (follower, after) == ("not", "IN")
    if word == "PROOF":
        return follower.type != "COLON"
    if word == "PASS":
        return follower.type not in {"_NEWLINE", "DOC"}
    if word == "MATCH":
        return not can_be_name(follower) and _rest_of_line(tokens, index)[-1] != "COLON"
    if word in {"REQUIRE", "ASSERT", "ASSUME", "INVARIANT"} and follower.type == "LSQB":
        assigns = _ASSIGNMENTS.intersection(_rest_of_line(tokens, index))
        return bool(assigns) or follower.start_pos == tokens[index].end_pos
    begins_line = index > 0 and tokens[index - 1].type in {"_NEWLINE", "_INDENT", "_DEDENT"}
    if word in _PREFIXES and not begins_line:
        return not can_be_name(follower) or follower.type in _LINKS
    if word in {"REQUEST", "TIMEOUT", "START", "RECOVER"} and follower.type in {"LPAR", "FROM"}:
        return True
    if word in _BEFORE_COLON and follower.type == "COLON":
        return False
    return follower.type in _AFTER_NAMES


def _calls_procedure(tokens: Sequence[Token], index: int) -> bool:
    """Whether a bracket follows the word at `index`, and a procedure has that word as its name."""
    pairs = ((str(first), str(second)) for first, second in pairwise(tokens))
    return tokens[index + 1].type == "LPAR" and ("procedure", tokens[index]) in pairs


def _rest_of_line(tokens: Sequence[Token], index: int) -> list[str]:
    """Return the types of the tokens from `index` to the end of the logical line."""
    kinds = (token.type for token in islice(tokens, index, None))
    return list(takewhile(lambda kind: kind != "_NEWLINE", kinds))


PHRASES = {
    ("default",): "_DEFAULT",
    ("end", "invariant"): "_END_OUTLINES",
    ("history",): "_HISTORY",
    ("on", "upgrade", ":"): "_ON_UPGRADE",
    ("public", "operation"): "_PUBLIC",
    ("upgrade", "invariant"): "_UPGRADE",
    ("upgrades", "from"): "_UPGRADES",
}
"""Words that are keywords only in a phrase, and the token that the first word is there."""

_BY_FIRST_WORD = {phrase[0]: phrase for phrase in PHRASES}


def phrase_at(tokens: Sequence[Token], index: int) -> str | None:
    """Return the token type of the word at `index`, if it begins one of `PHRASES`."""
    phrase = _BY_FIRST_WORD.get(tokens[index])
    if phrase is None or tuple(map(str, tokens[index : index + len(phrase)])) != phrase:
        return None
    return PHRASES[phrase]


def opens_comprehension(tokens: Sequence[Token], index: int) -> bool:
    """Whether the `{` at `index` is that of `{x: T where e}`: its bracket has `where` in it.

    In `{e for x in s where c}` a `for` comes first, after the end of an expression.
    """
    depth = 0
    for before, token in pairwise(tokens[index - 1 :]):
        depth += _BRACKETS.get(token.type, 0)
        if depth == 0 or token.type in {"_NEWLINE", "_INDENT", "_DEDENT"}:
            return False
        if depth == 1 and token.type == "WHERE":
            return True
        if depth == 1 and token.type == "FOR" and before.type not in {"LBRACE", "COMMA", "COLON"}:
            return False
    return False


def begins_lambda(tokens: Sequence[Token], index: int) -> bool:
    """Whether the name at `index` is the `lambda` of `max(s, key=lambda x: e)`."""
    if tokens[index] != "lambda" or index + 1 == len(tokens):
        return False
    follower = tokens[index + 1]
    before = [str(token) for token in tokens[max(index - 3, 0) : index]]
    return before == [",", "key", "="] and (can_be_name(follower) or follower.type == "LPAR")


def begins_first(tokens: Sequence[Token], index: int) -> bool:
    """Whether the name at `index` is the `first` of `first x in s by k`.

    `first(a, b) in s` is a call, and so is `first (a, b) in s` unless a `by` follows.
    """
    if tokens[index] != "first" or index + 2 >= len(tokens):
        return False
    follower = tokens[index + 1]
    if follower.type != "LPAR":
        return can_be_name(follower) and tokens[index + 2].type == "IN"
    rest = _rest_of_line(tokens, index + 1)
    depths = accumulate(_BRACKETS.get(kind, 0) for kind in rest)
    after = next((rest[at + 1 :] for at, depth in enumerate(depths) if depth == 0), [])
    return follower.start_pos != tokens[index].end_pos and after[:1] == ["IN"] and "BY" in after


def _is_within_first(tokens: Sequence[Token], index: int) -> bool:
    """Whether a `first x in` precedes the token at `index` in its logical line."""
    earlier = takewhile(lambda at: tokens[at].type != "_NEWLINE", reversed(range(index)))
    return any(begins_first(tokens, at) for at in earlier)


def assigns_keyword(tokens: Sequence[Token], index: int) -> bool:
    """Whether the `=` at `index` can't be a comparison, as in `f(a=not b)` and `f(a=b < c)`."""
    depth = 0
    for token in islice(tokens, index + 1, None):
        depth += _BRACKETS.get(token.type, 0)
        if depth < 0 or token.type == "_NEWLINE" or (depth == 0 and token.type in _AFTER_OPERANDS):
            return False
        if depth == 0 and token.type in _NOT_IN_OPERANDS:
            return True
    return False


def colon_before_role(tokens: Sequence[Token], index: int) -> bool:
    """Whether the `:` at `index` is the first of `on M from n: Role:` or `… n: Role when`."""
    around = tokens[max(index - 2, 0) : index + 3]
    if len(around) < 5 or around[0].type != "FROM":
        return False
    return (
        can_be_name(around[1])
        and can_be_name(around[3])
        and around[4].type in {"COLON", "WHEN", "BY", "_NEWLINE"}
    )


def colon_before_result(tokens: Sequence[Token], index: int) -> bool:
    """Whether a type and then `:` or `=` follow the `:` at `index`, rather than a statement.

    A type before an indented block counts too: only its colon was forgotten.
    """
    rest = islice(tokens, index + 1, None)
    type_ = list(takewhile(lambda t: can_be_name(t) or t.type in {"LPAR", "RPAR", "COMMA"}, rest))
    depth = sum(_BRACKETS.get(token.type, 0) for token in type_)
    after = index + 1 + len(type_)
    ending = [token.type for token in tokens[after : after + 2]]
    is_ended = ending[:1] in (["COLON"], ["EQUAL"]) or ending == ["_NEWLINE", "_INDENT"]
    return bool(type_) and not depth and is_ended and type_[0] not in STATEMENT_WORDS


def nearest(word: str, candidates: Iterable[str]) -> str | None:
    """Return the candidate a misspelt word was probably meant to be, or None."""
    candidates = list(candidates)
    lower = word.lower()
    if lower in candidates:
        return lower
    matches = difflib.get_close_matches(lower, candidates, n=1, cutoff=0.72)
    return matches[0] if matches else None
