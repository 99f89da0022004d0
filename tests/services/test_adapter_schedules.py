"""`check-adapter` on real servers: its processes, its relay, and the bugs that they expose."""

import json
import os
import shlex
import signal
import socket
import ssl
import subprocess
import sys
from contextlib import suppress
from functools import partial
from http.server import ThreadingHTTPServer

import accordant
import psutil
import psycopg
import pytest
import redis
from accordant_common.processes import python

from benchmarks.ports import free_port
from examples.jobs.stand_in import payment_server
from generated import job_queue
from tests.command.running import hear_interrupts, run
from tests.kv.reference import REDIS_SERVER
from tests.manual import ROOT
from tests.servers import postgresql
from tests.servers.postgresql import wait_until
from tests.services.checked import HERE, payments_http, write_module

HOME = "python:tests.services.checked"


@pytest.fixture(scope="module")
def modules(tmp_path_factory):
    folder = tmp_path_factory.mktemp("modules")
    for name in ("stock", "tickets", "notes", "wallet", "rooms", "seats"):
        write_module(name, folder)
    return folder


def database(script):
    url = postgresql.shared().database()
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(script)
    return url


@pytest.fixture
def stock(modules, monkeypatch):
    """Run the command on an adapter of the stock, whose tables have a row already."""
    script = (HERE / "stock.sql").read_text() + "INSERT INTO shipments VALUES ('old', 4)"
    monkeypatch.setenv("DATABASE_URL", database(script))
    monkeypatch.syspath_prepend(modules)

    def check(name, *options):
        place = f"{HOME}.stock_sql:{name}"
        module = modules / "stock_module.py"
        return run("check-adapter", module, "Store", place, "--stall", "0.01", *options)

    return check


@pytest.mark.ci
@pytest.mark.slow(but=["Missing*", "NoTransaction-*", "ProcessCache-*"])
@pytest.mark.parametrize(
    ("name", "kinds"),
    [
        ("NoForUpdate", "race"),
        ("BlindNoForUpdate", "race"),
        ("ConfirmWithoutLock", "race"),
        ("ProcessLock", "race"),
        ("OneConnection", "inner crowd"),
        ("NoTransaction", "fault"),
        ("NotIdempotentAfterLostReply", "fault"),
        ("SwallowedError", "fault"),
        ("RetryInside", "fault"),
        ("ProcessCache", "single"),
        ("UnseenEffect", "opening single walk"),
        ("MissingWhere", "opening single walk race"),
    ],
)
def test_a_wrong_adapter_is_caught(name, kinds, stock):
    result = stock(name, "--json")
    report = json.loads(result.out)
    assert (result.code, report["status"]) == (1, "violation")
    assert len(report["steps"]) <= 20
    # Chance may be first, but only the relay can cut a connection.
    assert report["schedule"].startswith((*kinds.split(), "crowd"))


@pytest.mark.slow
def test_the_reported_command_repeats_a_violation(stock):
    found = stock("NoTransaction")
    *_, before, last = found.out.splitlines()
    assert "where the nearest valid order has" in before
    assert "relay    loses reply" in found.out
    assert postgresql.PASSWORD not in found.out + found.err
    _, *command = shlex.split(last.removeprefix("to repeat it: "))
    again = run(*command)
    assert (again.code, again.out.splitlines()[-1]) == (1, last)
    fixed = run(*(word.replace("NoTransaction", "Right") for word in command))
    assert (fixed.code, "any other schedule" in fixed.out) == (0, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "rounds"),
    [("NeverReconnects", 4), ("Blind", 6), ("Pooled", 6), ("Psycopg2", 4), ("Deadlocks", 14)],
)
def test_a_right_adapter_passes(name, rounds, stock):
    result = stock(name, "--rounds", rounds, "--json")
    report = json.loads(result.out)
    assert (result.code, report["processes"]) == (0, 2), result.out
    assert min(report["held"], report["cut"]) > 10
    assert ("state" in report["untried"]) == (name == "Blind")
    assert not report["untried"].keys() & {"faults", "processes"}


