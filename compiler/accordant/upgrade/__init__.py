"""Versions of a spec, composed into one protocol in which nodes upgrade."""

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
