"""Which of the spec's types fit which fields, and how their values correspond."""

import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any, Final, NamedTuple
from uuid import UUID

from accordant_runtime.payloads import PayloadError, pack, unpack
from accordant_runtime.services.mapping.models import TIMES, Convert, Field, Kind, Misfit
from accordant_runtime.services.mapping.rows import Converted
from accordant_runtime.types import (
    BoolShape,
    EnumShape,
    IntegerShape,
    IntShape,
    NodeShape,
    OpaqueShape,
    Shape,
)

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
OWN_CLASSES: Final = (
    "map its column with `Converted(COLUMN, read=…, write=…)`, whose `read` returns a plain value "
    "such as a text"
)
_MILLISECOND: Final = timedelta(milliseconds=1)
_MOST_PLACES: Final = 38
_CLASSES: Final[Mapping[Kind, type]] = {
    Kind.INTEGER: int,
    Kind.BOOLEAN: bool,
    Kind.TEXT: str,
    Kind.DECIMAL: Decimal,
    Kind.TIMESTAMP: datetime,
    Kind.UUID: UUID,
}


class Unfit(Exception):
    """A value has no counterpart. The message completes "it …", and does not quote the value."""


class Conversion(NamedTuple):
    """From a value of the spec to the application's, and back. Both may raise `Unfit`."""

    outwards: Convert
    inwards: Convert


def conversion(
    shape: Shape, field: Field, options: Converted, survives: Callable[[object], bool]
) -> Conversion:
    """Return the conversion for a field, in which some values `survive`. Raises `Misfit`."""
    if options.read is not None or options.write is not None:
        return _by_functions(shape, field, options)
    is_number = isinstance(shape, IntegerShape | IntShape)
    if options.places is not None and not (is_number and field.kind is Kind.DECIMAL):
        raise Misfit("`places` is for an `int` in a decimal column; take it out")
    if options.truncate and not (is_number and field.kind in TIMES):
        raise Misfit("`truncate` is for an `int` in a column of timestamps or times; take it out")
    if options.members is not None and not isinstance(shape, EnumShape):
        raise Misfit("`members` is for an enum; take it out")
    if isinstance(shape, OpaqueShape):
        return _opaque(field)
    if isinstance(shape, EnumShape):
        return _enum(shape.enum, field, options, survives)
    if isinstance(shape, BoolShape) and field.kind is Kind.BOOLEAN:
        return Conversion(bool, _instance_of(bool))
    if isinstance(shape, NodeShape) and field.kind is Kind.TEXT:
        return Conversion(str, _instance_of(str))
    if is_number and (found := _number(field, options, survives)):
        return found if isinstance(shape, IntegerShape) else _counter(found)
    raise Misfit(
        f"it holds {field.kind.value}, which do not fit the type in the spec; use an opaque type "
        "there, another column, or a `Converted` with the functions `read` and `write`"
    )


def _instance_of(class_: type) -> Convert:
    def checked(value: object) -> object:
        if not isinstance(value, class_):
            raise Unfit(f"is of type {type(value).__name__}, and not {class_.__name__}")
        return value

    return checked


def _by_functions(shape: Shape, field: Field, options: Converted) -> Conversion:
    """This checks that `write` undoes `read`, and `Column.encode` checks the opposite.

    So the functions pair the values that pass one to one. They need not keep any order.
    """
    read, write = options.read, options.write
    if not (callable(read) and callable(write)):
        raise Misfit("give `Converted` two functions, `read` and `write`, that undo each other")
    if options.places is not None or options.truncate or options.members is not None:
        raise Misfit("`read` and `write` do the whole conversion; take the other options out")
    if isinstance(shape, EnumShape):
        raise Misfit("for an enum, give `members` in place of `read` and `write`")
    is_opaque = isinstance(shape, OpaqueShape)
    class_ = {BoolShape: bool, NodeShape: str}.get(type(shape), int)

    def outwards(value: object) -> object:
        return write(unpack(value) if is_opaque else value)

    def inwards(value: object) -> object:
        found = read(value)
        if found is None or not (is_opaque or type(found) is class_):
            wanted = "a value" if is_opaque else class_.__name__
            raise Unfit(f"gets {type(found).__name__} from `read`, and the spec needs {wanted}")
        found = pack(found) if is_opaque else found
        pair = outwards(found), value
        has_equality = any("__eq__" in vars(one) for one in type(value).__mro__[:-1])
        written, stored = pair if has_equality else map(field.to_driver, pair)
        if written != stored:
            raise Unfit("is not what `write` returns for the result of `read`")
        return found

    both = Conversion(outwards, inwards)
    return _counter(both) if isinstance(shape, IntShape) else both


