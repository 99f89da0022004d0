"""Removes the steps that an execution does not need, by delta debugging."""

from collections.abc import Callable, Sequence


def shrunk[Step](
    steps: Sequence[Step], attempt: Callable[[list[Step]], list[Step] | None]
) -> list[Step]:
    """Remove first long runs of steps, and then single ones, until none can be removed.

    `attempt` returns those of some steps that still show the bug, or None if they do not.
    """
    best = [*steps]
    size = len(best)
    while size:
        size = min(size, len(best))
        end = before = len(best)
        while end > 0:
            fewer = attempt(best[: max(0, end - size)] + best[end:])
            if fewer is not None and len(fewer) < len(best):
                best = fewer
            end = min(end - size, len(best))
        if size > 1 or len(best) == before:
            size //= 2
    return best
