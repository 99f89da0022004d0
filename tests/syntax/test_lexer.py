"""Our lexer makes the same tokens as Lark's."""

import random
from pathlib import Path

from accordant.diagnostics import Source
from accordant.syntax.parser import tokens_of
from accordant.syntax.parser_cache import load_parser, table_directories
from lark.lexer import PatternStr

ODD = ("\n", "\n  ", " ", "\t", "\r", "\f", '"""', '"', "'", "#", "é", "!", "/", "x", "7", "1.5")
FIELDS = ("type", "value", "start_pos", "line", "column", "end_pos", "end_line", "end_column")


def described(tokens):
    return [[getattr(token, field) for field in FIELDS] for token in tokens]


def test_tokens_and_their_places_are_those_of_lark():
    lark = load_parser(table_directories())
    words = sorted(t.pattern.value for t in lark.terminals if isinstance(t.pattern, PatternStr))
    texts = [
        " ".join(words),
        (Path(__file__).parents[1] / "specs/all_constructs.accord").read_text("utf-8"),
    ]
    choose = random.Random(0).choice
    signs = [word for word in words if not word.isidentifier()]
    for _ in range(20):
        texts.append("".join(choose(choose((words, signs, ODD))) for _ in range(200)))
    for text in texts:
        assert described(tokens_of(Source("spec", text))) == described(lark.lex(text))
