"""The state of the service: keys, their values, when they expire, and when each last changed.

Every replica has one and makes the same changes to it in the order of the log, so nothing here may
depend on anything else: no clock, no order of a hash that changes from run to run, no
configuration. Time is what the log says (`advance`): a key is there until an entry of the log
carries a time that is not before its expiry, and then it is gone everywhere.

For `SCAN`, keys lie in a fixed number of buckets by a checksum, and a cursor is the number of a
bucket: a key that is there all the while is found, whatever comes and goes beside it. For `WATCH`,
each change has a number. A key that is gone has the number of the last key that was deleted from
its bucket: it takes no memory for every key there ever was, and at worst a transaction is told,
without need, to try again.

All of it can be copied while it changes (`freeze`), bucket by bucket: what a key was when the copy
began is set aside when the key first changes, if its bucket has not been taken yet. So to begin a
copy takes no time, whatever there is, and each bucket that is taken a little.
"""

from collections.abc import Iterator, Mapping
from heapq import heapify, heappop, heappush
from typing import Final
from zlib import crc32

import msgspec
from msgspec.structs import replace

BUCKETS: Final = 4096
DATABASES: Final = 16
END: Final = DATABASES * BUCKETS
"""The place after the last bucket of the last database, where each has `BUCKETS` in a row."""
LONGEST_VALUE: Final = 8 * 1024 * 1024
"""The most bytes that a value may grow to."""
MOST_EFFORT: Final = 2**25
"""Steps that the commands of one entry of the log may take together; see `Keyspace.spend`."""
LEEWAY: Final = 10_000
"""Milliseconds by which the time of an entry may be before that of an earlier one.

Entries may overtake each other, and the clock of the next leader may be a little slower.
"""


class Totals(msgspec.Struct, array_like=True, frozen=True):
    """What a keyspace knows beside its keys; see `Keyspace`."""

    now: int
    changes: int
    deleted: list[int]


class Part(msgspec.Struct, array_like=True, frozen=True):
    """Some keys, and in the same order what belongs to them. An expiry of 0 is none."""

    keys: list[bytes]
    values: list[bytes]
    versions: list[int]
    expiries: list[int]
    database: int = 0


