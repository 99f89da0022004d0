"""Simulated nodes whose services search their indexes, as they do in a database or on Raft."""

from collections.abc import Iterable, Iterator
from typing import Any, ClassVar

from accordant_runtime.contract import Effects, Module, NodeId, Write
from accordant_runtime.node import Node
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.indexing.indexes import Entry, Searcher
from accordant_runtime.services.indexing.memory_indexes import MemoryIndexes


class IndexedNode(Node):
    """A node that keeps the indexes of its role, if that has any."""

    __slots__ = ()

    @staticmethod
    def class_of(module: Module, cluster: Any, role: str) -> Any:
        """Return the class of the node's code."""
        class_ = Node.class_of(module, cluster, role)
        if not getattr(class_, "_INDEXES", {}).get("indexes"):
            return class_
        declaration = Declaration(module, role, cluster)
        return type(class_.__name__, (_Indexed, class_), {"_declaration": declaration})


class _Indexed:
    """A mixin for a service's class. Its operations, which are requests, update the indexes."""

    _declaration: ClassVar[Declaration]

    def __init__(self: Any, id: NodeId, cluster: Any, durable: Iterable[Write] = ()) -> None:
        writes = list(durable)
        super().__init__(id, cluster, writes)  # type: ignore[call-arg]  # that of the service
        rows = [(write.variable, write.keys) for write in writes]
        self._entries = MemoryIndexes(self._declaration, self, rows, _AllCandidates)

    def request(self: Any, *arguments: Any, **clock: Any) -> Effects | None:
        effects: Effects | None = super().request(*arguments, **clock)  # type: ignore[misc]  # that of the service
        writes = [write for effect in effects or () for write in getattr(effect, "writes", ())]
        self._entries.finish(writes)
        return effects


class _AllCandidates(Searcher):
    """Gives a `pick` every matching entry. A database may return any, so a run must reach each."""

    def _entries(
        self, kind: str, number: int, values: list[Any], skipped: int, bounds: list[tuple[str, Any]]
    ) -> Iterator[Entry]:
        if kind != "pick":
            yield from super()._entries(kind, number, values, skipped, bounds)
            return
        index = self._indexes[number]
        group = self._indexes.group_text(index, values)
        for prefix in self._prefixes(index, group, skipped):
            for within in self._ranges(index, prefix, bounds):
                yield from self._all_in(index, within)
