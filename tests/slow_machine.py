"""Lets time pass at a chosen point of a verification, as on a machine that is slow there."""

import time

from accordant.pipeline.proof.obligations.time_limit import TimeLimit


def slow_while(monkeypatch, doing, seconds):
    """Move the clock forward when the progress bar first shows some words."""
    clock, advance, lost = time.monotonic, TimeLimit._advance, []

    def noting(limit, done, total, text):
        advance(limit, done, total, text)
        if doing in text and not lost:
            lost.append(seconds)

    monkeypatch.setattr(time, "monotonic", lambda: clock() + sum(lost))
    monkeypatch.setattr(TimeLimit, "_advance", noting)
