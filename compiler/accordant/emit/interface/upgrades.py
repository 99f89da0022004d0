"""The table `UPGRADES` of a generated module; accordant_runtime/versions.py describes it.

The types of an earlier version, and those in which a migration is written, have the same names as
the module's own. So each set is defined inside a function, which returns its names.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

from accordant.emit.identity import spec_hash
from accordant.emit.python.text import dict_text, docstring, literal
from accordant.syntax import digest
from accordant.typecheck.tree import checked

type Direction = Literal["upgrade", "rollback"]


@dataclass(frozen=True, slots=True)
class Move:
    """How the state of one role gets from one version to the other.

    `kept` are the variables that keep their values. `request` triggers the handler that runs the
    spec's own statements, if there are any. That handler `reads` variables of the source version
    and `writes` those of the target; both map them to their names in the migration.
    `arms` has the delays of the timers that start again although the change is only a pause.
    """

    kept: tuple[str, ...]
    request: str | None = None
    reads: Mapping[str, str] = field(default_factory=dict)
    writes: Mapping[str, str] = field(default_factory=dict)
    arms: Mapping[str, tuple[int, int]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Previous:
    """An earlier version, what was proved about upgrading from it, and how its state migrates.

    `moves` are by direction and role. `migration` has the handlers that they name. In the
    `changed_services`, the new version's code or types can't stand in for the old one's.
    """

    protocol: checked.Protocol
    proved: Literal["rolling", "stop"] | None
    reason: str
    rollback: bool
    moves: Mapping[Direction, Mapping[str, Move]]
    migration: checked.Protocol | None = None
    earlier: tuple[str, ...] = ()
    changed_services: tuple[str, ...] = ()

    @property
    def suffix(self) -> str:
        """What distinguishes the names of this version's functions."""
        return spec_hash(self.protocol)[:8]


def legacy_hash(protocol: checked.Protocol) -> str:
    """Return `LEGACY_SHA256`. It reads one file, and no older module has imports."""
    return spec_hash(protocol) if protocol.imports else digest(protocol.source)


def summary(previous: Previous) -> str:
    """Return the line of the module's header on one earlier version."""
    proved = {"rolling": "proved to roll", "stop": "proved after a full stop", None: "NOT proved"}
    back = "proved" if previous.rollback else "not proved"
    return f"Upgrade from version {previous.suffix}: {proved[previous.proved]}. Rollback: {back}."


def namespace(name: str, doc: str, body: Sequence[str]) -> list[str]:
    """Return a function that defines the names of `body`, and returns them."""
    lines: list[str] = []
    for line in body:
        if line or (lines and lines[-1]):
            lines.append(f"    {line}" if line else "")
    head = ["", "", "@_no_type_check", f"def {name}() -> Mapping[str, object]:"]
    return [*head, *docstring(doc, "    "), *lines, "    return locals()"]


def table(name: str, upgrades: Sequence[Previous]) -> list[str]:
    """Return the lines of the table."""
    entries = {spec_hash(previous.protocol): _entry(previous) for previous in upgrades}
    return [f"{name}: Final[Mapping[str, Mapping[str, object]]] = {dict_text(entries)}"]


def _entry(previous: Previous) -> str:
    entry = {
        "legacy": literal(legacy_hash(previous.protocol)),
        "proved": "None" if previous.proved is None else literal(previous.proved),
        "reason": literal(previous.reason),
        "reversible": str(previous.rollback),
        "earlier": _list(previous.earlier),
        "old": f"_version_{previous.suffix}",
    }
    if previous.changed_services:
        # A runtime that does not know `services` must find no proof, or it would misread the state.
        services = {key: entry[key] for key in ("proved", "reason", "reversible")}
        services["changed"] = _list(previous.changed_services)
        services["digest"] = literal(spec_hash(previous.migration) if previous.migration else "")
        entry["services"] = dict_text(services)
        entry["proved"] = "None"
        entry["reason"] = literal("it changes a service, which needs a newer Accordant")
        entry["reversible"] = "False"
    if previous.migration is not None:
        entry["migration"] = f"_migration_{previous.suffix}"
    for direction, moves in previous.moves.items():
        entry[direction] = dict_text({role: _move(move) for role, move in moves.items()})
    return dict_text(entry)


def _move(move: Move) -> str:
    entry = {"kept": _list(move.kept)}
    if move.request is not None:
        entry["request"] = literal(move.request)
        for key, names in ("reads", move.reads), ("writes", move.writes):
            entry[key] = dict_text({name: literal(other) for name, other in names.items()})
    if move.arms:
        entry["arms"] = dict_text({name: str(delay) for name, delay in move.arms.items()})
    return dict_text(entry)


def _list(names: Sequence[str]) -> str:
    return f"[{', '.join(map(literal, names))}]"
