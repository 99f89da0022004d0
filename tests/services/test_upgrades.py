"""Upgrades of specs with services and tasks."""

from pathlib import Path

import pytest
from accordant.model.system import Requested
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.upgrade import Composed, Mode, compose, migrations
from accordant.verdict import Reachable

from tests.command.running import run
from tests.compiling import compile_spec
from tests.upgrade.test_composition import is_proved
from tests.upgrade.verified import edited
from tests.upgrade.versions import composed, versions

FILES = """\
protocol Files

opaque File
request Publish

service Table:
    files: set File
    head: option File

    operation put(file: File): files += file
    operation commit(file: File): head := some file
    operation unused(): bool = true

role Writer:
    async on request Publish:
        let file = fresh File
        await Table.put(file)
        await Table.commit(file)

safety head_exists: forall f: File: Table.head = some f implies f in Table.files
invariant uploaded: forall w: Writer, f: File:
    w.Publish.file = some f and (w.Publish.awaits = Table.commit or w.Publish.answered)
        implies f in Table.files
invariant late: forall f: File: delayed(Table.commit(f)) implies f in Table.files
invariant idle: forall w: Writer: w.Publish.answered implies w.Publish.awaits != none
"""

REWRITTEN = edited(
    FILES,
    ("    head: option File\n", "    head: option File\n    log: set File\n"),
    (
        "\nrole",
        "    operation store(file: File):\n        files += file\n        log += file\n\nrole",
    ),
    ("let file", "let name"),
    ("Table.put(file)", "Table.store(name)"),
    ("Table.commit(file)", "Table.commit(name)"),
    ("Publish.file", "Publish.name"),
)

COLLECTING = (
    edited(
        REWRITTEN,
        (
            "\nrole",
            "    operation collect():\n"
            "        files := {f for f in files where f in log or head = some f}\n\nrole",
        ),
        ("\nsafety", "    every 100: await Table.collect()\n\nsafety"),
        ("        implies f in Table.files", "        implies f in Table.log"),
        ("(f)) implies f in Table.files", "(f)) implies f in Table.log"),
    )
    + "invariant logged: forall f: File: f in Table.log implies f in Table.files\n"
)


def violation(system: Composed) -> list[str]:
    found = ViolationSearch(system.model).find_violation(None, 120)
    assert isinstance(found, Reachable)
    return [step.action.handler for step in found.trace.steps]


@pytest.mark.slow
def test_a_spec_with_itself_gains_only_the_restarts_of_its_roles() -> None:
    spec = compile_spec("tests/services/specs/jobs.accord")
    system = compose([spec], spec, "rolling")
    actions = {action.name: action for action in system.model.actions}
    assert actions.keys() - {a.name for a in spec.model.actions} == {
        "Front.upgrade",
        "Worker.upgrade",
    }
    assert all(actions[action.name] == action for action in spec.model.actions)
    assert (system.model.tasks, system.model.calls) == (spec.model.tasks, spec.model.calls)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["rollback", "stop"])
def test_other_awaits_and_locals_are_proved(mode: Mode) -> None:
    system = composed(mode, FILES, REWRITTEN)
    assert (system.warnings, system.notes, system.gaps) == ((), (), ())
    assert is_proved(system)


@pytest.mark.slow
def test_tasks_are_not_migrated() -> None:
    paused = [
        edited(one, ("role Writer", "role Writer never crashes")) for one in (FILES, REWRITTEN)
    ]
    system = composed("rollback", *reversed(paused))
    assert (system.warnings, system.notes) == ((), ())
    moves = migrations(*versions(*paused)).moves
    assert moves["upgrade"]["Writer"].kept == moves["rollback"]["Writer"].kept == ()


@pytest.mark.slow
def test_an_old_call_lands_after_a_full_stop(tmp_path: Path) -> None:
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(FILES)
    new.write_text(COLLECTING)
    options = "--mode", "stop", "--jobs", "1", "--save-executions", str(tmp_path)
    result = run("verify", str(new), "--from", str(old), *options)
    assert result.code == 1, result.out
    assert (tmp_path / "new_stop_head_exists.json").exists()
    before, _, after = result.out.partition("full stop of all nodes")
    line = FILES.splitlines().index("        await Table.commit(file)") + 1
    assert f"(old): line {line}: await Table.commit(f0)" in before
    assert f"Table (old): late effect of Table.commit(f0), called by w1 in line {line}" in after
    assert after.index("Table.collect") < after.index("Table.commit(f0)")
    assert "Writer.Table" not in result.out
    assert "Writer.Publish" not in result.out


@pytest.mark.slow
def test_the_certificate_of_an_upgrade_is_confirmed(tmp_path: Path) -> None:
    old, new, proof = (tmp_path / name for name in ("old.accord", "new.accord", "proof.json"))
    old.write_text(FILES)
    new.write_text(
        REWRITTEN + "upgrade invariant both: forall w: Writer, f: File:\n"
        "    w.Publish.awaits = Table.put and w.Publish.answered and w.Publish.file = some f\n"
        "        or delayed(Table.commit(f)) implies f in Table.files\n"
    )
    upgrade = "--from", str(old), "--jobs", "1"
    result = run("verify", str(new), *upgrade, "--mode", "stop", "--certificate", str(proof))
    assert result.code == 0, result.out + result.err
    assert run("check-proof", str(proof), "--spec", str(new), *upgrade).code == 0


