"""A `pick` after an effect: accepted if it cannot fail, and otherwise with advice that works."""

from pathlib import Path

import accordant
import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source

LATE = Path(__file__).with_name("late_picks.accord").read_text("utf-8")
HEAD = """protocol P
opaque Item
request Put(item: Item, take: bool)
output Took(item: Item)
role Node:
    items: set Item
    taken: set Item
    on request Put(item, take):
"""


def spec(tmp_path: Path, text: str) -> Path:
    path = tmp_path / "late.accord"
    path.write_text(text, "utf-8")
    return path


def errors(body: str) -> list[tuple[str, str | None]]:
    try:
        compile_source(Source("p.accord", HEAD + body))
    except SpecError as error:
        return [(one.code.value, one.help) for one in error.diagnostics if one.code.value < "W"]
    return []


@pytest.mark.parametrize(
    ("pick", "can_fail"),
    [
        ("x in items + item", False),
        ("x in [item]", False),
        ("x in Node", False),
        ("x in items", True),
        ("x in items + taken", True),
        ("x in items + item - item", True),
        ("x in Node - self", True),
        ("x in items + item where x not in taken", True),
    ],
)
def test_only_a_pick_that_cannot_fail_may_follow_an_effect(pick: str, can_fail: bool) -> None:
    for effect in ("taken += item", "invariant taken <= items"):
        found = errors(f"        {effect}\n        pick {pick}\n")
        assert [code for code, _ in found] == ["E308"] * can_fail


@pytest.mark.slow
def test_model_interpreter_checker_and_module_agree(tmp_path: Path) -> None:
    """`build` rechecks the proof, runs the interpreter, and validates the module."""
    built = accordant.build(spec(tmp_path, LATE), output=tmp_path, jobs=1)
    assert built.ok, built.text
    for check in ("obligations confirmed", "interpreter: no violation", "validated"):
        assert check in built.text
    assert accordant.simulate(built.path, seeds=5, jobs=1).status == "no violation"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("assert ballot >= b", "assert ballot > b"),
        ("assert chosen in items", "assert chosen = item"),
        ("        seq := more\n", "        seq := more\n        assert [1][size(items)] = 1\n"),
        (
            "        pick next in Stamp where next > best\n        best := next\n    on Note",
            "    on Note",
        ),
    ],
    ids=["assertion before", "choice", "index before", "no pick"],
)
def test_a_late_pick_hides_no_violation(tmp_path: Path, old: str, new: str) -> None:
    assert LATE.count(old) == 1
    result = accordant.verify(spec(tmp_path, LATE.replace(old, new)), quick=True, jobs=1)
    assert result.status == "refuted"


@pytest.mark.slow
def test_following_the_advice_keeps_the_meaning(tmp_path: Path) -> None:
    """The new item can be taken at once, and is kept on the path without the `pick` too."""
    ((_, advice),) = errors(
        "        items += item\n"
        "        if take:\n"
        "            pick x in items where x not in taken\n"
        "            taken += x\n"
        "            output Took(x)\n"
    )
    assert advice == (
        "move the effects below it, on every path; where it or the code before it reads a variable "
        "that they change, compute the new value with `let`, and read that name instead"
    )
    followed = (
        "        let new_items = items + item\n"
        "        if take:\n"
        "            pick x in new_items where x not in taken\n"
        "            items += item\n"
        "            taken += x\n"
        "            output Took(x)\n"
        "        else: items += item\n"
        "safety took_an_item: forall n: Node: n.taken <= n.items\n"
    )
    for name, take, goal in (("now", "true", "output Took(i)"), ("kept", "false", "i in n.items")):
        followed += f"scenario {name}:\n    with n: Node\n"
        followed += f"    n: request Put(i, {take})\n    expect {goal}\n"
    result = accordant.verify(spec(tmp_path, HEAD + followed), jobs=1)
    assert [claim.status for claim in result.claims] == ["proved", "happens", "happens"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pick", "status"), [("p in Node", "proved"), ("p in Node where k < 0", "unreachable handler")]
)
def test_a_periodic_task_need_never_be_refused(tmp_path: Path, pick: str, status: str) -> None:
    text = (
        "protocol Gossip\nrole Node:\n    k: int\n"
        f"    every 50:\n        pick {pick}\n        k += 1\n"
        "safety counts: forall n: Node: n.k >= 0\n"
    )
    assert accordant.verify(spec(tmp_path, text), jobs=1).status == status
