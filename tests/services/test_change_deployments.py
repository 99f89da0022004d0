"""Changes to a service, deployed over existing data in each kind of place."""

import asyncio
import json

import accordant
import pytest
from accordant_runtime import start
from accordant_runtime.load import load
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.replicated.errors import ReplicaError
from accordant_runtime.replicated.spec_services import commands
from accordant_runtime.replicated.spec_services.service_machine import Machine
from accordant_runtime.roster import by_role
from accordant_runtime.services.buckets import bucket
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.identity import admit
from accordant_runtime.versions import upgrade_from

from tests.features.live_upgrades.versions import build
from tests.servers.minio import s3  # noqa: F401
from tests.servers.postgresql import shared
from tests.services import changes
from tests.services.changes import ORDERS
from tests.services.test_databases import declared, sql
from tests.services.test_raft import answered, compacted, on_site
from tests.upgrade.verified import edited

SERVERS = [
    pytest.param("postgresql", marks=pytest.mark.ci),
    pytest.param("raft", marks=pytest.mark.slow),
]
PLACES = ["sqlite", *SERVERS]
PLACES_IN_CI = [pytest.param("sqlite", marks=pytest.mark.ci), *SERVERS]


def modules(directory, *texts, proved="rolling"):
    """Build each version as if the upgrade to it were proved."""
    found = [build(directory, "v0", texts[0])]
    for number, text in enumerate(texts[1:], 1):
        earlier = tuple(one.SPEC_SHA256 for one in found[:-1])
        found.append(
            build(directory, f"v{number}", text, f"v{number - 1}", proved=proved, covers=earlier)
        )
    return found


class Place:
    """One state of the service `Shop`, which any of some modules can open."""

    def __init__(self, site, url, servers):
        self.site, self.url, self.servers = site, url, servers

    async def open(self, module):
        """Return a function that makes a call, with arguments and a result in plain JSON."""
        service, codec = declared(module, "Shop"), PlainCodec(module)
        connection = await self.site.open(service, self.url)

        async def call(name, *given):
            operation = service.operations[name]
            arguments = map(codec.decode, operation.parameters.values(), given)
            result = await answered(connection, name, *arguments)
            return operation.result and codec.encode(operation.result, result)

        return call

    def rows(self):
        tables = ("orders", "tags", "log")
        return [sorted(sql(self.url, f"SELECT * FROM orders__shop__{one}")) for one in tables]


def on_place(kind, directory, versions, test, request=None):
    s3_url = request.getfixturevalue("s3").url() if kind == "s3" else None

    async def main(site):
        servers = None
        if kind == "raft":
            servers = await site.servers(*versions, service="Shop", nodes=1)
            url = servers.url
        elif kind == "postgresql":
            url = shared().database()
        elif kind == "s3":
            url = s3_url
        else:
            url = f"file:{directory}/b" if kind == "directory" else f"sqlite:///{directory}/s.db"
        await test(Place(site, url, servers))

    on_site(directory, main)


def order(cents, status="Placed", **more):
    return {"status": status, "cents": cents, "gift": {"Card": {"worth": 2}}, **more}


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLACES)
def test_each_version_runs_its_own_operation(kind, tmp_path):
    versions = modules(tmp_path, ORDERS, changes.OTHER_FEE)

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 100)
        new = await place.open(versions[1])
        await new("place", "b", 100)
        await old("place", "c", 100)
        await new("place", "d", 100)
        for call in old, new:
            assert [await call("get", id) for id in "abcd"] == [*map(order, (101, 110, 101, 110))]
            assert await call("sums") == [422, 4]

    on_place(kind, tmp_path, versions, test)