WAITING = """\
protocol Waiting
request Go
service S:
    operation f(): bool = true
role N{}:
    async on request Go:
        let x = await S.f()
"""


@pytest.mark.ci
@pytest.mark.parametrize("failures", ["", " never crashes", " stops"])
def test_an_upgrade_ends_tasks_and_empties_their_mailboxes(failures: str) -> None:
    old = WAITING.format(failures)
    new = edited(
        old,
        ("    async", "    durable began: bool\n    async"),
        ("let x = await S.f()", "began := true\n        let x = await S.f()\n        assert began"),
    )
    new += "invariant own: forall n: N: n.Go.awaits != none implies n.began\n"
    new += "safety empty: forall n: N: n.Go.answered implies n.Go.awaits != none\n"
    assert is_proved(composed("rollback", old, new))


def test_periodic_tasks_start_again_after_a_pause() -> None:
    old = WAITING.format(" never crashes") + "    every 10: await sleep(5)\n"
    old += "clocks drift 1 percent\n"
    system = composed("rollback", old, edited(old, ("every 10", "every 20"), ("(5)", "(6)")))
    armed = {
        action.trigger.request: [update.symbol.name for update in action.arming]
        for action in system.model.actions
        if isinstance(action.trigger, Requested) and action.name in system.upgrade_actions
    }
    assert [len(armed["Upgrade"]), len(armed["Rollback"])] == [1, 1]
    assert armed["Upgrade"] != armed["Rollback"]


@pytest.mark.slow
@pytest.mark.parametrize(("failures", "mode"), [("", "stop"), (" never crashes", "rollback")])
def test_the_code_of_both_versions_conforms(failures: str, mode: str, tmp_path: Path) -> None:
    old, new, module = (tmp_path / name for name in ("old.accord", "new.accord", "new.py"))
    role = f"role Writer{failures}:\n    every 20: await sleep(5, 10)\n"
    old.write_text(edited(FILES, ("role Writer:\n", f"{role}    durable a: bool = true\n")))
    role += "    durable b: bool\n    on upgrade: b := old(a)\n"
    new.write_text(edited(REWRITTEN, ("role Writer:\n", role)))
    assert run("build", new, "--from", old, "--unproved", "--output", tmp_path).code == 0
    result = run("simulate", module, "--from", old, "--mode", mode, "--seeds", "3", "--jobs", "1")
    assert result.code == 0, result.out
    assert "late effects" in result.out
    assert "upgrades" in result.out


@pytest.mark.ci
def test_a_call_of_each_version_has_its_own_arguments() -> None:
    old = "protocol P\nrequest Go\nservice S:\n    x: bool\n    operation f(y: bool): x := y\n"
    old += "role N:\n    async on request Go: await S.f(true)\n"
    new = edited(old, ("f(true)", "f(false)")) + "safety low: not S.x\n"
    assert not is_proved(composed("rolling", old, new + "invariant i: not delayed(S.f(true))\n"))
    assert violation(composed("rolling", old, new))[-1] == "f_of_n_runs_old"


@pytest.mark.ci
def test_a_bucket_that_the_new_version_lists_has_the_old_keys() -> None:
    old = "protocol P\ncounter K\nopaque V\nrequest Put(k: K, v: V)\nservice B: Bucket of K to V\n"
    old += "role N:\n    async on request Put(k, v): await B.put(k, v)\n"
    new = old + "    every 10:\n        let first = await B.next_key(none)\n"
    new += "safety listed: forall k: K: B.objects[k] is some implies k in B.keys\n"
    assert is_proved(composed("rolling", old, new))


@pytest.mark.ci
def test_a_chain_in_which_a_task_gains_keys() -> None:
    keyed = edited(
        REWRITTEN.partition("invariant")[0],
        ("request Publish\n", "request Publish(n: bool = false)\n"),
        ("request Publish:", "request Publish(n) by n:"),
    )
    model = composed("rolling", FILES, REWRITTEN, keyed).model
    assert [(task.keys, task.variables[0]) for task in model.tasks] == [
        (1, "Publish.awaits"),
        (0, "Publish.awaits_old"),
    ]
    requests = {request.name for request in model.requests}
    assert {site.runs for site in model.calls} <= requests
    assert len(model.calls) == 5


@pytest.mark.slow
def test_an_operation_that_comes_back_has_its_own_late_calls() -> None:
    without = edited(REWRITTEN, ("    operation put(file: File): files += file\n", ""))
    sites = composed("rolling", FILES, without, FILES).model.calls
    assert len({site.lands for site in sites if site.operation == "put"}) == 2


@pytest.mark.ci
def test_an_operation_can_gain_ghost_code() -> None:
    new = edited(FILES, (": files += file", ":\n        files += file\n        seen += file"))
    system = composed("rolling", FILES, new + "ghost seen: set File\n")
    assert system.versions[0].actions == system.versions[1].actions
