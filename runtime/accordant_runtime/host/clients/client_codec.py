"""Requests and outputs in the client protocol.

As between peers, the newer side speaks the older version if its module was built `--from` that.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final, Literal

from accordant_runtime.codec import Codec, Json
from accordant_runtime.contract import Message, Module
from accordant_runtime.versions import upgrade_from


class ClientCodec:
    """Writes a module's messages as the version `spec` has them; `spoken` is that version."""

    def __init__(self, module: Module, spec: str | None) -> None:
        self._upgrade = None if spec is None else upgrade_from(module, spec)
        self.spoken = module if self._upgrade is None else self._upgrade.old
        self._codec = Codec(self.spoken)

    def encode(self, message: Message) -> Json:
        """Return a request or output as JSON; None if the spoken version cannot represent it."""
        spoken = message if self._upgrade is None else self._upgrade.down(message)
        return None if spoken is None else self._codec.encode_message(spoken)

    def decode(self, table: Literal["REQUESTS", "OUTPUTS"], data: Json) -> Any:
        """Return a request or output of the module; None if the module cannot represent it."""
        message = self._codec.decode_message(getattr(self.spoken, table), data)
        return message if self._upgrade is None else self._upgrade.up(message)


client_codec: Final[Callable[..., ClientCodec]] = lru_cache(16)(ClientCodec)
"""Returns the codec for a module and a version to speak, made once."""
