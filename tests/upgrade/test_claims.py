"""Upgrades between versions that are each correct, and what their claims say across them."""

import re
from pathlib import Path

import accordant
import pytest
from accordant import SpecError

from tests.command.running import run
from tests.upgrade.test_verify import _here, check, modes, written  # noqa: F401  # a fixture
from tests.upgrade.verified import edited

ci = pytest.mark.ci
SPARE = "durable spare: bool"
SPECS = Path(__file__).parent / "specs"


def pair(name: str) -> tuple[str, str]:
    old, new = (SPECS / f"{name}{suffix}.accord" for suffix in ("_old", ""))
    return old.read_text("utf-8"), new.read_text("utf-8")


def migrating(text: str, *lines: str) -> str:
    """Add lines to the role that precedes the first property, and make it a new version."""
    if "spare" not in text:
        lines = (*lines, SPARE)
    start = re.search(r"(?m)^(safety|invariant) ", text).start()
    return text[:start] + "".join(f"    {line}\n" for line in lines) + text[start:]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "claim"),
    [
        ("stop_new_field", "never_lost"),
        ("stop_old_output", "agree"),
        ("upgrade_resets_counter", "s"),
        ("upgrade_loses_register", "atomic"),
    ],
)
def test_a_full_stop_is_refuted_also_when_the_proofs_are_cached(name: str, claim: str) -> None:
    for seed in (0, 1):  # another seed finds the obligations in the cache, but not the report
        result = check(*pair(name), mode="stop", seed=seed)
        assert (result.status, result.exit_code) == ("refuted", 1)
        assert result.data["upgrade"]["stop"]["execution"]["violates"] == claim


COUNTER = pair("upgrade_resets_counter")[0]
RENAMED = edited(COUNTER, (" x", " y"), (".x", ".y"))
FLAGS = """protocol P
opaque K
request Add(k: K)
role N:
    durable seen: map K to bool
    on request Add(k): seen[k] := true
safety s: forall n: N, k: K: old(n.seen[k]) implies n.seen[k]
"""
STATES = """protocol P
request Go
role N:
    durable state
    state A (initial):
        on request Go: become B
    state B
definition done(n: N): n is B
safety s: forall n: N: old(done(n)) implies done(n)
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("mode", ["stop", "rolling"])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param(COUNTER, migrating(COUNTER, "on upgrade: x := old(x) - 1"), id="less"),
        pytest.param(FLAGS, migrating(FLAGS, "on upgrade: clear seen[k] where true"), id="map"),
        pytest.param(
            STATES,
            edited(STATES, ("B\ndef", f"B\n    {SPARE}\n    on upgrade: become A\ndef")),
            id="state",
        ),
        pytest.param(
            edited(COUNTER, ("durable x", "x"), ("safety s", "# s")), COUNTER, id="was volatile"
        ),
    ],
)
def test_a_step_property_sees_the_upgrade(old: str, new: str, mode: str) -> None:
    result = check(old, new, mode=mode)
    assert (result.status, result.claim(mode).status) == ("refuted", "refuted")
    assert result.data["upgrade"][mode]["execution"]["violates"] == "s"


@pytest.mark.ci
def test_the_counterexample_shows_the_overwritten_value() -> None:
    result = check(*pair("upgrade_resets_counter"), mode="rolling")
    assert result.counterexample is not None
    assert [*result.counterexample.steps[-1]["changed"]["variables"].values()] == ["0"]


@pytest.mark.ci
@pytest.mark.slow(but=["more-stop"])
@pytest.mark.parametrize("mode", ["stop", "rollback"])
@pytest.mark.parametrize(
    "new",
    [
        edited(COUNTER, ("+= 2", "+= 1")),
        migrating(COUNTER, "on upgrade: x := old(x) + 1"),
        migrating(RENAMED, "on upgrade: y := old(x)", "on rollback: x := old(y)"),
    ],
    ids=["code", "more", "renamed"],
)
def test_a_counter_that_is_kept_is_proved(new: str, mode: str) -> None:
    assert check(COUNTER, new, mode=mode).claim(mode).status == "proved"


@pytest.mark.regression
@pytest.mark.ci
def test_a_step_property_sees_the_rollback() -> None:
    new = migrating(COUNTER, "on upgrade: x := old(x) + 1", "on rollback: x := old(x) - 1")
    assert modes(check(COUNTER, new)) == ["proved", "proved", "refuted"]


@pytest.mark.regression(only=["stop"])
@pytest.mark.ci
@pytest.mark.slow(but=["stop"])
@pytest.mark.parametrize("mode", ["stop", "rolling"])
def test_a_step_property_sees_the_earlier_upgrades_of_a_chain(mode: str) -> None:
    reset = migrating(COUNTER, "on upgrade: x := 0")
    assert check(COUNTER, reset, COUNTER, mode=mode).status == "refuted"


ONCE = """protocol P
opaque V
request Decide(v: V)
output Decided(v: V)
ghost all: set V
role N single:
    durable done: bool
    on request Decide(v) when not done:
        done := true
        all += v
        output Decided(v)
