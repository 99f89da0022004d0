"""Outputs on their way to the application: stored with their step, and told until they are taken.

A proof that something `implies output Shipped(o)` speaks of steps: where the step has happened, the
output has too. A crash may come between the commit of the step and the application. So the output
is part of what the step makes durable, and whoever comes up again tells it again, until the
application has taken it. Each has a number, which is greater than those before and stays the same
when it is told again: that is how an application knows what it has seen.
"""

from collections import OrderedDict
from collections.abc import Iterator, Mapping
from typing import Final

from accordant_runtime.contract import Message

DISCARDED: Final = False
"""Stored in place of an output that must not be delivered, so that its number is not reused."""


class Outbox:
    """The outputs of one node that are stored, by their numbers.

    `untaken` has those that the application has not taken yet, in order.
    """

    def __init__(self, stored: Mapping[int, Message] | None = None, taken: int = 0) -> None:
        """`stored` is what was kept of an earlier life, `taken` what `mark` has said last in it."""
        stored = stored or {}
        # A plain dict would scan past all deleted entries to find its first key.
        self.untaken = OrderedDict(
            (n, stored[n]) for n in sorted(stored) if n > taken and stored[n] is not DISCARDED
        )
        self._last = max((taken, *stored))
        self._done = [number for number in stored if number not in self.untaken]

    @property
    def mark(self) -> int:
        """The greatest number up to which everything is taken."""
        return next(iter(self.untaken), self._last + 1) - 1

    def put(self, output: Message) -> int:
        """Add an output that is to be stored; return its number."""
        self._last += 1
        self.untaken[self._last] = output
        return self._last

    def take(self, number: int) -> None:
        """Learn that the application has taken an output."""
        if self.untaken.pop(number, None) is not None:
            self._done.append(number)

    def taken_early(self) -> list[int]:
        """Return the stored numbers that are taken although they are above the mark."""
        mark = self.mark
        return [number for number in self._done if number > mark]

    def forget(self) -> Iterator[int]:
        """Yield the numbers that need not be stored any more once a new output is.

        The greatest number always stays stored, or it would be given again.
        """
        done, self._done = self._done, []
        yield from done
