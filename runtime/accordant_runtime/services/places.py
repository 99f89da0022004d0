"""Where a service can run: the schemes of its URL."""

from __future__ import annotations

from importlib import import_module
from typing import Final

from accordant_runtime.services.connection import ADAPTED, Caller, Connection, ServiceError
from accordant_runtime.services.declaration import Declaration

_ADAPTER: Final = "accordant_runtime.services.adapter"
_MODULES: Final = {
    "sqlite": "accordant_runtime.services.sqlite",
    "postgresql": "accordant_runtime.services.postgresql",
    "postgres": "accordant_runtime.services.postgresql",
    "file": "accordant_runtime.services.directory",
    "s3": "accordant_runtime.services.s3",
    "raft": "accordant_runtime.replicated.declared_client",
    "python": _ADAPTER,
}
"""Each has a `connect` like the one below. They are imported on use, with their libraries."""

_EXTRAS: Final = {"psycopg": "postgresql", "boto3": "s3", "botocore": "s3"}
_FORMS: Final = (
    "sqlite:///FILE, postgresql://USER@HOST/DATABASE, file:DIRECTORY, s3://BUCKET/PREFIX, "
    "raft:CLUSTER_FILE or python:MODULE:FACTORY"
)


async def connect(declaration: Declaration, place: object, caller: Caller) -> Connection:
    """Open a service at a URL, or behind an adapter. Raises `ServiceError`."""
    name = _MODULES.get(place.partition(":")[0]) if isinstance(place, str) else _ADAPTER
    if name is None:  # it is not shown, since it may have a password
        raise ServiceError(f"{declaration.name}: its URL should be one of {_FORMS}")
    if caller.instance is not None and (caller.instance == ADAPTED) != (name == _ADAPTER):
        before = "an adapter" if caller.instance == ADAPTED else f"the state {caller.instance}"
        raise ServiceError(
            f"{declaration.name}: this node has used {before}; give it the same again, or a new "
            "data directory if the service is to be another one"
        )
    try:
        module = import_module(name)
    except ModuleNotFoundError as error:
        if (extra := _EXTRAS.get(error.name or "")) is None:
            raise
        raise ServiceError(
            f"{declaration.name} needs the package {error.name}; install Accordant with its extra "
            f"`{extra}`, as in `pip install '.[{extra}]'`"
        ) from None
    connection: Connection = await module.connect(declaration, place, caller)
    return connection