@pytest.mark.ci
@pytest.mark.slow(but=["case-raft"])
@pytest.mark.parametrize("kind", ["sqlite", "postgresql", "raft"])
@pytest.mark.parametrize(
    ("name", "before", "after"),
    [
        ("MEMBER", order(1), order(1, "Shipped")),
        ("CASE", order(1), order(1, gift="Flowers")),
        ("FIELD", order(1, boxes=1), order(1, boxes=3)),
    ],
    ids=["member", "case", "field"],
)
def test_a_type_grows_and_the_old_version_never_misreads(kind, name, before, after, tmp_path):
    versions = modules(tmp_path, ORDERS, getattr(changes, name))

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 0)
        rows = None if place.servers else place.rows()
        new = await place.open(versions[1])
        assert place.servers or place.rows() == rows
        assert (await new("get", "a"), await new("is_tagged", "a")) == (before, True)
        await new("place", "b", 0)
        await old("place", "c", 0)
        await new("change", "a")
        for reader in old, await place.open(versions[0]):
            assert (await reader("get", "b"), await reader("is_tagged", "b")) == (order(1), True)
            with pytest.raises(ServiceError, match="newer version"):
                await reader("place", "a", 5)
        assert [await new("get", id) for id in "abc"] == [after, before, before]
        assert await new("sums") == [3, 3]

    on_place(kind, tmp_path, versions, test)


@pytest.mark.slow
def test_a_row_that_is_only_read_ahead_does_not_stop_an_old_node(tmp_path):
    text = edited(ORDERS, ("= orders[id]\n", "= orders[id] if id in wanted else none\n"))
    text = edited(text, ("    total: int\n", "    total: int\n    wanted: set Id\n"))
    text = edited(text, ("    log += ", "    if cents > 0: wanted += id\n            log += "))
    newer = edited(text, ("Placed, Paid", "Placed, Paid, Shipped"), ("r(Placed", "r(Shipped"))
    versions = modules(tmp_path, text, newer)

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 1)
        await (await place.open(versions[1]))("place", "b", 0)
        assert [await old("get", id) for id in "aba"] == [order(2), None, order(2)]
        await old("get", "a")
        assert await asyncio.gather(old("get", "b"), old("get", "a")) == [None, order(2)]

    on_place("sqlite", tmp_path, versions, test)


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLACES_IN_CI)
def test_a_row_keeps_the_default_with_which_its_field_was_added(kind, tmp_path):
    third = edited(
        changes.FIELD,
        ("boxes: int = 1", "boxes: int = 9"),
        ("Card(worth: int)", "Card(worth: int, signed: bool = true)"),
        ("Card(2)", "Card(2, true)"),
    )
    versions = modules(tmp_path, ORDERS, changes.FIELD, third, proved="stop")

    async def test(place):
        first = await place.open(versions[0])
        await first("place", "a", 0)
        await place.open(versions[1])
        with pytest.raises(ServiceError, match="use the new"):
            await first("place", "b", 0)
        last = await place.open(versions[2])
        gift = {"Card": {"worth": 2, "signed": True}}
        assert await last("get", "a") == order(1, boxes=1, gift=gift)
        assert await last("is_tagged", "a")

    on_place(kind, tmp_path, versions, test)


@pytest.mark.ci
@pytest.mark.slow(only=["directory", "s3"])
@pytest.mark.parametrize("kind", ["directory", "s3", *PLACES])
def test_the_keys_and_values_of_a_bucket_grow(kind, tmp_path, monkeypatch, request):
    monkeypatch.setattr(bucket, "LEASE", 0.01)
    versions = modules(tmp_path, changes.BUCKET, changes.GROWN_BUCKET)
    file = {"kind": "Plain", "size": 1}
    here, elsewhere = {"folder": 4, "id": "a"}, {"folder": 5, "id": "a"}

    async def test(place):
        old = await place.open(versions[0])
        await old("put", {"id": "a"}, file)
        new = await place.open(versions[1])
        read = await new("get", here)
        assert (read, await new("get", elsewhere)) == (file | {"copies": 2}, None)
        await new("put", elsewhere, read | {"kind": "Signed"})
        assert await new("put_if_match", here, read, read | {"size": 2})
        assert await old("get", {"id": "a"}) == file | {"size": 2}
        await new("put", here, read | {"copies": 3})
        with pytest.raises(ServiceError, match="newer version"):
            await old("put_if_match", {"id": "a"}, file, file)
        assert await new("get", here) == file | {"copies": 3}
        await new("put", here, read | {"kind": "Signed"})
        with pytest.raises(ServiceError, match="newer version"):
            await (await place.open(versions[0]))("get", {"id": "a"})

    on_place(kind, tmp_path, versions, test, request)


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLACES)
def test_a_migration_converts_the_state_once(kind, tmp_path):
    versions = modules(tmp_path, ORDERS, changes.MIGRATION, proved="stop")

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 100)
        for new in await asyncio.gather(*(place.open(versions[1]) for _ in range(3))):
            assert await new("sums") == [1010, 1]
            assert (await new("get", "a"), await new("is_tagged", "a")) == (order(101), True)
        with pytest.raises(ServiceError, match="use the new"):
            await old("place", "b", 0)

    on_place(kind, tmp_path, versions, test)