safety s: forall v, w: V: CLAIM implies v = w
"""
BY_OUTPUT = edited(ONCE, ("CLAIM", "output Decided(v) and output Decided(w)"))
BY_GHOST = edited(ONCE, ("CLAIM", "v in all and w in all"))


@pytest.mark.regression(only=["*-rolling", "variable-stop"])
@pytest.mark.ci
@pytest.mark.slow(but=["*-rolling", "variable-stop"])
@pytest.mark.parametrize("mode", [pytest.param("stop", marks=ci), "rolling"])
@pytest.mark.parametrize(
    ("old", "new", "lost"),
    [
        pytest.param(COUNTER, RENAMED, "x", id="variable"),
        pytest.param(
            edited(BY_OUTPUT, ("ghost all: set V\n", ""), ("        all += v\n", "")),
            edited(BY_GHOST, ("done", "over")),
            "Decided",
            id="reworded",
        ),
        pytest.param(
            BY_OUTPUT,
            edited(BY_OUTPUT, ("Decided", "Chosen"), ("done", "over")),
            "Decided",
            id="output",
        ),
        pytest.param(
            BY_GHOST, edited(BY_GHOST, (" all", " each"), ("done", "over")), "all", id="ghost"
        ),
    ],
)
def test_a_claim_that_starts_afresh_is_unknown(old: str, new: str, lost: str, mode: str) -> None:
    result = check(old, new, mode=mode)
    assert (result.status, result.exit_code) == ("unknown", 3)
    assert f"in place of `{lost}`" in result.data["upgrade"][mode]["reason"]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("mode", [pytest.param("stop", marks=ci), "rolling"])
@pytest.mark.parametrize(
    ("migration", "passes"),
    [
        ("y := old(x)", True),
        ("z := old(x)", False),
        ("assert old(x) = old(x)", False),
        ("y := old(x) - 1", False),
        ("y := 0 * old(x)", False),
        ("\n        y := old(x)\n        y := 0", False),
    ],
)
def test_only_a_copy_continues_a_step_property(migration: str, passes: bool, mode: str) -> None:
    result = check(
        COUNTER, migrating(RENAMED, "durable z: int", f"on upgrade: {migration}"), mode=mode
    )
    assert result.exit_code == (0 if passes else 3)


def test_a_claim_that_moves_to_another_variable_gets_a_note() -> None:
    old, new = migrating(COUNTER, "durable y: int"), migrating(RENAMED, "durable x: int")
    assert "only the old version's `s` reads `x`" in check(old, new, mode="rolling").text


@pytest.mark.regression
@pytest.mark.ci
def test_a_ghost_that_the_stop_overwrites_is_unknown() -> None:
    new = migrating(BY_GHOST, "on upgrade: done := false") + "on upgrade: all := {}\n"
    result = check(BY_GHOST, new, mode="stop")
    assert (result.status, "reads `all`, which starts again" in result.text) == ("unknown", True)


AGREE = """protocol P
opaque V
request Decide(v: V)
message Learn(v: V)
role A single:
    durable chosen: option V
    on request Decide(v) when chosen is none:
        chosen := some v
        broadcast Learn(v) to B
role B:
    durable known: option V
    on Learn(v): known := some v
