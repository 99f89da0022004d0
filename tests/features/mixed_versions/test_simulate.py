"""`simulate --from`: the code of both versions and the conversions, against the composed model."""

from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant.conformance import Monitor, Violation
from accordant.errors import UsageError
from accordant.frontend import compile_file
from accordant.pipeline.upgrades.mixed_versions import Mixed, for_simulation, upgrade_of
from accordant_runtime import Run, load_module, make_cluster, simulate
from accordant_runtime.step import Request

from tests.features.mixed_versions import versions
from tests.features.mixed_versions.versions import ORDERS, ORDERS_2, build, changed, on_fifo, write

pytestmark = pytest.mark.ci


def mixed_of(old: Path, new: Path, mode: Any, module: Path | None = None) -> Mixed:
    built = None if module is None else load_module(module)
    return for_simulation(upgrade_of(compile_file(new), [old], mode), built, None)


def runs(mixed: Mixed, seeds: int) -> tuple[list[Run], list[Violation]]:
    monitor, found, violations = Monitor(mixed.composed.model), [], []
    for seed in range(seeds):
        cluster = make_cluster(mixed.module)
        found.append(simulate(mixed.module, cluster, seed, steps=100, observer=monitor))
        violations += monitor.violations
    return found, violations


PAUSING = tuple(
    changed(text, ("Warehouse single:", "Warehouse single never crashes:"))
    for text in (ORDERS, ORDERS_2)
)


@pytest.mark.slow(but=["pausing", "stop"])
@pytest.mark.parametrize(
    ("old", "new", "mode"),
    [
        pytest.param(ORDERS, ORDERS_2, "rollback", id="orders"),
        pytest.param(ORDERS, ORDERS_2, "stop", id="stop"),
        pytest.param(on_fifo(ORDERS), on_fifo(ORDERS_2), "rollback", id="fifo"),
        pytest.param(on_fifo(ORDERS), on_fifo(ORDERS_2), "stop", id="fifo-stop"),
        pytest.param(*PAUSING, "rolling", id="pausing"),
        pytest.param(versions.ELECTION, versions.ELECTION_2, "rolling", id="election"),
        pytest.param(versions.SHAPES, versions.SHAPES_2, "rolling", id="shapes"),
    ],
)
def test_every_step_conforms(tmp_path: Path, old: str, new: str, mode: str) -> None:
    found, violations = runs(mixed_of(*write(tmp_path, old, new), mode), 6)
    assert violations == []
    assert all(run.failed is None for run in found)
    assert sum(run.faults["upgrades"] for run in found) >= 10
    assert any(run.faults["rollbacks"] for run in found) == (mode == "rollback")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("right", "wrong", "where"),
    [
        ('"Ship": {"urgent": True}', '"Ship": {"urgent": False}', "Warehouse.deliver"),
        ('"kept": ["handled"]', '"kept": []', "Warehouse.request"),
    ],
)
def test_a_wrong_conversion_is_a_mismatch(
    tmp_path: Path, right: str, wrong: str, where: str
) -> None:
    module = build(tmp_path, ORDERS, ORDERS_2)[1]
    module.write_text(changed(module.read_text(), (right, wrong)))
    mixed = mixed_of(tmp_path / "old.accord", tmp_path / "new.accord", "rolling", module)
    assert {(v.kind, v.name) for v in runs(mixed, 12)[1]} == {("mismatch", where)}


@pytest.mark.slow
def test_a_forgotten_migration_shrinks_and_replays(tmp_path: Path) -> None:
    old, new = write(tmp_path, versions.ELECTION, versions.FORGETFUL)
    saved, nodes = tmp_path / "violation.json", {"Voter": 1, "Candidate": 2}
    result = accordant.simulate(new, previous=old, nodes=nodes, seeds=8, save=saved, jobs=1)
    assert result.violation is not None
    assert result.violation.name == "one_leader"
    assert f"simulate {new} --from {old} --mode rolling --replay {saved}" in str(result)
    assert result.schedule is not None
    requests = [type(s.request).__name__ for s in result.schedule.steps if isinstance(s, Request)]
    assert (len(result.schedule.steps), sorted(requests)) == (7, ["Stand", "Stand", "Upgrade"])
    again = accordant.simulate(new, previous=old, replay=saved)
    assert again.violation is not None
    assert (again.violation.name, again.violation.step) == ("one_leader", 7)


@pytest.mark.slow
def test_a_counterexample_of_verify_replays(tmp_path: Path) -> None:
    old, new = write(tmp_path, versions.ELECTION, versions.FORGETFUL)
    saved = tmp_path / "executions"
    assert not accordant.verify(new, previous=old, mode="rolling", save_executions=saved, jobs=1)
    (schedule,) = saved.iterdir()
    result = accordant.simulate(new, previous=old, replay=schedule)
    assert result.violation is not None
    assert (result.violation.kind, result.violation.name) == ("property", "one_leader")
    assert "Upgrade" in result.html()


def test_the_mode_is_what_the_module_says_was_proved(tmp_path: Path) -> None:
    old, new = build(tmp_path, ORDERS, ORDERS_2, "stop")
    result = accordant.simulate(new, previous=old, seeds=2, steps=50, jobs=1)
    assert result.status == "no violation", str(result)
    assert "after a full stop" in str(result)


@pytest.mark.slow
def test_a_chain_of_versions(tmp_path: Path) -> None:
    first, second = write(tmp_path, ORDERS, ORDERS_2)
    third = tmp_path / "third.accord"
    lines = [line for line in ORDERS_2.splitlines(True) if "old(" not in line]
    third.write_text(changed("".join(lines), (" and order not in finished", "")))
    plan = upgrade_of(compile_file(third), [first, second], "rolling")
    found, violations = runs(for_simulation(plan, None, None), 4)
    assert violations == []
    assert max(run.faults["upgrades"] for run in found) > 4


@pytest.mark.slow
def test_a_mode_needs_an_earlier_version(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="--from"):
        accordant.simulate(build(tmp_path, ORDERS, ORDERS_2)[1], mode="stop")
