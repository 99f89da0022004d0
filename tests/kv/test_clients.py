"""How clients are let in, and how they part."""

import json
import resource
from io import StringIO

import pytest
from accordant_runtime.kv import clients
from accordant_runtime.kv import connection as connections
from accordant_runtime.kv.connection import Connection
from accordant_runtime.kv.descriptors import clients_for
from accordant_runtime.kv.options import Options

from generated import raft
from tests.kv.clients import connect
from tests.kv.engine import request
from tests.kv.scripted import Case, Transport, run


@pytest.mark.parametrize("ending", [b"", request("QUIT"), b"*x\r\n", request("SET", "a", "2")[:9]])
def test_a_client_that_sends_no_more_is_answered_before_it_goes(ending: bytes) -> None:
    async def body(case: Case) -> None:
        case.connection.data_received(request("SET", "a", "1") + ending)
        assert case.connection.eof_received()
        await case.until(lambda: case.node.requests)
        assert not case.transport.closed
        case.service.output(raft.Applied(1, case.node.requests[0].command))
        await case.until(lambda: case.transport.closed)
        assert case.transport.written.startswith(b"+OK\r\n")
        # There is nothing to wait for.
        idle = Connection(case.service.clients)
        idle.connection_made(Transport())
        idle.data_received(b"*2\r\n$3\r\nGET")
        assert not idle.eof_received()

    run(body, "s1")


def test_who_sends_too_much_is_told_the_limit_and_read_until_it_has_seen_that(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def body(case: Case) -> None:
        monkeypatch.setattr(connections, "LINGER", 1.0)
        await case.send("SET", "a", "x" * 2_000_000)
        assert b"an argument may have 1048576 bytes" in case.transport.written
        said = case.transport.written
        assert case.transport.ended
        assert not case.transport.closed
        await case.send("SET", "a", "1")
        await case.until(lambda: case.transport.closed)
        assert case.transport.written == said
        assert not case.node.requests

    run(body, "s1")


def test_a_client_that_goes_while_it_is_told_of_its_mistake_is_no_failure(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    log = StringIO()

    def gone(_: Transport) -> None:
        raise OSError(107, "Transport endpoint is not connected")

    async def body(case: Case) -> None:
        monkeypatch.setattr(connections, "LINGER", 0)
        monkeypatch.setattr(Transport, "write_eof", gone)
        case.connection.data_received(request("PING") + b"*x\r\n")
        await case.until(lambda: case.transport.closed)
        assert case.transport.written.startswith(b"+PONG\r\n-ERR")

    run(body, "s1", log=log)
    assert "failed" not in log.getvalue()


def test_there_are_no_more_clients_than_files(monkeypatch: pytest.MonkeyPatch) -> None:
    limits = (1024, 4096)
    monkeypatch.setattr(resource, "getrlimit", lambda _: limits)

    def raise_to(_: int, wanted: tuple[int, int]) -> None:
        nonlocal limits
        limits = wanted

    monkeypatch.setattr(resource, "setrlimit", raise_to)
    assert clients_for(600) == 600
    assert limits == (1024, 4096)
    assert clients_for(1000) == 1000
    assert 1300 < limits[0] < 1400
    assert clients_for(10_000) == 3072
    assert limits == (4096, 4096)

    def refuse(_: int, wanted: tuple[int, int]) -> None:
        raise ValueError("not allowed to raise maximum limit")

    monkeypatch.setattr(resource, "setrlimit", refuse)
    limits = (1024, resource.RLIM_INFINITY)
    assert clients_for(10_000) == 768
    limits = (resource.RLIM_INFINITY, resource.RLIM_INFINITY)
    assert clients_for(10_000) == 10_000


def test_what_is_told_of_the_number_of_clients_is_true(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(clients, "clients_for", lambda wanted: wanted - 9000)

    async def body(case: Case) -> None:
        await case.send("CONFIG", "GET", "maxclients")
        assert b"\r\n1000\r\n" in case.transport.written
        assert case.service.clients.options.most_clients == 1000

    run(body, "s1", clients_address="127.0.0.1:0")


@pytest.mark.parametrize(
    ("address", "event"), [(None, "serves no clients"), ("127.0.0.1:0", "serves clients")]
)
def test_the_log_says_where_clients_are_served(address: str | None, event: str) -> None:
    log = StringIO()

    async def body(case: Case) -> None:
        first = json.loads(log.getvalue().splitlines()[0])
        assert first["event"].startswith(event)
        if address is not None:
            assert first["address"] == f"127.0.0.1:{case.service.port}"

    run(body, "s1", clients_address=address, log=log)


def test_a_library_that_gives_up_is_told_before() -> None:
    assert Options().patience < connect().get_connection_kwargs()["socket_timeout"]


def test_too_many_clients_are_told() -> None:
    async def body(case: Case) -> None:
        case.service.clients.options = Options(most_clients=1)
        other, transport = Connection(case.service.clients), Transport()
        other.connection_made(transport)
        assert transport.written == b"-ERR max number of clients reached\r\n"
        assert transport.closed
        other.connection_lost(None)
        assert list(case.service.clients.connections.values()) == [case.connection]
        case.connection.connection_lost(None)
        assert not case.service.clients.connections

    run(body, "s1")
