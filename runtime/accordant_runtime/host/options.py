"""The settings of a host."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.frames import DEFAULT_LIMIT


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
    settings: Mapping[str, int] = field(default_factory=dict, hash=False)


DEFAULT_OPTIONS: Final = Options()
