"""Which versions of a spec may call a service behind an adapter.

Two versions that are each proved may still break a claim together, as when they use different
idempotency keys. Every other place stores an identity, which refuses such a version
(services/identity.py). An adapter stores none, so the version is recorded in a place that the nodes
share: another service, or a database.

A service that this node's role does not call is only read. Creating it, or running its migration,
is left to its callers: they check which instance it is, and an upgrade may lock the old ones out.

See docs/backend/adapters.md#versions.
"""

import asyncio
from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.host.calls.known_tables import VERSIONS, KnownTables, TableKey
from accordant_runtime.host.calls.service_opening import Wanted
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.options import Options
from accordant_runtime.host.upgrades.data import TYPES_ONLY
from accordant_runtime.services import places
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.group_records import common_services
from accordant_runtime.services.identity import OtherState, admit, without_settings
from accordant_runtime.services.sql.submission_table import is_database
from accordant_runtime.services.sql.transaction import Failure
from accordant_runtime.services.sql.version_table import record_version, version_table
from accordant_runtime.versions import upgrades

_PATIENCE: Final = 3.0
"""Seconds for which a node waits for a service that its role does not call."""


@dataclass(frozen=True, slots=True)
class AdapterVersions:
    """The check of a starting node, whose role calls the `wanted` services.

    `others` are the plain services that it has been given places for, and does not call. Relative
    paths in the `options` start from `directory`.
    """

    wanted: Sequence[Wanted]
    others: Sequence[Wanted]
    options: Options
    directory: Path
    tables: KnownTables
    logger: Any

    async def check(self) -> None:
        """Record the node's version, or warn. Raises `ServiceError` and `ConfigError`."""
        url = self.options.versions
        if url is not None and not is_database(url):  # it is not shown: it may have a password
            raise ConfigError("versions: give the URL of a SQLite or PostgreSQL database")
        adapters = [one for one in self.wanted if places.is_adapter(one.place)]
        stored = {one.name for one in self.wanted if not places.is_adapter(one.place)}
        is_checked = bool(stored)
        # Opening a service checks the version. That suffices if all callers open the same one.
        if any(stored.isdisjoint(common_services(a.declaration.module, a.name)) for a in adapters):
            for other in self.others:
                if not places.is_adapter(other.place):
                    is_checked |= await self._compare_with(other)
        # This must not depend on the state of the others, or the table would miss some versions.
        if url is None and not stored and is_database(self.options.submissions):
            url = self.options.submissions
        for one in adapters:
            is_recorded = url is not None and await self._record_in_table(one, str(url))
            if not (is_recorded or is_checked):
                self.logger.warning(
                    "versions are not checked",
                    service=one.label,
                    advice="an adapter stores no version, so this node could run beside one that "
                    "no proof covers; give all nodes one database with `--versions URL` or "
                    "`HostOptions(versions=URL)`",
                )

    async def _compare_with(self, other: Wanted) -> bool:
        """Return whether a service has recorded this version, and refuse one that it excludes.

        The node may have no access to this service.
        """
        declaration = self._about_versions(other)
        caller = replace(other.caller, instance=None, is_patient=False)
        try:
            reading = places.stored_identity(declaration, other.place, caller)
            identity = await asyncio.wait_for(reading, _PATIENCE)
        except (ServiceError, Unknown) as error:
            return self._skip(other, str(error))
        except TimeoutError:
            return self._skip(other, f"it did not answer within {_PATIENCE:g} s")
        if identity is None:
            return self._skip(other, "no node that calls it has started yet")
        module = declaration.module
        if module.SPEC_SHA256 in identity.admitted:
            return True
        # Its callers may be several upgrades behind, and will take them one by one.
        if not any(identity.versions[-1] in one.earlier for one in upgrades(module).values()):
            admit(declaration, without_settings(identity).text, None)
        return self._skip(other, "no node that calls it has upgraded it to this version yet")

    def _about_versions(self, wanted: Wanted) -> Declaration:
        declaration = copy(wanted.declaration)
        declaration.founding = {}  # the nodes of a role may change behind an adapter
        declaration.override = TYPES_ONLY if self.options.unproved_upgrade else None
        return declaration

    def _skip(self, other: Wanted, reason: str) -> bool:
        self.logger.warning("version not recorded", service=other.label, reason=reason)
        return False

    async def _record_in_table(self, adapter: Wanted, url: str) -> bool:
        """Return whether the version is recorded. Only the option `versions` demands that."""
        declaration = self._about_versions(adapter)
        key = TableKey(f"{VERSIONS}.{adapter.label}")
        done = threads.Future[str]()
        work = partial(record_version, declaration, url, self.directory, self.tables.expected(key))
        threads.start(partial(threads.settle, done, work), "versions")
        table = version_table(declaration)
        try:
            self.tables.use(key, await asyncio.wrap_future(done))
        except Failure as error:
            if self.options.versions is None:  # the node may have no right to create a table
                return self._skip(adapter, f"{table}: {error}")
            problem = f"{adapter.label}: its version could not be recorded in {table}: {error}"
            raise ServiceError(problem) from None
        except OtherState as error:
            raise self.tables.refusal(key, error) from None
        except ServiceError as error:
            raise ServiceError(
                f"{error}. This is recorded in the table {table}; drop that only if the system "
                "behind the adapter starts again from nothing"
            ) from None
        return True
