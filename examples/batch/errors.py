"""How a job can end without a result."""

from __future__ import annotations


class BadInput(Exception):
    """An argument or a file is unfit, so another attempt would not help. The exit code is 2."""


class JobFailed(Exception):
    """The user's function has failed. The exit code is 1."""
