"""Highlights blocks of the language `accord`, with the keywords of the grammar."""

from __future__ import annotations

from accordant.syntax.words import KEYWORDS, ROLE_WORDS, STATEMENT_WORDS
from accordant.typecheck.values.builtins import NAMES
from pygments.lexer import RegexLexer, words
from pygments.token import Comment, Keyword, Name, Number, Operator, String, Text

_KEYWORDS = sorted({*KEYWORDS, *ROLE_WORDS, *STATEMENT_WORDS, "int", "request"})


class AccordLexer(RegexLexer):
    """A lexer for specs. It does not parse, so a keyword that is used as a name stays a keyword."""

    name = "Accord"
    aliases = ["accord"]
    tokens = {
        "root": [
            (r"#.*", Comment.Single),
            (r'"""[\s\S]*?"""|"[^"\n]*"', String),
            (words(NAMES, suffix=r"(?=\()"), Name.Builtin),
            (words(_KEYWORDS, suffix=r"\b"), Keyword),
            (r"[A-Z]\w*", Name.Class),
            (r"\d[\d_]*", Number),
            (r"\w+", Name),
            (r"\s+", Text.Whitespace),
            (r".", Operator),
        ]
    }
