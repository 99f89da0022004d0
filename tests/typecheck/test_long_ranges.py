"""The warning for a `range` whose length a request chooses."""

import pytest
from accordant.frontend import compile_file

from tests.compiling import compile_text

SPEC = """\
protocol P
request Go(n: int, xs: list int)
output Seen(i: int)
role R single:
    durable top: int
    procedure fill(k: int):
        for i in range(k): output Seen(i)
    on request Go(n, xs){guard}:
        {code}
"""
LOOP = "for i in range({}): output Seen(i)"


@pytest.mark.parametrize(
    ("guard", "code", "warns"),
    [
        ("", LOOP.format("n"), True),
        (" when n > 0", LOOP.format("n"), True),
        (" when n <= 9 or top = 0", LOOP.format("n"), True),
        (" when n <= 9", LOOP.format("n, 9"), True),
        (" when n <= 9", LOOP.format("9 - n"), True),
        (" when xs != []", LOOP.format("xs[0]"), True),
        ("", "let k = n + 1\n        " + LOOP.format("k"), True),
        ("", "fill(n)", True),
        ("", "top := sum(i for i in range(n))", True),
        (" when 0 <= n <= top", LOOP.format("n"), False),
        (" when n in range(9)", LOOP.format("n"), False),
        (" when n < len(xs)", "fill(n)", False),
        ("", "require not n > 9\n        " + LOOP.format("n"), False),
        ("", "if n > 9: top := 1\n        else: fill(n)", False),
        ("", LOOP.format("min(n, 9)"), False),
        ("", LOOP.format("n % 9"), False),
        ("", LOOP.format("n, n + 9"), False),
        ("", LOOP.format("len(xs)"), False),
        (" when top in range(n)", "top := size(range(n))", False),
    ],
)
def test_an_unchecked_bound_is_reported(guard: str, code: str, warns: bool) -> None:
    found = compile_text(SPEC.format(guard=guard, code=code)).warnings
    assert ("W108" in [warning.code.value for warning in found]) == warns


def test_a_guard_with_many_conjuncts_is_analysed(tmp_path):
    guard = " and ".join(f"n != {k}" for k in range(60))
    spec = tmp_path / "long.accord"
    spec.write_text(
        "protocol P\nrequest Fill(n: int)\noutput Got(i: int)\nrole R:\n"
        f"    on request Fill(n) when {guard}:\n        for i in range(n): output Got(i)\n"
    )
    assert [warning.code.value for warning in compile_file(spec).warnings] == ["W108"]
