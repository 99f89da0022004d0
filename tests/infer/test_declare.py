"""The layout of found invariants."""

from __future__ import annotations

from accordant.infer.declare import _folded


def test_a_long_line_is_broken_before_its_weakest_connective() -> None:
    given = "            implies (forall t: Replica: t in Master.chain"
    then = "implies Master.place[t] <= Master.place[r] or Master.place[s] <= Master.place[t])"
    assert _folded(f"{given} {then}").splitlines() == [given, " " * 16 + then]


def test_a_line_without_a_connective_stays() -> None:
    line = "    implies " + "long_" * 30
    assert _folded(line) == line
