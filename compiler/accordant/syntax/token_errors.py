"""Errors in single tokens, which the lexer and the indentation pass find.

Each is repaired if its meaning can be guessed, so that the line can still be parsed. The line is
then *broken*: further errors in it may follow from the guess, and are not reported.
"""

import re
from dataclasses import dataclass, field
from typing import assert_never

from lark import Token

from accordant.diagnostics import Code, Diagnostics, Fix, Label, Source, Span
from accordant.syntax.foreign_syntax import BOUNDS, DRIFT, DURATIONS, IMPORTS, for_bar
from accordant.syntax.indentation import DEDENT, INDENT, NEWLINE, Problem, at_end
from accordant.syntax.token_names import word_of
from accordant.syntax.words import CONDITION_TYPES, DECLARATION_WORDS, FUNCTIONS, can_be_name

# Foreign operator: the token type it probably stands for (None: nothing), and what to write.
_FOREIGN: dict[str, tuple[str | None, str]] = {
    "==": ("EQUAL", "equality is `=`"),
    "===": ("EQUAL", "equality is `=`"),
    "!==": ("UNEQUAL", "inequality is `!=`"),
    "<>": ("UNEQUAL", "inequality is `!=`"),
    "=>": ("IMPLIES", "implication is `implies`; at least is `>=`"),
    "->": ("IMPLIES", "implication is `implies`"),
    "<=>": ("IFF", "equivalence is `iff`"),
    "<->": ("IFF", "equivalence is `iff`"),
    "<-": ("ASSIGN", "assignment is `:=`"),
    "=<": ("AT_MOST", "at most is `<=`"),
    "&&": ("AND", "conjunction is `and`"),
    "&": ("AND", "conjunction is `and`; the intersection of sets is `{x in s where x in t}`"),
    "/\\": ("AND", "conjunction is `and`"),
    "||": ("OR", "disjunction is `or`"),
    "|": ("OR", "disjunction is `or`; the union of sets is `s + t`"),
    "\\/": ("OR", "disjunction is `or`"),
    "!": ("NOT", "negation is `not`"),
    "/": ("QUOTIENT", "integer division is `//`"),
    ";": (None, "a statement ends at the end of the line"),
    "**": ("TIMES", "there is no exponentiation operator"),
    "^": ("TIMES", "there is no exponentiation operator"),
    "*=": ("ASSIGN", "write `x := x * …`; only `+=` and `-=` have a short form"),
    "/=": ("UNEQUAL", "inequality is `!=`"),
}

_AMBIGUOUS = frozenset(["=>", "&", "|", "**", "^", "*=", "/="])
"""Foreign operators whose replacement is only a guess, so that no edit is offered."""

_DECIMAL = re.compile(r"[0-9]{1,9}\.[0-9]{1,9}")

_PATH = re.compile(r'"[^"]+"')

_UNITS = {"ms": 1, "s": 1000}

DELAYS = "delays are in milliseconds, without a unit"
"""What to say of a unit behind a number."""

_LOOKALIKES: dict[str, tuple[str, str]] = {
    "≤": ("AT_MOST", "<="),
    "≥": ("AT_LEAST", ">="),
    "≠": ("UNEQUAL", "!="),
    "∧": ("AND", "and"),
    "\N{LOGICAL OR}": ("OR", "or"),
    "¬": ("NOT", "not"),
    "→": ("IMPLIES", "implies"),
    "⇒": ("IMPLIES", "implies"),
    "⇔": ("IFF", "iff"),
    "↔": ("IFF", "iff"),
    "∀": ("FORALL", "forall"),
    "∃": ("EXISTS", "exists"),
    "∈": ("IN", "in"),
    "\N{MULTIPLICATION SIGN}": ("TIMES", "*"),
    "\N{MINUS SIGN}": ("MINUS", "-"),
    "\N{EN DASH}": ("MINUS", "-"),
    "≔": ("ASSIGN", ":="),
}


