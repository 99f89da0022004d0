"""Safety, linearizability and scenarios in instances with calls and fresh values."""

from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.linearizability import check
from accordant.modelcheck.scenarios import check as search
from accordant.verdict import Impossible, Possible, Reachable

from tests.compiling import model_of

REGISTER = """
protocol P
opaque Value
request Write(value: Value)
request Read
output Written
output Found(value: option Value)
object Register:
    value: option Value
    on request Write(v):
        value := some v
        output Written
    on request Read: output Found(value)
service Store:
    value: option Value
    operation put(v: Value): value := some v
    operation get(): option Value = value
role Front:
    busy: bool
    async on request Write(v) when not busy:
        busy := true
        await Store.put(v)
        busy := false
        output Written
    async on request Read when not busy:
        busy := true
        let v = await Store.get()
        busy := false
        output Found(v)
linearizable atomic: Register
"""

COUNTER = """
protocol P
opaque Token
counter Count
request Go
service S:
    count: Count
    seen: set Token
    operation add(): count += 1
    operation keep(token: Token): seen += token
role W:
    async on request Go:
        let token = fresh Token
        await S.keep(token)
        await S.add() until answered
scenario s:
    with w: W
"""
TWO = "expect exists a, b: Token: a != b and a in S.seen and b in S.seen"
GO, KEPT = "w: request Go", "w: S.keep runs; w: S.keep answered"
LATE = "w: S.add delayed; w: S.add unknown"


@pytest.mark.slow
@pytest.mark.parametrize(("retry", "expected"), [("", Possible), (" until answered", Reachable)])
def test_a_repeated_write_is_not_linearizable(retry: str, expected: type) -> None:
    model = model_of(REGISTER.replace("Store.put(v)", f"Store.put(v){retry}"))
    assert isinstance(check.decide(model, model.linearizabilities[0], 600, 100_000), expected)


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        (f"{GO}; w: S.keep runs; w: S.keep unknown; {GO}; w: S.keep runs; {TWO}", Reachable),
        (f"...; {TWO}", Reachable),
        (
            f"{GO}; {KEPT}; {LATE}; {LATE}; w: S.add lands; w: S.add lands; expect S.count = 2",
            Reachable,
        ),
        (f"{GO}; {KEPT}; {LATE}; w: S.add lands; w: S.add lands; expect true", "is delayed"),
        (f"{GO}; w: S.keep answered; expect true", "that has run"),
        (f"{GO}; {GO}; expect true", "still running"),
        (f"{GO}; w: S.keep(t) unknown; {GO}; w: S.keep(t) runs; expect true", "no such call"),
    ],
)
def test_scenario(steps: str, expected: type | str) -> None:
    model = model_of(COUNTER + "".join(f"    {step}\n" for step in steps.split("; ")))
    verdict = search.decide(model, model.scenarios[0], 600).verdict
    assert isinstance(verdict, Impossible if isinstance(expected, str) else expected)
    if isinstance(verdict, Impossible):
        assert str(expected) in verdict.reason


@pytest.mark.slow
def test_a_handler_that_draws_keeps_its_priority(tmp_path: Path) -> None:
    spec = tmp_path / "first.accord"
    spec.write_text(
        """protocol First
opaque Token
request Go
role W:
    lost: bool
    held: option Token
    on request Go when not lost:
        let token = fresh Token
        held := some token
    on request Go: lost := true
safety first: forall w: W: not w.lost
"""
    )
    assert accordant.explore(spec, size={"W": 1, "Token": 1}).ok
