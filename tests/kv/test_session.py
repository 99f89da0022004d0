"""What one client may do: log in, change the protocol, queue a transaction; and what it may not."""

from collections import deque

import pytest
from accordant_runtime.kv import machine
from accordant_runtime.kv import session as sessions
from accordant_runtime.kv.replies import TOO_LARGE
from accordant_runtime.kv.resp import encode

from tests.kv.engine import Engine, request
from tests.kv.replies import split_replies

TOO_MUCH = encode(TOO_LARGE, 2)


def test_without_the_password_nothing_is_done() -> None:
    engine = Engine(password="secret")
    client = engine.connect()
    assert client.send(request("SET", "a", "1")) == b"-NOAUTH Authentication required.\r\n"
    assert client.send(request("PING")).startswith(b"-NOAUTH")
    assert client.send(request("HELLO", 3)).startswith(b"-NOAUTH HELLO must be called")
    assert client.send(request("AUTH", "wrong")).startswith(b"-WRONGPASS")
    assert client.send(request("AUTH", "nobody", "secret")).startswith(b"-WRONGPASS")
    assert client.send(request("HELLO", 3, "AUTH", "default", "no")).startswith(b"-WRONGPASS")
    assert client.client.protocol == 2
    assert client.send(request("HELLO", 3, "AUTH", "default", "secret")).startswith(b"%7\r\n")
    assert client.send(request("SET", "a", "1")) == b"+OK\r\n"
    assert client.send(request("RESET")) == b"+RESET\r\n"
    assert client.send(request("GET", "a")) == b"-NOAUTH Authentication required.\r\n"
    assert client.send(request("AUTH", "default", "secret")) == b"+OK\r\n"
    assert len(engine.log) == 1


def test_what_was_asked_before_hello_is_answered_in_the_old_protocol() -> None:
    client = Engine().connect()
    sent = request("GET", "a") + request("HELLO", 3, "SETNAME", "me") + request("GET", "a")
    replies = split_replies(client.send(sent))
    assert (replies[0], replies[2]) == (b"$-1\r\n", b"_\r\n")
    assert client.client.name == b"me"


def test_a_pipeline_is_one_entry_of_the_log() -> None:
    engine = Engine()
    client = engine.connect()
    sent = request("SET", "a", "1") + request("GET", "a") + request("PING") + request("INCR", "a")
    assert client.send(sent) == b"+OK\r\n$1\r\n1\r\n+PONG\r\n:2\r\n"
    assert len(engine.log) == 1


def test_a_transaction_is_one_entry_whatever_comes_between() -> None:
    engine = Engine()
    one, two = engine.connect(), engine.connect()
    one.send(request("MULTI") + request("INCR", "a") + request("ECHO", "x"))
    assert two.send(request("INCR", "a")) == b":1\r\n"
    assert one.send(request("GET", "a")) == b"+QUEUED\r\n"
    assert one.send(request("EXEC")) == b"*3\r\n:2\r\n$1\r\nx\r\n$1\r\n2\r\n"
    assert len(engine.log) == 2


def test_a_transaction_that_only_reads_is_a_read() -> None:
    engine = Engine()
    client = engine.connect()
    client.send(request("MULTI") + request("GET", "a") + request("DBSIZE"))
    assert client.send(request("EXEC")) == b"*2\r\n$-1\r\n:0\r\n"
    assert engine.log == []


def test_an_exec_that_is_wrong_ends_the_transaction() -> None:
    engine = Engine()
    client = engine.connect()
    client.send(request("MULTI") + request("SET", "a", "1"))
    assert client.send(request("EXEC", "x")) == (
        b"-EXECABORT Transaction discarded because of: "
        b"wrong number of arguments for 'exec' command\r\n"
    )
    assert client.send(request("GET", "a")) == b"$-1\r\n"


def test_a_transaction_that_changes_the_protocol_is_answered_in_the_old_one() -> None:
    client = Engine().connect()
    get = request("GET", "a")
    sent = get + request("MULTI") + get + request("HELLO", 3) + request("EXEC") + get
    replies = split_replies(client.send(sent))
    assert (replies[0], replies[-1]) == (b"$-1\r\n", b"_\r\n")
    assert replies[-2].startswith(b"*2\r\n$-1\r\n*14\r\n")