_PROBLEMS = frozenset(Problem)
_LAYOUT = frozenset([NEWLINE, INDENT, DEDENT])


@dataclass(slots=True)
class Lines:
    """The tokens of a file without problems, and the numbers of its broken logical lines.

    A logical line's number is the number of `_NEWLINE` tokens before it.
    """

    tokens: list[Token] = field(default_factory=list)
    broken: set[int] = field(default_factory=set)

    @property
    def line(self) -> list[Token]:
        """The tokens of the last logical line."""
        ends = (i for i in range(len(self.tokens), 0, -1) if self.tokens[i - 1].type in _LAYOUT)
        return self.tokens[next(ends, 0) :]


def span_of(token: Token, source: Source) -> Span:
    """Return the place of a token; one without width gets the character it stands before."""
    line, column = token.line or 1, token.column or 1
    end_line, end_column = token.end_line or line, token.end_column or column
    if (end_line, end_column) <= (line, column):
        return Span(source, line, column, line, column + 1)
    return Span(source, line, column, end_line, end_column)


def report_problems(tokens: list[Token], source: Source, diagnostics: Diagnostics) -> Lines:
    """Report the mistakes in single tokens, and return the tokens without them."""
    cut = _unclosed_documentation(tokens)
    lines = Lines()
    number = 0
    for token in tokens[:cut]:
        if token.type not in _PROBLEMS:
            lines.tokens.append(token)
            number += token.type == NEWLINE
            continue
        if _is_drift(lines.line) and _DECIMAL.fullmatch(token):
            lines.tokens.append(_instead(token, "INT"))
            continue
        if lines.line == ["upgrades", "from"] and _PATH.fullmatch(token):
            lines.tokens.append(_instead(token, "PATH"))
            continue
        lines.broken.add(number)
        _report(Problem(token.type), token, span_of(token, source), lines, diagnostics)
    if cut is not None:
        _report_unclosed_documentation(tokens, cut, source, diagnostics)
        lines.broken.add(number)
        _close(lines)
    return lines


def _is_drift(line: list[Token]) -> bool:
    """Whether a bound on drift comes next, the only number that may have a fraction."""
    return [token.type for token in line] == ["CLOCKS", "DRIFT"]


def _report(
    problem: Problem, token: Token, span: Span, lines: Lines, diagnostics: Diagnostics
) -> None:
    """Report one mistake, and add to the lines what the token was probably meant to be."""
    match problem:
        case Problem.DEDENT_BETWEEN:
            diagnostics.error(
                Code.BAD_INDENTATION,
                f"this line is indented by {token} space{'' if token == '1' else 's'}, which "
                "matches no enclosing block",
                span,
                "indent it like the other lines of the block it belongs to",
            )
        case Problem.RUNS_ON:
            _report_running_on(token, span, lines, diagnostics)
        case Problem.UNCLOSED_BRACKET:
            closer = {"(": ")", "[": "]", "{": "}"}[str(token)]
            diagnostics.error(
                Code.UNCLOSED_BRACKET, f"`{token}` is never closed", span, f"add `{closer}`"
            )
        case Problem.UNOPENED_BRACKET:
            lines.tokens.pop()
            diagnostics.error(
                Code.UNCLOSED_BRACKET,
                f"`{token}` closes no bracket",
                span,
                "delete it, or open the bracket before it",
            )
        case Problem.FOREIGN:
            kind, help = _FOREIGN.get(str(token)) or (None, _step(str(token), lines, span.source))
            if kind is not None and token not in _AMBIGUOUS:
                help = Fix.of(help, word_of(kind) or str(token))
            if token == "->" and lines.line and str(lines.line[0]) in ("def", "function"):
                kind, help = "COLON", FUNCTIONS
            if token == "->" and any(t.type in {"OPERATION", "ASYNC"} for t in lines.line[:2]):
                kind, help = "COLON", "a colon precedes the result: `f(x: T): R`"
            if token == "|" and lines.line and lines.line[0].type in {"UNION", "ENUM"}:
                kind, help = "COMMA", "separate the alternatives with commas"
            if token == "|" and lines.line and lines.line[0].type == "CASE":
                help = "write a `case` for each alternative, or end with `case _:`"
            if token == "|":
                help = for_bar(lines.line, span.source.text[token.end_pos :]) or help
            diagnostics.error(
                Code.FOREIGN_OPERATOR, f"`{token}` is not an operator of the language", span, help
            )
            if kind is not None:
                lines.tokens.append(_instead(token, kind))
        case Problem.STRING:
            if lines.line and lines.line[0].type in {"IMPORT", "FROM"}:
                diagnostics.error(Code.SYNTAX, "an import has no quotes", span, IMPORTS)
            else:
                _report_string(token, span, diagnostics)
            lines.tokens.append(_instead(token, "DOC", f'""{token}""'))
        case Problem.BAD_NUMBER:
            _report_number(token, span, lines.line, diagnostics)
            lines.tokens.append(_instead(token, "INT", "0"))
        case Problem.BAD_CHARACTER:
            _report_character(token, span, lines, diagnostics)
        case Problem.UNCLOSED_STRING:
            raise AssertionError("the tokens end before an unclosed string")
        case Problem.TAB:
            raise AssertionError("a file with tabs is not mended")
        case _:
            assert_never(problem)


