"""A node uses no copy of a service together with the originals of the others."""

import shutil
import socket
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pytest
from accordant.emit import emit
from accordant_runtime import ServiceError, start
from accordant_runtime.products.main import main
from accordant_runtime.services.copies import command, operating, records
from accordant_runtime.services.copies.connections import source_of
from accordant_runtime.services.copies.records import Address
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.snapshots import Reading

from tests.atomic.bank import sql
from tests.compiling import compile_text
from tests.features.live_upgrades.versions import edited
from tests.servers import postgresql
from tests.servers.copying import (
    Clone,
    become_standby,
    dumped,
    from_template,
    make_read_only,
    on,
    promoted,
)
from tests.servers.postgresql import PASSWORD, USER, PostgreSQL
from tests.servers.proxy import Proxy
from tests.servers.raft import RaftServers, in_thread
from tests.services.mapped.several_hosts import open_mapped
from tests.services.mapped.support import built, in_own_process
from tests.services.test_running_groups import (
    ALONE,
    WITH_DIRECTORY,
    add,
    both,
    directory,  # noqa: F401
    module,
    node,
    opens,
    url,
)

DISCONNECT = "SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE datname = 'test_0'"
FILES = {"directory": "one/directory", "a": "one/a", "b": "one/b"}
COPIES = {name: file.replace("one", "two") for name, file in FILES.items()}


def create(spec=WITH_DIRECTORY):
    Path("one").mkdir()
    with node(spec, **FILES) as client:
        assert add(client, "a") == 1


def contents(folder):
    return {file.name: file.read_bytes() for file in Path(folder).iterdir()}


def refused(spec, match="is a copy", **places):
    with pytest.raises(ServiceError, match=match):
        opens(spec, **places)


@pytest.fixture
def copies(monkeypatch):
    """Run `accordant copies` on the directory and some groups."""
    monkeypatch.setattr(command, "load", lambda _: module(WITH_DIRECTORY))

    def run(verb, *flags, **groups):
        urls = {"Directory": groups.pop("directory")}
        urls |= {f"Store.{name}": one for name, one in groups.items()}
        services = [f"--service={label}={url(one)}" for label, one in urls.items()]
        return main(["copies", verb, "tally", *services, *flags])

    return run


@pytest.mark.ci
@pytest.mark.slow(but=["alone"])
@both
def test_a_copied_file_is_refused_beside_originals(spec):
    create(spec)
    shutil.copytree("one", "two")
    refused(spec, **FILES | {"b": COPIES["b"]})
    refused(spec, **COPIES | {"b": FILES["b"]})
    with node(spec, **FILES) as client:
        assert add(client, "a", "other") == 2
    with node(spec, **COPIES) as client:
        assert add(client, "a", "staging") == 2
    refused(spec, **COPIES | {"b": FILES["b"]})


@pytest.mark.ci
def test_a_late_group_is_refused_if_it_is_a_copy():
    create()
    shutil.copytree("one", "two")
    with node(WITH_DIRECTORY, directory=FILES["directory"], a=FILES["a"]) as client:
        with pytest.raises(ServiceError, match="is a copy"):
            client.add_group("Store", "b", url(COPIES["b"]))
        assert client.add_group("Store", "b", url(FILES["b"]))


@pytest.mark.ci
@pytest.mark.parametrize("way", ["rename", "copy and delete", "link", "other machine"])
def test_a_folder_moves_without_a_step(way, monkeypatch):
    create()
    if way == "rename":
        Path("one").rename("two")
    elif way == "link":
        Path("two").symlink_to("one")
    else:
        shutil.copytree("one", "two")
        shutil.rmtree("one")
    if way == "other machine":
        monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    opens(WITH_DIRECTORY, **COPIES)
    shutil.copytree("two", "three")
    refused(WITH_DIRECTORY, **COPIES | {"directory": "three/directory"})


@pytest.mark.regression
@pytest.mark.ci
def test_a_copy_with_the_inode_of_its_original_is_refused():
    create()
    Path("one/b.db").rename("copy.db")
    shutil.copy("copy.db", "one/b.db")
    refused(WITH_DIRECTORY, **FILES | {"b": "copy"})
    opens(WITH_DIRECTORY, **FILES)


@pytest.mark.regression
@pytest.mark.ci
def test_a_file_that_moves_alone_needs_confirm(copies):
    create()
    Path("one/b.db").rename("moved.db")
    moved = FILES | {"b": "moved"}
    refused(WITH_DIRECTORY, "copies confirm", **moved)
    assert copies("confirm", **moved) == 0
    opens(WITH_DIRECTORY, **moved)


