"""Where a service can run: the schemes of its URL."""

from dataclasses import replace
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Final

from accordant_runtime.contract import Role
from accordant_runtime.services.connection import ADAPTED, Caller, Connection, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, OtherState, described
from accordant_runtime.services.mapping.declared import SCHEME, Tables, is_mapped
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.sql.database_urls import scheme

_ADAPTER: Final = "accordant_runtime.services.adapter"
_MODULES: Final = {
    "sqlite": "accordant_runtime.services.engines.sqlite",
    "postgresql": "accordant_runtime.services.engines.postgresql",
    "postgres": "accordant_runtime.services.engines.postgresql",
    "file": "accordant_runtime.services.buckets.directory",
    "s3": "accordant_runtime.services.buckets.s3",
    "raft": "accordant_runtime.replicated.spec_services.client",
    "python": _ADAPTER,
    SCHEME: "accordant_runtime.services.mapping.place",
}
"""Each has a `connect` and a `read` as below. They are imported on use."""

_REQUIREMENTS: Final = {"psycopg": "psycopg[binary]", "boto3": "boto3", "botocore": "boto3"}
_FORMS: Final = (
    "sqlite:///FILE, postgresql://USER@HOST/DATABASE, file:DIRECTORY, s3://BUCKET/PREFIX, "
    "raft:CLUSTER_FILE, tables:MODULE:NAME or python:MODULE:FACTORY"
)
_NO_INSTANCE: Final = "none"
"""An instance that no state has."""


def is_adapter(place: object) -> bool:
    """Whether a place is an adapter, its factory, or the URL of that."""
    return not isinstance(place, str | Tables) or _MODULES.get(_scheme(place)) == _ADAPTER


def is_users_code(place: object) -> bool:
    """Whether a place is an adapter or a `Tables`, or names one in a module of the user's."""
    return is_adapter(place) or is_mapped(place)


def _scheme(place: str | Tables) -> str:
    return SCHEME if isinstance(place, Tables) else scheme(place)


def database_of(service: str, place: object) -> object:
    """Return the URL of mapped tables, and any other place as it is. Raises `ServiceError`."""
    if not is_mapped(place):
        return place
    return import_module(_MODULES[SCHEME]).url_of(service, place)


def servers_of(url: str, directory: Path) -> list[str]:
    """Return the addresses of the servers of a `raft:` URL, in order. Raises `ServiceError`."""
    servers: list[str] = import_module(_MODULES["raft"]).servers_of(url, directory)
    return servers


def check_kind(declaration: Declaration, place: object, caller: Caller) -> None:
    """Refuse an unknown scheme, and a change from or to an adapter. Raises `ServiceError`."""
    if isinstance(place, str) and scheme(place) not in _MODULES:
        # The URL is not shown, since it may have a password.
        raise ServiceError(f"{declaration.name}: its URL should be one of {_FORMS}")
    if caller.instance is not None and (caller.instance == ADAPTED) != is_adapter(place):
        raise OtherState(
            f"{declaration.name}: this node has used {described(caller.instance)}; give it the "
            "same again"
        )


async def stored_identity(
    declaration: Declaration, place: object, caller: Caller
) -> Identity | None:
    """Return the identity that a place other than an adapter has, and change nothing there.

    Every place refuses another instance before it writes, and that refusal has what it has found.
    """
    try:
        connection = await connect(declaration, place, replace(caller, instance=_NO_INSTANCE))
    except OtherState as refusal:
        return refusal.found
    await connection.close()
    raise ServiceError(f"{declaration.name}: its stored identity is damaged; restore a backup")


async def connect(declaration: Declaration, place: object, caller: Caller) -> Connection:
    """Open a service at a URL, or behind an adapter. Raises `ServiceError`."""
    check_kind(declaration, place, caller)
    connection: Connection = await _module(declaration, place).connect(declaration, place, caller)
    return connection


async def read(reading: Reading, place: object) -> Role:
    """Return a service's code in its present state, and change nothing at its place.

    Raises `ServiceError`, and `Unknown` if another attempt may succeed.
    """
    declaration = reading.provisional
    check_kind(declaration, place, Caller("reader", None))
    code: Role = await _module(declaration, place).read(reading, place)
    return code


def _module(declaration: Declaration, place: object) -> ModuleType:
    name = _MODULES[_scheme(place)] if isinstance(place, str | Tables) else _ADAPTER
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if (needed := _REQUIREMENTS.get(error.name or "")) is None:
            raise
        raise ServiceError(
            f"{declaration.name} needs the package {error.name}; run `pip install '{needed}'`"
        ) from None
