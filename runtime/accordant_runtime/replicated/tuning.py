"""Timeouts, batch sizes and snapshot thresholds of a replicated service."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Tuning:
    """How a service runs; times are in seconds.

    `patience` is how long a client waits for a leader before it gets an error, `resend` after what
    time something is sent again that was not answered. A batch of about `batch_bytes` at most is
    sent when none is under way, after up to `gathering` for those who were just answered; if one is
    under way for longer than `spacing`, another one, up to `in_flight`. So with a fast disk what
    comes gathers into few large batches, which cost least, and a slow one is not waited for. Of
    what nodes submit to a leader, `submitted_bytes` may be on their way through its log.

    Libraries give up after 5 seconds, and some then send the command again, as a new one.
    `patience` is less, so that they are told before.

    The state is handed over, and the log before it can go, when the log has grown by `log_bytes`
    and by `log_factor` times the size of the state since the last time, or by `log_entries`: to
    forget entries takes a node a moment for each. The log is in memory too, so it has a bound
    there. A state larger than `part_bytes` is handed over in parts of about so much.
    """

    patience: float = 4.0
    resend: float = 0.5
    check: float = 0.02
    in_flight: int = 8
    gathering: float = 0.01
    spacing: float = 0.005
    reads_in_flight: int = 2
    batch_bytes: int = 1024 * 1024
    submitted_bytes: int = 64 * 1024 * 1024
    log_bytes: int = 16 * 1024 * 1024
    log_factor: float = 0.3
    log_entries: int = 60_000
    part_bytes: int = 2 * 1024 * 1024