@pytest.mark.slow
def test_a_default_relay_that_the_adapter_cannot_use_is_left_out(stock, monkeypatch, tmp_path):
    server = postgresql.shared()
    passwords = tmp_path / "pgpass"
    passwords.write_text(f"*:{server.port}:*:*:{postgresql.PASSWORD}")
    passwords.chmod(0o600)
    monkeypatch.setenv("PGPASSFILE", str(passwords))
    url = os.environ["DATABASE_URL"].replace(f":{postgresql.PASSWORD}@", "@")
    monkeypatch.setenv("DATABASE_URL", url)
    result = stock("Right", "--rounds", "4")
    assert result.code == 0
    assert "calls failed behind the relay" in result.out.splitlines()[-1]


@pytest.fixture
def redis_port(tmp_path, monkeypatch):
    port = free_port()
    options = "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir", str(tmp_path)

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen([REDIS_SERVER, *options], stdout=subprocess.DEVNULL) as server:
        try:
            wait_until(listens)
            monkeypatch.setenv("REDIS_PORT", str(port))
            yield port
        finally:
            server.kill()


@pytest.mark.ci
@pytest.mark.slow(but=["BlindGivesBack-*"])
@pytest.mark.skipif(REDIS_SERVER is None, reason="needs redis-server")
@pytest.mark.parametrize(
    ("name", "status"),
    [
        ("Right", "no violation"),
        ("Blind", "no violation"),
        ("TwoCommands", "violation"),
        ("BlindRetries", "violation"),
        ("BlindGivesBack", "violation"),
        ("LooksBeforeRetry", "violation"),
    ],
)
def test_async_adapters_of_a_shared_counter_on_redis(name, status, modules, redis_port):
    result = accordant.check_adapter(
        modules / "tickets_module.py",
        "Desk",
        f"{HOME}.on_redis:{name}",
        relay=f"redis://localhost:{redis_port}",
        rounds=8,
        stall=0.01,
    )
    assert result.status == status, result.text


@pytest.mark.skipif(REDIS_SERVER is None, reason="needs redis-server")
@pytest.mark.ci
def test_a_repeated_write_undoes_a_later_one(modules, redis_port):
    check = partial(accordant.check_adapter, modules / "notes_module.py", "Board")
    options = {"relay": f"127.0.0.1:{redis_port}", "rounds": 3, "stall": 0.01}
    result = check(f"{HOME}.on_redis:RetriedSet", **options)
    assert (result.status, result.data["schedule"][:4]) == ("violation", "late")
    assert check(f"{HOME}.on_redis:SingleSet", **options).ok


@pytest.mark.skipif(REDIS_SERVER is None, reason="needs redis-server")
@pytest.mark.ci
@pytest.mark.slow(but=["detour"])
@pytest.mark.parametrize(
    ("spec", "service", "wrong", "right"),
    [
        ("wallet", "Ledger", "WalletChecksFirst", "Wallet"),
        ("rooms", "Lobby", "RoomsChecksFirst", "Rooms"),
        ("seats", "Holds", "GetThenDelete", "Seats"),
    ],
    ids=["amount", "capacity", "detour"],
)
def test_a_decision_is_turned_while_its_call_is_held(
    spec, service, wrong, right, modules, redis_port
):
    with redis.Redis(port=redis_port) as client:
        client.set("balance", 1234)  # as earlier schedules leave it
    check = partial(accordant.check_adapter, modules / f"{spec}_module.py", service)
    options = {"relay": f"127.0.0.1:{redis_port}", "rounds": 1, "stall": 0.01, "processes": 1}
    result = check(f"{HOME}.turns_redis:{wrong}", **options)
    assert (result.status, result.data["schedule"][:5]) == ("violation", "turn1"), result.text
    again = check(f"{HOME}.turns_redis:{right}", **options, schedule=result.data["schedule"])
    assert again.ok, again.text


@pytest.mark.skipif(REDIS_SERVER is None, reason="needs redis-server")
@pytest.mark.slow
def test_limits_and_detours_are_reached_in_a_row_that_has_grown(modules, redis_port):
    with redis.Redis(port=redis_port) as client:
        client.set("balance", 1234)
    arguments = modules / "wallet_module.py", "Ledger", f"{HOME}.turns_redis:Wallet"
    result = accordant.check_adapter(
        *arguments, relay=f"127.0.0.1:{redis_port}", rounds=21, stall=0.01
    )
    assert result.ok, result.text
    assert not result.data["untried"].keys() & {"unreached", "rounds"}, result.text


