"""Keeps JSON functions out of a SQLite file's schema, which the application's connections read.

With `trusted_schema = OFF`, SQLite 3.40 and its neighbours refuse those functions there. In an
index, one makes the whole file unreadable. In a view, it breaks a listing of all columns, and in a
trigger, every write to its table. The application may have such a library whatever ours is.

So indexes and triggers use only functions on text, and views use `json_tree`, which is allowed.
"""

import re
from typing import Final

from accordant_runtime.services.engines.postgresql_session import identifier
from accordant_runtime.services.sql.transaction import Database, Statement

_ESCAPES: Final = (
    (r"'\'", r"'\\'"),
    ("'\"'", "'\\\"'"),
    ("char(9)", r"'\t'"),
    ("char(10)", r"'\n'"),
    ("char(13)", r"'\r'"),
)
"""For all that JSON text can have and a JSON string cannot."""

_EARLIER_NOTE: Final = re.compile(r"json_array\(('[^']*'), (NEW|OLD)\.key\)")
_EARLIER: Final = """
    SELECT type, name, sql FROM sqlite_master
    WHERE type = 'index' AND name GLOB 'view$*' AND instr(sql, 'json_extract(replace(')
        OR type = 'trigger' AND name GLOB 'work$*' AND instr(sql, ' json_array(')
"""


def note(variable: str, row: str) -> str:
    """Return a trigger's expression for the JSON array of a `variable` and a row's key."""
    key = f"{row}.key"
    for old, new in _ESCAPES:
        key = f"replace({key}, {old}, {new})"
    return f"""'["' || {variable} || '","' || {key} || '"]'"""


def repairs(database: Database) -> list[Statement]:
    """Return what rids the indexes and triggers of any service in the file of JSON functions.

    Accordant 0.3.0 made those. A new trigger invalidates the stamp of its service's own indexes, so
    these are built again (index_upkeep.py).
    """
    statements: list[Statement] = []
    for kind, name, text in database.run([(_EARLIER, ())])[0]:
        statements.append((f"DROP {kind} {identifier(name)}", ()))
        if kind == "trigger":
            statements.append((_EARLIER_NOTE.sub(lambda one: note(one[1], one[2]), text), ()))
    return statements
