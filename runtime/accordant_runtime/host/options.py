"""The settings of a host."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.frames import DEFAULT_LIMIT

_DAY: Final = 86_400


@dataclass(frozen=True, slots=True)
class Options:
    """How a node runs.

    `insecure_listen` allows it to listen without TLS where other machines can reach it. `trace` is
    the file that its steps are appended to, if any. `batch_limit` is the number of events that are
    stepped together at most, and `inbox_limit` the length of the inbox from which on peers have to
    wait. The other limits are in bytes. `frame_limit` bounds a frame, and is the same on all nodes;
    a larger message goes in pieces of that size, up to `message_limit`. `waiting_limit` and
    `disconnected_limit` bound what waits for a peer with and without a connection to it, small
    messages and large ones each for themselves (host/peer.py). `outbox_limit` bounds the
    unacknowledged fifo and reliable messages to each node (host/links.py). `serve_clients` lets
    clients make requests and see outputs, which otherwise only administrators may.
    `unproved_upgrade` migrates data although that upgrade is not proved (host/upgrade.py). With
    `join`, a node without data joins a running cluster, and never founds one (host/joining.py).
    Without `learn_addresses` it dials only the addresses in its file. `services` has URLs or
    adapters that go before those of the cluster file, and a call to one is unknown after
    `call_timeout` seconds. `rebind` has, by service, a recorded instance that is to be replaced by
    the one which this node is given. With `stop_on_older_state`, the node stops when a service has
    gone back to a state older than one that it has seen. `settings` has values for the spec's
    settings, which go before those of the cluster file.

    At most `queue_limit` calls with one key wait for their turn (host/turns.py). A node that stops
    first lets its tasks end, for `stop_timeout` seconds; None leaves that to whatever runs it. With
    `show_keys`, logs and metrics have the keys of tasks.

    `submissions` is the URL of the database with the role's submitted requests. True is that of the
    first service in a database that the role calls, and False is none. A node claims a request for
    `submission_lease` seconds at a time. After a failure it waits for `submission_delay` seconds,
    which double, and it is set aside after `submission_attempts` (host/submissions.py).
    """

    insecure_listen: bool = False
    trace: Path | None = None
    frame_limit: int = DEFAULT_LIMIT
    message_limit: int = DEFAULT_MESSAGE_LIMIT
    waiting_limit: int = 64 * 1024 * 1024
    disconnected_limit: int = 64 * 1024
    batch_limit: int = 1000
    inbox_limit: int = 20_000
    outbox_limit: int = 256 * 1024 * 1024
    serve_clients: bool = False
    unproved_upgrade: bool = False
    join: bool = False
    learn_addresses: bool = True
    services: Mapping[str, object] = field(default_factory=dict, repr=False, hash=False)
    call_timeout: float = 5.0
    rebind: Mapping[str, str] = field(default_factory=dict, repr=False, hash=False)
    stop_on_older_state: bool = False
    queue_limit: int = 1000
    stop_timeout: float | None = None
    show_keys: bool = False
    submissions: str | bool = field(default=True, repr=False)
    submission_lease: float = 10.0
    submission_delay: float = 0.25
    submission_attempts: int = 20

    def problem(self) -> str | None:
        """Return what is wrong with the limits on tasks and submitted requests, if anything."""
        for name in ("queue_limit", "submission_attempts"):
            value = getattr(self, name)
            if type(value) is not int or value < 1:
                return f"{name}: {value!r} is not a whole number, 1 or more"
        times = [
            ("stop_timeout", self.stop_timeout or 0, 0.0),
            ("submission_lease", self.submission_lease, 0.1),
            ("submission_delay", self.submission_delay, 0.0),
        ]
        for name, value, least in times:
            if type(value) not in (int, float) or not least <= value <= _DAY:
                return f"{name}: {value!r} is not a number of seconds from {least:g} to {_DAY}"
        return None

    settings: Mapping[str, int] = field(default_factory=dict, hash=False)


DEFAULT_OPTIONS: Final = Options()