@pytest.mark.skipif(REDIS_SERVER is None, reason="needs redis-server")
@pytest.mark.ci
def test_bytes_are_named_after_several_looks(modules, redis_port):
    arguments = modules / "seats_module.py", "Holds", f"{HOME}.turns_redis:ShowsBytes"
    result = accordant.check_adapter(*arguments, relay=f"127.0.0.1:{redis_port}", processes=1)
    assert "(bytes), where the calls had 'seat-" in result.text


@pytest.mark.ci
def test_a_stopped_server_is_named():
    with socket.socket() as stopped:
        stopped.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{stopped.getsockname()[1]}"
        with pytest.raises(accordant.UsageError, match=f"^{address} refuses connections.*--relay"):
            payments("python:never:imported", relay=address)


@pytest.mark.slow
def test_a_stopped_default_server_is_named(modules, monkeypatch):
    monkeypatch.syspath_prepend(modules)
    with socket.socket() as stopped:
        stopped.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{stopped.getsockname()[1]}"
        monkeypatch.setenv("DATABASE_URL", f"postgresql://{address}/test")
        place = f"{HOME}.stock_sql:Right"
        result = run("check-adapter", modules / "stock_module.py", "Store", place)
    assert (result.code, f"{address} refuses connections" in result.err) == (2, True), result.err


@pytest.mark.ci
def test_missing_django_settings_are_named(modules, tmp_path, monkeypatch):
    monkeypatch.delenv("DJANGO_SETTINGS_MODULE", raising=False)
    (tmp_path / "unset.py").write_text("import django\ndjango.setup()")
    arguments = "check-adapter", str(modules / "seats_module.py"), "Holds", "python:unset:make"
    command = python("accordant.command.main", *arguments, "--processes", "1")
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, "DJANGO_SETTINGS_MODULE" in done.stderr) == (2, True), done.stderr


DJANGO_TEST = """
import sys, accordant, django
from django.db import connection
django.setup()
connection.settings_dict["NAME"] = sys.argv[1]  # as a test runner does
result = accordant.check_adapter(*sys.argv[2:5], relay=sys.argv[5], rounds=3, stall=0.01)
print(result.text)
sys.exit(result.exit_code)
"""


@pytest.mark.slow
@pytest.mark.parametrize(("name", "code"), [("Right", 0), ("NoLock", 1)])
def test_django_gets_the_relay_and_the_test_database(name, code, modules, tmp_path):
    server = postgresql.shared()
    url = database(
        "CREATE TABLE tickets (customer text PRIMARY KEY, number int);"
        "INSERT INTO tickets VALUES ('', 41)"
    )
    settings = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": "postgres",
        "USER": postgresql.USER,
        "PASSWORD": postgresql.PASSWORD,
        "HOST": "localhost",
        "PORT": server.port,
    }
    (tmp_path / "desk_settings.py").write_text(f"DATABASES = {{'default': {settings}}}")
    arguments = modules / "tickets_module.py", "Desk", f"{HOME}.tickets_django:{name}"
    done = subprocess.run(
        [sys.executable, "-c", DJANGO_TEST, url.rpartition("/")[2], *arguments, server.url()],
        env=os.environ | {"DJANGO_SETTINGS_MODULE": "desk_settings", "PYTHONPATH": str(ROOT)},
        cwd=tmp_path,
        capture_output=True,
        text=True,
    )
    assert done.returncode == code, done.stdout + done.stderr
    assert "in 2 processes" in done.stdout
    assert postgresql.PASSWORD not in done.stdout + done.stderr


@pytest.fixture
def provider(tmp_path, monkeypatch):
    monkeypatch.delenv("DATABASE_URL", raising=False)
    with payment_server(tmp_path / "bank.db") as url:
        monkeypatch.setenv("PROVIDER", url)
        yield url


payments = partial(accordant.check_adapter, job_queue, "Payments", rounds=2, stall=0.01)


@pytest.mark.ci
def test_a_factory_in_this_process_gets_the_relay_too(provider):
    result = payments(payments_http.LooksAfterError, relay=provider)
    assert (result.status, result.data["schedule"]) == ("violation", "fault1-lose-request1")
    assert 'schedule="fault1-lose-request1"' in result.text
    assert payments(payments_http.Retries, relay=provider).ok
    assert "connect" not in vars(socket.socket)


@pytest.mark.ci
def test_a_withheld_reply_reaches_the_adapters_timeout(provider):
    result = payments(payments_http.RefusesAfterTimeout, relay=provider, stall=60)
    assert result.status == "violation"
    assert "ends charge -> Refused" in result.text


