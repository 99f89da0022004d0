"""The rule that says whether a database is the original. specs/rules/copies.accord proves it.

Only a later timeline moves a record. What is found at the recorded address can refute that, and can
never stand in for it.
"""

from enum import Enum, IntEnum, auto


class Kin(Enum):
    """How a database is related to the recorded original."""

    SAME = auto()
    """It is at the recorded place, perhaps after a restart."""
    LATER = auto()
    """It has the same lineage, and has been promoted since."""
    EARLIER = auto()
    """It has been replaced: by a promoted standby, or by an operator's `confirm`."""
    UNRELATED = auto()
    """It is another database with the same state, such as a dump, a clone or another file."""
    HIDDEN = auto()
    """It cannot be told, as if it may be the same one under another address."""


class Found(Enum):
    """What a look at the recorded address has shown, apart from the database itself."""

    WRITABLE = auto()
    READ_ONLY = auto()
    STANDBY = auto()
    DOWN = auto()
    """The machine answers, and nothing listens at the port."""
    ABSENT = auto()
    """The file or the database does not exist, or has another state."""
    LOCKED = auto()
    """Something is there, and does not let us read it."""
    SILENT = auto()


class Mark(IntEnum):
    """What earlier looks have shown of a database. Only an operator removes `COPIED`."""

    UNMARKED = 0
    DOUBTED = 1
    COPIED = 2


class Standing(IntEnum):
    """Of two standings that different records give, the later in this list counts."""

    UNRECORDED = auto()
    ORIGINAL = auto()
    SUCCESSOR = auto()
    PRESUMED = auto()
    """It counts as having moved with its machine or folder, like all its partners."""
    UNCLEAR = auto()
    MOVED = auto()
    """It is a copy, unless an operator confirms that the original has moved there."""
    COPY = auto()

    @property
    def is_original(self) -> bool:
        """Whether records may say that the database is the original."""
        return self in (Standing.ORIGINAL, Standing.SUCCESSOR, Standing.PRESUMED)

    @property
    def is_copy(self) -> bool:
        """Whether the database is refused beside an original."""
        return self in (Standing.MOVED, Standing.COPY)


def standing(kin: Kin, found: Found, mark: Mark, *, is_listed: bool) -> Standing:
    """Decide on a database. It `is_listed` if its URL also names the recorded server."""
    if mark is Mark.COPIED or kin is Kin.EARLIER:
        return Standing.COPY
    if kin is Kin.SAME:
        return Standing.ORIGINAL
    if kin is Kin.LATER and is_listed:
        return Standing.SUCCESSOR
    if found is Found.WRITABLE:
        return Standing.COPY
    if kin is Kin.UNRELATED:
        return Standing.MOVED
    if kin is Kin.LATER and mark is Mark.UNMARKED and found in (Found.STANDBY, Found.DOWN):
        return Standing.SUCCESSOR
    return Standing.UNCLEAR


def marked(kin: Kin, found: Found, mark: Mark, *, is_listed: bool) -> Mark:
    """Return the mark that a database has after such a look."""
    if mark is Mark.COPIED or kin in (Kin.SAME, Kin.EARLIER) or (kin is Kin.LATER and is_listed):
        return mark
    if found is Found.WRITABLE:
        return Mark.COPIED
    if kin is not Kin.HIDDEN and found in (Found.LOCKED, Found.READ_ONLY):
        return Mark.DOUBTED
    return mark
