"""The state of a service at the end of a run, for `check-trace`.

Beside the traces of a local cluster, each service has a file `NAME.state`. It gets the final state
when the cluster has stopped, and loses it when the cluster starts again.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec
import structlog
from accordant_common.files import write_atomically

from accordant_runtime.contract import Role
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.types import MapShape, SetShape, Shape

FORMAT: Final = 1


class FinalState(msgspec.Struct, frozen=True):
    """A `State` as JSON. A part is None if the place cannot tell it."""

    variables: dict[str, Any] | None = None
    outputs: list[Any] | None = None
    records: list[tuple[str, list[Any], int, list[Any], list[Any]]] | None = None


class Kept(msgspec.Struct, frozen=True):
    """A service's file. `empty` is whether the service is known to have been unused at first."""

    format: int
    empty: bool
    final: FinalState | None = None


def entries(declaration: Declaration, data: Mapping[str, Any]) -> dict[tuple[Any, ...], object]:
    """Return encoded variables entry by entry, by name and keys. Raises `CodecError`."""

    def parts(at: tuple[Any, ...], shape: Shape, value: Any) -> Iterator[tuple[Any, object]]:
        if isinstance(shape, MapShape):
            for key, part in value.items():
                yield from parts((*at, key), shape.value, part)
        elif isinstance(shape, SetShape):
            yield from (((*at, element), True) for element in value)
        elif value != ():
            yield at, value

    decode, shapes = declaration.codec.decode, declaration.variables.items()
    return dict(p for n, shape in shapes for p in parts((n,), shape, decode(shape, data.get(n))))


def _variables(declaration: Declaration, code: Role) -> dict[str, Any]:
    encode = declaration.brief.encode
    return {name: encode(getattr(code, attribute)) for name, attribute in code.VARIABLES.items()}


def entries_of(declaration: Declaration, code: Role) -> dict[tuple[Any, ...], object]:
    """Return the `entries` of a service's code."""
    return entries(declaration, _variables(declaration, code))


async def read_final(declaration: Declaration, url: str) -> FinalState:
    """Read a service's state. Raises `ServiceError`."""
    if url.startswith("python:"):  # an adapter has none, so the user's code is not run for it
        return FinalState()
    try:
        caller = Caller("check", structlog.wrap_logger(structlog.ReturnLogger()))
        connection = await places.connect(declaration, url, caller)
        try:
            # A late call may land between two objects of a bucket, so it is read until it settles.
            found: list[FinalState] = []
            while not found or (declaration.is_bucket and found[-1:] != found[-2:-1]):
                if (state := await connection.state()) is None or len(found) > 10:
                    raise Unknown(f"{declaration.name} keeps changing")
                codec = declaration.brief
                outputs = state.outputs and [codec.encode_message(one) for one in state.outputs]
                found.append(
                    FinalState(_variables(declaration, state.code), outputs, state.records)
                )
            return found[-1]
        finally:
            await connection.close()
    except Unknown as error:
        raise ServiceError(str(error)) from None


def read_kept(path: Path) -> Kept:
    """Return a service's file, which may be missing. Raises `ServiceError`."""
    try:
        kept = msgspec.json.decode(path.read_bytes(), type=Kept)
    except FileNotFoundError:
        return Kept(FORMAT, False)
    except (OSError, msgspec.MsgspecError) as error:
        raise ServiceError(f"{path} is not the state of a service: {error}") from None
    if kept.format != FORMAT:
        raise ServiceError(f"{path} has the format {kept.format}; only {FORMAT} is supported")
    return kept


async def before_start(declaration: Declaration, url: str, path: Path, *, traced: bool) -> bool:
    """Prepare a service's file; return `Kept.empty`. Raises `ServiceError` and `OSError`."""
    if path.exists() or not traced:
        empty = traced and read_kept(path).empty
    else:
        first, new = await read_final(declaration, url), entries_of(declaration, declaration.code())
        seen = first.variables is not None and not first.records
        empty = seen and entries(declaration, first.variables or {}) == new
    if traced or path.exists():
        path.parent.mkdir(exist_ok=True)
        write_atomically(path, msgspec.json.encode(Kept(FORMAT, empty)))
    return empty


async def after_stop(declaration: Declaration, url: str, path: Path) -> None:
    """Add the final state to a service's file. Raises `ServiceError` and `OSError`."""
    kept = Kept(FORMAT, read_kept(path).empty, await read_final(declaration, url))
    write_atomically(path, msgspec.json.encode(kept))
