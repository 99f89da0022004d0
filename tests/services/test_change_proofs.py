"""The proofs of changes to a service, and the changes that are refused."""

import pytest
from accordant.diagnostics import SpecError
from accordant.model.term import symbols_of
from accordant.model.text import show_term
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.pipeline import verify as pipeline
from accordant.upgrade import compose, migrations
from accordant.upgrade.gates import symbol_of
from accordant.verdict import Reachable
from accordant_runtime.load import load
from accordant_runtime.versions import upgrades

from tests.command.running import run
from tests.fuzz import service_changes
from tests.services import changes
from tests.services.changes import ORDERS
from tests.upgrade.test_composition import is_proved
from tests.upgrade.verified import edited
from tests.upgrade.versions import composed, versions

COUNT = """\
protocol Count
request Add(n: int)
service S:
    total: int
    operation add(n: int):
        if n > 0: total += n
role N:
    async on request Add(n): await S.add(n)
safety never_negative: S.total >= 0
"""

LIGHT = """\
protocol Light
opaque Key
enum Colour: Red, Green
request Go(key: Key)
service S:
    colours: map Key to Colour = Red
    operation paint(key: Key): colours[key] := Green
role N:
    async on request Go(key): await S.paint(key)
"""


def violation(system):
    found = ViolationSearch(system.model).find_violation(None, 120)
    assert isinstance(found, Reachable)
    return found.name, [step.action.handler for step in found.trace.steps]


def verify(tmp_path, old, new, *options):
    (tmp_path / "old.accord").write_text(old)
    (tmp_path / "new.accord").write_text(new)
    paths = tmp_path / "new.accord", "--from", tmp_path / "old.accord"
    return run("verify", *paths, "--jobs", "1", *options)


@pytest.mark.ci
def test_each_version_runs_its_own_operation():
    """The old caller may pass anything, since its own version of the operation has the test."""
    new = edited(COUNT, ("if n > 0: total", "total"), ("Add(n):", "Add(n) when n > 0:"))
    new += "invariant late: forall n: int: delayed(S.add(n)) implies n > 0\n"
    system = composed("rolling", COUNT, new)
    assert {site.lands for site in system.model.calls} == {"S.add.lands", "S.add.lands_old"}
    assert is_proved(composed("rollback", COUNT, edited(COUNT, ("+= n", "+= 2 * n"))))


@pytest.mark.slow
def test_a_late_call_runs_the_old_code_after_a_stop():
    old = edited(COUNT, ("    operation", "    open: bool\n    operation"))
    new = edited(old, ("if n > 0: total += n", "open := true\n        total := 0"))
    name, steps = violation(
        composed("stop", old, f"{new}safety zero: S.open implies S.total = 0\n")
    )
    assert (name, steps[-1]) == ("zero", "add_lands_old")


@pytest.mark.slow
def test_an_old_node_must_not_meet_a_new_member():
    unused = edited(LIGHT, ("Red, Green", "Red, Green, Blue"))
    assert is_proved(composed("rollback", LIGHT, unused))
    used = edited(unused, (":= Green", ":= Blue"))
    name, steps = violation(composed("rolling", LIGHT, used))
    assert name.startswith("assert at line 7")
    assert steps[-1] == "paint_of_n_runs_old"
    assert is_proved(composed("stop", LIGHT, used))


@pytest.mark.parametrize(
    ("operation", "call"),
    [("use(colour: Colour): pass", "use(Red)"), ("use(): Colour = Red", "use()")],
    ids=["parameter", "result"],
)
def test_an_operation_changes_when_a_type_in_its_signature_grows(operation, call):
    """Its code is the same, and no variable has that type."""
    old = edited(
        LIGHT,
        ("colours: map Key to Colour = Red", "spare: bool"),
        ("paint(key: Key): colours[key] := Green", operation),
        ("(key): await S.paint(key)", f"(_): await S.{call}"),
    )
    grown = edited(old, ("Red, Green", "Red, Green, Blue"))
    assert migrations(*versions(old, old)).changed_services == ()
    assert migrations(*versions(old, grown)).changed_services == ("S",)


