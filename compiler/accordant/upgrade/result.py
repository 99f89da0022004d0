"""What composing versions gives: one protocol, and how each version corresponds to it."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from accordant.diagnostics import Code, Diagnostic, Label, Span, SpecError
from accordant.frontend import Compiled
from accordant.typecheck.tree import checked

type Mode = Literal["rolling", "stop", "rollback"]
type Direction = Literal["upgrade", "rollback"]
type Kind = Literal[
    "type", "message", "request", "output", "question", "variable", "timer", "handler", "parameter"
]
type Key = tuple[Kind, str, str]
"""A declaration: its kind, its role (empty if it has none), and its name."""


class Incompatible(SpecError):
    """The versions have no composition in this mode. They may have one in another."""


def incompatible(
    message: str, span: Span, help_: str | None = None, other: Span | None = None
) -> Incompatible:
    """Return the exception for one reason; `other` is the place in the other version."""
    labels = () if other is None else (Label(other, "the other version is here"),)
    return Incompatible((Diagnostic(Code.INCOMPATIBLE_VERSIONS, message, span, help_, labels),))


@dataclass(frozen=True, slots=True)
class Version:
    """One version within a composition.

    `names` has the composed name of each declaration. Global ghosts and shared constants are
    variables without a role. A role's state is the variable `state`: if that has another name in
    the composition, it is a variable of an enum with the same members. Fields, members, cases and
    states keep their names. A message field that only an older version has is an option in the
    composition if it has no default.
    """

    compiled: Compiled
    names: Mapping[Key, str]

    def name(self, kind: Kind, name: str, role: str = "") -> str:
        """Return the composed name of a declaration."""
        return self.names[kind, role, name]

    @property
    def actions(self) -> frozenset[str]:
        """The names of the actions of this version's handlers. Versions can share an action."""
        pairs = self.names.items()
        return frozenset(f"{role}.{name}" for (kind, role, _), name in pairs if kind == "handler")


@dataclass(frozen=True, slots=True)
class Step:
    """The change from one version to the next, by the names that the composition adds for it.

    Every role has the Boolean variable `flag`, which says that the node runs the later version or a
    still later one. The constant `born` is its initial value, in the roles of both versions.
    A service has no `born`, and its flag never changes, unless it is among the `migrated` ones.
    `upgrade`, `rollback` and `stop` are requests without fields. The first two restart their node,
    whether it is up or down, unless its restarts are pauses; `on recover` is the next step. `stop`
    sets the global ghost `stopped`: from then on only upgraded nodes run.
    """

    mode: Mode
    flag: str
    born: str
    upgrade: str
    rollback: str | None = None
    stop: str | None = None
    stopped: str | None = None
    migrated: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Lemma:
    """A candidate invariant or fact of a composition. Nothing says that it is true.

    `origin` is the version whose property `name` it comes from, or `structure` for what follows
    from the way in which versions are composed. A `restricted` one speaks only of the nodes that
    run its version. A `lasting` one is about the late calls of an old version, and is meant to hold
    after a full stop too.
    """

    property: checked.Property
    origin: Literal["old", "new", "structure"]
    name: str
    restricted: bool = False
    lasting: bool = False


@dataclass(frozen=True, slots=True)
class Move:
    """How the stored state of one role gets from one version to the other.

    `kept` are the variables that keep their values. `request` triggers the handler with the spec's
    own statements, if there are any. It `reads` variables of the source version and `writes` those
    of the target, which start as they are kept, or else with their initial values. Both map the
    variables to their names in the handler. `state` counts as a variable. `arms` has the delays of
    the target's `every` timers, if the change is a pause and so no `on recover` starts them.
    """

    kept: tuple[str, ...]
    request: str | None = None
    reads: Mapping[str, str] = field(default_factory=dict)
    writes: Mapping[str, str] = field(default_factory=dict)
    arms: Mapping[str, tuple[int, int]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Migrations:
    """What a deployment needs to convert stored state, by direction and role.

    `protocol` has the handlers that the moves name, and no others; None if they name none. There is
    no `rollback` among the directions if the state can't be converted back. In the
    `changed_services`, the new version's code or types can't stand in for the old one's.
    """

    moves: Mapping[Direction, Mapping[str, Move]]
    protocol: checked.Protocol | None
    changed_services: tuple[str, ...] = ()
