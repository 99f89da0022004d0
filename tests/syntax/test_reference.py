"""docs/reference/specs/language.md is true: its examples parse, and it lists all words.

A block marked `accord` holds declarations (with or without the protocol line); `accord role`
what stands in a role, `accord handler` what stands in a handler, `accord formula` one
expression a line.
"""

import re
import textwrap

import pytest
from accordant.syntax.words import DECLARATION_WORDS, RESERVED, ROLE_WORDS, STATEMENT_WORDS

from tests.manual import ROOT, read
from tests.syntax.sketch import expression, parsed

TEXT = (
    read("docs/reference/specs/language.md")
    + read("docs/reference/specs/upgrades.md")
    + read("docs/reference/specs/liveness.md")
)
BLOCKS = re.findall(r"^```accord *(\w*)\n(.*?)^```", TEXT, re.MULTILINE | re.DOTALL)


@pytest.mark.parametrize(("kind", "block"), BLOCKS)
def test_examples_parse(kind: str, block: str) -> None:
    match kind:
        case "role":
            parsed(f"protocol P\nrole R:\n{block}")
        case "handler":
            parsed(f"protocol P\nrole R:\n    on M:\n{textwrap.indent(block, ' ')}")
        case "formula":
            for line in block.splitlines():
                expression(line)
        case _:
            parsed(block if block.startswith("protocol") else f"protocol P\n{block}")


def test_every_kind_of_block_is_there() -> None:
    assert {kind for kind, _ in BLOCKS} == {"", "role", "handler", "formula"}


def test_every_keyword_of_the_grammar_is_shown() -> None:
    grammar = (ROOT / "compiler/accordant/syntax/grammar.lark").read_text("utf-8")
    code = [block for _, block in BLOCKS] + re.findall(r"`([^`\n]+)`", TEXT)
    shown = set(re.findall(r"\w+", " ".join(code)))
    keywords = set(re.findall(r'"([a-z]+)"', grammar))
    assert keywords - shown == set()
    assert {*DECLARATION_WORDS, *ROLE_WORDS, *STATEMENT_WORDS, *RESERVED} <= keywords


def test_the_reserved_words_are_listed() -> None:
    (line,) = [line for line in TEXT.splitlines() if line.startswith("    and or")]
    assert line.split() == list(RESERVED)
