"""The requests of a spec as Maelstrom's clients write them, and the replies as its outputs."""

import json
import math
import re
from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, Final

from accordant_common.text_files import printable
from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message, Module
from accordant_runtime.history.model import ModelError
from accordant_runtime.plain_json import PlainCodec, find_name, folded
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.types import ListShape, MapShape, SetShape, Shape

from accordant.conformance.sequential import Sequential
from accordant.testing.model_based.node import body_of

UPDATES: Final = 12
"""The updates of a run. The check considers every subset of them."""

_READS: Final = 3
_TRIES: Final = 1000


class _Numbers(Pool):
    """Opaque values are integers, as in Maelstrom. Few are equal, so none hides a lost one."""

    def opaque(self, random: Random, initial: str) -> object:
        return random.randrange(1000)

    def integer(self, random: Random, near: Sequence[int], small: bool = False) -> int:
        return random.randint(-1000, 1000)


class _Codec(PlainCodec):
    """As in Maelstrom, `null` is an empty collection. Go writes it for a nil slice or map."""

    def decode(self, shape: Shape, data: Json) -> Any:
        empty = data is None and isinstance(shape, ListShape | SetShape | MapShape)
        return super().decode(shape, [] if empty else data)


class Workload:
    """The `requests` of a role whose nodes are called `nodes`; `model` is one of them, alone."""

    def __init__(
        self, module: Module, model: Sequential, requests: Sequence[str], nodes: Sequence[str]
    ) -> None:
        self.model, self.nodes = model, nodes
        self._module, self._codec = module, _Codec(module)
        self._requests = [name for name in requests if folded(name) != "topology"]
        self.has_topology = len(self._requests) < len(requests)
        if not model.reads.intersection(self._requests):
            raise ModelError("the spec needs a request that only reads the state")
        if model.reads.issuperset(self._requests):
            raise ModelError("the spec needs a request that changes the state")

    def draw(self, random: Random) -> tuple[list[Message], list[Message]]:
        """Return the updates and the different reads of a run."""
        updates = [name for name in self._requests if name not in self.model.reads]
        reads = [name for name in self._requests if name in self.model.reads] * _READS
        return (
            [self._accepted(random.choice(updates), random) for _ in range(UPDATES)],
            list(dict.fromkeys(self._accepted(name, random) for name in reads)),
        )

    def _accepted(self, name: str, random: Random) -> Message:
        shape = self._codec.types.of_class(self._module.REQUESTS[name])
        draw = drawer(shape, dict.fromkeys(self._module.ROLES, self.nodes), _Numbers())
        for _ in range(_TRIES):
            request: Message = draw(random)
            if self.model.apply(self.model.initial, request)[1] is not None:
                return request
        raise ModelError(f"in its initial state, the spec accepted none of {_TRIES} `{name}`")

    def topology(self) -> Mapping[str, list[str]]:
        """Return the neighbours of each node in a grid, which is Maelstrom's default."""
        side = math.ceil(math.sqrt(len(self.nodes)))
        places = {node: divmod(index, side) for index, node in enumerate(self.nodes)}
        return {
            node: [other for other, there in places.items() if math.dist(here, there) == 1]
            for node, here in places.items()
        }

    def body(self, message: Message) -> Json:
        """Return a request or an output, with its type in lower case."""
        body = body_of(self._codec, message)
        words = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", body["type"])
        return {**body, "type": words.lower()}

    def output(self, body: Json) -> Message:
        """Return the output that a reply is. Raises `CodecError`."""
        name = find_name(body["type"], self._module.OUTPUTS)
        if name is None:
            raise CodecError(
                f"the spec has no such output; it has {', '.join(self._module.OUTPUTS)}"
            )
        return self._codec.decode_fields(self._module.OUTPUTS[name], body)


def type_of(body: Json) -> str:
    """Return the type of a body. Between nodes it may be any value, or missing."""
    return printable(str(body.get("type", "message")))


def text_of(body: Json) -> str:
    """Return a body in short: `add delta=3`."""
    keys = [key for key in body if key not in ("type", "msg_id", "in_reply_to")]
    fields = (f"{printable(key)}={json.dumps(body[key]):.300}" for key in keys)
    return " ".join([type_of(body), *fields])