@pytest.mark.regression
@pytest.mark.ci
def test_a_copy_stays_one_until_it_is_confirmed(copies):
    create()
    shutil.copy("one/b.db", "copy.db")
    refused(WITH_DIRECTORY, **FILES | {"b": "copy"})
    Path("copy.db").replace("one/b.db")
    refused(WITH_DIRECTORY, "copies confirm", **FILES)
    assert copies("confirm", **FILES) == 2
    assert copies("confirm", "--accept-unclear", **FILES) == 0
    opens(WITH_DIRECTORY, **FILES)


def test_an_earlier_record_is_read():
    seen = '{"kind":"sqlite","instance":"i","incarnation":"1:2","server":"/s","addresses":[%s]}'
    seen %= '{"host":"/s/a.db","machine":"m"}'
    text = f'{{"entries":{{"Store.a":{{"original":{seen},"candidate":{seen}}}}},"system":"x"}}'
    record = records.parse_record(text)
    assert record.system == "x"
    assert record.entry("Store.a", "i").original.address == Address("/s/a.db", machine="m")


@pytest.mark.ci
def test_the_originals_vouch_against_a_copy_from_before_the_record(monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(records.Record, "updated", lambda self, news: self)
        create()
    shutil.copytree("one", "two")
    opens(WITH_DIRECTORY, **FILES)
    refused(WITH_DIRECTORY, **FILES | {"directory": COPIES["directory"]})


@pytest.mark.regression
@pytest.mark.ci
def test_without_records_an_original_is_found_beside_its_partner(copies, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(records.Record, "updated", lambda self, news: self)
        create()
    Path("two").mkdir()
    shutil.copy("one/b.db", "two")
    mixed = FILES | {"b": COPIES["b"]}
    assert copies("detach", "--accept-unclear", **mixed) == 2
    refused(WITH_DIRECTORY, "has the same state, and no original is recorded", **mixed)
    opens(WITH_DIRECTORY, options={"accept_unclear": True}, **mixed)
    opens(WITH_DIRECTORY, **FILES)
    refused(WITH_DIRECTORY, **mixed)


@pytest.mark.ci
def test_copies_are_detached_after_an_interruption_and_originals_never(copies, monkeypatch):
    create()
    shutil.copytree("one", "two")
    before = contents("one")
    with monkeypatch.context() as dying:
        carry_out = operating.carry_out

        def in_part(found, decision):
            return carry_out(found[:2], replace(decision, members=decision.members[:2]))

        dying.setattr(command, "carry_out", in_part)
        assert copies("detach", **COPIES) == 0
    refused(WITH_DIRECTORY, "detached|is a copy", **COPIES)
    assert copies("detach", **COPIES) == copies("detach", **COPIES) == 0
    assert contents("one") == before
    shutil.copytree("two", "three")
    for wrong in FILES, COPIES | {"b": FILES["b"]}, COPIES | {"b": "three/b"}:
        assert copies("detach", "--accept-unclear", **wrong) == 2
    opens(WITH_DIRECTORY, **COPIES)
    opens(WITH_DIRECTORY, **FILES)
    shutil.rmtree("two")  # the record has no place left to look at
    refused(WITH_DIRECTORY, "detached", **FILES | {"b": "three/b"})


# --- PostgreSQL ---


@pytest.mark.ci
@pytest.mark.slow(only=["dumped"])
@pytest.mark.parametrize("copy", [dumped, from_template])
def test_a_copied_database_is_refused_beside_originals(copy):
    server = postgresql.shared()
    urls = {"directory": server.database(), "a": server.database()}
    opens(WITH_DIRECTORY, **urls)
    for name, original in urls.items():
        query = f"SELECT 1 FROM pg_stat_activity WHERE datname = '{original.rpartition('/')[2]}'"
        postgresql.wait_until(lambda query=query: not server.sql(query))
        refused(WITH_DIRECTORY, **urls | {name: copy(original, server)})


@pytest.mark.regression
@pytest.mark.ci
def test_a_read_only_login_makes_no_copy_the_original(copies, capsys):
    server = postgresql.shared()
    urls = {"directory": server.database(), "a": "a"}
    opens(WITH_DIRECTORY, **urls)
    name = urls["directory"].rpartition("/")[2]
    server.sql(f"CREATE ROLE {name} LOGIN SUPERUSER PASSWORD '{PASSWORD}'")
    server.sql(f"ALTER ROLE {name} IN DATABASE {name} SET default_transaction_read_only = on")
    copy = dumped(urls["directory"], server).replace(f"//{USER}:", f"//{name}:")
    mixed = urls | {"directory": copy}
    refused(WITH_DIRECTORY, **mixed)
    assert copies("confirm", **mixed) == 2
    assert "make it read-only. Copy it again if anything" in capsys.readouterr().err
    opens(WITH_DIRECTORY, **urls)
    make_read_only(urls["directory"])
    refused(WITH_DIRECTORY, "copies confirm", **mixed)
    assert copies("confirm", **mixed) == 0
    opens(WITH_DIRECTORY, **mixed)


@pytest.mark.ci
def test_confirm_asks_about_a_dump_whose_original_cannot_be_checked(copies, capsys, monkeypatch):
    urls = {"directory": postgresql.shared().database(), "a": "a"}
    opens(WITH_DIRECTORY, **urls)
    with PostgreSQL() as staging:
        mixed = urls | {"directory": dumped(urls["directory"], staging)}
        with monkeypatch.context() as patch:
            patch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: True, readline=lambda: "n"))
            assert copies("confirm", **mixed) == 2
        assert "Do you want to confirm anyway?" in capsys.readouterr().err
        opens(WITH_DIRECTORY, **urls)
        make_read_only(urls["directory"])
        assert copies("confirm", **mixed) == 2  # without a terminal
        assert "repeat the command with --accept-unclear" in capsys.readouterr().err
        assert copies("confirm", "--accept-unclear", **mixed) == 0
        opens(WITH_DIRECTORY, **mixed)


