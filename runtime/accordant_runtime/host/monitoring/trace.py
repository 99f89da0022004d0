"""A node's steps, written down while it runs, for `accordant check-trace`.

A trace is a file of JSON lines, in the encoding of `codec.py` and `schedule.py`. It
is appended to through all lives of the node:

    {"begin": {"trace": 1, "protocol": "Paxos", "spec_sha256": "…",
               "node": "a1", "role": "Acceptor", "cluster": {"Proposer": ["p1"], …}, "parameters":
               {}, "constants": {}, "incarnation": 2, "commits": 17, "time": 1790000000000000000}}
    {"step": {"step": "recover", "node": "a1"}, "effects": null}
    {"step": {"step": "deliver", "from": "p1", "to": "a1", "message": {…}}, "effects": [{…}, …]}
    {"batch": 18, "time": 1790000000000000000}
    {"done": 18}
    {"end": 18}

Lines of steps come in the order in which the steps were taken; `effects` is null where the event
was ignored. Steps that are committed together end with a `batch` line. All of these are given to
the operating system before the commit, and `done` after it, before any message or output leaves.
So of a batch with `done`, everything happened; the number is that of the batch before it where all
that was to be written was there already, since then there is no commit. Of a batch without, which
only the last of a life can be, nothing has left the node. Whether its writes are durable the next
`begin` tells: `commits` is the number of commits that the node has found in its store then, and the
number in `batch` what it had to become. A batch that needs no commit and has no `done` has not
happened, as far as anybody can tell.

In a module with clocks, steps have `now`, and `begin` and `batch` have the exact reading as
`clock`. In one with shared constants, `begin` has them as `shared`. When nodes join, a line
`{"members": …}` has the new `cluster`.

`begin` with an `incarnation` above 1 is a restart after whatever went before: a crash, or `end`,
which a node writes that is stopped gracefully. To the protocol they are the same. A first life may
begin more than once, if it ended before the first step was durable. With `"goes_on": true` the node
has only paused, and nothing has happened in between. A last line without an end was not written
whole; the next `begin` starts on a line of its own.

Of bytes from 1 MiB on, a trace has the fingerprint, `{"sha256": "…", "size": 104857600}`. To write
a state of 100 MB in base 64, two or three times a step, would hold the node up for seconds, and
fill the disk. A checker needs no more: all that code can do with an opaque value is compare it.

A step has `answers` if the application was asked. A line `discarded` says that a fifo or reliable
`message` of another `version` was consumed without a step, because this version cannot represent
it. `time` is in nanoseconds since 1970. A trace that another program writes must include the timer
effects, though their delays are not compared. The effects are:

- `Persist`: `{"persist": [[variable, keys, value], …]}`.
- `Send`: `{"send": message, "to": node}`.
- `Tell`: `{"tell": output}`.
- `Arm`: `{"arm": timer, "low": ms, "high": ms}`, with `"if_idle": true` if set.
- `Disarm`: `{"disarm": timer}`.
"""

import os
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec
from accordant_common.files import naming, write_all

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Effects, Module, NodeId
from accordant_runtime.host.config import ConfigError
from accordant_runtime.large_values import Fingerprint, fingerprint
from accordant_runtime.membership import by_role, parameters
from accordant_runtime.schedule import encode_step
from accordant_runtime.shared import encode_shared
from accordant_runtime.step import Handled

VERSION: Final = 1

_json = msgspec.json.Encoder().encode


class Trace:
    """The trace of a node, open for appending; `ConfigError` if the file cannot be.

    A write that fails raises `OSError`; the node must stop then, or others would know of steps
    that the trace does not have.
    """

    def __init__(
        self,
        path: Path,
        module: Module,
        fingerprint: Callable[[bytes], Fingerprint] = fingerprint,
        clock: Callable[[], int] | None = None,
    ) -> None:
        """`fingerprint` may know those that were made before; `clock` reads the node's clock."""
        self._clock = clock
        self._path = path
        self._codec = Codec(module, fingerprint)
        self._module = module
        self._lines: list[bytes] = []
        flags = os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
        try:
            self._file = os.open(path, flags, 0o600)
        except OSError as error:
            raise ConfigError(f"cannot write the trace {path}: {error.strerror}") from None
        size = os.fstat(self._file).st_size
        if size and os.pread(self._file, 1, size - 1) != b"\n":
            self._lines.append(b"")

    def begin(
        self,
        cluster: Any,
        node: NodeId,
        role: str,
        constants: Mapping[str, object],
        incarnation: int,
        commits: int,
        *,
        goes_on: bool = False,
    ) -> None:
        """Write that a life of the node begins, or, if it `goes_on`, that it has only paused."""
        module = self._module
        shared = encode_shared(module, cluster)
        self._add(
            {
                "begin": {
                    "trace": VERSION,
                    "protocol": module.PROTOCOL,
                    "spec_sha256": module.SPEC_SHA256,
                    "node": node,
                    "role": role,
                    "cluster": by_role(module, cluster),
                    "parameters": parameters(module, cluster),
                    "constants": self._codec.encode_constants(role, constants),
                    **({"shared": shared} if shared else {}),
                    "incarnation": incarnation,
                    "commits": commits,
                    **self._times(),
                    **({"goes_on": True} if goes_on else {}),
                }
            }
        )
        self._flush()

    def members(self, cluster: Any) -> None:
        """Note that the following steps know these nodes."""
        self._add({"members": by_role(self._module, cluster)})

    def step(self, step: Handled, effects: Effects | None) -> None:
        """Note a step, to be written with its batch."""
        codec = self._codec
        done = None if effects is None else [codec.encode_effect(effect) for effect in effects]
        self._add({"step": encode_step(codec, step), "effects": done})

    def discarded(self, record: Mapping[str, Any]) -> None:
        """Note that a message of another version was consumed from its link without a step."""
        self._add({"discarded": record})

    def batch(self, commit: int) -> None:
        """Write the steps that were noted; `commit` is the number of commits that is to follow."""
        self._add({"batch": commit, **self._times()})
        self._flush()

    def done(self, commit: int) -> None:
        """Write that the batch is durable."""
        self._add({"done": commit})
        self._flush()

    def close(self, commit: int | None = None) -> None:
        """Close the file; with the number of commits, say that the node has stopped by itself."""
        if self._file < 0:
            return
        try:
            if commit is not None:
                self._add({"end": commit})
                self._flush()
        finally:
            os.close(self._file)
            self._file = -1

    def _times(self) -> dict[str, int]:
        if self._clock is None:
            return {"time": time.time_ns()}
        return {"time": time.time_ns(), "clock": self._clock()}

    def _add(self, data: Any) -> None:
        self._lines.append(_json(data))

    def _flush(self) -> None:
        data = b"\n".join(self._lines) + b"\n"
        self._lines.clear()
        with naming(self._path):
            write_all(self._file, data)