def _opaque(field: Field) -> Conversion:
    """The class is checked, since a database would take `"1"` for `1`."""
    class_ = object if field.is_custom else _CLASSES.get(field.kind, object)
    checked = _instance_of(class_)

    def inwards(value: object) -> object:
        try:
            return pack(checked(value))
        except PayloadError:
            raise Unfit(
                f"is a {type(value).__name__}, which no spec can hold; {OWN_CLASSES}"
            ) from None

    return Conversion(lambda value: checked(unpack(value)), inwards)


def _number(
    field: Field, options: Converted, survives: Callable[[object], bool]
) -> Conversion | None:
    if field.kind is Kind.INTEGER:
        checked = _instance_of(int)
        return Conversion(int, lambda value: int(checked(value)))
    if field.kind is Kind.DECIMAL:
        return _scaled(options)
    if field.kind is Kind.TIME:
        return _time_of_day(options)
    if field.kind is Kind.TIMESTAMP:
        return _time(EPOCH if survives(EPOCH) else EPOCH.replace(tzinfo=None), options)
    return None


def _counter(number: Conversion) -> Conversion:
    def inwards(value: object) -> object:
        if (found := number.inwards(value)) < 0:
            raise Unfit("is negative, which a counter never is")
        return found

    return Conversion(number.outwards, inwards)


def _scaled(options: Converted) -> Conversion:
    """Neither direction computes with decimals, which would round to the context's precision."""
    places = options.places
    if type(places) is not int or not 0 <= places <= _MOST_PLACES:
        raise Misfit(
            "it holds decimals, and the spec has an integer. Say what that counts: for cents, "
            f"write Converted({options.column!r}, places=2)"
        )
    unit = 10**places

    def inwards(value: Decimal) -> int:
        numerator, denominator = _instance_of(Decimal)(value).as_integer_ratio()
        whole, rest = divmod(numerator * unit, denominator)
        if rest:
            raise Unfit(f"has more than {places} decimal places")
        return int(whole)

    return Conversion(lambda value: Decimal(f"{value}E-{places}"), inwards)


def _time(epoch: datetime, options: Converted) -> Conversion:
    """Truncating is sound: the spec sees the same time at every read, and times keep their order.

    A column is written only if its time has changed, so the fraction is not lost either.
    """

    def inwards(value: datetime) -> int:
        whole, rest = divmod(value - epoch, _MILLISECOND)
        if rest and not options.truncate:
            raise Unfit(
                "has a fraction of a millisecond, which the spec's times lack. To read it without, "
                f"write Converted({options.column!r}, truncate=True)"
            )
        return whole

    return Conversion(lambda value: epoch + value * _MILLISECOND, inwards)


def _time_of_day(options: Converted) -> Conversion:
    """An integer beyond one day would be read back as another, so its column refuses it."""
    midnight = EPOCH.replace(tzinfo=None)
    moment = _time(midnight, options)
    return Conversion(
        lambda value: moment.outwards(value).time(),
        lambda value: moment.inwards(datetime.combine(midnight, value)),
    )


def _enum(
    class_: type[Enum], field: Field, options: Converted, survives: Callable[[object], bool]
) -> Conversion:
    names = [str(member.value) for member in class_]
    given = _by_choices(names, field) if options.members is None else options.members
    if not isinstance(given, Mapping) or given.keys() != set(names):
        example = ", ".join(f"{name!r}: …" for name in names)
        raise Misfit(
            "say which of its values stands for each member of the enum: "
            f"Converted({options.column!r}, members={{{example}}})"
        )
    values: dict[Enum, Any] = {member: given[str(member.value)] for member in class_}
    for member, value in values.items():
        if value is None or not survives(value):
            raise Misfit(
                f"it cannot hold {value!r}; give `members` another value for {member.value}"
            )
        if sum(value == other for other in values.values()) > 1:
            raise Misfit(f"{value!r} stands for several members; give each its own value")

    def inwards(found: object) -> Enum:
        for member, value in values.items():
            if found == value:
                return member
        raise Unfit(f"stands for none of {', '.join(names)}; add a member to the enum in the spec")

    return Conversion(values.__getitem__, inwards)


def _by_choices(names: list[str], field: Field) -> dict[str, object]:
    """Return the values of those members whose name fits exactly one of the model's choices."""
    found = {}
    for name in names:
        fitting = [one.value for one in field.choices if _plain(name) in map(_plain, one.names)]
        if len(fitting) == 1:
            found[name] = fitting[0]
    return found


def _plain(name: str) -> str:
    return re.sub("[ _-]", "", name).lower()
