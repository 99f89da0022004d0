"""Parsing: a source to its syntax tree, or to diagnostics of all its mistakes of form.

The way of a text: Lark's lexer, `Layout` (lines and blocks), `mend` (keywords and names told
apart; mistakes reported and put right or cut out), Lark's LALR parser, `Builder`. What reaches
the parser is always a text without mistakes, so a file with several is parsed to its end, and
its tree has everything but what could not be understood.
"""

import re
from functools import cache, lru_cache
from importlib.resources import files
from pathlib import Path
from typing import Final

from accordant_common.text_files import TextError, read_text
from lark import Lark, Token

from accordant.diagnostics import Code, Diagnostic, Diagnostics, Source, Span, SpecError
from accordant.syntax import tree
from accordant.syntax.automaton import END, Automaton
from accordant.syntax.bucket import with_buckets
from accordant.syntax.builder import build, span_at
from accordant.syntax.depth import DEEPEST, too_deep_token, too_deep_tree
from accordant.syntax.indentation import Problem
from accordant.syntax.parser_cache import load_parser
from accordant.syntax.recovery import keywords_at, mend
from accordant.syntax.token_errors import span_of
from accordant.syntax.words import DECLARATION_WORDS, nearest

_SPACE: Final = re.compile("[\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000]")
"""The other spaces, which come with text from a word processor or a web page."""


def load(path: str | Path) -> Source:
    """Read a spec. Raises `SpecError` (CANNOT_READ) if it is not a readable text file."""
    try:
        text = read_text(Path(path))
    except TextError as error:
        source = Source(str(path), Path(path).read_text("utf-8-sig", "replace"))
        place = Span(source, error.line, error.column, error.line, error.column + 1)
        raise _cannot_read(path, str(error), place=place) from None
    except FileNotFoundError:
        raise _cannot_read(path, "there is no such file", _meant(Path(path))) from None
    except IsADirectoryError:
        help = f"name the specs in it: {Path(path) / '*.accord'}"
        raise _cannot_read(path, "it is a directory", help) from None
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise _cannot_read(path, reason[:1].lower() + reason[1:]) from None
    return source_of(str(path), text)


def source_of(path: str, text: str) -> Source:
    """Return a spec's text, with lines that end in `\\n`, as a source; its spaces become plain."""
    return Source(path, _SPACE.sub(" ", text))


def _meant(path: Path) -> str | None:
    """Return the question whether another spec of the same directory is meant."""
    specs = {spec.stem.lower(): spec for spec in sorted(path.parent.glob("*.accord"))}
    close = nearest(path.stem, specs)
    return None if close is None else f"did you mean `{specs[close]}`?"


def _cannot_read(
    path: str | Path, reason: str, help: str | None = None, place: Span | None = None
) -> SpecError:
    place = place or Span(Source(str(path), ""), 1, 1, 1, 1)
    message = f"cannot read {path}: {reason}"
    return SpecError((Diagnostic(Code.CANNOT_READ, message, place, help),))


_NO_WORDS: Final = frozenset({*Problem, "DOC", "_NEWLINE", "_INDENT"})
"""Tokens that do not tell what language a file is in."""


def parse(source: Source, diagnostics: Diagnostics) -> tree.Protocol | None:
    """Parse a spec, recording every mistake of form.

    Returns the tree of what could be understood; None if there is no protocol in it, or a tab
    hides where its blocks are.
    """
    protocol, mistakes = _parsed(source)
    diagnostics.items += mistakes
    return protocol


@lru_cache(maxsize=8)
def _parsed(source: Source) -> tuple[tree.Protocol | None, tuple[Diagnostic, ...]]:
    """The cache, the compiler and the upgrade each ask for the same tree."""
    diagnostics = Diagnostics()
    return read(source, diagnostics)[0], tuple(diagnostics)


def read(source: Source, diagnostics: Diagnostics) -> tuple[tree.Protocol | None, list[Token]]:
    """Parse a spec like `parse`; return with its tree the tokens that this was made of.

    In these, names are told from keywords, and mistakes are mended.
    """
    lark, automaton = _parser()
    lexed = tokens_of(source)
    first = next((token for token in lexed if token.type not in _NO_WORDS), None)
    if first is not None and not _begins_spec(first):
        diagnostics.error(
            Code.NO_PROTOCOL,
            "this file is not a spec",
            span_of(first, source),
            "a spec begins with the line `protocol NAME`; a comment begins with `#`",
        )
        return None, []
    tab = next((token for token in lexed if token.type == Problem.TAB), None)
    if tab is not None:  # the blocks are not known, and any other mistake may come from that
        diagnostics.error(
            Code.BAD_INDENTATION,
            "a tab in the indentation",
            span_of(tab, source),
            "indent with spaces, here and in the rest of the file",
        )
        return None, []
    if (bracket := too_deep_token(lexed)) is not None:
        _report_depth(span_of(bracket, source), diagnostics)
        return None, []
    tokens = mend(lexed, automaton, source, diagnostics)
    interactive = lark.parse_interactive()
    for token in tokens:
        interactive.feed_token(token)
    parsed = interactive.feed_token(Token(END, ""))
    if (too_deep := too_deep_tree(parsed)) is not None:
        _report_depth(span_at(too_deep.meta, source), diagnostics)
        return None, []
    protocol = build(parsed, source)
    return protocol and with_buckets(protocol, bucket_library), tokens


@cache
def bucket_library() -> tree.Protocol:
    """Return the library's declaration of `Bucket`."""
    text = files(__package__).joinpath("bucket.accord").read_text("utf-8")
    protocol = parse(Source("accordant/syntax/bucket.accord", text), Diagnostics())
    assert protocol is not None
    return protocol


def keywords(source: Source, offset: int) -> tuple[str, ...]:
    """Return the keywords that could stand in the place of the word at an offset."""
    return keywords_at(tokens_of(source), _parser()[1], source, offset)


def tokens_of(source: Source) -> list[Token]:
    """Return the tokens of a spec, with those that its lines and columns make."""
    return list(_lexed(source.text))


@lru_cache(maxsize=2)
def _lexed(text: str) -> tuple[Token, ...]:
    """Return the tokens of a text, which are needed to parse it and for its digest."""
    # `Lark.lex` would build a new lexer for each text.
    lexer = _parser()[0].parse_interactive(text).lexer_thread
    return tuple(lexer.lex(None))  # type: ignore[no-untyped-call]


def _begins_spec(token: Token) -> bool:
    """Whether a file that begins with `token` is a spec, if one with mistakes."""
    if token.type == "QUOTIENT":  # a comment of another language
        return True
    return nearest(str(token), ["protocol", *DECLARATION_WORDS]) is not None


def _report_depth(span: Span, diagnostics: Diagnostics) -> None:
    message = f"nesting is more than {DEEPEST} levels deep"
    diagnostics.error(Code.SYNTAX, message, span, "move parts of it into a `definition`")


@cache
def _parser() -> tuple[Lark, Automaton]:
    lark = load_parser()
    return lark, Automaton(lark)
