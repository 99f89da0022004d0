"""Lists that keep most of their items in a temporary file, so a log need not fit in memory."""

import io
import os
import pickle
import tempfile
import weakref
from array import array
from collections.abc import Iterable, Iterator
from typing import IO, Any, Final

from accordant_common.errors import AccordantError

CHUNK: Final = 128
"""How many items are written and read at a time."""

_CACHED: Final = 4
"""How many chunks of a spool stay in memory."""


class LogError(AccordantError):
    """A log cannot be checked; the message says where and what to do."""


def _shared(key: int) -> Any:
    """Stands in a pickle for the look-up of a shared object."""
    raise NotImplementedError(key)


class _Pickler(pickle.Pickler):
    """An object that equals only itself, such as a class, is shared: a copy would differ."""

    shared: dict[int, Any]

    def reducer_override(self, value: Any) -> Any:
        equality: object = type(value).__eq__
        if value is _shared or equality is not object.__eq__:
            return NotImplemented
        self.shared[id(value)] = value
        return _shared, (id(value),)


class _Unpickler(pickle.Unpickler):
    shared: dict[int, Any]

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) == (__name__, _shared.__name__):
            return self.shared.__getitem__
        return super().find_class(module, name)


class Store:
    """The file of several spools. It has no name, and exists only once a chunk is full."""

    def __init__(self) -> None:
        self._file: IO[bytes] | None = None
        self._shared: dict[int, Any] = {}

    def write(self, items: list[Any]) -> int:
        """Return the place of the items in the file. Raises `LogError`."""
        data = io.BytesIO()
        try:
            pickler = _Pickler(data, pickle.HIGHEST_PROTOCOL)
            pickler.shared = self._shared
            pickler.dump(items)
        except Exception:  # a map function can return any object, and JSON can nest too deeply
            self._shared[id(items)] = items
            return -id(items)
        try:
            if self._file is None:
                self._file = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115  closed with the store
                weakref.finalize(self, self._file.close)
            place, rest = self._file.seek(0, os.SEEK_END), data.getbuffer()
            rest = memoryview(len(rest).to_bytes(8, "little") + rest)
            while rest:
                rest = rest[self._file.write(rest) :]
        except OSError as error:
            raise LogError(
                f"cannot keep the log's lines in a temporary file: {error.strerror}; "
                "set TMPDIR to a folder with more space"
            ) from None
        return place

    def read(self, place: int) -> Any:
        """Return the items that were written at a place."""
        if place < 0:
            return self._shared[-place]
        assert self._file is not None
        self._file.seek(place)
        data = self._file.read(int.from_bytes(self._file.read(8), "little"))
        unpickler = _Unpickler(io.BytesIO(data))
        unpickler.shared = self._shared
        return unpickler.load()


class Spool[T]:
    """A list that only grows. An item may come back as an equal copy, except for the last one."""

    def __init__(self, store: Store, items: Iterable[T] = ()) -> None:
        self._store = store
        self._places = array("q")
        self._cache: dict[int, list[T]] = {}
        self._tail: list[T] = []
        self._written = 0
        for item in items:
            self.append(item)

    def append(self, item: T) -> None:
        """Add an item. Raises `LogError`."""
        if len(self._tail) == CHUNK:
            self._places.append(self._store.write(self._tail))
            self._tail, self._written = [], self._written + CHUNK
        self._tail.append(item)

    def __len__(self) -> int:
        return self._written + len(self._tail)

    def __getitem__(self, index: int) -> T:
        """Return an item; the only negative index is -1."""
        if index >= self._written:
            return self._tail[index - self._written]
        if index == -1:
            return self._tail[-1]
        number, cache = index // CHUNK, self._cache
        if (chunk := cache.pop(number, None)) is None:
            chunk = self._store.read(self._places[number])
            if len(cache) == _CACHED:
                del cache[next(iter(cache))]
        cache[number] = chunk
        return chunk[index % CHUNK]

    def __iter__(self) -> Iterator[T]:
        for place in self._places:
            yield from self._store.read(place)
        yield from self._tail

    def __reversed__(self) -> Iterator[T]:
        yield from reversed(self._tail)
        for place in reversed(self._places):
            yield from reversed(self._store.read(place))
