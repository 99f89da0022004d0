"""A role without declared states, or a service, can have a variable called `state`."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import accordant
import pytest
from accordant.describe.counterexamples.scenario import scenario_text
from accordant.emit import emit
from accordant.interpreter import Machine, search
from accordant.pipeline.checks.interpreted import spec_of
from accordant.pipeline.files.modules import module_of
from accordant.pipeline.upgrades.plan import Plan
from accordant.pipeline.upgrades.records import recorded
from accordant.upgrade import compose
from accordant_runtime import start
from accordant_runtime.cluster.variables import brief, variables
from accordant_runtime.codec import Codec
from accordant_runtime.host.monitoring.statistics import Variables
from accordant_runtime.load import load

from tests.command.running import run
from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.manual import with_free_ports

SHOP = """\
protocol Shop
enum Stage: Open, Paid
request Pay
request Look
output Seen(paid: bool)
role Till single:
    durable state: Stage = Open
    on request Pay when state is Open: state := Paid
    on request Look: output Seen(state is Paid)
safety final: output Seen(true) implies Till.state = Paid
scenario paid:
    Till: request Pay
    expect Till.state = Paid
"""

DECLARED = """\
protocol Shop
request Pay
request Look
output Seen(paid: bool)
role Till single:
    durable state
    state Open (initial):
        on request Pay: become Paid
    state Paid
    on request Look: output Seen(self is Paid)
safety final: output Seen(true) implies Till is Paid
"""

SERVICE = """\
protocol Store
enum Stage: Open, Paid
opaque Order
request Pay(order: Order)
output Paying(order: Order, first: bool)
service Db:
    state: map Order to Stage = Open
    operation pay(order: Order): bool:
        let first = state[order] = Open
        state[order] := Paid
        return first
role Front:
    const state: int
    async on request Pay(order) by order when state > 0:
        output Paying(order, await Db.pay(order))
