"""A line that plainly isn't finished goes on on the next one, if that is further in."""

from textwrap import indent

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.syntax import digest, parse

SAME = [
    (
        "assume forall w: W, c: C:\n    w.last = c implies not w.asking",
        "assume forall w: W, c: C: w.last = c implies not w.asking",
    ),
    (
        "assume forall w: W,\n        c in s:\n    w.last = c\n    and not w.asking",
        "assume forall w: W, c in s: w.last = c and not w.asking",
    ),
    (
        "if a = b\n        and (c or d)\n        or e:\n    x := y",
        "if a = b and (c or d) or e:\n    x := y",
    ),
    (
        "if exists (n, t) in s:\n        t > n:\n    x := y",
        "if exists (n, t) in s: t > n:\n    x := y",
    ),
    ("x :=\n    y", "x := y"),
    ("pick x in s\n    where x != y", "pick x in s where x != y"),
    ("pick x in s where\n    x != y", "pick x in s where x != y"),
    ("let (a, b) =\n    (c, d)\ns += (a,\nb)", "let (a, b) = (c, d)\ns += (a, b)"),
]


def digest_of(block: str) -> str:
    text = f"protocol P\nrole R:\n    on M:\n{indent(block, ' ' * 8)}\n"
    source, diagnostics = Source("p.accord", text), Diagnostics()
    assert parse(source, diagnostics) is not None
    assert diagnostics.items == []
    return digest(source)


@pytest.mark.parametrize(("lines", "line"), SAME)
def test_it_is_one_line(lines: str, line: str) -> None:
    assert digest_of(lines) == digest_of(line)


def test_the_head_of_a_handler() -> None:
    head = "protocol P\nrole R:\n    on M(x) from n when x > y and z:\n        y := x\n"
    split = head.replace(" from", "\n            from").replace(" and", " and\n          ")
    assert digest(Source("p", head)) == digest(Source("p", split))