safety s: forall b: B, v: V: b.known = some v implies A.chosen = some v
invariant i: forall v: V: sent Learn(v) implies A.chosen = some v
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_claim_of_both_versions_reads_what_old_nodes_store() -> None:
    new = edited(AGREE, ("role B", "    on upgrade: chosen := none\nrole B"))
    new = migrating(new, "on upgrade: known := none")
    new = edited(new, ("Learn", "Tell"))
    assert modes(check(AGREE, new))[:2] == ["proved", "refuted"]


@pytest.mark.regression
@pytest.mark.ci
def test_a_history_remembers_the_volatile_state_from_before_a_stop() -> None:
    old = """protocol P
opaque V
request Go(v: V)
role N single:
    durable used: bool
    held: option V
    on request Go(v) when not used:
        used := true
        held := some v
history had(v: V): N.held = some v
safety s: forall v, w: V: had(v) and had(w) implies v = w
invariant i: forall v: V: had(v) implies N.used
"""
    assert check(old, old, mode="stop").status == "safe after a full stop"
    assert check(old, edited(old, ("used", "spent")), mode="stop").status == "refuted"


@pytest.mark.ci
def test_a_claim_that_the_new_version_drops_is_named() -> None:
    new = edited(COUNTER, ("safety s: forall n: N: old(n.x) <=", "safety t: forall n: N: 0 <="))
    (note,) = check(COUNTER, new, mode="rolling").data["upgrade"]["notes"]
    assert note.startswith("only the old version claims `s`")


REGISTER, MOVED = pair("upgrade_loses_register")


def marked(text: str, variable: str) -> str:
    head, role, rest = text.partition("role N")
    rest = edited(
        rest,
        ("        output Written", "        linearize\n        output Written"),
        ("Read: output", "Read:\n        linearize\n        output"),
    )
    return f"{head}{role}{rest}invariant same: N.{variable} = R.value\n"


@pytest.mark.regression
@pytest.mark.ci
def test_a_register_is_model_checked_across_the_upgrade_and_the_rollback() -> None:
    result = check(REGISTER, migrating(MOVED, "on upgrade: val2 := old(value)"))
    assert modes(result) == ["proved", "proved", "refuted"]
    assert "atomic is only model checked" in result.data["upgrade"]["rolling"]["reason"]


@pytest.mark.regression(only=["rolling"])
@pytest.mark.slow(only=["stop"])
@pytest.mark.ci
@pytest.mark.parametrize("mode", ["stop", "rolling"])
def test_linearization_points_are_proved_across_the_upgrade(mode: str) -> None:
    old, new = marked(REGISTER, "value"), marked(MOVED, "val2")
    result = check(old, migrating(new, "on upgrade: val2 := old(value)"), mode=mode)
    assert result.ok
    assert result.data["upgrade"][mode]["reason"].endswith("linearization points")
    assert check(old, new, mode=mode).status == "refuted"


@pytest.mark.regression(only=[""])
@pytest.mark.slow(but=[""])
@pytest.mark.parametrize("by", [pytest.param("", marks=ci), " by stop"])
def test_verify_checks_the_upgrade_that_the_spec_names(by: str) -> None:
    line = f'request Inc\nupgrades from "v1.accord"{by}\n'
    new = edited(COUNTER, ("request Inc\n", line))
    written(COUNTER, new)
    for _ in ("computed", "cached"):
        result = accordant.verify("v2.accord", jobs=1)
        assert (result.status, result.claim("s").status) == ("proved", "proved")
        assert result.data["upgrade"]["status"].startswith("safe")
        assert result.text.splitlines()[-1].startswith("proved: P, from v1.accord; safe")
    written(edited(COUNTER, ("durable x", "x"), ("safety s", "# s")))
    ran = run("verify", "v2.accord", "--jobs", "1")
    assert (ran.code, "upgrade to new" in ran.out) == (1, True)
    with pytest.raises(SpecError, match="is not proved"):
        accordant.build("v2.accord", jobs=1)
    assert accordant.verify("v2.accord", only="s", jobs=1).ok
    Path("v1.accord").unlink()
    assert run("verify", "v2.accord").code == 2
