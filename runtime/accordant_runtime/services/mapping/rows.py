"""What the user writes to put one variable into a table. fitting.py checks it."""

import sys
from collections.abc import Callable, Collection, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Any, Literal


@dataclass(frozen=True)
class Converted:
    """A column whose values are converted in a way that its type does not determine."""

    column: object
    """The name of the column, or the model's attribute."""
    _: KW_ONLY
    places: int | None = None
    """The `int` is a decimal column's value with so many places: with 2, it counts cents."""
    members: Mapping[str, object] | None = None
    """The column's value for each member of an enum, by its name in the spec."""
    truncate: bool = False
    """A timestamp with a fraction of a millisecond is read without it, instead of being refused."""
    read: Callable[[Any], Any] | None = None
    """Returns the spec's value for the model's. It must undo `write`, or the call is refused."""
    write: Callable[[Any], Any] | None = None
    """Returns the model's value for the spec's. It must undo `read`, or the call is refused."""


@dataclass(frozen=True)
class Rows:
    """The rows that hold one variable. A column is its name, its attribute, or a `Converted`."""

    model: object
    """A model of Django, or a `Table` or a declarative class of SQLAlchemy."""
    _: KW_ONLY
    key: object = None
    """The column of the key or element, or a tuple of columns. The default is the primary key."""
    value: object = None
    """The column of the value.

    For a record, it is a dict with the columns of those fields whose names differ from the model's.
    """
    skip_null_keys: bool = False
    """Rows with NULL in their key are meant to be no part of the variable."""
    accept: Collection[str] = ()
    """The names of the model's code that operations may skip.

    The error that asks for a name shows how to write it.
    """
    others_may: Collection[Literal["insert", "update", "delete"]] = ()
    """What other code may do to these rows, despite the triggers. The spec must declare that."""
    guarded_by: object = None
    """A mapped foreign key. Your own code locks the row it leads to, and so do operations."""


def is_of_django(model: object) -> bool:
    """Whether a model is Django's."""
    base = getattr(sys.modules.get("django.db.models"), "Model", None)
    return base is not None and isinstance(model, type) and issubclass(model, base)