def test_a_transaction_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sessions, "LONGEST_TRANSACTION", 1000)
    client = Engine().connect()
    client.send(request("MULTI"))
    assert client.send(request("SET", "a", "x" * 500)) == b"+QUEUED\r\n"
    assert b"too long" in client.send(request("SET", "a", "x" * 500))
    assert client.send(request("EXEC")).startswith(b"-EXECABORT")


def test_what_waits_for_a_client_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sessions, "LARGEST_REPLY", 1000)
    monkeypatch.setattr(machine, "LARGEST_REPLY", 1000)
    client = Engine().connect()
    client.send(request("SET", "a", "x" * 300))
    one = b"$300\r\n" + b"x" * 300 + b"\r\n"
    assert (
        client.send(request("GET", "a") * 4 + request("PING")) == one * 3 + TOO_MUCH + b"+PONG\r\n"
    )
    # What writes is executed, and says so.
    replies = split_replies(client.send(request("MGET", *"aaaa") + request("INCR", "n")))
    assert replies == [TOO_MUCH, b":1\r\n"]


@pytest.mark.slow
def test_what_waits_for_a_client_is_bounded_before_it_is_made() -> None:
    engine = Engine()
    client = engine.connect()
    engine.machine.keys.put(b"a", bytes(8 * 1024 * 1024))
    many = request("MGET", *["a"] * 60_000)  # half a terabyte
    assert client.send(many) == TOO_MUCH
    assert client.send(request("SET", "b", "1") + many) == b"+OK\r\n" + TOO_MUCH
    queued = request("MULTI") + request("INCR", "n") + many + request("EXEC")
    assert client.send(queued).endswith(b"*2\r\n:1\r\n" + TOO_MUCH)
    # In the log: each would be a copy, on every replica.
    ranges = request("GETRANGE", "a", 1, -1) * 1000
    assert client.send(request("SET", "b", "1") + ranges).endswith(TOO_MUCH * 900)


def test_a_long_pipeline_is_cut_into_turns() -> None:
    client = Engine().connect()
    waiting = deque([[b"GET", b"a"] for _ in range(sessions.LONGEST_TURN + 5)])
    assert len(client.session.take(waiting).commands) == sessions.LONGEST_TURN
    assert len(client.session.take(waiting).commands) == 5


def test_quit_and_wrong_bytes_end_the_connection() -> None:
    client = Engine().connect()
    assert client.send(request("QUIT") + request("SET", "a", "1")) == b"+OK\r\n"
    assert client.session.closing
    client = Engine().connect()
    said = client.send(request("PING") + b"*x\r\n")
    assert said == b"+PONG\r\n-ERR Protocol error: invalid multibulk length\r\n"


