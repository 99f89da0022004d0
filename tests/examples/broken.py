"""Applications with a mistake each, which the examples have to notice.

Each waits at the first moment at which a crash does harm, and dies there (`die_once`).
"""

import asyncio
import sqlite3
import time
from collections.abc import Iterable
from typing import Any

from accordant_runtime.contract import Module, Write
from accordant_runtime.host.application import Node
from accordant_runtime.mapreduce.worker import Worker
from accordant_runtime.storage.store import Identity, SqliteStore

from examples.bank import Bank
from examples.common import crash_point, data_directory
from examples.shards import FIRST, Server


def die_once(node: str, point: str) -> None:
    """Die here if the killer wants that of this node; wait until it says whom it wants."""
    directory = data_directory()
    while not (directory / "died").exists():
        if (directory / f"{node}.dies").exists():
            (directory / "died").touch()
            crash_point(node, point)
        if any(directory.glob("*.dies")):
            return
        time.sleep(0.01)


class Owing(Bank):
    """A bank that dies before it carries out what was committed."""

    def output(self, output: Any) -> None:
        if self.database is not None and output.status.value == "Committed":
            die_once(self.node.id, "owing")
        super().output(output)


class Forgetful(Owing):
    """A bank that does not ask what it has missed."""

    def catch_up(self, database: sqlite3.Connection) -> None:
        pass


class Careless(Owing):
    """A bank that votes yes, and has put the hold in memory only."""

    async def start(self, node: Node) -> None:
        await super().start(node)
        if self.database is not None:
            self.database.execute("CREATE TEMP TABLE holds (number PRIMARY KEY, account, change)")


class Greedy(Worker):
    """A worker that reduces whatever attempts at map tasks have left."""

    def map(self, split: int) -> str:
        place = super().map(split)
        die_once(self.node.id, "left")
        return place

    def attempts(self, partition: int) -> list[str]:
        return [path.name for path in data_directory().glob("map-*")]


class Hasty(Server):
    """A server that says that it has stored what it is about to store."""

    async def obey(self, order: list[Any], writer: asyncio.StreamWriter) -> None:
        if order[0] != "put":
            await super().obey(order, writer)
            return
        code: Any = self.node.code
        if code.epoch.get(order[1], (0, FIRST))[1] == self.node.id:
            self.reply(writer, ["stored"])
            die_once(self.node.id, "answered")
            await self.ask(self.module.Put(*order[1:]))
        else:
            self.reply(writer, await self.ask(self.module.Put(*order[1:])))


class KeepsWhatItGave(SqliteStore):
    """A store that does not make durable that a key has been handed over."""

    def __init__(self, directory: Any, module: Module, identity: Identity) -> None:
        super().__init__(directory, module, identity)
        self._owner = identity.node

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        kept = [w for w in writes if w.variable != "epoch" or self._owns(w)]
        super().commit(kept, incarnation)

    def _owns(self, write: Write) -> bool:
        epoch: Any = write.value
        return bool(epoch.owner == self._owner)


class MovesOnce(Server):
    """A server that hands over one shard and then none, so that nothing repairs what went wrong."""

    async def move(self, shard: str, server: str) -> list[Any]:
        if self.node.id != FIRST or server == FIRST or (data_directory() / "moved").exists():
            return ["moved", 0]
        answer = await super().move(shard, server)
        if answer[1]:
            (data_directory() / "moved").touch()
            die_once(self.node.id, "moved once")
        return answer
