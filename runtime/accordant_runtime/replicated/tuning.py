"""Timeouts, batch sizes and snapshot thresholds of a replicated service."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Tuning:
    """Timeouts and sizes of a state machine on Raft. Times are in seconds.

    Commands are sent in batches, because one large batch costs less than many small ones.
    `gathering` lets a batch wait for more commands. A batch also keeps filling while the previous
    one is under way. That can take long on a slow disk, so `spacing` limits this wait.

    A node takes a snapshot when its log has grown by both `log_bytes` and `log_factor` times the
    size of the state.
    """

    patience: float = 4.0
    """How long a client waits for a leader before it gets an error.

    For the key-value store, keep this below 5. Client libraries give up after 5 seconds, and some
    then repeat the command as a new one. A replicated class uses the `timeout` of `start` instead.
    """
    resend: float = 0.5
    """The time after which a batch or read without an answer is sent again."""
    check: float = 0.02
    """How often the node looks at the batches and reads that still wait."""
    in_flight: int = 8
    """The most batches that are under way at once."""
    gathering: float = 0.01
    """The longest time that a batch waits for more commands.

    Clients that were just answered often send their next command at once, so a short wait fills the
    batch. This applies only if no other batch is under way.
    """
    spacing: float = 0.005
    """If a batch has been under way for longer than this, another is sent."""
    reads_in_flight: int = 2
    """The most groups of reads that are under way at once."""
    batch_bytes: int = 1024 * 1024
    """The approximate limit on the size of a batch."""
    submitted_bytes: int = 64 * 1024 * 1024
    """The most bytes that a leader allows to be on their way through its log."""
    log_bytes: int = 16 * 1024 * 1024
    log_factor: float = 0.3
    log_entries: int = 60_000
    """The number of new entries after which a node takes a snapshot in any case.

    The log is in memory too, and discarding each entry takes time.
    """
    part_bytes: int = 2 * 1024 * 1024
    """The approximate size of each part of a large snapshot."""