def _instead(token: Token, kind: str, text: str | None = None) -> Token:
    """Return what a token was probably meant to be."""
    return Token.new_borrow_pos(kind, text or word_of(kind) or str(token), token)


def _report_string(token: Token, span: Span, diagnostics: Diagnostics) -> None:
    text = str(token)
    if len(text) < 2 or text[-1] != text[0]:
        diagnostics.error(
            Code.UNCLOSED_STRING,
            "a string that does not end on its line",
            span,
            'a docstring goes between `"""` and `"""`',
        )
    else:
        diagnostics.error(
            Code.SYNTAX,
            "there are no strings in the language",
            span,
            'a docstring goes between `"""` and `"""`; use an `opaque` type for uninterpreted '
            "values",
        )


def _report_running_on(token: Token, span: Span, lines: Lines, diagnostics: Diagnostics) -> None:
    what = "condition" if lines.line[0].type in CONDITION_TYPES else "expression"
    help = f"indent the next line more, or put the {what} in brackets"
    message = "a line continues only if the next line is indented further"
    if token == "\\":
        message = "a line continues without `\\` if the next line is indented further"
        help = "delete it, and indent the next line more than this one"
    diagnostics.error(Code.SYNTAX, message, span, help)


def _step(operator: str, lines: Lines, source: Source) -> str:
    """Say what stands for `x++` and `x--`, with what the line has before the operator."""
    line = lines.line
    target = "i"
    if line and all(can_be_name(t) or t.type in {"DOT", "LSQB", "COMMA", "RSQB"} for t in line):
        target = span_of(line[0], source).to(span_of(line[-1], source)).text
    return f"write `{target} {operator[0]}= 1`"


def _report_number(token: Token, span: Span, line: list[Token], diagnostics: Diagnostics) -> None:
    text = str(token)
    if [t.type for t in line][-1:] == ["AFTER"] or [t.type for t in line][-2:] == ["INT", "TO"]:
        digits = text.rstrip("abcdefghijklmnopqrstuvwxyz")
        factor = _UNITS.get(text[len(digits) :])
        help = DELAYS
        if digits.isdigit() and factor is not None:
            help += f": write `{int(digits) * factor}`"
    elif line and line[0].type == "CLOCKS":
        help = BOUNDS if "," in line else DRIFT
    elif (
        (unit := text.lstrip("0123456789")) in DURATIONS
        and len(text) < 19
        and (unit != "s" or "now" in line)
    ):
        help = (
            f"times are in milliseconds: write `{int(text.removesuffix(unit)) * DURATIONS[unit]}`"
        )
    elif text.isdigit():
        help = "a number has 18 digits at most"
    elif "." in text:
        help = "numbers are integers; multiply both sides to get rid of a fraction"
    else:
        digits = text[: next(i for i, c in enumerate(text) if not c.isdigit())]
        help = f"a product is written with `*`: `{digits} * {text[len(digits) :]}`"
    diagnostics.error(Code.SYNTAX, f"`{text}` is neither a number nor a name", span, help)


