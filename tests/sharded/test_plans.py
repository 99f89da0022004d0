"""A lossy command carries out exactly the plan that it has shown, or nothing."""

import json
import shlex
from contextlib import suppress
from pathlib import Path

import pytest
from accordant_runtime.sharded import Damaged, DataLoss, Store
from accordant_runtime.sharded.command.main import main

from tests.sharded.stores import NAMES, URL, copy, destroy, everything

pytestmark = pytest.mark.ci

COMMANDS = {
    "repair": lambda store, **options: store.repair(**options),
    "abandon": lambda store, **options: store.abandon("b", **options),
    "set-url": lambda store, **options: store.set_url("b", "sqlite:///b-newer", **options),
}


@pytest.fixture
def history(store):
    """Two groups, with copies from when all keys were 100, 7 and 8."""
    store.add("b")
    for age, value in {"older": 100, "newer": 7, "latest": 8}.items():
        for name in NAMES:
            store.put(name, value)
        store.close()
        for group in "ab":
            copy(f"group-{group}.db", f"{group}-{age}")


def first_accident(command):
    if command == "repair":
        copy("b-newer", "group-b.db")
    else:
        destroy("b")


def second_accident(command):
    if command == "set-url":
        copy("b-older", "b-newer")
    else:
        copy("group-a.db", "a-latest")  # with the marks that the probes have left
        copy("a-older", "group-a.db")


@pytest.mark.slow
@pytest.mark.usefixtures("history")
def test_set_url_leaves_the_loss_of_another_group_alone(store):
    copy("a-older", "group-a.db")
    destroy("b")
    shown = []
    store.set_url("b", "sqlite:///b-newer", accept_loss=True, show=shown.append)
    assert [loss.groups for loss in shown[0].losses] == [("b",), ()]
    assert [group.state for group in store.status()] == ["damaged", "damaged"]
    store.set_url("a", "sqlite:///a-latest")
    assert (store.check(), set(everything(store).values())) == ([], {7, 8})


@pytest.mark.slow
@pytest.mark.usefixtures("history")
def test_an_accepted_loss_does_not_cover_a_larger_one(store):
    copy("a-older", "group-a.db")
    destroy("b")
    store.set_url("b", "sqlite:///b-newer", accept_loss=True)
    copy("b-older", "b-newer")
    store.set_url("a", "sqlite:///a-latest")
    with pytest.raises(DataLoss, match="latest writes to the group b"):
        store.repair()


@pytest.mark.slow(but=["abandon-shown"])
@pytest.mark.usefixtures("history")
@pytest.mark.parametrize("after", ["refused", "shown"])
@pytest.mark.parametrize("command", COMMANDS)
def test_a_plan_that_has_changed_is_not_carried_out(store, command, after):
    run = COMMANDS[command]
    first_accident(command)
    with pytest.raises(DataLoss) as refusal:
        run(store)
    seen = refusal.value.plan
    options = {"plan": seen.id, "accept_loss": True}
    if after == "refused":
        second_accident(command)
    else:
        options = {"accept_loss": True, "show": lambda _: second_accident(command)}
    with pytest.raises(DataLoss, match=f"no longer {seen.id}"):
        run(store, **options)
    if command != "set-url":
        store.set_url("a", "sqlite:///a-latest")
    store.set_url("b", "sqlite:///b-latest")
    assert (store.check(), everything(store)) == ([], dict.fromkeys(NAMES, 8))


@pytest.mark.slow
@pytest.mark.usefixtures("history")
@pytest.mark.parametrize("command", COMMANDS)
def test_the_plan_of_a_refusal_is_carried_out_although_other_groups_work_on(store, command):
    first_accident(command)
    with pytest.raises(DataLoss) as refusal:
        COMMANDS[command](store)
    with Store(URL) as client:
        for name in NAMES:
            with suppress(Damaged):
                client.put(name, 9)
    shown = []
    COMMANDS[command](store, plan=refusal.value.plan, show=shown.append)
    assert (shown, store.check()) == ([refusal.value.plan], [])


def test_the_plan_of_a_restore_names_its_keys_and_ends_with_any_write(store):
    store.backup("file")
    store.put("k0", 1)
    store.put("new", 1)
    with pytest.raises(DataLoss) as refusal:
        store.restore("file")
    assert refusal.value.plan.losses[0].keys == ("k0", "new")
    store.put("k0", 2)
    with pytest.raises(DataLoss, match="no longer") as again:
        store.restore("file", plan=refusal.value.plan)
    assert store.get("k0") == 2
    store.restore("file", plan=again.value.plan)
    assert (store.get("k0"), store.get("new")) == (100, None)


@pytest.mark.slow
def test_every_command_prints_json(capsys, monkeypatch):
    def run(line, code=0):
        assert main([*shlex.split(line), "--json"]) == code
        return json.loads(capsys.readouterr().out)

    assert run("get ada", 2)["error"] == "UsageError"
    assert run("--slots 2 put ada 100") == {"stored": True}
    assert run("get ada") == {"found": True, "value": 100}
    assert run("get bob") == run("get bob --strict", 1) == {"found": False}
    assert run("compare-and-set ada 1 2", 1) == {"stored": False}
    assert run("transfer ada bob 30 --id one") == {"transferred": True}
    assert run("outcome ada one")["receipt"]["amount"] == 30
    assert sorted(run("keys")["keys"]) == ["ada", "bob"]
    assert run("add b") == {"moved": 1, "slots": 2}
    assert run("rebalance")["moved"] == 0
    assert [group["state"] for group in run("status")["groups"]] == ["ok", "ok"]
    assert "accordant_sharded_group_slots" in run("metrics")["metrics"]
    assert run("check") == {"problems": []}
    assert run("backup file") == {"keys": 2, "receipts": 1, "balances": 100}
    assert run("prune 0") == {"deleted": 1}
    assert run("delete bob") == {"deleted": True}
    plan = run("restore file", 2)["plan"]
    assert run("restore file --plan other", 2)["plan"] == plan
    assert run(f"restore file --plan {plan['id']}")["plan"] == plan
    assert run("restore --abort", 1)["called_off"] is False
    assert run("set-url b sqlite:///sharded-store/group-b.db")["plan"]["losses"] == []
    assert run("repair")["assigned"] == 0
    assert "answers" in run("abandon b", 2)["message"]
    assert run("remove b")["moved"] == 1
    Path("lines").write_text("get ada\nget\n")
    with Path("lines").open() as lines:
        monkeypatch.setattr("sys.stdin", lines)
        assert main(["--json", "batch"]) == 2
    found, refused = map(json.loads, capsys.readouterr().out.splitlines())
    assert (found["value"], refused["message"][:7]) == (70, "line 2:")