class Keyspace:
    """Keys and values of a database; times are milliseconds since 1970.

    `others` are the databases from 1 on that have ever had a key, by their numbers. Database 0 has
    them; what is said of the time there holds for all.
    """

    __slots__ = (
        "_aside",
        "_changes",
        "_deleted",
        "_due",
        "_expiries",
        "_keys",
        "_taken",
        "_values",
        "_versions",
        "effort",
        "now",
        "others",
        "shown",
    )

    def __init__(self, totals: Totals | None = None) -> None:
        totals = totals or Totals(0, 0, [0] * BUCKETS)
        if len(totals.deleted) != BUCKETS:
            raise ValueError(f"{len(totals.deleted)} buckets instead of {BUCKETS}")
        self.now = totals.now
        self.shown = totals.now  # the time for answers about the time that is left
        self.others: dict[int, Keyspace] = {}
        self.effort = MOST_EFFORT  # steps that are left to the commands of this entry of the log
        self._values: dict[bytes, bytes] = {}
        self._expiries: dict[bytes, int] = {}
        self._due: list[tuple[int, bytes]] = []  # a heap; what is not in `_expiries` as well is old
        # By bucket; dicts and not sets, since Python's collector leaves dicts of bytes alone.
        self._keys: list[dict[bytes, None]] = [{} for _ in range(BUCKETS)]
        self._versions: dict[bytes, int] = {}
        self._deleted = totals.deleted
        self._changes = totals.changes
        # While a copy is taken: what has changed since it began, by bucket.
        self._aside: dict[int, dict[bytes, _Before]] | None = None
        self._taken = 0  # buckets before this one are copied

    def database(self, number: int) -> Keyspace:
        """Return the database with that number, which is there from now on."""
        if not number:
            return self
        found = self.others.get(number)
        if found is None:
            found = self.others[number] = Keyspace(Totals(self.now, 0, [0] * BUCKETS))
        return found

    def __len__(self) -> int:
        return len(self._values)

    def __contains__(self, key: bytes) -> bool:
        return key in self._values

    def __iter__(self) -> Iterator[bytes]:
        """Yield all keys, on every replica in the same order, also on one that had an image."""
        for bucket in self._keys:
            if bucket:
                yield from sorted(bucket)

    def get(self, key: bytes) -> bytes | None:
        """Return the value of a key, None if there is no such key."""
        return self._values.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        """Give a key a value. When it expires stays as it is."""
        if self._aside is not None:
            self._set_aside(key)
        if key not in self._values:
            self._keys[crc32(key) % BUCKETS][key] = None
        self._values[key] = value
        self._changes += 1
        self._versions[key] = self._changes

    def delete(self, key: bytes) -> bool:
        """Remove a key; return whether it was there."""
        if key not in self._values:
            return False
        if self._aside is not None:
            self._set_aside(key)
        del self._values[key]
        del self._versions[key]
        self._expiries.pop(key, None)
        bucket = crc32(key) % BUCKETS
        del self._keys[bucket][key]
        self._changes += 1
        self._deleted[bucket] = self._changes
        return True

    def clear(self) -> None:
        """Remove all keys, bucket by bucket: their numbers must not depend on the order of keys."""
        for bucket in self._keys:
            for key in list(bucket):
                self.delete(key)
        self._due.clear()

    def version(self, key: bytes) -> int:
        """Return a number that is another one after each change of the key."""
        return self._versions.get(key) or self._deleted[crc32(key) % BUCKETS]

    def spend(self, steps: int) -> bool:
        """Take steps from those that are left; False if there were too few, and then none are left.

        What takes long has to ask. A command that keeps a node busy for minutes would keep all of
        them, again with each replay of the log; so there is a bound, and it must not be one of
        time, on which they would differ. A step takes some 0.1 us.
        """
        self.effort -= steps
        return not steps or self.effort >= 0

    # --- expiry ---

    @property
    def expiring(self) -> int:
        """How many keys will expire."""
        return len(self._expiries)

    def expiry(self, key: bytes) -> int | None:
        """Return when a key expires, None if it does not."""
        return self._expiries.get(key)

    def expire(self, key: bytes, at: int) -> None:
        """Let a key that is there expire at `at`; a time that has come removes it."""
        if at <= self.now:
            self.delete(key)
            return
        if self._aside is not None:
            self._set_aside(key)
        self._expiries[key] = at
        heappush(self._due, (at, key))
        if len(self._due) > 64 and len(self._due) > 4 * len(self._expiries):
            self._due = [(when, key) for key, when in self._expiries.items()]
            heapify(self._due)
        self._touch(key)

    def persist(self, key: bytes) -> bool:
        """Let a key not expire; return whether it would have."""
        if key not in self._expiries:
            return False
        if self._aside is not None:
            self._set_aside(key)
        del self._expiries[key]
        self._touch(key)
        return True

    def forget_expiry(self, key: bytes) -> None:
        """Let a key not expire that has just been given a value."""
        if self._expiries:
            self._expiries.pop(key, None)

    def _touch(self, key: bytes) -> None:
        self._changes += 1
        self._versions[key] = self._changes

    def advance(self, time: int) -> None:
        """Let the time be `time`, and remove what has expired.

        If it is later already, it stays as it is; but if by more than `LEEWAY`, it was wrong, and
        goes back. Else what is to expire in an hour would be gone at once, until the clocks have
        caught up.
        """
        for other in self.others.values():
            other.advance(time)
        if self.now - LEEWAY <= time <= self.now:
            return
        self.now = self.shown = time
        while self._due and self._due[0][0] <= time:
            at, key = heappop(self._due)
            if self._expiries.get(key) == at:
                self.delete(key)

    def next_expiry(self) -> int | None:
        """Return when the next key expires; None if none does."""
        later = [due for one in self.others.values() if (due := one.next_expiry()) is not None]
        while self._due:
            at, key = self._due[0]
            if self._expiries.get(key) == at:
                return min(at, *later) if later else at
            heappop(self._due)
        return min(later, default=None)

    # --- scanning ---

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """Return about `count` keys of buckets from `cursor` on, and where to go on; 0: done."""
        found: list[bytes] = []
        while cursor < BUCKETS and len(found) < count:
            found += sorted(self._keys[cursor])
            cursor += 1
        return (cursor if cursor < BUCKETS else 0), found

    # --- copying ---

    def freeze(self) -> Frozen:
        """Return all that is there now, to be taken while it changes; one copy at a time."""
        assert self._aside is None, "another copy has not been closed"
        return Frozen({0: self, **self.others})

    def _set_aside(self, key: bytes) -> None:
        """Note what a key is that is about to change."""
        assert self._aside is not None
        bucket = crc32(key) % BUCKETS
        if bucket < self._taken:
            return
        aside = self._aside.setdefault(bucket, {})
        if key not in aside:
            value = self._values.get(key)
            aside[key] = (
                None if value is None else (value, self._versions[key], self._expiries.get(key, 0))
            )

    def add(self, part: Part) -> None:
        """Add keys of a copy; `ValueError` if the part is not whole."""
        if part.database:
            self.database(part.database).add(replace(part, database=0))
            return
        keys, versions = part.keys, part.versions
        self._values.update(zip(keys, part.values, strict=True))
        self._versions.update(zip(keys, versions, strict=True))
        buckets = self._keys
        for key in keys:
            buckets[crc32(key) % BUCKETS][key] = None
        for key, at in zip(keys, part.expiries, strict=True):
            if at:
                self._expiries[key] = at
                heappush(self._due, (at, key))


