"""Remembers what played nodes did, so that shrinking starts few processes.

A deterministic node's step depends only on its earlier steps and crashes, and most attempts at
shrinking give it a history that it has had before. The node really runs only from the first step
that is new, after catching up. The shrunk schedule is confirmed without this memory.
"""

from dataclasses import dataclass, field

from accordant_runtime.contract import Message
from accordant_runtime.step import Handled

from accordant.testing.model_based.headers import Header
from accordant.testing.model_based.node import Answer, Observation, PlayedNode

type _Event = tuple[Handled, Header] | None
"""A step with the header of its message, or None for a crash."""


@dataclass(slots=True)
class Memo:
    """What a node did at the end of one history, and the longer ones."""

    seen: Observation = field(default_factory=Observation)
    after: dict[_Event, Memo] = field(default_factory=dict)


class Memoized:
    """Stands in for a new `PlayedNode`."""

    def __init__(self, node: PlayedNode, memo: Memo) -> None:
        self.implementation = node.implementation
        self._node = node
        self._memo = memo
        self._behind: list[tuple[_Event, Observation]] = []

    @property
    def timers(self) -> frozenset[Message]:
        """The timers that are running."""
        return self._memo.seen.timers

    def step(self, step: Handled, header: Header, answer: Answer) -> Observation:
        """Return what the node does in a step."""
        event = step, header
        if (known := self._memo.after.get(event)) is not None:
            self._behind.append((event, known.seen))
        else:
            for earlier, seen in self._behind:
                self._repeat(earlier, seen, answer)
            self._behind.clear()
            known = self._memo.after[event] = Memo(self._node.step(*event, answer))
        self._memo = known
        return known.seen

    def crash(self) -> None:
        """Crash the node; a process that runs is killed when it catches up."""
        self._memo = self._memo.after.setdefault(None, Memo())
        self._behind.append((None, self._memo.seen))

    def close(self) -> None:
        """End the node for good."""
        self._node.close()

    def _repeat(self, event: _Event, seen: Observation, answer: Answer) -> None:
        def same(name: str, question: Message) -> object:
            return seen.answers[name] if name in seen.answers else answer(name, question)

        if event is None:
            self._node.crash()
        else:
            self._node.step(*event, same)
