"""The model of the key-value store answers what the service does."""

import pytest
from accordant_runtime.history.model import NOT_A_NUMBER, KeyValue
from accordant_runtime.kv.commands import COMMANDS, OVERFLOW
from accordant_runtime.kv.keyspace import Keyspace
from accordant_runtime.kv.numbers import NOT_AN_INTEGER

HIGHEST = 2**63 - 1
VALUES = (
    *(None, "", "0", "-0", "7", "-7", "07", "+5", " 5", "5 ", "1_0", "5.0", "٣", "é", "a"),
    *(str(HIGHEST), str(HIGHEST + 1), str(-HIGHEST - 1), str(-HIGHEST - 2), "9" * 5000),
)
OPERATIONS: tuple[tuple[str, str, tuple[str | int, ...]], ...] = (
    *(("append", "APPEND", (text,)) for text in ("", "1", "é", "𝄞")),
    *(("incr", "INCRBY", (by,)) for by in (0, 1, -1, HIGHEST, HIGHEST + 1, -HIGHEST - 1)),
    ("setnx", "SETNX", ("x",)),
    ("exists", "EXISTS", ()),
    ("del", "DEL", ()),
    ("get", "GET", ()),
)


@pytest.mark.parametrize("value", VALUES)
@pytest.mark.parametrize("operation", OPERATIONS)
def test_it_does_what_the_service_does(
    value: str | None, operation: tuple[str, str, tuple[str | int, ...]]
) -> None:
    name, command, arguments = operation
    keys = Keyspace()
    if value is not None:
        keys.put(b"k", value.encode())
    words = [word.encode() for word in (command, "k", *map(str, arguments))]
    answer = COMMANDS[words[0]].execute(keys, words)
    if answer in (NOT_AN_INTEGER, OVERFLOW):
        answer = NOT_A_NUMBER
    after = keys.get(b"k")
    state, result = KeyValue().step(value, name, ("k", *arguments))
    assert state == (None if after is None else after.decode())
    assert result == (answer.decode() if isinstance(answer, bytes) else answer)