@pytest.mark.ci
@pytest.mark.slow(
    but=["*key in keys and others*", "*let one*", "clear others[[]k] where k in keys-True"]
)
@pytest.mark.parametrize(
    ("use", "meets"),
    [
        ("let known = Red in seen", False),
        ("seen -= Red", False),
        ("let count = size(seen)", True),
        ("let first = colours[key]", False),
        ("let all = {k for k in keys where others[k] = Red}", True),
        ("if key in keys: pass\n        elif others[key] = Red: keys += key", True),
        ("let guarded = key in keys and others[key] = Red", False),
        ("let guarded = key in keys or others[key] = Red", True),
        ("let guarded = others[key] if key in keys else Red", False),
        ("if key not in keys: pass\n        elif others[key] = Red: pass", False),
        ("clear others[k] where k in keys", True),
        ("if keys = {}: return\n        pick k in keys\n        let one = others[k]", False),
        ("pick k in {key} where others[k] = Red or k = key", True),
        ("let one = first k in keys where others[k] = Red by 0", True),
    ],
)
def test_what_counts_as_meeting_a_value(use, meets):
    more = "    seen: set Colour\n    keys: set Key\n    others: map Key to Colour = Red\n"
    old = edited(
        LIGHT,
        ("    operation", f"{more}    operation"),
        (" colours[key] := Green", f"\n        {use}"),
    )
    new = edited(
        old, ("Red, Green", "Red, Green, Blue"), (use, "seen += Blue\n        others[key] := Blue")
    )
    new += "invariant no_keys: forall k: Key: k not in S.keys\n"
    assert is_proved(composed("rolling", old, new)) != meets


@pytest.mark.slow
def test_a_migration_is_proved_and_ends_the_late_calls():
    new = edited(
        COUNT,
        ("    total: int\n", "    debt: int\n    on upgrade: debt := 0 - old(total)\n"),
        ("total += n", "debt -= n"),
        ("never_negative: S.total >= 0", "never_positive: S.debt <= 0"),
    )
    assert is_proved(composed("stop", COUNT, new))
    name, _ = violation(composed("stop", COUNT, edited(new, ("0 - old", "old"))))
    assert name == "never_positive"
    emptied = edited(COUNT, ("if n > 0: total += n", "pass\n    on upgrade: total := 0"))
    assert is_proved(composed("stop", COUNT, f"{emptied}safety zero: S.total = 0\n"))


@pytest.mark.ci
def test_a_later_version_does_not_skip_a_migration():
    second = edited(
        COUNT, ("    operation", "    spare: bool\n    on upgrade: total := 0 - 1\n    operation")
    )
    *old, new = versions(COUNT, second, edited(COUNT, ("+= n", "+= 2 * n")))
    assert violation(compose(old, new, "rolling", ["stop"]))[0] == "never_negative"


@pytest.mark.ci
@pytest.mark.parametrize(
    ("edit", "message", "advice"),
    [
        (("total: int", "total: int = 1"), "initial value of `total`", "total := old(total)"),
        (("total: int", "total: int\n    on rollback: pass"), "can't have `on rollback`", None),
    ],
)
def test_a_refusal_has_advice_that_works(edit, message, advice):
    new = edited(COUNT, edit)
    with pytest.raises(SpecError, match=message) as refusal:
        composed("stop", COUNT, new)
    if advice is not None:
        assert f"on upgrade: {advice}" in refusal.value.diagnostics[0].help
        repaired = edited(new, ("    operation", f"    on upgrade: {advice}\n    operation"))
        assert is_proved(composed("stop", COUNT, repaired))


def test_an_added_default_that_the_initial_value_lacks_has_advice_that_rolls():
    old = edited(
        COUNT,
        ("service S", "record Row(n: int)\nservice S"),
        ("total: int", "total: int\n    rows: map int to Row"),
    )
    new = edited(old, ("Row(n: int)", "Row(n: int, limit: int = 5)"))
    with pytest.raises(SpecError, match="write an initial value with these"):
        composed("rolling", old, new)
    assert is_proved(composed("rolling", old, edited(new, ("to Row", "to Row = Row(0, 5)"))))


@pytest.mark.ci
def test_in_a_chain_no_call_lands_before_its_version_has_begun():
    second = edited(LIGHT, ("Red, Green", "Red, Green, Blue"), (":= Green", ":= Blue"))
    system = composed("stop", LIGHT, second, edited(second, (":= Blue", ":= Red")))
    request = system.versions[1].name("request", "S.paint.lands")
    (lands,) = (a for a in system.model.actions if getattr(a.trigger, "request", "") == request)
    assert symbol_of(system.model.ghosts, system.steps[0].stopped) in symbols_of(lands.guard)


