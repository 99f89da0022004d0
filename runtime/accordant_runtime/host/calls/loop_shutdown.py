"""Ends the tasks that loop between two passes, once their node is stopping.

A run begins another pass when it comes back to an `await` that it has passed in this one. Repeating
a call with an unknown outcome is no new pass. The call or the sleep that begins the pass is then
withheld. Every proof allows that: a call need not run, and the node may crash at any moment.

A loop that begins with the task's first `await` takes new work, so it ends at once. Any other may
be a part of one piece of work, and ends only when time is getting short.
"""


class Passes:
    """The awaits of one run since the beginning of its present pass, by their labels."""

    def __init__(self) -> None:
        self._path: list[str] = []
        self._repeats = False

    def reached(self, awaits: str, *, after_unknown: bool) -> None:
        """Learn where the run waits now."""
        path = self._path
        is_retry = after_unknown and path[-1:] == [awaits]
        self._repeats = awaits in path and not is_retry
        if awaits in path:
            del path[path.index(awaits) :]
        path.append(awaits)

    def may_end(self, *, hurried: bool) -> bool:
        """Whether the run should end before the `await` that it has just reached."""
        return self._repeats and (hurried or len(self._path) == 1)
