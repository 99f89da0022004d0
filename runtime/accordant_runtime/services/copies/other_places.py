"""Looking at a service on Raft or in a bucket, through a connection of its own."""

import asyncio
import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final
from urllib.parse import parse_qs, unquote, urlsplit
from uuid import uuid4

import msgspec
from accordant_common.errors import AccordantError

from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.copies.records import Address, Sighting
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.copies.sources import (
    Change,
    Source,
    View,
    amended,
    record_in,
    require_same,
)
from accordant_runtime.services.copies.sqlite import view_of_path
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity
from accordant_runtime.services.sql.database_urls import scheme

_PROBE: Final = "probe"
"""The entry of `Identity.founding` for a random value."""


class OtherSource(Source):
    """A service at a URL with the scheme `raft`, `s3` or `file`."""

    def __init__(self, declaration: Declaration, url: str, caller: Caller) -> None:
        self._declaration = declaration
        self._url = url
        self._scheme = scheme(url)
        self._caller = Caller(caller.node, caller.logger, caller.directory, is_patient=False)

    def view(self, identity: Identity | None) -> View:
        """Return the view of the own place, which has an identity. Raises `OSError`."""
        return self._view(self._url, identity)

    def look(self) -> View | Found:
        """Return what the URL leads to now."""
        try:
            return self.view(asyncio.run(self._identity(self._url)))
        except AccordantError, OSError:
            return Found.SILENT

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Found:
        """Look for the same state elsewhere; see `Source`."""
        options = "".join(self._url.partition("?")[1:])
        if self._scheme == "s3":
            if address.database != _endpoint(self._url):  # it would get our credentials
                return Found.SILENT
            url = address.host + options
        elif self._scheme == "raft":
            url = f"raft:{address.host}{options}"
        elif os.path.exists(address.host):
            url = Path(address.host).parent.as_uri()
        else:
            return Found.ABSENT
        try:
            return asyncio.run(self._view_at(url))
        except AccordantError, OSError:
            return Found.SILENT

    def amend(self, own: Sighting, change: Change) -> None:
        """Store a change to the record; see `Source`."""

        def checked(identity: Identity) -> Identity:
            require_same(own, self.view(identity))
            return amended(identity, change)

        asyncio.run(self._update(own.instance, checked))

    async def _identity(self, url: str) -> Identity | None:
        return await places.stored_identity(self._declaration, url, self._caller)

    async def _view_at(self, url: str) -> View:
        identity = await self._identity(url)
        # Servers can have several names, and only what we write shows whether they are ours.
        if self._scheme == "raft" and identity is not None and await self._is_ours(url, identity):
            return self.view(identity)
        return self._view(url, identity)

    async def _update(self, instance: str, change: Callable[[Identity], Identity]) -> None:
        caller = replace(self._caller, instance=instance)
        own = await places.connect(self._declaration, self._url, caller)
        try:
            await own.update_identity(change)
        finally:
            await own.close()

    async def _is_ours(self, url: str, identity: Identity) -> bool:
        founding = {_PROBE: uuid4().hex}
        await self._update(
            identity.instance,
            lambda old: msgspec.structs.replace(old, founding=old.founding | founding),
        )
        # Another client may have written its own value meanwhile.
        theirs = await self._identity(url)
        return theirs is not None and theirs.founding.get(_PROBE) != identity.founding.get(_PROBE)

    def _view(self, url: str, identity: Identity | None) -> View:
        directory = self._caller.directory
        instance = identity.instance if identity else ""
        if self._scheme == "file":
            rest = url.removeprefix("file:")
            folder = unquote(rest[2:]) if rest.startswith("//") else rest
            path = (directory / folder).resolve() / self._declaration.name
            return view_of_path("file", path, identity)
        name = url.partition("?")[0]
        if self._scheme == "s3":
            address = Address(name.removesuffix("/"), database=_endpoint(url))
            incarnation = f"{address.database} {address.host}"
            sighting = Sighting("s3", instance, incarnation, incarnation, (address,))
        else:
            file = (directory / name.removeprefix("raft:")).resolve()
            servers = " ".join(places.servers_of(url, directory))
            sighting = Sighting("raft", instance, servers, servers, (Address(str(file)),))
        return View(sighting, record_in(identity))


def _endpoint(url: str) -> str:
    return parse_qs(urlsplit(url).query).get("endpoint", [""])[0].removesuffix("/")
