"""Batches on their way through the log of this node, which leads: none twice, not too many bytes.

Whoever made a batch sends it again after a while, and may not know that it is on its way: its disk
is slow, or no majority is there to commit it. To submit it again would only make the log longer.
What a leader has in its log stays there as long as its term; of another term, nobody knows.
"""

from collections.abc import Callable

from accordant_runtime.host.application import RequestError
from accordant_runtime.replicated.log.batch import Header

type BatchId = tuple[str, int, int]
"""Node, incarnation and number."""


class Submissions:
    """What was submitted in this term and is not applied yet.

    `request` submits a batch to the protocol, `term` tells the term. At most `limit` bytes are on
    their way together; one batch alone always may be.
    """

    def __init__(
        self, request: Callable[[bytes], object], term: Callable[[], object], limit: int
    ) -> None:
        self._request = request
        self._term = term
        self._limit = limit
        self._submitted: dict[BatchId, int] = {}  # with their sizes
        self._submitted_in: object = None
        self._size = 0

    def under_way(self) -> bool:
        """Return whether there are any."""
        term = self._term()
        if term != self._submitted_in:
            self._submitted_in, self._size = term, 0
            self._submitted.clear()
        return bool(self._submitted)

    def submit(self, header: Header, body: bytes) -> bool:
        """Submit a batch, unless it is on its way already.

        Returns False if there is no room for it now, or it is larger than the protocol takes.
        """
        id = _id(header)
        if self.under_way():
            if id in self._submitted:
                return True
            if self._size + len(body) > self._limit:
                return False
        try:
            self._request(body)
        except RequestError:
            return False
        self._submitted[id] = len(body)
        self._size += len(body)
        return True

    def ended(self, header: Header) -> None:
        """Note that a batch was applied, or refused."""
        self._size -= self._submitted.pop(_id(header), 0)


def _id(header: Header) -> BatchId:
    return header.node, header.incarnation, header.number
