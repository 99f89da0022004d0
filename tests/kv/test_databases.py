"""Sixteen databases, as Redis has them, in the log and in images too."""

import pytest
from accordant_runtime.kv.snapshot_format import read, write

from tests.kv.engine import Connected, Engine, request


def said(client: Connected, *lines: str) -> bytes:
    return client.send(b"".join(request(*line.split()) for line in lines))


def test_keys_are_in_the_database_that_was_chosen() -> None:
    engine = Engine()
    one, other = engine.connect(), engine.connect()
    assert said(one, "SELECT 1", "SET a one", "GET a") == b"+OK\r\n+OK\r\n$3\r\none\r\n"
    assert said(other, "GET a", "SET a zero", "DBSIZE") == b"$-1\r\n+OK\r\n:1\r\n"
    assert said(one, "GET a", "SELECT 0", "GET a") == b"$3\r\none\r\n+OK\r\n$4\r\nzero\r\n"
    assert said(one, "SELECT 16", "SELECT x", "GET a") == (
        b"-ERR DB index is out of range\r\n"
        b"-ERR value is not an integer or out of range\r\n$4\r\nzero\r\n"
    )
    assert said(one, "SELECT 1", "FLUSHDB", "DBSIZE", "SET b 1") == b"+OK\r\n+OK\r\n:0\r\n+OK\r\n"
    assert said(other, "DBSIZE", "FLUSHALL") == b":1\r\n+OK\r\n"
    assert said(one, "DBSIZE", "RESET", "DBSIZE") == b":0\r\n+RESET\r\n:0\r\n"


def test_a_library_that_ignores_an_error_writes_nothing_to_another_database() -> None:
    engine = Engine()
    client = engine.connect()
    said(client, "SELECT 15", "SET a 1")
    assert len(engine.machine.keys) == 0


def test_transactions_and_watched_keys_know_their_database() -> None:
    engine = Engine()
    one, other = engine.connect(), engine.connect()
    said(one, "SELECT 2", "WATCH a", "SELECT 0", "MULTI", "SET b 1", "SELECT 3", "SET b 3")
    said(other, "SET a 1")  # in another database
    assert said(one, "EXEC", "GET b") == b"*3\r\n+OK\r\n+OK\r\n+OK\r\n$1\r\n3\r\n"
    said(one, "SELECT 2", "WATCH a", "MULTI", "SET c 1")
    said(other, "SELECT 2", "SET a 2")
    assert said(one, "EXEC", "EXISTS c") == b"*-1\r\n:0\r\n"


@pytest.mark.parametrize("after", [1, 500, 2000])
def test_what_expires_does_so_in_all(after: int) -> None:
    engine = Engine()
    client = engine.connect()
    said(client, "SET a 1 PX 900", "SELECT 1", "SET a 1 PX 1500", "SET b 1")
    assert engine.machine.keys.next_expiry() == engine.now + 900
    engine.now += after
    said(client, "SET c 1")  # which carries the time
    assert len(engine.machine.keys) == (after < 900)
    assert len(engine.machine.keys.database(1)) == 2 + (after < 1500)


def test_an_image_has_all() -> None:
    engine = Engine()
    client = engine.connect()
    for number in (0, 3, 15):
        said(client, f"SELECT {number}", f"SET a {number}", "SET b 1 EX 100", "DEL c")
    image = b"".join(write(engine.machine))
    engine.machine = read(image)
    assert b"".join(write(engine.machine)) == image
    assert said(client, "GET a", "SELECT 3", "GET a", "TTL b") == (
        b"$2\r\n15\r\n+OK\r\n$1\r\n3\r\n:100\r\n"
    )


def test_a_full_disk_takes_what_frees_it() -> None:
    engine = Engine()
    client = engine.connect()
    said(client, "SET a 1", "SET b 1")
    engine.full = ("s2", "s3")
    error = b"-MISCONF the disk is full (s2, s3): keys can be read and deleted\r\n"
    assert said(client, "SET a 2", "GET a", "DEL a", "incr b") == (
        error + b"$1\r\n1\r\n:1\r\n" + error
    )
    assert said(client, "MULTI", "SET a 2", "EXEC").startswith(b"+OK\r\n" + error + b"-EXECABORT")
    engine.full = ()
    assert said(client, "SET a 2") == b"+OK\r\n"
