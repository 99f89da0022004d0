"""A service takes an upgrade without a proof only by an override, after a check of its state."""

from pathlib import Path

import pytest
from accordant_runtime import HostOptions, ServiceError, start
from accordant_runtime.cluster.plan import Layout
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.upgrades.service_overrides import find_unproved, upgrade_anyway
from accordant_runtime.node_command import run as node_command
from accordant_runtime.services.buckets import bucket

from tests.command.running import run
from tests.embedding.tallies import logged
from tests.features.live_upgrades.versions import build
from tests.services import changes
from tests.services.changes import ORDERS
from tests.services.test_audit import STOCK
from tests.services.test_change_deployments import PLACES, modules, on_place, order
from tests.services.test_databases import call, declared
from tests.services.test_indexes import identity_of
from tests.upgrade.verified import edited

pytestmark = pytest.mark.ci

STRICTER = changes.OTHER_FEE + "safety small: Shop.total < 100\n"
WARNING = "the service has been upgraded without a proof"


async def unproved(module, place):
    cluster = declared(module, "Shop").cluster
    return await find_unproved(module, cluster, {"Shop": (place.url, Path())}, node_logger("n"))


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLACES)
def test_the_state_that_is_checked_is_the_one_after_the_migration(kind, tmp_path):
    versions = modules(tmp_path, ORDERS, changes.MIGRATION, proved=None)

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 100)
        with pytest.raises(ServiceError, match="--unproved-upgrade"):
            await place.open(versions[1])
        found = (await unproved(versions[1], place))["Shop"]
        assert (list(found.code.orders), len(found.code.log)) == (["a"], 1)
        assert await old("sums") == [101, 1]
        await upgrade_anyway(found, "by a test")
        new = await place.open(versions[1])
        assert (await new("sums"), await new("get", "a")) == ([1010, 1], order(101))
        assert await unproved(versions[1], place) == {}
        with pytest.raises(ServiceError, match="use the new"):
            await old("place", "b", 0)

    on_place(kind, tmp_path, versions, test)


@pytest.mark.slow
def test_a_bucket_takes_an_override(tmp_path, monkeypatch):
    monkeypatch.setattr(bucket, "LEASE", 0.01)
    versions = modules(tmp_path, changes.BUCKET, changes.GROWN_BUCKET, proved=None)
    file = {"kind": "Plain", "size": 1}

    async def test(place):
        await (await place.open(versions[0]))("put", {"id": "a"}, file)
        found = (await unproved(versions[1], place))["Shop"]
        assert [one.copies for one in found.code.objects.values()] == [2]
        await upgrade_anyway(found, "by a test")
        new = await place.open(versions[1])
        assert await new("get", {"folder": 4, "id": "a"}) == file | {"copies": 2}

    on_place("directory", tmp_path, versions, test)


@pytest.fixture
def deployed(tmp_path):
    """The URL of a state that violates `small`, and a version with that claim and no proof."""
    old, new = modules(tmp_path, ORDERS, STRICTER, proved=None)
    url = f"sqlite:///{tmp_path}/s.db"
    call(declared(old, "Shop"), url, "place", "a", 100)
    return url, new


def record(url):
    return identity_of(url, "orders__shop")["founding"].get("unproved upgrade 1")


@pytest.mark.slow
def test_a_node_checks_the_claims_and_records_the_override(deployed, monkeypatch, capsys):
    url, new = deployed

    def start_and_stop(module, _id, _config, _data, _app, options, _level):
        with start(module, role="Web", options=options):
            return 0

    monkeypatch.setattr(node_command, "run_node", start_and_stop)
    node = "node", new.__file__, "--role", "Web", "--service", f"Shop={url}"
    result = run(*node)
    assert (result.code, "--unproved-upgrade" in result.err) == (2, True)
    result = run(*node, "--unproved-upgrade")
    assert (result.code, "state of Shop violates small, so" in result.err) == (2, True)
    assert len(identity_of(url, "orders__shop")["versions"]) == 1
    assert run(*node, "--unproved-upgrade", "--accept-violation", "small").code == 0
    assert "2 of 2 properties" in record(url)
    assert "accepted as violated: small" in record(url)
    with start(new, role="Web", services={"Shop": url}):
        assert [entry["upgrades"] for entry in logged(capsys, WARNING)] == [[record(url)]]


