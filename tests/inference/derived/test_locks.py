"""Specs whose proofs rest on a lock, in several spellings, and their false twins."""

import accordant
import pytest

from tests.inference.derived.test_derived import HERE, derived, is_proved
from tests.upgrade.verified import edited

pytestmark = pytest.mark.slow


def spec(name, *edits):
    return edited((HERE / "locks" / f"{name}.accord").read_text(), *edits)


FLAG = spec("lock_flag")
KEYS = spec("locked_keys")
EARLY_RELEASE = (
    "        let amount",
    "        await Store.release(item)\n        let amount",
)
SKIPPED_TEST = ("        if taken: return none\n", "")

CASES = {
    "a flag": (FLAG, SKIPPED_TEST),
    "a flag that says free": (
        spec(
            "lock_flag",
            ("taken: bool", "free: bool = true"),
            ("if taken", "if not free"),
            ("taken := true", "free := false"),
            ("taken := false", "free := true"),
        ),
        ("        if not free: return none\n", ""),
    ),
    "an enum": (
        spec(
            "lock_flag",
            ("service Registry", "enum Door: Open, Shut\nservice Registry"),
            ("taken: bool", "door: Door = Open"),
            ("if taken", "if door = Shut"),
            ("taken := true", "door := Shut"),
            ("taken := false", "door := Open"),
        ),
        ("        if door = Shut: return none\n", ""),
    ),
    "a set of keys": (KEYS, EARLY_RELEASE),
    "a map to the node that owns it": (
        spec(
            "locked_keys",
            ("busy: set Item", "owner: map Item to option Clerk"),
            ("acquire(item: Item)", "acquire(item: Item, clerk: Clerk)"),
            ("acquire(item)", "acquire(item, self)"),
            ("item in busy", "owner[item] is some"),
            ("busy += item", "owner[item] := some clerk"),
            ("        busy -= item", "        owner[item] := none"),
            (": busy -= item", ": owner[item] := none"),
        ),
        EARLY_RELEASE,
    ),
    "a row that others change in one direction": (
        spec("vouchers"),
        ("let current = await Db.voucher(code)", "let current = found"),
    ),
    "a row that is locked and read in one call": (
        spec("scheduled_messages"),
        ("        if holder[id] != some tx: return false\n", ""),
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_it_is_proved_with_the_lemmas_of_its_lock(name):
    report = derived(CASES[name][0])
    assert is_proved(report)
    assert any(lemma.startswith("derived_lock_") for lemma in report.inferred.derived)


@pytest.mark.parametrize("name", CASES)
def test_it_is_refuted_if_the_lock_is_misused(name, tmp_path):
    path = tmp_path / "p.accord"
    path.write_text(edited(*CASES[name]))
    assert accordant.verify(path, jobs=1, infer=False, cache=False).status == "refuted"
