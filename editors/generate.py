"""Write the lists of keywords and built-in functions into the highlighters.

Run `python editors/generate.py` after a change to `grammar.lark` or to the table of built-in
functions. A keyword that no group below has is highlighted as a plain keyword.
"""

import json
import re
import textwrap
from collections.abc import Iterable
from pathlib import Path

from accordant.syntax.words import DECLARATION_WORDS, KEYWORDS, ROLE_WORDS, STATEMENT_WORDS, words
from accordant.typecheck.values.builtins import BUILTINS

ROOT = Path(__file__).parents[1]
VSCODE = ROOT / "editors/vscode/syntaxes/accord.tmLanguage.json"
EMACS = ROOT / "editors/emacs/accord-mode.el"
REPORT = ROOT / "compiler/accordant/report/html/assets/spec.js"

OPERATORS = set(
    words("and or not implies iff in is includes forall exists sent requested survives before")
) | {"some", "leads"}
MODIFIERS = set(
    words("durable const ghost initial single never crashes stops owned by of without after")
) | {"byzantine", "most"}
TYPES = {"bool", "option", "set", "list", "map"}
CONSTANTS = {"true", "false", "none", "zero"}
VARIABLES = {"self", "size", "total", "now"}
# Common as names, so they need a pattern that looks at the words around them.
CONTEXTUAL = set(
    words("match case pass linearize network clocks drift percent ppm pending invoked linearized")
) | {"fifo", "once", "reliable", "unreliable", "stable", "fair", "always", "demand"}
CONTEXTUAL |= set(words("async every fresh until answered"))

DECLARATIONS = {"protocol", *DECLARATION_WORDS} - CONTEXTUAL - {"byzantine"}
PARTS = set(ROLE_WORDS) - MODIFIERS - CONTEXTUAL - {"on"}
PLAIN = (KEYWORDS - DECLARATIONS - PARTS | {*STATEMENT_WORDS, "ask", "request"}).difference(
    OPERATORS, MODIFIERS, TYPES, CONSTANTS, VARIABLES, CONTEXTUAL
)
FUNCTIONS = set(BUILTINS) - KEYWORDS


def _vscode(text: str) -> str:
    """Replace the first list of alternatives in each rule that has a `generated` comment."""
    groups = {
        "declarations": DECLARATIONS,
        "parts": PARTS,
        "keywords": PLAIN,
        "operators": OPERATORS,
        "modifiers": MODIFIERS,
        "types": TYPES,
        "constants": CONSTANTS,
        "variables": VARIABLES,
        "functions": FUNCTIONS,
    }
    grammar = json.loads(text)
    for rule in (*grammar["repository"].values(), *grammar["repository"]["code"]["patterns"]):
        if (comment := rule.get("comment", "")).startswith("generated: "):
            group = "|".join(sorted(groups[comment.removeprefix("generated: ")]))
            rule["match"] = re.sub(r"\w+(\|\w+)+", group, rule["match"], count=1)
    return json.dumps(grammar, indent=2) + "\n"


def _filled(text: str, start: str, end: str, items: Iterable[str]) -> str:
    """Replace what stands between the line that ends with `start` and the next `end`."""
    before, _, rest = text.partition(f"{start}\n")
    lines = textwrap.fill(" ".join(sorted(items)), 100, initial_indent="  ", subsequent_indent="  ")
    return f"{before}{start}\n{lines}{rest[rest.index(end) :]}"


def _emacs(text: str) -> str:
    for name, group in (
        ("declarations", DECLARATIONS | PARTS | {"history", "async", "every"}),
        ("keywords", PLAIN | OPERATORS | MODIFIERS | CONTEXTUAL & set(STATEMENT_WORDS)),
        ("functions", FUNCTIONS),
    ):
        text = _filled(text, f"(defconst accord--{name} '(", "))", map(json.dumps, group))
    return text


def _report(text: str) -> str:
    return _filled(text, "const WORDS = new Set(`", "`", KEYWORDS - CONTEXTUAL | {"network"})


def generated() -> dict[Path, str]:
    """Return what each file should contain."""
    writers = {VSCODE: _vscode, EMACS: _emacs, REPORT: _report}
    return {path: write(path.read_text("utf-8")) for path, write in writers.items()}


if __name__ == "__main__":
    for path, content in generated().items():
        path.write_text(content, "utf-8")