safety kept: forall o: Order: output Paying(o, _) implies Db.state[o] = Paid
"""


def migrating(text: str, upgrade: str = "", rollback: str = "") -> str:
    blocks = {"upgrade": upgrade, "rollback": rollback}
    lines = "".join(f"    on {way}:\n        {body}\n" for way, body in blocks.items() if body)
    return text.replace("    on request Look", f"{lines}    on request Look")


CLUSTER = """\
protocol = "Shop"
[nodes.t]
role = "Till"
address = "127.0.0.1:7001"
"""

TO_VARIABLE = "if old(self is Paid): state := Paid"
TO_DECLARED = "if old(state = Paid): become Paid"
NUMBER = (
    SHOP.partition("scenario")[0]
    .replace("enum Stage: Open, Paid\n", "")
    .replace("Stage = Open", "int")
    .replace("is Open", "= 0")
    .replace("is Paid", "= 1")
    .replace("Paid", "1")
)
UPGRADES = {
    "same": (SHOP, SHOP.replace("    on request Pay", "    spare: bool\n    on request Pay")),
    "retyped": (
        SHOP,
        migrating(NUMBER, "if old(state = Paid): state := 1", "if old(state) = 1: state := Paid"),
    ),
    "to variable": (DECLARED, migrating(SHOP, TO_VARIABLE, TO_DECLARED)),
    "to declared": (SHOP, migrating(DECLARED, TO_DECLARED, TO_VARIABLE)),
}


def saved(folder: Path, text: str, name: str = "shop") -> Path:
    (folder / f"{name}.accord").write_text(text)
    return folder / f"{name}.accord"


@pytest.mark.slow
@pytest.mark.parametrize("text", [SHOP, SERVICE], ids=["role", "service"])
def test_it_is_proved_built_and_simulated(tmp_path: Path, text: str) -> None:
    path = saved(tmp_path, text)
    built = accordant.build(path, output=tmp_path, jobs=1, cache=False)
    assert {check.status for check in built.checks} == {"validated"}
    assert built.data["check"]["interpreter"]["decided"]
    result = accordant.simulate(path, seeds=3, steps=60, jobs=1)
    assert result.ok, result.text


def test_a_counterexample_shows_it_as_a_variable(tmp_path: Path) -> None:
    text = SHOP.replace("durable ", "")
    result = accordant.verify(saved(tmp_path, text), jobs=1, cache=False, quick=True)
    assert result.claim("final").status == "refuted"
    assert ".state = Paid" in result.text
    machine = Machine(spec_of(compile_text(text)))
    assert search(machine, None, assertions=True, work=20_000, seed=0).violation is not None


@pytest.mark.parametrize(
    ("text", "expected"),
    [(SHOP, "Till.state = Paid"), (DECLARED, "Till is Paid")],
    ids=["variable", "declared"],
)
def test_a_recorded_scenario_compiles(text: str, expected: str) -> None:
    text = text.partition("scenario")[0]
    model = compile_text(f"{text}scenario paid:\n    Till: request Pay\n    expect true\n").model
    (found,) = decide_claims(model).scenarios
    written = scenario_text(model, found.verdict.trace, "again", None)
    assert expected in written
    compile_text(text + written)


@pytest.mark.parametrize(
    ("text", "is_declared"), [(SHOP, False), (DECLARED, True)], ids=["variable", "declared"]
)
def test_only_a_declared_state_is_monitored_as_one(text: str, is_declared: bool) -> None:
    module = module_of(compile_text(text).protocol)
    code = module.Till("t", module.Cluster("t"), ())
    metrics = Variables(SimpleNamespace(role="Till", code=code)).collect()
    assert ("accordant_state" in {metric.name for metric in metrics}) == is_declared
    assert hasattr(code, "state") == is_declared
    assert ("state" in brief(code, Codec(module))) != is_declared
    assert "state" in variables(Codec(module), code)


def loaded(folder: Path, name: str, text: str) -> Any:
    (folder / f"{name}.py").write_text(text)
    return load(folder / f"{name}.py")


@pytest.mark.ci
@pytest.mark.slow(but=["same", "to declared"])
@pytest.mark.parametrize("name", UPGRADES)
def test_a_node_keeps_it_in_a_restart_and_an_upgrade(tmp_path: Path, name: str) -> None:
    old, new = map(compile_text, UPGRADES[name])
    entries = recorded(Plan((old,), new, "stop"), "stop")
    before = loaded(tmp_path, "before", emit(old.protocol, spec_path="a.accord", proved=True))
    after = loaded(
        tmp_path, "after", emit(new.protocol, spec_path="b.accord", proved=True, upgrades=entries)
    )
    cluster = tmp_path / "cluster.toml"
    cluster.write_text(with_free_ports(CLUSTER))
    with start(before, "t", cluster, tmp_path / "data") as till:
        till.request(before.Pay())
        assert till.call(before.Look(), before.Seen).paid
    for module in (before, after):
        with start(module, "t", cluster, tmp_path / "data") as till:
            assert till.call(module.Look(), module.Seen).paid


@pytest.mark.ci
def test_a_service_keeps_it_in_sqlite(tmp_path: Path) -> None:
    module = module_of(compile_text(SERVICE).protocol)
    services = {"Db": f"sqlite:///{tmp_path}/db.sqlite"}
    for first in (True, False):
        with start(module, role="Front", services=services, constants={"state": 1}) as front:
            assert front.call(module.Pay("o"), module.Paying).first == first


@pytest.mark.slow
@pytest.mark.parametrize("name", UPGRADES)
def test_an_upgrade_is_proved_and_simulated(tmp_path: Path, name: str) -> None:
    old, new = saved(tmp_path, UPGRADES[name][0], "old"), saved(tmp_path, UPGRADES[name][1])
    result = accordant.verify(new, previous=old, mode="rollback", check=True, jobs=1, cache=False)
    assert result.status == "safe to roll", result.text
    simulated = accordant.simulate(new, previous=old, mode="rollback", seeds=3, steps=60, jobs=1)
    assert simulated.ok, simulated.text


@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new"),
    [(DECLARED, migrating(SHOP, "state := Open")), (SHOP, migrating(DECLARED, "become Open"))],
    ids=["to variable", "to declared"],
)
def test_a_wrong_migration_is_refuted(tmp_path: Path, old: str, new: str) -> None:
    paths = saved(tmp_path, new), saved(tmp_path, old, "old")
    with pytest.raises(accordant.SpecError) as raised:
        accordant.build(paths[0], previous=paths[1], output=tmp_path, jobs=1, cache=False)
    (error,) = raised.value.diagnostics
    assert "is not proved" in error.message
    assert "request Pay" in (error.details or "")


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [(DECLARED, SHOP, "`state` is now a variable"), (SHOP, DECLARED, "no longer a variable")],
    ids=["to variable", "to declared"],
)
def test_a_declared_state_and_a_variable_need_a_migration(old: str, new: str, words: str) -> None:
    with pytest.raises(accordant.SpecError, match=words):
        compose([compile_text(old)], compile_text(new), "stop")


def test_it_is_exported_to_tla(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert run("export", str(saved(tmp_path, SHOP)), "--tla").code == 0
    assert "state" in (tmp_path / "Shop.tla").read_text()


def test_it_is_formatted_as_a_variable(tmp_path: Path) -> None:
    assert run("fmt", "--dry-run", str(saved(tmp_path, SHOP))).code == 0


@pytest.mark.ci
def test_it_changes_its_meaning_twice_in_a_chain_of_versions(tmp_path: Path) -> None:
    previous = saved(tmp_path, SHOP, "first"), saved(tmp_path, UPGRADES["to declared"][1], "second")
    last = saved(tmp_path, UPGRADES["to variable"][1])
    result = accordant.verify(last, previous=previous, mode="rolling", jobs=1, cache=False)
    assert result.status == "safe to roll", result.text
