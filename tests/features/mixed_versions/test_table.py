"""The table `UPGRADES`: conversions and migrations without the old module."""

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime import load_module, make_cluster
from accordant_runtime.versions import MigrationError, upgrade_from, upgrades

from tests.features.mixed_versions.versions import (
    ORDERS,
    ORDERS_2,
    SHAPES,
    SHAPES_2,
    build,
    changed,
)

pytestmark = pytest.mark.ci


def only_upgrade(directory: Path, old: str, new: str) -> Any:
    (upgrade,) = upgrades(load_module(build(directory, old, new)[1])).values()
    return upgrade


@pytest.mark.slow
def test_the_table_states_the_old_version_and_the_verdict(tmp_path: Path) -> None:
    old, new = map(load_module, build(tmp_path, ORDERS, ORDERS_2, "stop"))
    upgrade = upgrades(new)[old.SPEC_SHA256]
    assert (upgrade.proved, upgrade.rollback) == ("stop", False)
    assert upgrade_from(new, vars(old)["LEGACY_SHA256"]) is upgrade
    assert upgrade_from(new, new.SPEC_SHA256) is None
    assert vars(upgrade.old)["TYPES"] == vars(old)["TYPES"]
    assert f"version {old.SPEC_SHA256[:8]}: proved after a full stop" in str(new.__doc__)
    assert not upgrades(old)


@pytest.mark.slow
def test_messages_convert_by_name(tmp_path: Path) -> None:
    upgrade = only_upgrade(tmp_path, SHAPES, SHAPES_2)
    old, new = upgrade.old, upgrade.new
    before = old.Copy(old.Put(old.Entry("k", old.Level.HIGH)), old.Epoch(3))
    after = new.Copy(new.Put(new.Entry("k", new.Level.HIGH, 2)), new.Epoch(3))
    assert upgrade.up(before) == after
    assert upgrade.down(after) == before
    assert upgrade.up(old.ExpireTimer("k")) == new.ExpireTimer("k")
    assert upgrade.down(new.Copy(new.Mark(), new.Epoch(3))) is None
    assert upgrade.down(new.Copy(new.Put(new.Entry("k", new.Level.MIDDLE)), new.Epoch(3))) is None


def test_a_default_before_a_required_field(tmp_path: Path) -> None:
    new = changed(
        ORDERS,
        ("output Done(order: Order)", "output Done(tries: int = 3, order: Order)"),
        ("output Done(order)\n", "output Done(1, order)\n"),
    )
    upgrade = only_upgrade(tmp_path, ORDERS, new)
    assert upgrade.up(upgrade.old.Done("o")) == upgrade.new.Done(3, "o")


def test_a_variable_that_was_never_written_keeps_its_old_initial_value(tmp_path: Path) -> None:
    upgrade = only_upgrade(tmp_path, SHAPES, SHAPES_2)
    old, cluster = upgrade.old, make_cluster(upgrade.new)
    stored = [old.Write("log", (4,), (old.Clear(),)), old.Write("writers", ("k", "s2"), True)]
    rows = upgrade.migrate("Store", "s1", cluster, {"strict": True}, stored)
    node = upgrade.new.Store("s1", cluster, rows, strict=True)
    assert (node.count, node.sizes) == (1, (1, 1))
    assert (node.log, node.writers) == ((upgrade.new.Clear(),), {"k": {"s2"}})


@pytest.mark.slow
def test_a_rollback_reverses_a_rename(tmp_path: Path) -> None:
    upgrade = only_upgrade(tmp_path, ORDERS, ORDERS_2)
    cluster, stored = make_cluster(upgrade.new), [upgrade.old.Write("done", ("o",), True)]
    rows = upgrade.migrate("Shop", "s1", cluster, {}, stored)
    assert rows == [upgrade.new.Write("finished", ("o",), True)]
    assert upgrade.revert("Shop", "s1", cluster, {}, rows) == stored


def test_state_that_the_old_version_cannot_hold_is_refused(tmp_path: Path) -> None:
    upgrade = only_upgrade(tmp_path, SHAPES, SHAPES_2)
    stored = [upgrade.new.Write("log", (0,), (upgrade.new.Mark(),))]
    with pytest.raises(MigrationError, match="rollback"):
        upgrade.revert("Store", "s1", make_cluster(upgrade.new), {"strict": True}, stored)


@pytest.mark.slow
@pytest.mark.parametrize("command", [("check", "--ignore=RUF,UP040,UP047"), ("format", "--check")])
def test_the_module_passes_the_linter(tmp_path: Path, command: tuple[str, ...]) -> None:
    settings = Path(__file__).parents[3] / "pyproject.toml"
    module = build(tmp_path, SHAPES, SHAPES_2)[1]
    ruff = [sys.executable, "-m", "ruff", *command, "--no-cache", "--config", settings, module]
    done = subprocess.run(ruff, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
