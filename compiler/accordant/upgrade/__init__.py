"""Versions of a spec, composed into one protocol in which nodes upgrade.

Upgrading a node is one more step, so no engine needs a mode for it. All versions share a service's
state, and each call runs the operation as its caller's version defines it (`services`).
"""

from accordant.upgrade.composition import Composed, check_compatible, compose, migrations
from accordant.upgrade.result import (
    Direction,
    Incompatible,
    Lemma,
    Migrations,
    Mode,
    Move,
    Step,
    Version,
)

__all__ = [
    "Composed",
    "Direction",
    "Incompatible",
    "Lemma",
    "Migrations",
    "Mode",
    "Move",
    "Step",
    "Version",
    "check_compatible",
    "compose",
    "migrations",
]