def test_the_lemmas_about_late_calls_last_from_a_rolling_upgrade_beyond_a_stop():
    first = COUNT + "invariant positive: forall n: int: delayed(S.add(n)) implies n > 0\n"
    first = edited(
        first, ("if n > 0: total", "total"), ("Add(n): await", "Add(n) when n > 0: await")
    )
    second = edited(first, ("total += n", "total += 2 * n"))
    *old, new = versions(first, second, edited(first, ("total += n", "total += 3 * n")))
    names = {lemma.property.name for lemma in compose(old, new, "stop", ["rolling"]).lemmas}
    assert {"positive_old_after_the_stop", "positive_old_old_after_the_stop"} <= names


@pytest.mark.ci
def test_a_migration_needs_a_new_version():
    new = edited(COUNT, ("    operation", "    on upgrade: total := 0\n    operation"))
    with pytest.raises(SpecError, match="would never run"):
        composed("stop", COUNT, new)
    assert is_proved(
        composed("stop", COUNT, edited(new, ("    on up", "    spare: bool\n    on up")))
    )


def test_a_bucket_cannot_change_its_types():
    with pytest.raises(SpecError, match="declare another bucket"):
        composed("stop", changes.BUCKET, edited(changes.BUCKET, ("size: int", "size: bool")))


@pytest.mark.slow
def test_a_change_is_refused_before_any_proof(tmp_path, monkeypatch):
    monkeypatch.setattr(pipeline, "report_on", lambda *_, **__: pytest.fail("a proof has begun"))
    result = verify(tmp_path, COUNT, edited(COUNT, ("total: int", "total: int = 1")))
    assert (result.code, "E333" in result.err) == (2, True)
    result = verify(tmp_path, ORDERS, changes.MIGRATION, "--mode", "rolling")
    assert (result.code, "needs a full stop" in result.err) == (2, True)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_random_changes_agree_with_the_engines_and_sqlite(seed):
    outcome = service_changes.examine(seed)
    assert not outcome.findings, "\n".join((*outcome.findings, outcome.text))
    assert outcome.counts["new calls"] + outcome.counts["old calls"] > 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "mode"), [("OTHER_FEE", "rollback"), ("UNUSED_FIELD", "rolling"), ("FIELD", "stop")]
)
def test_the_code_of_both_versions_conforms(tmp_path, name, mode):
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(ORDERS)
    new.write_text(getattr(changes, name))
    result = run("simulate", new, "--from", old, "--mode", mode, "--seeds", "3", "--jobs", "1")
    assert result.code == 0, result.out + result.err
    assert "late effects" in result.out


@pytest.mark.ci
@pytest.mark.slow(but=["old(total)-0"])
@pytest.mark.parametrize(("value", "code"), [("old(total)", 0), ("0 - old(total)", 1)])
def test_the_simulator_runs_a_migration_of_a_service(tmp_path, value, code, monkeypatch):
    monkeypatch.chdir(tmp_path)  # where the schedule of a violation is saved
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(COUNT)
    migration = f"    spare: int\n    on upgrade: total := {value}\n    operation"
    new.write_text(edited(COUNT, ("    operation", migration)))
    result = run("simulate", new, "--from", old, "--seeds", "3", "--steps", "60", "--jobs", "1")
    assert result.code == code, result.out + result.err
    assert ("never_negative" in result.out) == bool(code)


@pytest.mark.slow
def test_the_old_invariants_cover_late_calls_after_a_stop():
    old = edited(COUNT, ("if n > 0: total", "total"), ("Add(n):", "Add(n) when n > 0:"))
    old += "invariant waiting: forall a: N: a.Add.awaits != none implies a.Add.n > 0\n"
    old += "invariant late: forall n: int: delayed(S.add(n)) implies n > 0\n"
    new = edited(old, ("+= n", "+= 2 * n"))
    assert is_proved(composed("stop", old, new))
    assert is_proved(composed("stop", old, new, edited(old, ("+= n", "+= 3 * n"))))


