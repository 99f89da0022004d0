"""The interface between the harness and one incarnation of a played node."""

from collections.abc import Callable
from typing import Final, Literal, Protocol

from accordant_common.errors import AccordantError
from accordant_runtime.codec import Json

HARNESS: Final = "harness"
"""The address for initialization, timers and storage."""

APP: Final = "app"
"""The address for requests, outputs and questions."""

type Receive = Callable[[Json], Json]
"""Takes an envelope from a node and returns the reply, or None. Raises `Misbehaved`."""


class PlayError(AccordantError):
    """The code that is to play a node is not given properly, or does not start."""


class Misbehaved(Exception):
    """The code under test hangs, dies, or breaks the protocol of the harness."""

    def __init__(self, how: Literal["hangs", "dies", "garbage"], text: str) -> None:
        super().__init__(text)
        self.how = how


class Connection(Protocol):
    """A running incarnation."""

    def exchange(self, envelope: Json, receive: Receive) -> None:
        """Deliver an envelope, and return when the node has finished its step.

        The first envelope is `init`. Raises `Misbehaved`.
        """

    def kill(self) -> str:
        """End the incarnation without warning; return the end of its diagnostic output."""


class Implementation(Protocol):
    """The code that plays a node. Its `str` is its value for `--play`."""

    def connect(self, timeout: float) -> Connection:
        """Start an incarnation that has `timeout` seconds for each step."""
