"""Lark's parser for the grammar, whose table is kept in the user's cache directory."""

import hashlib
import io
import sys
from contextlib import suppress
from importlib.resources import files
from typing import Final

import lark
from accordant_common.files import write_atomically
from platformdirs import user_cache_path

from accordant.syntax.indentation import Layout

_OPTIONS: Final = {"parser": "lalr", "lexer": "basic", "propagate_positions": True}


def load_parser() -> lark.Lark:
    """Return the parser. It computes its table only if the cache has none that can be loaded.

    The table is a pickle, so it must come neither from the current directory nor from /tmp, where
    Lark's `cache=True` keeps it.
    """
    grammar = files(__package__).joinpath("grammar.lark").read_text("utf-8")
    key = hashlib.sha256(repr((grammar, _OPTIONS, lark.__version__, sys.version)).encode())
    table = user_cache_path("accordant", appauthor=False) / f"grammar.{key.hexdigest()[:16]}.table"
    if table.is_absolute():
        with suppress(Exception), table.open("rb") as file:
            return lark.Lark.load(file)
    parser = lark.Lark(grammar, postlex=Layout(), **_OPTIONS)
    if table.is_absolute():
        parser.save(saved := io.BytesIO())
        with suppress(OSError):
            table.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(table, saved.getvalue())
    return parser