@pytest.mark.slow
def test_a_refuted_upgrade_of_a_service_has_advice_that_works(tmp_path):
    bug = edited(COUNT, ("if n > 0: total", "total"))
    result = verify(tmp_path, bug, COUNT)
    assert (result.code, "--unproved" in result.out) == (1, True)
    assert "If the data of S violates a claim" in result.out
    assert "remove it from the new spec" in result.out
    (tmp_path / "new.accord").write_text(COUNT.partition("safety")[0])
    specs = tmp_path / "new.accord", "--from", tmp_path / "old.accord"
    assert run("build", *specs, "--output", tmp_path, "--jobs", "1").code == 0
    (upgrade,) = upgrades(load(tmp_path / "new.py")).values()
    assert upgrade.proved == "rolling"


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("command", [("verify",), ("build", "--unproved")], ids=lambda c: c[0])
def test_a_migration_of_a_role_needs_a_new_version(tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    text = "protocol P\nrequest Add\nrole N:\n    durable x: int\n    on request Add: x += 1\n"
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(text)
    new.write_text(f"{text}    on upgrade: x := 0\n")
    result = run(*command, new, "--from", old)
    assert (result.code, "would never run" in result.err) == (2, True)
    assert "`durable spare: bool` in N" in result.err
    new.write_text(f"{new.read_text()}    durable spare: bool\n")
    assert run("build", new, "--from", old, "--unproved").code == 0
    module = load(tmp_path / "generated/new.py")
    assert module.SPEC_SHA256 not in module.UPGRADES


@pytest.mark.ci
def test_an_error_in_a_loop_of_a_migration_comes_before_any_proof(tmp_path, monkeypatch):
    monkeypatch.setattr(pipeline, "report_on", lambda *_, **__: pytest.fail("a proof has begun"))
    migration = (
        "    total: int\n    cents_of: map Id to int\n    on upgrade:\n        for id in orders:\n"
        "            if orders[id] is some o: cents_of[id] := o.cents\n"
    )
    new = edited(ORDERS, ("    total: int\n", migration))
    result = verify(tmp_path, ORDERS, new)
    assert (result.code, "`if m[k] is some: x[k] := m[k].f`" in result.err) == (2, True)
    composed(
        "stop",
        ORDERS,
        edited(new, ("some o: cents_of[id] := o", "some: cents_of[id] := orders[id]")),
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "verdict"),
    [
        ("OTHER_FEE", "safe to roll"),
        ("UNUSED_MEMBER", "safe to roll"),
        ("UNUSED_FIELD", "safe to roll"),
        ("MEMBER", "safe after a full stop"),
        ("CASE", "safe after a full stop"),
        ("FIELD", "safe after a full stop"),
        ("MIGRATION", "safe after a full stop"),
    ],
)
def test_the_verdicts_pass_the_independent_checks(tmp_path, name, verdict):
    result = verify(tmp_path, ORDERS, getattr(changes, name), "--recheck")
    assert result.code == 0, result.out + result.err
    assert f"{verdict}: Orders" in result.out
    meets = "an old node meets a stored value that its version lacks" in result.out
    assert meets == (name in ("MEMBER", "CASE", "FIELD"))


@pytest.mark.slow
def test_the_lemma_on_old_rows_reads_each_row_once():
    system = composed("rolling", ORDERS, changes.UNUSED_FIELD)
    (lemma,) = (one for one in system.lemmas if one.name.startswith("Shop_orders_"))
    formula = system.extended([lemma]).model.properties[-1].formula
    assert show_term(formula).count("Shop.orders(") == 1


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("update", "is_kept"),
    [("row.done := true", True), ("row := Row(true, 0)", False)],
    ids=["field", "whole"],
)
def test_a_late_update_of_a_field_keeps_the_added_ones(update, is_kept):
    old = (
        "protocol P\nrecord Row(done: bool, size: int)\nrequest Go\nservice S:\n    row: Row\n"
        f"    operation f(): {update}\n"
        "role N:\n    async on request Go: await S.f()\n"
    )
    new = edited(
        old,
        ("size: int)", "size: int, fee: int = 0)"),
        ("    row: Row\n", "    row: Row\n    paid: bool\n"),
        (update, "\n        row.fee := 5\n        paid := true"),
    )
    system = composed("stop", old, f"{new}safety charged: S.paid implies S.row.fee = 5\n")
    assert is_proved(system) == is_kept
