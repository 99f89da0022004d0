"""The state of a service at the end of a run, for `check-trace`.

Beside the traces of a local cluster, each service has a file `NAME.state`. It gets the final state
when the cluster has stopped, and loses it when the cluster starts again.

The file is a JSON object, with values as in a trace:

- `format`: 1.
- `empty`: Whether the service was unused when the cluster first started.
- `instance`: The random name of its stored state. The state of another instance is refused.
- `final`: Null while the cluster runs. Afterwards it has `variables` by name, `outputs` and
  `records`; each is null if the place cannot tell it.
"""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec
import structlog
from accordant_common.files import write_atomically
from msgspec.structs import replace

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
    """A service's file. `empty` is whether the service is known to have been unused at first, and
    `instance` is the one that it was then. No other one's state is taken for its own.
    """

    format: int
    empty: bool
    instance: str | None = None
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


async def read_final(declaration: Declaration, url: str, kept: Kept) -> Kept:
    """Return `kept` with a service's present state. Raises `ServiceError`."""
    if url.startswith("python:"):  # an adapter has none, so the user's code is not run for it
        return replace(kept, final=FinalState())
    try:
        caller = Caller(
            "check", structlog.wrap_logger(structlog.ReturnLogger()), instance=kept.instance
        )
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
            return replace(kept, instance=connection.instance, final=found[-1])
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
    kept = read_kept(path)
    if traced and not path.exists():
        kept, new = await read_final(declaration, url, kept), declaration.code()
        if (first := kept.final) and first.variables is not None and not first.records:
            empty = entries(declaration, first.variables) == entries_of(declaration, new)
            kept = replace(kept, empty=empty)
    kept = replace(kept, empty=kept.empty and traced, final=None)
    if traced or path.exists():
        path.parent.mkdir(mode=0o700, exist_ok=True)
        write_atomically(path, msgspec.json.encode(kept), mode=0o600)
    return kept.empty


async def after_stop(declaration: Declaration, url: str, path: Path) -> None:
    """Add the final state to a service's file. Raises `ServiceError` and `OSError`."""
    kept = await read_final(declaration, url, read_kept(path))
    write_atomically(path, msgspec.json.encode(kept), mode=0o600)
