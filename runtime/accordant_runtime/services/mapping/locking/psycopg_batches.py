"""Sends several commands in one round trip on a connection of psycopg's.

A cursor that binds values itself, as Django's does, takes them as one text. psycopg_pipelines.py
is for the others.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Any

from accordant_runtime.services.mapping.locking.borrowed import Command, Rows


def batch(commands: Sequence[Command]) -> tuple[str, tuple[Any, ...]]:
    """Return one text for some commands, and its values."""
    text = ";\n".join([with_placeholders(one.pieces) for one in commands])
    return text, tuple([value for one in commands for value in one.values])


def results(cursor: Any) -> Iterator[Rows]:
    """Yield the rows of each command, as the server has sent them. NULL is an empty text."""
    encoding = cursor.connection.info.encoding
    while True:
        result = cursor.pgresult
        get, columns = result.get_value, range(result.nfields)
        yield [
            [(get(row, column) or b"").decode(encoding) for column in columns]
            for row in range(result.ntuples)
        ]
        if not cursor.nextset():
            return


@lru_cache(maxsize=4096)
def with_placeholders(pieces: tuple[str, ...]) -> str:
    """Return a command's text with `%s` for each value."""
    return "%s".join(piece.replace("%", "%%") for piece in pieces)