def test_what_a_browser_was_made_to_send_is_not_executed() -> None:
    engine = Engine()
    client = engine.connect()
    client.send(b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\nset a 1\r\n")
    assert client.session.closing
    assert engine.log == []


def test_the_time_that_is_left_runs_between_entries_of_the_log() -> None:
    engine = Engine()
    client = engine.connect()
    client.send(request("SET", "a", "1", "PX", 5000))
    engine.now += 2000
    assert client.send(request("PTTL", "a")) == b":3000\r\n"
    engine.now += 9000
    # No entry has said that it is gone: it is there, and has no time left.
    assert client.send(request("PTTL", "a") + request("EXISTS", "a")) == b":0\r\n:1\r\n"
    client.send(request("SET", "b", "1"))
    assert client.send(request("EXISTS", "a")) == b":0\r\n"


def test_a_time_to_live_may_be_as_low_as_numbers_go() -> None:
    client = Engine().connect()
    for name, lowest in (("PEXPIRE", -(2**63)), ("EXPIRE", -(2**63) // 1000 + 1)):
        client.send(request("SET", "a", "1"))
        assert client.send(request(name, "a", lowest) + request("EXISTS", "a")) == b":1\r\n:0\r\n"
    assert b"invalid expire" in client.send(request("EXPIRE", "a", -(2**63) // 1000))


def test_info_tells_of_what_was_sent_before(monkeypatch: pytest.MonkeyPatch) -> None:
    engine = Engine()
    monkeypatch.setattr(engine, "info", lambda _: b"%d" % len(engine.machine.keys))
    client = engine.connect()
    assert client.send(request("SET", "a", "1") + request("INFO")) == b"+OK\r\n$1\r\n1\r\n"


def test_commands_are_counted_once() -> None:
    engine = Engine()
    client = engine.connect()
    client.send(request("SET", "a", "1") + request("HELLO", 3) + request("PING"))
    client.send(request("MULTI") + request("GET", "a") + request("EXEC"))
    assert engine.executed == 6


def test_clients_that_are_asked_for() -> None:
    engine = Engine()
    one, _ = engine.connect(), engine.connect()

    def listed(*options: str | int) -> list[bytes]:
        reply = one.send(request("CLIENT", "LIST", *options))
        return [line.split()[0] for line in reply.splitlines() if line.startswith(b"id=")]

    assert listed() == listed("TYPE", "Normal") == [b"id=1", b"id=2"]
    assert listed("ID", 2, 999999) == [b"id=2"]
    assert one.send(request("CLIENT", "LIST", "TYPE", "pubsub")) == b"$0\r\n\r\n"
    assert b"Unknown client type 'x'" in one.send(request("CLIENT", "LIST", "TYPE", "x"))
    assert b"Invalid client ID" in one.send(request("CLIENT", "LIST", "ID", 1, "x"))
    assert b"syntax" in one.send(request("CLIENT", "LIST", "x"))


def test_numbers_are_written_in_one_way() -> None:
    client = Engine().connect()
    assert client.send(request("SELECT", "00")).startswith(b"-ERR value is not an integer")
    assert client.send(request("HELLO", "03")).startswith(b"-ERR Protocol version")
    assert client.send(request("HELLO", "-1")).startswith(b"-NOPROTO")


def test_names_of_clients() -> None:
    engine = Engine()
    client = engine.connect()
    sent = request("CLIENT", "SETNAME", "me") + request("CLIENT", "SETINFO", "LIB-NAME", "lib")
    assert client.send(sent) == b"+OK\r\n+OK\r\n"
    assert client.send(request("CLIENT", "GETNAME")) == b"$2\r\nme\r\n"
    assert b"name=me" in client.send(request("CLIENT", "LIST"))
    assert b"lib-name=lib" in client.send(request("CLIENT", "INFO"))
    assert client.send(request("CLIENT", "SETINFO", "LIB-NAME", "a b")).startswith(b"-ERR lib-name")
    assert client.send(request("CLIENT", "SETINFO", "X", "a")).startswith(b"-ERR Unrecognized")
    assert client.send(request("CLIENT", "HELP")).startswith(b"*1\r\n+CLIENT")


def test_what_libraries_ask_first() -> None:
    client = Engine().connect()
    assert client.send(request("CONFIG", "GET", "save", "append*")).startswith(b"*4\r\n")
    assert client.send(request("CONFIG", "SET", "save", "x")).startswith(b"-ERR Unknown option")
    count = client.send(request("COMMAND", "COUNT"))[1:]
    for listing in (["COMMAND"], ["COMMAND", "INFO"], ["COMMAND", "LIST"]):
        assert client.send(request(*listing)).startswith(b"*" + count)
    assert client.send(request("COMMAND", "INFO", "ping")).startswith(
        b"*1\r\n*10\r\n$4\r\nping\r\n"
    )
    assert b"connection" in client.send(request("COMMAND", "DOCS", "ping"))
    assert client.send(request("COMMAND", "INFO", "get", "nothing")).endswith(b"$-1\r\n")
    assert b"Returns the value" in client.send(request("COMMAND", "DOCS", "get"))
    only = split_replies(client.send(request("COMMAND", "LIST", "FILTERBY", "PATTERN", "GETR*")))
    assert only == [b"*1\r\n$8\r\ngetrange\r\n"]
    assert client.send(request("COMMAND", "LIST", "FILTERBY", "MODULE", "x")) == b"*0\r\n"
    assert b"syntax" in client.send(request("COMMAND", "LIST", "PATTERN", "GETR*"))
    assert client.send(request("TIME")).startswith(b"*2\r\n")
    assert client.send(request("INFO")).startswith(b"$")