@pytest.mark.slow(but=["sqlite"])
@pytest.mark.parametrize("kind", PLACES_IN_CI)
def test_a_migration_that_fails_leaves_the_old_state(kind, tmp_path):
    text = edited(
        changes.MIGRATION, ("old(tags)}\n", "old(tags)}\n        assert old(total) = 0\n")
    )
    versions = modules(tmp_path, ORDERS, text, proved="stop")

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 100)
        with pytest.raises(ServiceError, match="Its state is unchanged"):
            await place.open(versions[1])
        assert (await old("sums"), await old("is_tagged", "a")) == ([101, 1], True)

    on_place(kind, tmp_path, versions, test)


@pytest.mark.ci
def test_a_migration_that_is_interrupted_after_its_writes_leaves_the_old_state(tmp_path):
    versions = modules(tmp_path, ORDERS, changes.MIGRATION, proved="stop")

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 100)
        abort = "BEGIN SELECT RAISE(ABORT, 'interrupted'); END"
        sql(place.url, f"CREATE TRIGGER last BEFORE INSERT ON orders__shop {abort}")
        with pytest.raises(ServiceError, match="interrupted"):
            await place.open(versions[1])
        sql(place.url, "DROP TRIGGER last")
        assert await old("sums") == [101, 1]
        assert await (await place.open(versions[1]))("sums") == [1010, 1]

    on_place("sqlite", tmp_path, versions, test)


@pytest.mark.slow
@pytest.mark.parametrize("kind", PLACES_IN_CI)
def test_a_migration_back_to_the_code_of_an_admitted_version_runs(kind, tmp_path):
    first, second = modules(tmp_path, ORDERS, changes.OTHER_FEE)
    text = edited(ORDERS, ("    total: int\n", "    total: int\n    on upgrade: total := 7\n"))
    third = build(tmp_path, "v2", text, "v1", proved="stop", covers=(first.SPEC_SHA256,))
    assert third.SPEC_SHA256 == first.SPEC_SHA256

    async def test(place):
        await (await place.open(first))("place", "a", 0)
        await place.open(second)
        assert await (await place.open(third))("sums") == [7, 1]

    on_place(kind, tmp_path, (second, third), test)


@pytest.mark.slow
def test_only_a_changed_type_is_recorded_in_the_identity(tmp_path):
    third = edited(changes.UNUSED_MEMBER, ("FEE = 1", "FEE = 10"))
    stored, recorded = None, []
    for module in modules(tmp_path, ORDERS, changes.OTHER_FEE, third):
        stored = admit(declared(module, "Shop"), stored, None)[0].text
        recorded.append("records" in json.loads(stored))
    assert recorded == [False, False, True]
    (entry,) = module.UPGRADES.values()
    assert (entry["proved"], entry["services"]["proved"]) == (None, "rolling")


