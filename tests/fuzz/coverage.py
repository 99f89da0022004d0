"""Print seeds of `constructs` whose specs together use every construct of the language:

    python -m tests.fuzz.coverage FIRST COUNT

A construct is a rule of the grammar, a symbol in one of its alternatives, or a built-in function.
The exit code is 1 if no seed has one of them.
"""

import re
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import pairwise
from unittest.mock import patch

from accordant.diagnostics import Diagnostics, Source
from accordant.syntax import parser
from accordant.typecheck.values.builtins import BUILTINS
from lark.grammar import Rule

from tests.fuzz.command import as_command, seed_parser
from tests.fuzz.constructs import texts_of

_FUNCTIONS = {*BUILTINS, "armed", "owed", "due_before", "delayed"}


def _parts(rule: Rule) -> Iterator[str]:
    name = re.sub(r"^__|_(star|plus)_\d+$", "", rule.alias or rule.origin.name)
    yield name
    yield from (f"{name}: {s.name}" for s in rule.expansion if s.is_term or s.name[:2] != "__")


def all_constructs() -> set[str]:
    """Return those of valid specs. The grammar has further ones, only to report errors in them."""
    valid = (rule for rule in parser._parser()[0].rules if "mistake" not in str(rule).lower())
    parts = {part for rule in valid for part in _parts(rule)} - {"shared_default: fields"}  # E320
    return parts | {f"{name}()" for name in _FUNCTIONS}


def constructs_in(texts: Iterable[str]) -> set[str]:
    """Return those that some of these specs use."""
    callbacks, rules = parser._parser()[0].parser.parser.parser.callbacks, set[Rule]()
    called = set[str]()

    def noting(rule: Rule, build, children):
        rules.add(rule)
        return build(children)

    parser.bucket_library()  # which is parsed once, and does not count
    noted = {r: partial(noting, r, build) for r, build in callbacks.items() if isinstance(r, Rule)}
    for text in texts:
        with patch.dict(callbacks, noted):
            parser.parse(Source("fuzz.accord", text), Diagnostics())
        called |= _FUNCTIONS.intersection(re.findall(r"(\w+)\(", text))
    return {part for rule in rules for part in _parts(rule)} | {f"{name}()" for name in called}


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    given, missing = seed_parser(__doc__).parse_args(arguments), all_constructs()
    uses, seen = dict[int, set[str]](), set[tuple[str, str]]()
    for seed in range(given.first, given.first + given.count):
        texts = texts_of(seed)
        words = re.findall(r"[A-Za-z_]+|\S", "".join(texts))
        if not seen >= (pairs := {*pairwise(words)}):  # else nothing is new
            uses[seed] = constructs_in(texts)
            seen |= pairs
            if not (missing := missing - uses[seed]):
                break
    for seed in list(uses):
        if uses[seed] <= set().union(*(own for other, own in uses.items() if other != seed)):
            del uses[seed]
    print(tuple(uses), *sorted(missing), sep="\n")
    return 1 if missing else 0


if __name__ == "__main__":
    as_command(main)
