"""Integers that are only compared and copied take few values."""

from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.modelcheck.instances.few_integers import few_values

from tests.compiling import model_of

REGISTER = """protocol Register
request Write(value: TYPE)
message Copy(value: TYPE)
role Primary single never crashes:
    held: option TYPE
    writes: int
    on request Write(value) when writes < 2 and writes != 50 and writes != 700:
        writes += 1
        held := some value
        send Copy(value) to Backup
role Backup single never crashes:
    held: option TYPE
    on Copy(value) when GUARD: held := some value
safety s: CLAIM
"""


def register(guard: str = "true", kind: str = "int", claim: str = "Primary.writes >= 0") -> str:
    text = REGISTER.replace("GUARD", guard).replace("TYPE", kind).replace("CLAIM", claim)
    return text if kind == "int" else f"{text}opaque {kind}\n"


def phrases(text: str) -> list[str]:
    model = model_of(text)
    return few_values(model, next(growing_scopes(model, {"int value": 2}))).describe()


@pytest.mark.parametrize(
    ("guard", "expected"),
    [
        ("true", ["value -1..1"]),
        ("held != some value and value != 9", ["value -1..1 or 9"]),
        ("value > 9", ["value 7..11"]),
        ("value + 1 > 9", []),
    ],
)
def test_the_values_follow_from_the_uses(guard: str, expected: list[str]) -> None:
    assert phrases(register(guard)) == expected


def test_an_integer_that_meets_a_computed_one_takes_the_whole_range() -> None:
    assert phrases(register(claim="Backup.held != some Primary.writes")) == []


def test_whole_options_are_compared_for_equality() -> None:
    assert phrases(register(claim="Backup.held = Primary.held")) == ["value -1..1"]


def test_a_claim_gets_as_many_values_as_it_compares_or_counts() -> None:
    some = " and ".join(f"sent Copy({name})" for name in "abcd")
    assert phrases(register(claim=f"forall a, b, c, d: int: {some} implies a = b or c = d")) == [
        "value -1..2"
    ]
    assert phrases(register(claim="size({v: int where sent Copy(v)}) <= 3")) == []


def test_the_bound_of_a_range_is_computed_with() -> None:
    assert phrases(register("len([i for i in range(value)]) >= 5")) == []


def test_the_handlers_of_one_request_take_the_same_values() -> None:
    handlers = "on request Go(x) when x <= 100: pass\n    on request Go(x): big := true"
    text = f"protocol Go\nrequest Go(x: int)\nrole Node:\n    big: bool\n    {handlers}\n"
    assert phrases(f"{text}safety s: forall n: Node: not n.big\n") == ["x 98..102"]


def test_a_duration_takes_values_that_differ_by_much() -> None:
    text = """protocol Lease
clocks drift 0
request Take(length: int)
role Node:
    const margin: int
    until: int
    on request Take(length) when length > 500: until := now + length - margin
assume sane: forall n: Node: n.margin > 10
"""
    assert phrases(text) == ["Node.margin 11 or 20", "length 498..502 or 1000"]


@pytest.mark.slow
def test_copied_integers_give_as_many_states_as_an_opaque_type(tmp_path: Path) -> None:
    counts = []
    for kind, size in (("int", "int=2"), ("Value", "int=2,Value=3")):
        (path := tmp_path / "register.accord").write_text(register(kind=kind))
        (instance,) = accordant.explore(path, size=size).data["instances"]
        counts.append(instance["states"])
        assert ("value -1..1" in instance["description"]) is (kind == "int")
    assert counts[0] == counts[1] > 20


@pytest.mark.ci
def test_a_violation_with_few_values_is_an_execution_of_the_spec(tmp_path: Path) -> None:
    path = tmp_path / "register.accord"
    path.write_text(register(claim="Backup.held is none or Backup.held = Primary.held"))
    assert accordant.explore(path, size="int=1").violated == "s"