@pytest.mark.slow
def test_a_pass_says_what_was_not_tried(provider):
    last = payments(f"{HOME}.payments_http:Right").text.splitlines()[-1]
    assert f"faults and held calls (add --relay {provider.removeprefix('http://')})" in last
    assert "comparing the state (add read_state, as a method or a Tables)" in last
    assert "separate processes" not in last
    last = payments(payments_http.Right, relay=provider).text.splitlines()[-1]
    assert f"separate processes (name the factory by its URL, {HOME}.payments_http:Right)" in last
    assert "faults" not in last
    assert "Not tried, among other things: " in last
    assert "error replies, such as HTTP 503 (make the test server fail" in last


@pytest.mark.ci
def test_a_relay_that_no_call_uses_is_no_pass(provider):
    with socket.create_server(("127.0.0.1", 0)) as other:
        other.setblocking(False)
        result = payments(payments_http.Right, relay=f"127.0.0.1:{other.getsockname()[1]}")
        assert (result.exit_code, result.data["reason"]) == (3, "relay")
        assert f"add --relay {provider.removeprefix('http://')}" in result.text
        with other.accept()[0] as probe:
            assert probe.recv(1) == b""
        with pytest.raises(BlockingIOError):
            other.accept()


@pytest.mark.slow
def test_tls_verifies_the_servers_own_name(tmp_path, monkeypatch):
    key, certificate = tmp_path / "key.pem", tmp_path / "certificate.pem"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test"
    names = "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate
    subprocess.run([*command.split(), *names], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    def finish_request(server, request, address):
        with suppress(OSError), context.wrap_socket(request, server_side=True) as secure:
            server.RequestHandlerClass(secure, address, server)

    monkeypatch.setattr(ThreadingHTTPServer, "finish_request", finish_request)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    with payment_server(tmp_path / "bank.db") as plain:
        url = plain.replace("http://127.0.0.1", "https://localhost")
        monkeypatch.setenv("PROVIDER", url)
        result = payments(f"{HOME}.payments_http:Right", relay=url)
        assert (result.ok, result.data["cut"] > 0) == (True, True), result.text
        assert payments(f"{HOME}.payments_http:LooksAfterError", relay=url).status == "violation"


@pytest.mark.slow
def test_ctrl_c_ends_the_callers_and_what_they_have_started(provider, tmp_path):
    arguments = "check-adapter", job_queue.__file__, "Payments", f"{HOME}.payments_http:Hangs"
    command = python("accordant.command.main", *arguments, "--call-timeout", "600")
    with subprocess.Popen(
        command, cwd=tmp_path, stderr=subprocess.PIPE, text=True, preexec_fn=hear_interrupts
    ) as check:
        try:
            wait_until((tmp_path / "pids").exists)
            started = psutil.Process(check.pid).children(recursive=True)
            assert {*map(int, (tmp_path / "pids").read_text().split())} < {p.pid for p in started}
            check.send_signal(signal.SIGINT)
            assert "Traceback" not in check.communicate(timeout=120)[1]
        finally:
            check.kill()
    assert check.returncode == 130

    def has_ended(process):
        with suppress(psutil.NoSuchProcess):
            return process.status() == psutil.STATUS_ZOMBIE
        return True

    wait_until(lambda: all(map(has_ended, started)))


@pytest.mark.slow
def test_a_process_that_dies_is_reported(provider):
    with pytest.raises(accordant.UsageError, match="a process of callers has ended by itself"):
        payments(f"{HOME}.payments_http:Crashes")


@pytest.mark.parametrize(
    "relay", ["localhost", "sqlite:///a.db", "redis://u:hunter2@", "redis://u:1/hunter2@h", "h:x"]
)
def test_a_bad_address_is_refused_without_its_password(relay):
    result = run("check-adapter", job_queue.__file__, "Payments", "python:a:b", "--relay", relay)
    assert (result.code, "--relay needs HOST:PORT" in result.err) == (2, True)
    assert "hunter2" not in result.err


@pytest.mark.ci
@pytest.mark.parametrize("name", ["race99-hold-reply1", "race1", "fault1-hold-reply1", "x"])
def test_an_unknown_schedule_is_refused(name, provider):
    with pytest.raises(accordant.UsageError, match="no such schedule"):
        payments(payments_http.Right, schedule=name)
