"""Moving a running local cluster to another version of its spec, and back.

Each node's conversion is atomic and is skipped where it is done, so an interrupted upgrade is
resumed by asking for it again. While nodes differ, the cluster's module is the newer one, and the
requests and outputs of the other nodes are converted.
"""

import asyncio
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

from msgspec import structs

from accordant_runtime.calls import application_questions, services
from accordant_runtime.cluster.driver import NodeDown, encode_answers
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import write_config
from accordant_runtime.cluster.upgrade_data import (
    UpgradeOptions,
    adapted,
    check_previews,
    earlier_values,
    migrate_node,
    previews_of,
    refusing,
    require_restarts,
    require_same_constants,
    roll_back_node,
    save_config,
    values_of,
    way_back,
)
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.config import read_config
from accordant_runtime.host.upgrades.data import require_proof, require_rollback
from accordant_runtime.host.upgrades.outboxes import UndeliveredMessages
from accordant_runtime.load import ModuleLike, load, locate
from accordant_runtime.module_copies import adopted
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.versions import Upgrade, upgrade_from

type Turn = Callable[[Sequence[NodeId]], AbstractAsyncContextManager[object]]
"""Is entered while some nodes change their version: it can delay that, and keep others off them."""

BACK_SECONDS: Final = 60.0
_ROLLBACK_TRIES: Final = 5
_codec: Final[Callable[[Any], Codec]] = cache(Codec)