@pytest.mark.slow
@pytest.mark.parametrize("library", ["sqlalchemy", "django"])
def test_an_old_primary_is_refused_if_the_applications_library_chooses_it(library):
    file = built(edited(WITH_DIRECTORY, ("    n: int\n", "    n: int\n    names: set Key\n")))
    with PostgreSQL() as first:
        original = first.database()
        sql(original, "CREATE TABLE names (id text PRIMARY KEY)")

        def opened(*servers):
            ports = [server.port for server in servers]
            return in_own_process(open_mapped, library, file, Path.cwd(), original, *ports)

        assert opened(first) == ""
        with promoted(first) as second:
            assert opened(second, first) == ""
            assert f"use its successor's URL, which leads to 127.0.0.1:{second.port}" in opened(
                first, second
            )
            assert opened(second) == ""


@pytest.mark.regression
@pytest.mark.ci
def test_an_old_primary_is_refused_while_its_successor_is_down():
    with PostgreSQL() as first:
        urls = {"directory": first.database(), "a": "a"}
        opens(WITH_DIRECTORY, **urls)
        with promoted(first) as second:
            ports = f"{first.port},127.0.0.1:{second.port}"
            both = urls | {"directory": first.url("test_0", port=ports)}
            opens(WITH_DIRECTORY, **both)
            second.stop()
            refused(WITH_DIRECTORY, "has been replaced; use its successor's URL", **both)
            second.start()
            opens(WITH_DIRECTORY, **both)


def test_a_look_sends_no_password_to_a_server_that_was_not_given(monkeypatch):
    server = postgresql.shared()
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    declaration = Reading(module(ALONE), "Store.a").provisional
    given = source_of(declaration, server.url(), None)
    other = source_of(declaration, server.url(port=1), None)
    address = Address("127.0.0.1", server.port, "postgres", "public", USER)
    assert other.look_at(address, []) is Found.LOCKED
    assert other.look_at(address, [given]).state is Found.WRITABLE


@pytest.mark.slow
def test_a_role_with_few_rights_notices_a_clone():
    with PostgreSQL() as server:
        urls = {"directory": server.database(), "a": server.database()}
        server.sql("CREATE ROLE few LOGIN PASSWORD 'few'")
        for one in urls.values():
            with psycopg.connect(one, autocommit=True) as owner:
                owner.execute("GRANT CREATE ON SCHEMA public TO few")
                owner.execute("REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC")
        urls = {name: one.replace(f"{USER}:{PASSWORD}", "few:few") for name, one in urls.items()}
        opens(WITH_DIRECTORY, **urls)
        with Clone(server) as clone:
            cloned = urls["a"].replace(f":{server.port}/", f":{clone.port}/")
            refused(WITH_DIRECTORY, **urls | {"a": cloned})
            refused(WITH_DIRECTORY, directory=cloned.replace("test_1", "test_0"), a=urls["a"])


