"""`accordant state` prints a service's state from every kind of place, and changes nothing."""

import asyncio
import datetime
import json
from dataclasses import dataclass
from decimal import Decimal
from uuid import UUID, uuid4

import pytest
from accordant_runtime.payloads import pack
from accordant_runtime.services.buckets import bucket_snapshots
from accordant_runtime.services.buckets.directory import Directory
from accordant_runtime.services.snapshots import Reading

from tests.command.running import run
from tests.features.live_upgrades.versions import build
from tests.servers.minio import s3  # noqa: F401
from tests.servers.postgresql import shared
from tests.services import changes, test_views
from tests.services.test_change_deployments import PLACES, modules, on_place
from tests.services.test_databases import declared, sql

pytestmark = pytest.mark.ci

BUCKETS = ["directory", pytest.param("s3", marks=pytest.mark.ci)]
FILE = {"kind": "Plain", "size": 1}


@dataclass(frozen=True)
class Parcel:
    id: UUID
    price: Decimal
    day: datetime.date


def state(module, url, service="Shop"):
    result = run("state", module.__file__, service, url)
    assert result.code == 0, result.err
    return [tuple(json.loads(line).values()) for line in result.out.splitlines()]


def files(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@pytest.mark.parametrize("kind", PLACES)
def test_every_variable_is_printed(kind, tmp_path):
    module = build(tmp_path, "readable", test_views.READABLE)
    text = "'\"\0\ud800"

    async def test(place):
        call = await place.open(module)
        await call("put", "a", test_views.ROW)
        await call("note", text, 2**70)
        await call("note", text, 3)
        await call("advance", "a")
        assert await asyncio.to_thread(state, module, place.url) == [
            ("rows", ["a"], test_views.ROW),
            ("stock", [[text, 2**70]], 2**70),
            ("stock", [[text, 3]], 3),
            ("history", [text, 0], text),
            ("history", [text, 1], text),
            ("open", [text], True),
            ("statuses", ["Done"], True),
            ("shades", ["a"], []),
            ("queue", [0], 3),
            ("primed", [0], 2),
            ("primed", [1], 3),
            ("total", [], 6),
        ]

    on_place(kind, tmp_path, [module], test)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [*BUCKETS, *PLACES])
def test_a_newer_module_upgrades_nothing_and_an_unused_place_stays_so(kind, tmp_path, request):
    old, new = modules(tmp_path, changes.BUCKET, changes.GROWN_BUCKET, proved="stop")

    async def test(place):
        async def refusal(module):
            result = await asyncio.to_thread(run, "state", module.__file__, "Shop", place.url)
            assert (result.code, result.out) == (2, "")
            return result.err

        for _ in range(2):
            assert "leads to no state of Files.Shop" in await refusal(old)
        assert not (tmp_path / "b").exists()
        assert not (tmp_path / "s.db").exists()
        await (await place.open(old))("put", {"id": "a"}, FILE)
        assert "give the newest module that a node has run" in await refusal(new)
        assert await asyncio.to_thread(state, old, place.url) == [("objects", [{"id": "a"}], FILE)]

    on_place(kind, tmp_path, (old, new), test, request)


@pytest.mark.parametrize("place", ["sqlite:///{}/s.db", "file:{}/b"])
def test_no_file_changes(place, tmp_path):
    module = build(tmp_path, "files", changes.BUCKET)
    data = tmp_path / "data"
    data.mkdir()
    url = place.format(data)
    test_views.run(declared(module, "Shop"), url, ("put", {"id": "a"}, FILE))
    before = files(data)
    assert len(state(module, url)) == 1
    assert files(data) == before


def test_payloads_are_decoded_and_parameters_come_from_the_place(tmp_path):
    text = (
        "protocol P\nparameter limit\nopaque V\nrequest Go(v: V)\nservice Shop:\n"
        "    left: int = limit\n    log: list V\n    operation add(v: V): log += v\n"
        "role N:\n    async on request Go(v): await Shop.add(v)\n"
    )
    module = build(tmp_path, "p", text)
    service = declared(module, "Shop", limit=12)
    id = uuid4()
    given = [id, Parcel(id, Decimal("1.50"), datetime.date(2030, 1, 2)), {"a": [1, None]}, b"\0"]
    url = f"sqlite:///{tmp_path}/s.db"
    test_views.run(service, url, *(("add", service.codec.encode(pack(one))) for one in given))
    parcel = {"id": str(id), "price": "1.50", "day": "2030-01-02"}
    printed = [12, str(id), parcel, {"a": [1, None]}, {"bytes": "AA=="}]
    assert [value for _, _, value in state(module, url)] == printed


