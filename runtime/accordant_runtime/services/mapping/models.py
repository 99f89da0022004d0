"""What the mapping needs to know of a model. A `Library` provides it."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, NamedTuple

type Convert = Callable[[Any], Any]

SESSION_ZONE: Final = "the session's"
"""The `zone` of a field whose times the database fills in."""


class Misfit(Exception):
    """A mapping cannot be used. The message says why, and what to change."""


class Kind(Enum):
    """What a field holds, as far as that decides which of the spec's types fit it."""

    INTEGER = "integers"
    BOOLEAN = "booleans"
    TEXT = "text"
    DECIMAL = "decimals"
    TIMESTAMP = "timestamps"
    TIME = "times of day"
    UUID = "UUIDs"
    OTHER = "values of another type"


TIMES: Final = (Kind.TIMESTAMP, Kind.TIME)
"""The kinds of which an integer counts milliseconds."""


class Choice(NamedTuple):
    """A `value` that a field allows, with the `names` by which the model knows it."""

    value: object
    names: Sequence[str]


@dataclass(frozen=True, eq=False, kw_only=True)
class Field:
    """A `column` of a model's table. `source` is the library's object for it.

    `to_driver` converts a value of the application for the database's driver. `from_driver` takes
    the code of the column's type, and returns the opposite conversion. A field `is_custom` if the
    application's own code takes part in that. It `is_automatic` if the database numbers it,
    perhaps from a `sequence` that only the model names. It `uses_sql` if the library wraps its
    values or its column in an expression.

    A new row gets the driver's value that `default` returns, unless the field `has_sql_default`. If
    it `is_required`, the application cannot read a row that has got neither.

    A changed row gets the driver's value that `on_update` returns, unless the field
    `has_sql_update`. If it `is_counter`, every update must change it, and that function gets its
    present value.

    `zone` is that of its times without an offset, if it is known. If it `has_json_null`, the
    application also writes None as JSON's null. `targets` are the tables and columns to which it
    refers, also indirectly.
    """

    column: str
    source: Any
    kind: Kind
    to_driver: Convert
    from_driver: Callable[[int | None], Convert]
    is_custom: bool = False
    is_automatic: bool = False
    sequence: str | None = None
    uses_sql: bool = False
    is_required: bool = False
    choices: Sequence[Choice] = ()
    default: Callable[[], object] | None = None
    has_sql_default: bool = False
    on_update: Convert | None = None
    has_sql_update: bool = False
    is_counter: bool = False
    zone: str | None = None
    has_json_null: bool = False
    targets: Sequence[tuple[str, str]] = ()


class Parent(NamedTuple):
    """A model with a `table` of its own, from which another inherits some `fields`."""

    name: str
    table: str
    fields: Collection[str]


class Children(NamedTuple):
    """The rows of a `table` whose `columns` name their parent, as a `relationship` says."""

    relationship: str
    schema: str | None
    table: str
    columns: Sequence[str]


@dataclass(frozen=True, kw_only=True)
class Model:
    """A `table`, with its `fields` by each name that the user may write.

    `no_update` and `no_delete` say why such a statement would break a rule of the model, if that is
    so. `hooks` names the code that its library would run for a write. `children_of` takes the name
    of this table or another. `unknown_children` says why it may miss some, if that is so.
    """

    name: str
    schema: str | None
    table: str
    fields: Mapping[str, Field]
    primary_key: Sequence[str]
    no_update: str | None = None
    no_delete: str | None = None
    hooks: Sequence[str] = ()
    parents: Sequence[Parent] = ()
    children_of: Callable[[str], Iterable[Children]] = lambda _: ()
    unknown_children: str | None = None
