"""Migrations with loops, on SQLite files."""

import pytest
from accordant_runtime import start

from tests.features.live_upgrades.versions import build
from tests.upgrade.migrating import BOOKS, SHOP


def modules(pair, directory):
    return build(directory, "old", pair.old), build(
        directory, "new", pair.new, "old", proved="stop"
    )


def answer(module, service, directory, request, output):
    services = {service: f"sqlite:///{directory}/service.db"}
    with start(module, role="Front", services=services, log_level="warning") as front:
        return front.call(request, output, queue=True)


@pytest.mark.regression
@pytest.mark.ci
def test_a_transfer_in_a_loop_keeps_the_total(tmp_path):
    old, new = modules(BOOKS, tmp_path)
    assert answer(old, "Books", tmp_path, old.Open(), old.Balances) == old.Balances(100, 0)
    assert answer(new, "Books", tmp_path, new.Open(), new.Balances) == new.Balances(95, 5)


@pytest.mark.regression
@pytest.mark.ci
def test_a_migration_adds_up_although_the_spec_has_a_function_called_sum(tmp_path):
    old, new = modules(SHOP, tmp_path)
    for id_, price in (1, 3), (2, 4):
        answer(old, "Orders", tmp_path, old.Buy(id_, price), old.Total)
    assert answer(new, "Orders", tmp_path, new.Buy(3, 0), new.Total).amount == 700