@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_a_write_between_two_tables_is_not_seen(kind, tmp_path, monkeypatch):
    module = build(tmp_path, "orders", changes.ORDERS)
    url = f"sqlite:///{tmp_path}/s.db" if kind == "sqlite" else shared().database()
    test_views.run(declared(module, "Shop"), url, ("place", "a", 1))
    before = state(module, url)
    of_tables = Reading.of_tables

    def interrupted(self, select, **options):
        def select_and_write(*query):
            rows = select(*query)
            sql(url, "UPDATE orders__shop__total SET value = '99'")
            return rows

        return of_tables(self, select_and_write, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Reading, "of_tables", interrupted)
        assert state(module, url) == before
    assert ("total", [], 99) in state(module, url)


@pytest.mark.slow
def test_the_right_to_read_suffices_on_postgresql(tmp_path):
    module = build(tmp_path, "orders", changes.ORDERS)
    url = shared().database()
    test_views.run(declared(module, "Shop"), url, ("place", "a", 1))
    user = f"reader_{uuid4().hex}"
    sql(url, f"CREATE ROLE {user} LOGIN PASSWORD 'secret-word'")
    sql(url, f"ALTER ROLE {user} SET default_transaction_read_only = on")
    own = shared().url(url.rpartition("/")[2].partition("?")[0], user=user, password="secret-word")
    refused = run("state", module.__file__, "Shop", own)
    assert (refused.code, "needs SELECT" in refused.err) == (2, True)
    assert "secret-word" not in refused.err
    sql(url, f"GRANT SELECT ON ALL TABLES IN SCHEMA public TO {user}")
    assert state(module, own) == state(module, url)


@pytest.mark.parametrize("ends", [True, False])
def test_a_bucket_is_read_again_while_it_changes(ends, tmp_path, monkeypatch):
    module = build(tmp_path, "files", changes.BUCKET)
    url = f"file:{tmp_path}/b"
    test_views.run(declared(module, "Shop"), url, *(("put", {"id": id}, FILE) for id in "ab"))
    read = Directory.read
    sizes = [1]

    def read_and_write(store, name):
        content = read(store, name)
        if name.startswith("objects/") and (len(sizes) < 4 or not ends):
            sizes.append(len(sizes) + 1)
            for other in store.stamps("objects/"):
                store.write(f"objects/{other}", b'{"kind":"Plain","size":%d}\n' % sizes[-1])
        return content

    monkeypatch.setattr(Directory, "read", read_and_write)
    if ends:
        assert [value["size"] for _, _, value in state(module, url)] == [4, 4]
    else:
        monkeypatch.setattr(bucket_snapshots, "PATIENCE", 0.05)
        result = run("state", module.__file__, "Shop", url)
        assert (result.code, result.out, "keeps changing" in result.err) == (3, "", True)


@pytest.mark.slow(but=["Nothing-*", "Shop-raft:missing.toml-missing.toml"])
@pytest.mark.parametrize(
    ("service", "url", "message"),
    [
        ("Nothing", "sqlite:///s.db", "has no service `Nothing`; there are: Shop"),
        ("Shop", "mysql://u:secret@h/d", "its URL should be one of"),
        ("Shop", "python:module:factory", "no module `module`"),
        ("Shop", "file:b", "is not a `Bucket`"),
        ("Shop", "raft:missing.toml", "missing.toml"),
        ("Shop", "sqlite:///orders.py", "must be an intact SQLite file"),
        ("Shop", "sqlite:///damaged.db", "a row of orders__shop__total is damaged"),
    ],
)
def test_bad_input_is_refused(service, url, message, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    module = build(tmp_path, "orders", changes.ORDERS)
    if "damaged" in url:
        test_views.run(declared(module, "Shop"), url, ("place", "a", 1))
        sql(url, "UPDATE orders__shop__total SET value = '[,'")
    result = run("state", module.__file__, service, url)
    assert (result.code, result.out) == (2, "")
    assert message in result.err
    assert "secret" not in result.err
