"""What the triggers of one service refuse in one table. It is stored in them."""

from typing import Final

import msgspec

PREFIX: Final = "accordant_guard_"
"""The beginning of the name of each such trigger."""

SIGNATURE: Final = "Accordant: "
"""The beginning of each of their messages, which have no values."""

NULL: Final = "NULL"
NULL_OR_JSON_NULL: Final = "null"


class Rule(msgspec.Struct, frozen=True):
    """A `variable` is in some `columns`, and other code may make the `allowed` writes.

    `initial` has a constant for each column. It is None if a row counts whatever it has: the
    variable `is_owner` (layout.py), or no constant is known to stand for its initial value.
    """

    variable: str
    columns: tuple[str, ...]
    is_owner: bool
    initial: tuple[str, ...] | None
    allowed: frozenset[str]

    def covers(self, other: Rule) -> bool:
        """Whether this refuses all that another does. A newer version may have more columns."""
        if not (set(other.columns) <= set(self.columns) and self.allowed <= other.allowed):
            return False
        if self.initial is None or other.initial is None:  # only one version may know that value
            return self.initial is None or not other.is_owner
        pairs = zip(other.columns, other.initial, strict=True)
        return set(pairs) <= set(zip(self.columns, self.initial, strict=True))


class Policy(msgspec.Struct, frozen=True):
    """The `rules` of a `service`, which has an `own` table, for a `table` with some `key` columns.

    The names of its triggers begin with `name`. In SQLite, `unique` has the columns
    and collations by which a new row can replace another; the row's id has no collation. In
    PostgreSQL, each mapped column has one of the `types`.
    """

    name: str
    service: str
    own: str
    table: str
    key: tuple[str, ...]
    rules: tuple[Rule, ...]
    unique: tuple[tuple[tuple[str, str], ...], ...] = ()
    types: frozenset[str] = frozenset()
    format: int = 1

    @property
    def text(self) -> str:
        """Its stored form, which is one line."""
        return msgspec.json.encode(self, order="deterministic").decode()

    @property
    def values(self) -> list[str]:
        """The columns besides the key."""
        return [column for rule in self.rules for column in rule.columns]

    def covers(self, other: Policy) -> bool:
        """Whether this refuses all that another does, and is for the same columns."""
        is_covered = (any(own.covers(rule) for own in self.rules) for rule in other.rules)
        return set(self.key) == set(other.key) and self.types >= other.types and all(is_covered)

    def against(self, write: str) -> list[Rule]:
        """Return the rules that do not allow a write."""
        return [rule for rule in self.rules if write not in rule.allowed]


def parsed(text: str) -> Policy | None:
    """Return the policy in a trigger; None if it is damaged."""
    try:
        return msgspec.json.decode(text, type=Policy)
    except msgspec.DecodeError:
        return None
