"""A command that Redis has and the store lacks is not answered like a typo."""

import pytest
from accordant_runtime.kv.commands import COMMANDS
from accordant_runtime.kv.local import LOCAL
from accordant_runtime.kv.unsupported import is_unsupported

from tests.kv.engine import Engine, request


@pytest.mark.parametrize(
    "line", ["HSET h a 1", "eval x 0", "JSON.GET a", "client kill x", "CONFIG SET save x"]
)
def test_a_command_of_redis_is_unsupported(line: str) -> None:
    reply = Engine().connect().send(request(*line.split()))
    assert reply.lower().startswith(b"-err unknown")
    assert b"is unsupported here" in reply


def test_a_typo_gets_the_answer_of_redis() -> None:
    client = Engine().connect()
    assert client.send(request("HSTE", "h")) == (
        b"-ERR unknown command 'HSTE', with args beginning with: 'h' \r\n"
    )
    assert client.send(request("CLIENT", "KIL")).endswith(b"Try CLIENT HELP.\r\n")
    assert not any(map(is_unsupported, [*COMMANDS, *LOCAL]))