@pytest.mark.regression
@pytest.mark.ci
def test_a_raft_server_refuses_a_module_with_another_default(tmp_path):
    old, new = modules(tmp_path, ORDERS, changes.UNUSED_FIELD)
    other = edited(changes.UNUSED_FIELD, ("boxes: int = 1", "boxes: int = 9"))
    rebuilt = build(tmp_path, "rebuilt", other, "v0")
    assert rebuilt.SPEC_SHA256 == new.SPEC_SHA256
    abouts, stored = [], None
    for service in (declared(old, "Shop"), declared(new, "Shop")):
        identity, _ = admit(service, stored, None)
        stored = identity.text
        abouts.append(commands.About(identity, by_role(service.module, service.cluster)))

    machine = Machine({one.SPEC_SHA256: one for one in (old, rebuilt)}, "Shop", 0)
    machine.become(abouts[0], [], None)
    with pytest.raises(ReplicaError, match=r"`boxes` to `orders` with the default 1, .* has 9"):
        machine._adopt(commands.Upgrade(*abouts, upgrade_from(new, old.SPEC_SHA256).digest))
    with pytest.raises(ReplicaError, match="`boxes`"):  # as after a snapshot
        machine.become(abouts[1], [], abouts[0].nodes)


@pytest.mark.slow
def test_a_raft_server_restarts_from_a_snapshot_with_both_versions(tmp_path, monkeypatch):
    monkeypatch.setenv("ACCORDANT_SERVICE_LOG_BYTES", "1")
    newer = edited(changes.UNUSED_FIELD, ("FEE = 1", "FEE = 10"), ("total", "takings"))
    versions = modules(tmp_path, ORDERS, newer)

    async def test(place):
        old = await place.open(versions[0])
        await old("place", "a", 0)
        new = await place.open(versions[1])
        await old("place", "b", 0)
        await new("place", "c", 0)
        await compacted(place.servers, "s1", 3)
        await place.servers.restart("s1")
        await old("place", "d", 0)
        assert (await old("sums"), await new("sums")) == ([3, 4], [10, 4])
        assert await new("get", "d") == order(1, boxes=1)

    on_place("raft", tmp_path, versions, test)


@pytest.mark.slow
def test_a_node_takes_orders_through_three_proved_deployments(tmp_path):
    first = edited(
        ORDERS,
        ("request Get(id: Id)\n", "request Get(id: Id)\noutput Done(id: Id)\n"),
        (" await Shop.place(id, cents)", "\n        await Shop.place(id, cents) until answered"),
        ("until answered", "until answered\n        output Done(id)"),
    )
    second = edited(first, ("Placed, Paid", "Placed, Shipped, Paid"))
    third = edited(
        second,
        ("gift: Gift)", "gift: Gift, boxes: int = 1)"),
        ("Card(2))", "Card(2), 3)"),
        ("FEE = 1", "FEE = 10"),
    )
    fourth = edited(
        third,
        ("    total: int\n", "    tenths: int\n    on upgrade: tenths := 10 * old(total)\n"),
        ("total += cents + FEE", "tenths += 10 * (cents + FEE)"),
        ("(total, len", "(tenths, len"),
    )
    url = shared().database()

    async def take_order(module, id):
        options = {"role": "Web", "data": tmp_path / "w", "services": {"Shop": url}}
        async with start(module, "w", **options) as node:
            await node.call(module.Place(id, 100), module.Done)

    specs = []
    for number, text in enumerate((first, second, third, fourth)):
        spec = tmp_path / f"orders_{number}.accord"
        spec.write_text(text)
        mode = {"mode": "stop"} if number > 1 else {}
        assert accordant.build(spec, output=tmp_path, previous=specs, jobs=1, **mode).proved
        asyncio.run(take_order(load(spec.with_suffix(".py")), f"o{number}"))
        specs.append(spec)
    rows = sorted(sql(url, "SELECT key, value FROM orders__shop__orders"))
    later = order(110, boxes=3)
    assert [json.loads(value) for _, value in rows] == [order(101), order(101), later, later]
    assert sql(url, "SELECT value FROM orders__shop__tenths") == [("4220",)]
