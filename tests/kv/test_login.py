"""What clients may send before they have given the password: what a login needs, as in Redis."""

import pytest

from tests.kv.engine import request
from tests.kv.scripted import Case, run

PASSWORD = "secret"
KIB = 1024


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (request("MGET", *["x"] * 9), b"-NOAUTH Authentication required.\r\n"),
        (
            request("ECHO", *["x"] * 10),
            b"-ERR Protocol error: unauthenticated multibulk length\r\n",
        ),
        (request("ECHO", "x" * 16 * KIB), b"-NOAUTH Authentication required.\r\n"),
        (
            b"*2\r\n$4\r\nECHO\r\n$16385\r\n",
            b"-ERR Protocol error: unauthenticated bulk length\r\n",
        ),
        (b"x" * 16 * KIB, b"-ERR Protocol error: too big inline request\r\n"),
        (b"\r\nPING\r\n", b"-NOAUTH Authentication required.\r\n"),
        (b"*0\r\nPING\r\n", b"-NOAUTH Authentication required.\r\n"),
    ],
)
def test_before_the_password_a_client_sends_what_a_login_needs(data: bytes, said: bytes) -> None:
    async def body(case: Case) -> None:
        case.connection.data_received(data)
        await case.until(lambda: case.transport.written)
        assert case.transport.written == said

    run(body, "s1", password=PASSWORD)


@pytest.mark.parametrize(
    "login",
    [("AUTH", PASSWORD), ("auth", "default", PASSWORD), ("HELLO", 2, "AUTH", "default", PASSWORD)],
)
def test_with_the_password_it_sends_more_in_the_same_breath(login: tuple[str, ...]) -> None:
    async def body(case: Case) -> None:
        case.connection.data_received(request(*login) + request("ECHO", "x" * 100 * KIB))
        await case.until(lambda: len(case.transport.written) > 100 * KIB)

    run(body, "s1", password=PASSWORD)


def test_after_a_wrong_password_the_bounds_stay() -> None:
    async def body(case: Case) -> None:
        case.connection.data_received(request("AUTH", "wrong") + request("ECHO", "x" * 100 * KIB))
        await case.until(lambda: b"unauthenticated bulk length" in case.transport.written)
        assert case.transport.written.startswith(b"-WRONGPASS")

    run(body, "s1", password=PASSWORD)


@pytest.mark.parametrize("first", [request("PING"), request("AUTH", "wrong")])
def test_who_reads_no_replies_is_not_read_from_either(first: bytes) -> None:
    async def body(case: Case) -> None:
        case.connection.pause_writing()
        case.connection.data_received(first)
        sent = 0
        while case.transport.reads:
            case.connection.data_received(request("ECHO", "x" * 8 * KIB))
            sent += 8 * KIB
            assert sent < 200 * KIB
        case.connection.resume_writing()
        await case.until(lambda: case.transport.reads)

    run(body, "s1", password=PASSWORD)