@pytest.mark.slow
def test_the_check_includes_derived_lemmas(tmp_path):
    """The old version has let a negative quantity in, which breaks no claim of the new one."""
    text = STOCK.read_text()
    old, new = modules(tmp_path, edited(text, ("quantity <= 0 or ", "")), text, proved=None)
    url = f"sqlite:///{tmp_path}/s.db"
    call(declared(old), url, "reserve", "lamp", "return-1", -3)
    result = run(
        "node", new.__file__, "--role", "Shop", "--service", f"Store={url}", "--unproved-upgrade"
    )
    assert (result.code, "fails at Store.holds[return-1]." in result.err) == (2, True), result.err


def test_a_local_cluster_that_is_down_upgrades_its_services(deployed, tmp_path):
    url, new = deployed
    layout = Layout(tmp_path / "cluster")
    layout.directory.mkdir()
    layout.config.write_text(
        f'protocol = "Orders"\n[services]\nShop = "{url}"\n'
        '[nodes.w1]\nrole = "Web"\naddress = "127.0.0.1:1"\n'
    )
    command = "cluster", "upgrade", new.__file__, "--data", layout.directory, "--unproved-upgrade"
    result = run(*command)
    assert (result.code, "violates small" in result.err) == (2, True), result.err
    assert record(url) is None
    assert "Shop migrated" in run(*command, "--accept-violation", "small").out
    assert "accepted as violated: small" in record(url)


@pytest.mark.slow
def test_later_proofs_need_not_cover_what_came_before_an_override(deployed, tmp_path):
    url, new = deployed
    with start(new, role="Web", services={"Shop": url}, options=HostOptions(unproved_upgrade=True)):
        assert record(url).endswith("checked types only")
    third = build(tmp_path, "v2", edited(ORDERS, ("FEE = 1", "FEE = 3")), "v1")
    assert call(declared(third, "Shop"), url, "sums") == (101, 1)
    fourth = build(tmp_path, "v3", edited(ORDERS, ("FEE = 1", "FEE = 4")), "v2")
    with pytest.raises(ServiceError, match=f"earlier versions \\({new.SPEC_SHA256:.12}\\)"):
        call(declared(fourth, "Shop"), url, "sums")


NUMBERING = """protocol Numbering
request Add()
service Shop:
    issued: int
    prices: map int to int
    operation add():
        prices[issued] := 1
        issued += 2
role Web:
    async on request Add():
        await Shop.add()
"""


def test_stored_values_break_a_claim_that_an_audit_cannot_decide(tmp_path):
    fixed = edited(NUMBERING, ("+= 2", "+= 1"))
    fixed += "safety no_gaps: forall i: int: 0 <= i < Shop.issued implies Shop.prices[i] > 0\n"
    old, new = modules(tmp_path, NUMBERING, fixed, proved=None)
    url = f"sqlite:///{tmp_path}/s.db"
    call(declared(old, "Shop"), url, "add")
    layout = Layout(tmp_path / "cluster")
    layout.directory.mkdir()
    layout.config.write_text(
        f'protocol = "Numbering"\n[services]\nShop = "{url}"\n'
        '[nodes.w1]\nrole = "Web"\naddress = "127.0.0.1:1"\n'
    )
    command = "cluster", "upgrade", new.__file__, "--data", layout.directory, "--unproved-upgrade"
    result = run(*command)
    assert (result.code, "violates no_gaps" in result.err) == (2, True), result.out + result.err
