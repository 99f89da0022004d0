"""What it is to the protocol that a node's process starts again.

Mostly it is a crash, from which the node recovers. In a role that `never crashes`, or that `stops`,
the model has no node that comes back. There the process has paused: its whole state is stored, with
the timers that ran, and it goes on where it was. Where that can't be, because the protocol acts on
a node's being down or because the state was not stored, the node does not start.

A planned stop is a pause of any role that others don't give up, provided that the application has
forgotten nothing either: then the rest of the state is stored at the end.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final, Literal

from accordant_runtime.contract import Message, Module, NodeId, Role, pausing, stopping
from accordant_runtime.frozen import is_frozen_map
from accordant_runtime.storage.directory import StorageError

type Beginning = Literal["start", "recover", "go on"]
type Bounds = tuple[int, int]

WHOLE: Final = "whole"
"""The note of a store that has had the whole state of its node from the first step on."""

PAUSED: Final = "paused"
"""The note of a node that was stopped, and not killed: its variables that are not durable."""

TIMERS: Final = "timers"
"""The note of such a node's timers, each with the time that it had left, in ms."""

_MAP, _SET, _VALUE = "map", "set", "value"
_ANEW: Final = "Start a new cluster, with new data directories for all nodes"


def beginning(
    module: Module,
    cluster: Any,
    id: NodeId,
    role: str,
    constants: Mapping[str, object],
    notes: Mapping[Any, Any],
    new: bool,
    forgetful: bool,
) -> Beginning:
    """Return how a node begins; `new` is whether it was never up before.

    `forgetful` is whether its application may have forgotten what it was told before.

    Raises `StorageError` if it must not begin.
    """
    if new:
        return "start"
    if role in pausing(module):
        if WHOLE in notes:
            return "go on"
        raise StorageError(
            f"{id} last ran with a module that did not persist all of its state, but a {role} "
            f"must not lose any. {_ANEW}"
        )
    if role in stopping(module):
        raise StorageError(
            f"{id} has run before, and the spec does not let a {role} restart after going down: "
            f"other nodes may have acted on its failure. {_ANEW}"
        )
    if role in module.NEVER_CRASHES:
        lost = volatile_variables(module, cluster, id, role, constants)
        if lost:
            raise StorageError(
                f"{id} has run before, and its module does not persist {', '.join(lost)}, but the "
                f"spec says that a {role} never crashes. Rebuild the module. {_ANEW}"
            )
        return "go on"
    if PAUSED in notes and not forgetful and role not in module.GIVEN_UP:
        return "go on"
    return "recover"


def paused_state(
    module: Module, cluster: Any, code: Role, constants: Mapping[str, object]
) -> tuple[object, ...]:
    """Return those variables of a node that are not durable, to be noted when it is stopped."""
    names = volatile_variables(module, cluster, code.id, code.ROLE, constants)
    return tuple([(name, _fixed(getattr(code, code.VARIABLES[name]))) for name in names])


def resume(code: Role, state: tuple[tuple[str, Any], ...]) -> None:
    """Give the code of a node the variables that `paused_state` has returned."""
    for name, value in state:
        setattr(code, code.VARIABLES[name], _changeable(value))


def _fixed(value: Any) -> object:
    """Return a variable as a value that can be stored."""
    if isinstance(value, dict) and not is_frozen_map(value):
        return _MAP, tuple([(key, _fixed(entry)) for key, entry in value.items()])
    if isinstance(value, set):
        return _SET, frozenset(value)
    return _VALUE, value


def _changeable(fixed: tuple[str, Any]) -> Any:
    """Return the variable that `_fixed` was given."""
    kind, content = fixed
    if kind == _MAP:
        return {key: _changeable(entry) for key, entry in content}
    return set(content) if kind == _SET else content


def volatile_variables(
    module: Module, cluster: Any, id: NodeId, role: str, constants: Mapping[str, object]
) -> list[str]:
    """Return the variables that a module does not store, by asking its code."""
    class_, found = module.ROLES[role], []
    for variable in class_.VARIABLES:
        if variable in constants:
            continue
        try:
            class_(id, cluster, [module.Write(variable, (), None)], **constants)
        except ValueError as error:
            if "has no durable variable" in str(error):
                found.append(variable)
        except TypeError, LookupError:
            continue  # it is stored, and wants a value
    return found


class RunningTimers:
    """The timers of a node that may pause, to be noted in its store: each with its bounds, in ms.

    `left` are those that ran when the node went down. A step mostly arms what ran before, for as
    long; that is no change.
    """

    def __init__(self, notes: Mapping[Any, Any]) -> None:
        self.left: dict[Message, Bounds] = {
            key: bounds for key, bounds in notes.items() if not isinstance(key, int | str)
        }
        self._noted = dict(self.left)
        self._now = dict(self.left)
        self._touched: dict[Message, None] = {}

    def arm(self, timer: Message, low: int, high: int) -> None:
        """Learn that a timer runs."""
        self._now[timer] = low, high
        self._touched[timer] = None

    def stop(self, timer: Message) -> None:
        """Learn that a timer has run out, or was stopped."""
        if self._now.pop(timer, None) is not None:
            self._touched[timer] = None

    @property
    def changed(self) -> bool:
        """Whether there is anything to be noted."""
        return any(self._now.get(timer) != self._noted.get(timer) for timer in self._touched)

    def changes(self) -> Iterator[tuple[Message, Bounds | None]]:
        """Yield what is to be noted: timers with their bounds, None for those that do not run."""
        for timer in self._touched:
            bounds = self._now.get(timer)
            if bounds != self._noted.get(timer):
                yield timer, bounds
                if bounds is None:
                    del self._noted[timer]
                else:
                    self._noted[timer] = bounds
        self._touched.clear()
