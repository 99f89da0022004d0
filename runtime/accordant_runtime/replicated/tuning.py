"""Timeouts, batch sizes and snapshot thresholds of a replicated service."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Tuning:
    """Timeouts and sizes of a state machine on Raft. Times are in seconds.

    A client waits for a leader for `patience`, and then gets an error. That is below the 5 seconds
    after which client libraries give up, since some then repeat the command as a new one. Whatever
    has not been answered is sent again after `resend`.

    Commands are sent in batches of up to about `batch_bytes`. If no batch is under way, the next
    waits up to `gathering` for the clients that were just answered. If one has been under way for
    longer than `spacing`, another is sent, up to `in_flight`. So a fast disk gets a few large
    batches, and a slow one is not waited for. A leader allows `submitted_bytes` to be on their way
    through its log.

    A node takes a snapshot when its log has grown by both `log_bytes` and `log_factor` times the
    size of the state. It also does after `log_entries`, because the log is in memory too, and
    discarding each entry takes time. A large snapshot has parts of about `part_bytes`.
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
