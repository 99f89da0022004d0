"""Highlights blocks of the language `accord`, with the keywords of the grammar, and verdicts."""

from collections.abc import Iterator

from accordant.syntax.words import KEYWORDS, ROLE_WORDS, STATEMENT_WORDS
from accordant.typecheck.values.builtins import NAMES
from pygments.lexer import RegexLexer, words
from pygments.lexers.shell import BashSessionLexer
from pygments.token import Comment, Generic, Keyword, Name, Number, Operator, String, Text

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


class SessionLexer(BashSessionLexer):
    """A terminal's text, in which the last line of `verify` has the colour of its verdict."""

    def get_tokens_unprocessed(self, text: str) -> Iterator[tuple[int, object, str]]:
        """Yield the offset, the kind and the text of each token."""
        verdicts = {"proved": Generic.Inserted, "refuted": Generic.Error}
        for offset, kind, part in super().get_tokens_unprocessed(text):
            yield offset, verdicts.get(part.partition(": ")[0], kind), part
