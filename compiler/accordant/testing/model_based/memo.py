"""Remembers what played nodes did, so that shrinking starts few processes.

A deterministic node's step depends only on its earlier steps and crashes, and most attempts at
shrinking give it a history that it has had before. The node really runs only from the first step
that is new, after catching up. The shrunk schedule is confirmed without this memory.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from accordant_runtime.contract import Message
from accordant_runtime.step import Handled

from accordant.testing.model_based.node import Answer, Observation, PlayedNode


@dataclass(slots=True)
class Memo:
    """What a node did at the end of one history, and the longer ones. None is a crash."""

    seen: Observation = field(default_factory=Observation)
    after: dict[Handled | None, Memo] = field(default_factory=dict)


class Memoized:
    """Stands in for a new `PlayedNode`."""

    def __init__(self, node: PlayedNode, memo: Memo) -> None:
        self.implementation = node.implementation
        self._node = node
        self._memo = memo
        self._behind: list[tuple[Handled | None, Observation]] = []

    @property
    def timers(self) -> frozenset[Message]:
        """The timers that are running."""
        return self._memo.seen.timers

    def step(self, step: Handled, answer: Answer) -> Observation:
        """Return what the node does in a step."""
        if (known := self._memo.after.get(step)) is not None:
            self._behind.append((step, known.seen))
        else:
            for earlier, seen in self._behind:
                self._repeat(earlier, seen, answer)
            self._behind.clear()
            known = self._memo.after[step] = Memo(self._node.step(step, answer))
        self._memo = known
        return known.seen

    def crash(self) -> None:
        """Crash the node; a process that runs is killed when it catches up."""
        self._memo = self._memo.after.setdefault(None, Memo())
        self._behind.append((None, self._memo.seen))

    def close(self) -> None:
        """End the node for good."""
        self._node.close()

    def _repeat(self, step: Handled | None, seen: Observation, answer: Answer) -> None:
        def same(name: str, question: Message) -> object:
            return seen.answers[name] if name in seen.answers else answer(name, question)

        if step is None:
            self._node.crash()
        else:
            self._node.step(step, same)