class Versions:
    """The versions of a `Cluster`'s nodes; `behind` has those that run an earlier module."""

    def __init__(self, cluster: Any, *, has_application: bool) -> None:
        self._cluster = cluster
        self._has_application = has_application
        self.behind: dict[NodeId, Upgrade] = {}
        self.requests_allowed = asyncio.Event()
        self.requests_allowed.set()
        self._stopped: set[NodeId] = set()  # by an upgrade, which has yet to start them again
        self._stale: set[NodeId] = set()  # not yet restarted with the cluster's module
        self._report: list[str] = []

    def current(self, request: Message) -> Message:
        """Return a request of an earlier module of the cluster as one of its present module."""
        version = getattr(sys.modules.get(type(request).__module__), "SPEC_SHA256", "")
        upgrade = upgrade_from(self._cluster.module, version)
        return request if upgrade is None else upgrade.up(adopted(request, upgrade.old)) or request

    def encode_request(self, node: NodeId, request: Message) -> Any:
        """Return a request in a node's version; `RequestError` if that lacks it."""
        if (upgrade := self.behind.get(node)) is None:
            return _codec(self._cluster.module).encode_message(request)
        if (older := upgrade.down(request)) is None:
            raise RequestError(f"{node} still runs an earlier version, which lacks this request")
        return _codec(upgrade.old).encode_message(older)

    def decode_output(self, node: NodeId, data: Any) -> Message | None:
        """Return a node's output in the cluster's version; None if that lacks it."""
        if (upgrade := self.behind.get(node)) is None:
            module = self._cluster.module
            return _codec(module).decode_message(module.OUTPUTS, data)
        return upgrade.up(_codec(upgrade.old).decode_message(upgrade.old.OUTPUTS, data))

    async def upgrade(
        self, new: ModuleLike, options: UpgradeOptions, turn: Turn | None
    ) -> list[str]:
        """See `Cluster.upgrade`."""
        cluster, layout, self._report = self._cluster, self._cluster.layout, []
        with refusing(layout):
            module, path = load(new), locate(new)
            if services(module) or cluster.config.services:
                raise ClusterFailure(
                    "a local cluster with services is upgraded while it is down: run `accordant "
                    "cluster down`, `upgrade` and `up`, whose nodes then migrate the services"
                )
            running = {
                id: self.behind[id].old if id in self.behind else cluster.module
                for id in cluster.members
            }
            behind = {
                id: way_back(module, old)
                for id, old in running.items()
                if old.SPEC_SHA256 != module.SPEC_SHA256
            }
            # A module may differ in what its hash ignores, such as delays.
            rebuilt = module is not cluster.module
            due = [id for id in cluster.members if rebuilt or id in behind or id in self._stale]
            for version in (module, *running.values()) if due else ():
                require_restarts(version)
            for upgrade in behind.values():
                require_proof(upgrade, override=options.unproved)
            config = adapted(cluster.config, module, options)
            require_same_constants(cluster.module, cluster.config, module, config)
            answers = encode_answers(_codec(module), options.answers)
            for id in () if self._has_application else behind:
                given = answers | cluster.process(id).launch.answers
                for name in {*application_questions(module)} - {*running[id].QUESTIONS, *given}:
                    raise ClusterFailure(f"the new version asks `{name}`, which needs an answer")
            proofs = {upgrade.proved for upgrade in behind.values()}
            override = None

            def begin() -> None:
                save_config(layout, list({u.sha256: u for u in behind.values()}.values()))
                write_config(layout.config, config)
                cluster.adopt(module, path, config)
                self.behind, self._stale = dict(behind), set(due)

            async def convert(id: NodeId) -> None:
                await asyncio.to_thread(migrate_node, layout, module, config, id, override)
                self._switch(id, module, path, values_of(config, config), answers)
                self.behind.pop(id, None)
                self._stale.discard(id)
                self._note(f"{id} upgraded")

            if proofs <= {"rolling"}:
                if due:
                    begin()
                for id in due:
                    async with (turn or nullcontext)([id]):
                        await self._roll(id, convert)
                await self._start()
                return self._report or ["all nodes run this version already"]
            async with (turn or nullcontext)(cluster.members):
                self._note("full stop: a rolling upgrade is not proved")
                await self._stop(cluster.members)
                try:
                    previews = await asyncio.to_thread(previews_of, layout, module, config)
                    if None in proofs:
                        override = check_previews(previews, options)
                        self._note(f"override: checked {override}")
                    begin()
                except Exception:
                    if len(behind) == len(running):
                        await self._start()
                    raise
                for id in due:
                    await convert(id)
                await self._start()
        return self._report

    async def roll_back(self, old: ModuleLike, unproved: bool) -> list[str]:
        """See `Cluster.roll_back`."""
        cluster, layout, self._report = self._cluster, self._cluster.layout, []
        with refusing(layout):
            module, path, config = load(old), locate(old), cluster.config
            if module.SPEC_SHA256 == cluster.module.SPEC_SHA256 and not self.behind:
                return await self.upgrade(old, UpgradeOptions(), None)
            upgrade = way_back(cluster.module, module)
            options = earlier_values(layout, module, config)
            earlier = adapted(config, module, options)
            ahead = [id for id in cluster.members if self.behind.get(id) is not upgrade]
            if ahead:
                require_rollback(upgrade, override=unproved)

            async def convert(id: NodeId) -> None:
                await asyncio.to_thread(roll_back_node, layout, upgrade, config, id, unproved)
                self._switch(id, module, path, options, {})
                self.behind[id] = upgrade
                self._note(f"{id} rolled back")

            if ahead and not upgrade.rollback:
                self._note("full stop: the rollback is not proved")
                await self._stop(cluster.members)
            for id in ahead:
                if upgrade.rollback:
                    await self._drained(partial(self._roll, id, convert))
                else:
                    await convert(id)
            for id in cluster.members:
                self._switch(id, module, path, options, {})
            write_config(layout.config, earlier)
            cluster.adopt(module, path, earlier)
            self.behind, self._stale = {}, set()
            await self._start()
        return self._report

    async def _drained(self, roll: Callable[[], Any]) -> None:
        """Roll a node back; if its outboxes prevent that, again with requests held back."""
        try:
            for tries_left in reversed(range(_ROLLBACK_TRIES)):
                try:
                    await roll()
                    return
                except StorageError as error:
                    if not tries_left or not isinstance(error.__cause__, UndeliveredMessages):
                        raise
                self.requests_allowed.clear()
                with suppress(TimeoutError, NodeDown, ClusterFailure):
                    await self._cluster.delivered(5.0)
        finally:
            self.requests_allowed.set()

    async def _roll(self, id: NodeId, convert: Callable[[NodeId], Any]) -> None:
        """Restart one node in another version, or in its own if the conversion fails."""
        await self._stop([id])
        try:
            await convert(id)
        except Exception:
            with suppress(ClusterFailure, TimeoutError):
                await self._start()
            raise
        await self._start()

    async def _stop(self, nodes: Sequence[NodeId]) -> None:
        self._stopped.update(id for id in nodes if self._cluster.process(id).running)
        await asyncio.gather(*map(self._cluster.shut_down, nodes))

    async def _start(self) -> None:
        """Start the nodes that were stopped here, and wait until they have their connections."""
        cluster, nodes = self._cluster, [n for n in self._cluster.members if n in self._stopped]
        for id in nodes:
            if not cluster.process(id).running:
                await cluster.restart(id)
        end = time.monotonic() + BACK_SECONDS
        while missing := await self._missing(nodes):
            if time.monotonic() > end:
                raise ClusterFailure(f"the upgrade has stopped: {missing}; run it again to resume")
            await asyncio.sleep(0.05)
        self._stopped.clear()

    async def _missing(self, nodes: Sequence[NodeId]) -> str:
        """Return a connection that one of the nodes lacks, although nothing was done to cut it."""
        found = {status.id: status for status in await self._cluster.status()} if nodes else {}
        for id in nodes:
            own, process = found[id], self._cluster.process(id)
            if own.process == "died":
                raise ClusterFailure(process.account())
            for other in found.values():
                cut = (
                    other.id in own.cut or id in other.cut or {own.process, other.process} != {"up"}
                )
                if not cut and other.id not in (id, *own.connected):
                    reason = process.refusal() or "no reason is logged"
                    return f"{id} has no connection to {other.id} ({reason})"
        return ""

    def _switch(
        self,
        id: NodeId,
        module: Module,
        path: Path,
        options: UpgradeOptions,
        answers: Mapping[str, Any],
    ) -> None:
        """Have a node start with another module from now on."""
        process = self._cluster.process(id)
        launch, view = process.launch, Path(process.launch.cluster)
        write_config(view, adapted(read_config(view), module, options))
        kept = {name: data for name, data in launch.answers.items() if name in module.QUESTIONS}
        process.launch = structs.replace(
            launch,
            module=str(path.resolve()),
            version=module.SPEC_SHA256,
            answers={**kept, **answers},
        )

    def _note(self, text: str) -> None:
        self._report.append(text)
        self._cluster.note(text)
