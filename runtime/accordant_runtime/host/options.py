"""The settings of a host."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from inspect import iscoroutinefunction
from pathlib import Path
from typing import Final

from accordant_runtime.services.sql.database_urls import as_url
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT
from accordant_runtime.wire.frames import DEFAULT_LIMIT

_DAY: Final = 86_400


@dataclass(frozen=True, slots=True)
class Options:
    """The options of a running node."""

    insecure_listen: bool = False
    """Allow listening without TLS on an address that other machines can reach."""
    trace: Path | None = None
    """The file to which the node appends its steps."""
    frame_limit: int = DEFAULT_LIMIT
    """The most bytes of a frame, equal on all nodes. A larger message is sent in pieces."""
    message_limit: int = DEFAULT_MESSAGE_LIMIT
    """The most bytes of a message, equal on all nodes."""
    waiting_limit: int = 64 * 1024 * 1024
    """The most bytes that wait for a connected peer. Small and large messages count separately."""
    disconnected_limit: int = 64 * 1024
    """The same for a peer that is not connected."""
    batch_limit: int = 1000
    """The most events whose steps share one commit."""
    inbox_limit: int = 20_000
    """If more events than this wait at the node, its peers must wait before they send more."""
    outbox_limit: int = 256 * 1024 * 1024
    """The most bytes of unacknowledged fifo and reliable messages to each node."""
    serve_clients: bool = False
    """Let clients make requests and see outputs. Otherwise only administrators may."""
    unproved_upgrade: bool | str = False
    """Migrate the node's data and its services even if that upgrade is not proved.

    In place of True, you can give a string that says how you have checked the services' data. It is
    recorded in the services.
    """
    join: bool = False
    """If the node has no data, join a running cluster, and never found a new one."""
    learn_addresses: bool = True
    """Learn addresses from peers. If False, the node dials only those in its cluster file."""
    services: Mapping[str, object] = field(default_factory=dict, repr=False, hash=False)
    """URLs or adapters by service, or by service and group. They override the cluster file."""
    call_timeout: float = 5.0
    """The seconds after which the outcome of a call to a service is unknown."""
    rebind: Mapping[str, str] = field(default_factory=dict, repr=False, hash=False)
    """Accept that a service's URL now leads to a different database. This moves no data.

    A service's stored data has an id, called its *instance*. A node refuses to start if that id has
    changed, and its error shows the old one. Map the service's name to that old id. The same goes
    for a lost table of submitted requests or of versions, under the name that the error shows.
    """
    stop_on_older_state: bool = True
    """Stop the node if a service has gone back to an older state than the node has seen.

    To accept the loss, as after a restore from a backup, start the node once with False.
    """
    queue_limit: int = 1000
    """How many calls with `queue=True` may wait for one `by` key. More raise `Unavailable`."""
    stop_timeout: float | None = None
    """The seconds that a stopping node gives its tasks to end.

    By default, `accordant node`, a `BlockingNode` and a node without a name wait up to 5 seconds. A
    named node that you run with `async with` waits only if you set this option.
    """
    show_keys: bool = False
    """Put the keys of tasks into logs and metrics."""
    submissions: object = field(default=True, repr=False)
    """The URL of the database that has the role's submitted requests.

    By default it is True: the node uses the database of the role's first service that runs on
    SQLite or PostgreSQL. False turns submitted requests off.
    """
    submission_lease: float = 10.0
    """The seconds for which a node claims a submitted request at a time."""
    submission_delay: float = 0.25
    """The seconds before a failed request is tried again.

    The delay doubles with each failure, but is never more than 5 minutes.
    """
    submission_attempts: int = 20
    """The number of failures after which a submitted request is set aside."""
    versions: object = field(default=None, repr=False)
    """The URL of a SQLite or PostgreSQL database that records which versions may call adapters.

    Give it to all nodes if they share no other service or database. Otherwise nothing keeps out a
    version of the spec that no proof lets run beside theirs.
    """

    def __post_init__(self) -> None:
        object.__setattr__(self, "versions", as_url(self.versions))
        object.__setattr__(self, "submissions", as_url(self.submissions))
        if isinstance(self.services, Mapping):
            urls = {name: as_url(place) for name, place in self.services.items()}
            object.__setattr__(self, "services", urls)

    def problem(self) -> str | None:
        """Return what is wrong with the options for tasks and submitted requests, if anything."""
        hook = self.on_adapter_error
        if hook is not None and (not callable(hook) or iscoroutinefunction(hook)):
            return "on_adapter_error: give a plain `def` that takes the exception"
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
    """Values for the spec's settings. They override those of the cluster file."""
    on_adapter_error: Callable[[BaseException], object] | None = field(default=None, repr=False)
    """A function that gets each exception of an adapter or its factory. It must not block."""
    accept_unclear: bool = False
    """Use a service even if it is unclear whether its database is a copy."""
    scan_keys: bool = False
    """Scan even large services again for keys that nodes of 0.6.0 or earlier have written."""


DEFAULT_OPTIONS: Final = Options()