type _Before = tuple[bytes, int, int] | None
"""What a key was: value, version and expiry; None if it was not there."""


class Frozen:
    """All keys of all databases as they were when it was made, to be taken bucket by bucket.

    `next` is the place of the next one; see `END`. It has to be closed, whether all were taken or
    not.
    """

    def __init__(self, databases: Mapping[int, Keyspace]) -> None:
        self._databases = databases
        self.totals = {
            number: Totals(keys.now, keys._changes, keys._deleted.copy())
            for number, keys in databases.items()
        }
        self.size = sum(map(len, databases.values()))
        self.next = 0
        for keys in databases.values():
            keys._aside, keys._taken = {}, 0

    def _names(self, keys: Keyspace, bucket: int) -> tuple[list[bytes], dict[bytes, _Before]]:
        """Return the keys of a bucket, and what was set aside of it."""
        assert keys._aside is not None, "the copy is closed"
        present, aside = keys._keys[bucket], keys._aside.get(bucket)
        if not aside:
            return sorted(present), {}
        before = [key for key, was in aside.items() if was is not None]
        return sorted([*(key for key in present if key not in aside), *before]), aside

    def has_changed(self, place: int, since: Mapping[int, int]) -> bool:
        """Whether a key in a bucket changed after the change with the number of its database."""
        number, bucket = divmod(place, BUCKETS)
        keys, last = self._databases.get(number), since.get(number, 0)
        if keys is None:
            return False
        if self.totals[number].deleted[bucket] > last:
            return True
        names, aside = self._names(keys, bucket)
        version_of = keys._versions.get
        if not aside:
            return any(version_of(key, 0) > last for key in names)
        versions = (was[1] if (was := aside.get(key)) else version_of(key, 0) for key in names)
        return any(version > last for version in versions)

    def take(self) -> Part:
        """Return what the next bucket has."""
        number, bucket = divmod(self.next, BUCKETS)
        keys = self._databases[number]
        names, aside = self._names(keys, bucket)
        value_of, version_of, expiry_of = keys._values.get, keys._versions.get, keys._expiries.get
        part = Part(
            names,
            [value_of(key, b"") for key in names],
            [version_of(key, 0) for key in names],
            [expiry_of(key, 0) for key in names],
            number,
        )
        for place, key in enumerate(names) if aside else ():
            if before := aside.get(key):
                part.values[place], part.versions[place], part.expiries[place] = before
        self.skip(self.next + 1)
        return part

    def skip_empty(self) -> None:
        """Go on to the next bucket that has, or had, any keys."""
        while self.next < END:
            number, bucket = divmod(self.next, BUCKETS)
            keys = self._databases.get(number)
            if keys is not None:
                assert keys._aside is not None, "the copy is closed"
                buckets, aside = keys._keys, keys._aside
                while bucket < BUCKETS and not buckets[bucket] and bucket not in aside:
                    bucket += 1
                keys._taken = bucket
                if bucket < BUCKETS:
                    self.next = number * BUCKETS + bucket
                    return
            self.next = (number + 1) * BUCKETS

    def skip(self, place: int) -> None:
        """Take none of the buckets before that place any more."""
        for number, keys in self._databases.items():
            taken = min(max(place - number * BUCKETS, 0), BUCKETS)
            if taken > keys._taken:
                assert keys._aside is not None, "the copy is closed"
                for bucket in range(keys._taken, taken) if keys._aside else ():
                    keys._aside.pop(bucket, None)
                keys._taken = taken
        self.next = place

    def close(self) -> None:
        """Let the keyspaces set nothing aside any more."""
        for keys in self._databases.values():
            keys._aside = None