@pytest.mark.slow
def test_a_clone_is_noticed_without_the_originals_password(copies):
    with PostgreSQL() as server:
        urls = {"directory": server.database(), "a": "a"}
        opens(WITH_DIRECTORY, **urls)
        with Clone(server) as clone:
            mixed = urls | {"directory": on(clone, urls["directory"])}
            refused(WITH_DIRECTORY, **mixed)
            server.pause()
            refused(WITH_DIRECTORY, **mixed)
            server.resume()
            opens(WITH_DIRECTORY, **urls)
            server.stop()
            refused(WITH_DIRECTORY, "copies confirm", **mixed)
            assert copies("confirm", "--accept-unclear", **mixed) == 0
            opens(WITH_DIRECTORY, **mixed)


@pytest.mark.slow
def test_after_a_failover_the_old_primary_is_the_copy():
    with PostgreSQL() as first:
        urls = {"directory": first.database(), "a": "a"}
        opens(WITH_DIRECTORY, **urls)
        with promoted(first) as second:
            first.stop()
            opens(WITH_DIRECTORY, **urls | {"directory": on(second, urls["directory"])})
            with promoted(second) as third:
                become_standby(second)
                ports = f"{second.port},127.0.0.1:{third.port}"
                opens(WITH_DIRECTORY, **urls | {"directory": first.url("test_0", port=ports)})
                first.start()
                refused(WITH_DIRECTORY, **urls)


@pytest.mark.slow
def test_a_name_that_comes_to_mean_a_clone_is_refused_under_a_running_node():
    with PostgreSQL() as server, Proxy(server.port) as proxy:
        original = server.database()
        with node(WITH_DIRECTORY, a=server.url("test_0", port=proxy.port)) as client:
            assert add(client, "a") == 1
            with Clone(server) as clone:
                proxy._target = clone.port
                server.sql(DISCONNECT)
                assert add(client, "a", "lost") is None
                proxy._target = server.port
                assert add(client, "a", "kept") == 2
                assert not sql(
                    on(clone, original), "SELECT FROM tally__store__seen WHERE key LIKE '%lost%'"
                )


# --- Raft and buckets ---


@pytest.mark.slow
def test_a_copied_raft_cluster_is_refused_and_another_name_for_it_is_not(tmp_path):
    protocol = compile_text(WITH_DIRECTORY).protocol
    Path("tally.py").write_text(emit(protocol, spec_path="tally.accord", proved=False))
    with in_thread(RaftServers(tmp_path / "tally.py", "Store", tmp_path / "raft", 1)) as servers:
        opens(WITH_DIRECTORY, a=servers.url)
        text = servers.layout.config.read_text()
        Path("named.toml").write_text(text.replace("127.0.0.1", "localhost"))
        opens(WITH_DIRECTORY, a="raft:named.toml")
        shutil.copy("directory.db", "copy.db")
        refused(WITH_DIRECTORY, directory="copy", a=servers.url)
        servers.run(servers.kill("s1"))
        shutil.copytree("raft", "clone", ignore=shutil.ignore_patterns("*.sock"))
        servers.run(servers.restart("s1"))
        with in_thread(RaftServers(tmp_path / "tally.py", "Store", tmp_path / "clone", 1)) as clone:
            refused(WITH_DIRECTORY, a=clone.url)


@pytest.mark.ci
def test_a_copied_bucket_is_refused_beside_originals():
    def open_(name, **changed):
        services = {"Log": "file:log", "Archive": "file:archive", "Manifest": url("manifest")}
        settings = {"services": services | changed, "log_level": "critical"}
        with start("bucket_log", name, role="Writer", data=name, **settings):
            pass

    open_("w1")
    shutil.copytree("log", "copy")
    shutil.copy("manifest.db", "copy.db")
    for changed in {"Log": "file:copy"}, {"Manifest": url("copy")}:
        with pytest.raises(ServiceError, match="is a copy"):
            open_("w1", **changed)
    Path("archive").rename("moved")
    with pytest.raises(ServiceError, match="copies confirm"):
        open_("w1", Archive="file:moved")
    given = ["Log=file:log", "Archive=file:moved", f"Manifest={url('manifest')}"]
    assert main(["copies", "confirm", "bucket_log", *(f"--service={one}" for one in given)]) == 0
    open_("w1", Archive="file:moved")