def _report_character(token: Token, span: Span, lines: Lines, diagnostics: Diagnostics) -> None:
    character = str(token)
    help: str
    last = diagnostics.items[-1] if diagnostics.items else None
    if character in _LOOKALIKES:
        kind, spelling = _LOOKALIKES[character]
        lines.tokens.append(_instead(token, kind))
        help = Fix.of(f"write `{spelling}`", spelling)
    elif (
        last is not None
        and last.code is Code.BAD_CHARACTER
        and (last.span.end_line, last.span.end_column) == (span.line, span.column)
    ):
        return  # one report for characters side by side
    elif character in "“”„«»`":
        help = 'a docstring goes between `"""` and `"""`'
    elif character.isalpha():
        help = "names are made of the letters a to z and A to Z, digits and `_`"
    elif character == "?":
        help = "a value that may be missing has a type like `option Value`"
    else:
        help = "delete it"
    shown = f"`{character}`" if character.isprintable() else f"U+{ord(character):04X}"
    diagnostics.error(Code.BAD_CHARACTER, f"invalid character {shown}", span, help)


def _unclosed_documentation(tokens: list[Token]) -> int | None:
    """Return the index of the documentation whose end is missing.

    With one `\"\"\"` missing, every later one is taken for its opposite, and it is the last that
    seems unclosed. The one to blame is the first that has a line of the spec in its text.
    """
    if not any(token.type == Problem.UNCLOSED_STRING for token in tokens):
        return None
    for index, token in enumerate(tokens):
        if token.type == Problem.UNCLOSED_STRING or (
            token.type == "DOC" and _swallowed_code(token)
        ):
            return index
    return None


def _swallowed_code(token: Token) -> bool:
    """Whether a line of a documentation string looks like a line of the spec."""
    for line in str(token).split("\n")[1:]:
        words = line.split()
        if not words:
            continue
        indentation = len(line) - len(line.lstrip())
        if indentation == 0 and words[0] in DECLARATION_WORDS:
            return True
        if indentation < (token.column or 1) - 1 or (words[0] == "on" and line.endswith(":")):
            return True
    return False


def _report_unclosed_documentation(
    tokens: list[Token], cut: int, source: Source, diagnostics: Diagnostics
) -> None:
    last = next(t for t in reversed(tokens) if t.type == Problem.UNCLOSED_STRING)
    labels = (
        ()
        if last is tokens[cut]
        else (Label(_quotes(last, source), "as a result, this one appears unterminated"),)
    )
    diagnostics.error(
        Code.UNCLOSED_STRING,
        "unterminated docstring",
        _quotes(tokens[cut], source),
        'end it with `"""`; what follows is not checked until then',
        labels,
    )


def _quotes(token: Token, source: Source) -> Span:
    """Return the place of the quotes that a documentation string begins with."""
    line, column = token.line or 1, token.column or 1
    return Span(source, line, column, line, column + 3)


def _close(lines: Lines) -> None:
    """End the line and the blocks that are open where a file was cut short."""
    if not lines.tokens:
        return
    depth = 0
    for token in lines.tokens:
        depth += {INDENT: 1, DEDENT: -1}.get(token.type, 0)
    last = lines.tokens[-1]
    if last.type not in {NEWLINE, INDENT, DEDENT}:
        lines.tokens.append(at_end(NEWLINE, last))
    lines.tokens.extend(at_end(DEDENT, last) for _ in range(depth))
