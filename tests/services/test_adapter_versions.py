"""A version that no proof covers is refused behind an adapter too, or the node warns."""

import sqlite3
from contextlib import closing

import pytest
from accordant_runtime import AccordantError, HostOptions, ServiceError, start
from accordant_runtime.host.calls import adapter_versions
from accordant_runtime.services.sql.transaction import Failure

from tests.command.running import run
from tests.embedding.tallies import logged
from tests.features.live_upgrades.versions import build
from tests.servers.postgresql import shared

PAY = """protocol Pay
opaque Order
enum Prefix: Cart, Invoice
request Buy(order: Order)
request Note(order: Order)
service Payments:
    used: map Order to set Prefix
    operation charge(prefix: Prefix, order: Order): used[order] += prefix
service Notes:
    orders: set Order
    operation add(order: Order): orders += order
role Shop:
    async on request Buy(order) by order:
        await Payments.charge(Cart, order)
role Clerk:
    async on request Note(order) by order:
        await Notes.add(order)
"""
OTHER_KEY = PAY.replace("charge(Cart", "charge(Invoice")
WARNING = "versions are not checked"


class Payments:
    def __init__(self, node=None):
        pass

    def charge(self, prefix, order):
        pass


@pytest.fixture
def old(tmp_path):
    return build(tmp_path, "old", PAY)


@pytest.fixture
def unrelated(tmp_path):
    return build(tmp_path, "unrelated", OTHER_KEY)


def started(module, services=(), **options):
    places = {"Payments": Payments(), **dict(services)}
    with start(module, role="Shop", services=places, options=HostOptions(**options)):
        pass


def test_a_node_without_any_database_warns(old, capsys):
    started(old)
    assert [entry["service"] for entry in logged(capsys, WARNING)] == ["Payments"]


@pytest.mark.ci
@pytest.mark.parametrize("option", ["versions", "submissions"])
def test_a_shared_database_refuses_an_unrelated_version(option, old, unrelated, tmp_path, capsys):
    database = {option: f"sqlite:///{tmp_path}/shared.db"}
    started(old, **database)
    with pytest.raises(ServiceError, match=r"belongs to version.*pay__payments___versions"):
        started(unrelated, **database)
    started(old, **database)
    assert logged(capsys, WARNING) == []


@pytest.mark.ci
def test_postgresql_admits_what_the_proof_of_an_upgrade_allows(old, tmp_path):
    url = shared().database()
    started(old, versions=url)
    rolling = build(tmp_path, "rolling", OTHER_KEY, "old")
    started(rolling, versions=url)
    started(old, versions=url)
    unproved = build(
        tmp_path, "unproved", PAY.replace("+= prefix", "+= Cart"), "rolling", proved=None
    )
    with pytest.raises(ServiceError, match="--unproved-upgrade"):
        started(unproved, versions=url)
    started(unproved, versions=url, unproved_upgrade=True)
    with pytest.raises(ServiceError, match="no proof lets run beside it"):
        started(rolling, versions=url)


@pytest.mark.ci
def test_a_service_that_the_role_does_not_call_has_the_record(old, unrelated, tmp_path, capsys):
    notes = {"Notes": f"sqlite:///{tmp_path}/notes.db"}
    with start(old, role="Clerk", services=notes):
        started(old, notes)
    assert logged(capsys, WARNING) == []
    with pytest.raises(ServiceError, match="belongs to version"):
        started(unrelated, notes)


@pytest.mark.ci
def test_a_service_that_the_role_does_not_call_is_not_created(old, tmp_path, capsys):
    started(old, {"Notes": f"sqlite:///{tmp_path}/notes.db"})
    assert not (tmp_path / "notes.db").exists()
    assert len(logged(capsys, WARNING)) == 1


@pytest.mark.ci
def test_a_service_that_the_role_does_not_call_is_not_upgraded(old, tmp_path):
    notes = {"Notes": f"sqlite:///{tmp_path}/notes.db"}
    with start(old, role="Clerk", services=notes):
        pass
    started(build(tmp_path, "stopping", OTHER_KEY, "old", proved="stop"), notes)
    with start(old, role="Clerk", services=notes):
        pass


@pytest.mark.ci
def test_a_node_does_not_wait_long_for_that_service(old, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(adapter_versions, "_PATIENCE", 0.05)
    notes = {"Notes": f"sqlite:///{tmp_path}/notes.db"}
    with start(old, role="Clerk", services=notes):
        pass
    with closing(sqlite3.connect(tmp_path / "notes.db")) as writer:
        writer.execute("BEGIN IMMEDIATE")
        started(old, notes)
    (entry,) = logged(capsys, "version not recorded")
    assert "did not answer" in entry["reason"]


@pytest.mark.ci
def test_other_constants_are_not_another_version(tmp_path):
    module = build(
        tmp_path, "limited", PAY.replace("opaque Order", "opaque Order\nconst most: int")
    )
    notes = {"Notes": f"sqlite:///{tmp_path}/notes.db"}
    with start(module, role="Clerk", services=notes, constants={"most": 1}):
        pass
    options = HostOptions(submissions=f"sqlite:///{tmp_path}/shared.db")
    for others in ({}, notes):
        for most in (1, 2):
            places = {"Payments": Payments(), **others}
            with start(
                module, role="Shop", services=places, constants={"most": most}, options=options
            ):
                pass


@pytest.mark.ci
def test_the_database_of_submissions_may_refuse_the_record(old, tmp_path, monkeypatch, capsys):
    def refuse(*_):
        raise Failure("permission denied for schema public")

    monkeypatch.setattr(adapter_versions, "record_version", refuse)
    started(old, submissions=f"sqlite:///{tmp_path}/shared.db")
    assert len(logged(capsys, WARNING)) == 1


@pytest.mark.ci
def test_a_node_without_access_to_that_service_starts_and_warns(old, tmp_path, capsys):
    (tmp_path / "notes.db").write_text("no database")
    started(old, {"Notes": f"sqlite:///{tmp_path}/notes.db"})
    assert len(logged(capsys, WARNING)) == 1


@pytest.mark.ci
def test_a_database_that_cannot_have_the_record_is_refused(old, tmp_path):
    (tmp_path / "versions.db").write_text("no database")
    with pytest.raises(AccordantError, match="could not be recorded"):
        started(old, versions=f"sqlite:///{tmp_path}/versions.db")
    node = (
        "node",
        old.__file__,
        "--role",
        "Shop",
        "--service",
        f"Payments=python:{__name__}:Payments",
    )
    result = run(*node, "--versions", "mysql://me:secret@127.0.0.1:1/db")
    assert (result.code, "versions: give the URL" in result.err) == (2, True)
    assert "secret" not in result.err
