"""One mapped column: how a value of the spec gets into it and back, exactly or not at all.

A value passes three conversions: to the application's value (conversions.py), through the library's
field, and to the database's form. Before it is used, it is converted all the way back. So two
values that differ in the spec never have one form, whatever the field's own code does.

A field may also convert in SQL. Then the form is what that SQL takes and returns, and the check
after each write shows that the one undoes the other.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal
from functools import cached_property, lru_cache
from typing import Any, Final

from accordant_runtime.services.mapping.compiler import Slot
from accordant_runtime.services.mapping.conversions import EPOCH, Unfit, conversion
from accordant_runtime.services.mapping.dialect import Dialect, StoredColumn, Wire
from accordant_runtime.services.mapping.models import (
    SESSION_ZONE,
    TIMES,
    Convert,
    Field,
    Kind,
    Misfit,
)
from accordant_runtime.services.mapping.rows import Converted
from accordant_runtime.services.spellings.splitting import canonical
from accordant_runtime.services.sql.transaction import Violation
from accordant_runtime.types import IntegerShape, IntShape, OptionShape, Shape

_MILLISECOND_DIGITS: Final = 3
_KEPT_VALUES: Final = 1024
_FLOAT_DIGITS: Final = 14
_UTC: Final = ("UTC", "UCT", "GMT", "GMT0", "GREENWICH", "UNIVERSAL", "ZULU")


class Column:
    """A `stored` column with values of a `shape`. If it `is_optional`, NULL is `none`.

    `respell` gives a value that was read the spelling by which the service compares it. If the
    column `has_functions` of the user's, it is no number to the database. Raises `Misfit`.
    """

    def __init__(
        self,
        shape: Shape,
        field: Field,
        stored: StoredColumn,
        options: Converted,
        dialect: Dialect,
        respell: Convert,
    ) -> None:
        self.is_optional = isinstance(shape, OptionShape)
        self.shape = shape.content if isinstance(shape, OptionShape) else shape
        self.has_functions = options.read is not None
        self.is_number = isinstance(self.shape, IntegerShape | IntShape) and not self.has_functions
        if field.kind is Kind.TIME and not self.is_number:  # then its forms need no order
            field = replace(field, kind=Kind.OTHER)
        self.field = field
        self.stored = stored
        self.slot = Slot(field, stored.cast)
        self.options = options
        self.places = options.places or 0
        self._dialect = dialect
        self._respell = respell
        self._load = dialect.loader(stored, is_number=self.is_number)
        self._from_driver = field.from_driver(stored.type_code)
        self._conversion = conversion(self.shape, field, options, self._survives)
        if self.is_number and field.kind is Kind.TIMESTAMP and not self._survives(EPOCH):
            _check_utc(dialect.time_zone() if field.zone == SESSION_ZONE else field.zone)
        digits = stored.fraction_digits
        if self.is_number and digits is not None and digits < _MILLISECOND_DIGITS:
            raise Misfit(
                f"it has the type {stored.type}, which rounds the spec's milliseconds; give it a "
                f"precision of {_MILLISECOND_DIGITS} or more"
            )
        is_short = field.kind is Kind.INTEGER or (field.kind is Kind.TEXT and stored.modifier > 0)
        if is_short and not (field.is_custom or self.has_functions):
            # A call converts each key several times, and these conversions depend on nothing else.
            for method in self.encode, self.decode:
                vars(self)[method.__name__] = lru_cache(_KEPT_VALUES, typed=True)(method)

    def outwards(self, value: Any) -> object:
        """Return the application's value for one that `encode` has accepted."""
        return self._conversion.outwards(value)

    def encode(self, value: Any) -> Wire:
        """Return a value's form in a statement. Raises `Violation`."""
        if value is None:
            return None
        reason = "would not be read back as it is"
        if self.field.kind is Kind.TIMESTAMP:
            reason += "; the column may differ from it in having a time zone, or in precision"
        try:
            wire = self._dialect.wire(self.field.to_driver(self._conversion.outwards(value)))
            if wire is not None and canonical(self._value_of(wire)) == canonical(value):
                return wire
        except Unfit as error:
            reason = str(error)
        except Exception as error:  # a field may raise anything, and quote the value
            reason = f"cannot be converted ({type(error).__name__})"
        raise self._refusal(reason)

    def encode_to_find(self, value: Any) -> Wire:
        """Like `encode`, if a row that has the value must have this form."""
        wire = self.encode(value)
        if self.field.is_custom and self.encode(value) != wire:
            raise self._refusal(
                "is stored in another form each time, so no query finds its row; use a column "
                "without a salt as the key"
            )
        return wire

    def encode_to_store(self, value: Any) -> Wire:
        """Like `encode`, within the limits of the column's type."""
        wire = self.encode(value)
        if wire is not None and self._dialect.exceeds(self.stored, wire):
            raise self._refusal("is too large")
        return wire

    def check_kept(self, wires: Sequence[Wire]) -> None:
        """Raise `Violation` if the column's type would turn some forms into other values."""
        for wire, kept in zip(wires, self._dialect.rewritten(self.stored, wires), strict=True):
            if kept != wire and not self.have_one_value(wire, kept):
                raise self._refusal("would be rounded or rewritten")

    def shows(self, wire: Wire, value: Any) -> bool:
        """Whether the column would store a value in another form than that of an equal one."""
        if Kind.DECIMAL in self.stored.kinds and self.stored.modifier < 0:  # it keeps the scale
            return _scale(self.encode(value)) != _scale(wire)
        if not {Kind.DECIMAL, *TIMES}.isdisjoint((self.field.kind, *self.stored.kinds)):
            return False  # it chooses their spelling
        return [*self._dialect.rewritten(self.stored, [self.encode(value)])] != [wire]

    def have_one_value(self, wire: Wire, other: Wire) -> bool:
        """Whether two forms are read as the same value."""
        with suppress(Unfit):
            return bool(canonical(self.decode(wire)) == canonical(self.decode(other)))
        return False

    def decode(self, wire: Wire) -> Any:
        """Return the value of a form. Raises `Unfit`."""
        if wire is None:
            if self.is_optional:
                return None
            raise Unfit("is NULL; make the spec's type an `option`, or fill the column")
        try:
            if self._is_none(wire):
                return None
            value = self._value_of(wire)
        except Unfit:
            raise
        except Exception as error:  # as above
            raise Unfit(f"cannot be converted ({type(error).__name__})") from None
        return self._respell(value) if type(value) is bytes else value

    def _is_none(self, wire: Wire) -> bool:
        """Whether a form other than NULL stands for `none`."""
        may_be = self.is_optional and self.field.has_json_null
        return may_be and self._from_driver(self._load(wire)) is None

    @cached_property
    def float_digits(self) -> tuple[int, int]:
        """How many digits the field reads before and after the point, if a decimal is a float."""
        after = -int(self._from_driver(self._load(1.0)).as_tuple().exponent)
        for before in range(_FLOAT_DIGITS - max(after, self.places), 0, -1):
            with suppress(Unfit):
                self.decode(10.0**before - 1)
                return before, after
        return 0, after

    def is_found_by(self, value: Any, wire: Wire) -> bool:
        """Whether the database finds a form equal to that of its value.

        SQLite may have a UUID or a time in several forms, and a custom field may read many as one.
        """
        try:
            own = self.encode(value)
        except Violation:
            return False
        return bool(own == wire or self._load(own) == self._load(wire))

    def _value_of(self, wire: Wire) -> Any:
        if self.stored.labels is not None and wire not in self.stored.labels:
            raise Unfit("is no member of the column's enum")  # a query with it would fail
        found = self._from_driver(self._load(wire))
        if found is None or found != found:  # JSON's null, or NaN
            raise Unfit("is None or NaN, which no value of the spec is")
        if not self.field.is_custom:
            self._dialect.check_form(wire, found, self.field.kind, self.places)
        return self._conversion.inwards(found)

    def _survives(self, value: object) -> bool:
        """Whether a value of the application comes back as it is."""
        try:
            wire = self._dialect.wire(self.field.to_driver(value))
            is_same = self._from_driver(self._load(wire)) == value
            return bool(is_same) and not self._dialect.exceeds(self.stored, wire)
        except Exception:  # as above
            return False

    def _refusal(self, reason: str) -> Violation:
        return Violation(f"a value for {self.stored.label} ({self.stored.type}) {reason}")


def _scale(text: str) -> int:
    return len(f"{Decimal(text):f}".partition(".")[2])


def _check_utc(zone: str | None) -> None:
    """Local times repeat when the clocks go back, so no conversion of them would be exact."""
    if zone is not None and zone.upper().removeprefix("ETC/") not in _UTC:
        raise Misfit(
            f"the application stores local times there ({zone}), and the spec's times are in UTC; "
            "store them with their offset or in UTC, as Django does with USE_TZ, or use an opaque "
            "type"
        )
