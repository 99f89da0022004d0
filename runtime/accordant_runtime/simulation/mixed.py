"""Several versions of a protocol as one module, with the types of their composition.

Each node runs the generated code of one version, and changes its version through the conversions in
`UPGRADES`. Events, effects and variables are translated to and from the composed types. So the
simulator, replay and trace validation drive it like any module, and the monitor compares the code
of all versions, the migrations and the converted messages with the model that was proved. A
service runs the composition's own code, which has the operations and migrations of all versions.
"""

import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from hashlib import sha256
from itertools import pairwise
from operator import attrgetter
from types import ModuleType
from typing import Any, ClassVar, Final, cast

from accordant_runtime.calls import services
from accordant_runtime.codec import Codec
from accordant_runtime.contract import (
    Answers,
    Effects,
    Message,
    Module,
    NodeId,
    Write,
    clock_drift,
    question_of,
)
from accordant_runtime.conversion import Conversion, Convert, is_alike
from accordant_runtime.node import Node, keep
from accordant_runtime.simulation.indexed_node import IndexedNode
from accordant_runtime.step import Deliver, Handled, Recover, Request, Start, Timeout, call
from accordant_runtime.versions import (
    MigrationError,
    Upgrade,
    convert_cluster,
    convert_constants,
    upgrades,
)

type Names = Mapping[tuple[str, str, str], str]
"""The composed name of each declaration of a version, by its kind, role and name."""

ABSENT: Final = object()
"""The value of a variable that a node's present version does not have."""

_NONE: Final[Answers] = {}

_VERSION: Final = ""
"""The variable under which a node stores its version; no spec has one of that name."""

_TABLES: Final = {
    "message": "MESSAGES",
    "request": "REQUESTS",
    "output": "OUTPUTS",
    "question": "QUESTIONS",
}


@dataclass(frozen=True, slots=True)
class Change:
    """The step from one version to the next, by the names that the composition has for it.

    `flag` is the variable that says that a node has taken it, and the constant `born` its initial
    value. The `migrated` services have an `on upgrade`. The others are requests.
    """

    flag: str
    born: str
    upgrade: str
    rollback: str | None
    stop: str | None
    migrated: tuple[str, ...] = ()


class Version:
    """One version: its generated module, and the translations between it and the composition."""

    def __init__(self, module: Module, composed: Module, names: Names) -> None:
        self.module = module
        self.composed = composed
        self._names = names
        self.questions = self.names("question")
        pairs = {
            getattr(module, _TABLES[kind])[name]: getattr(composed, _TABLES[kind])[other]
            for (kind, _, name), other in names.items()
            if kind in _TABLES
        }
        for (role, name), class_ in module.TIMERS.items():
            pairs[class_] = composed.TIMERS[role, names["timer", role, name]]
        self.lift = Conversion(module, composed, pairs, options=True)
        self.lower = Conversion(composed, module, {b: a for a, b in pairs.items()}, options=True)
        self._readers: dict[str, dict[str, tuple[str, Convert | None]]] = {}

    def names(self, kind: str, role: str = "") -> dict[str, str]:
        """Return the composed names of the version's declarations of one kind."""
        return {key[2]: name for key, name in self._names.items() if key[:2] == (kind, role)}

    def readers(self, role: str) -> Mapping[str, tuple[str, Convert | None]]:
        """Return, by composed attribute, the version's attribute and the conversion it needs."""
        if role not in self._readers:
            own, composed = self.module.ROLES[role], self.composed.ROLES[role]
            shapes, targets = self.lift.source.variables(own), self.lift.target.variables(composed)
            found = self._readers[role] = {}
            for name, other in self.names("variable", role).items():
                attribute, target = own.VARIABLES.get(name), composed.VARIABLES.get(other)
                if attribute in shapes and target in targets:
                    pair = shapes[attribute], targets[target]
                    found[target] = attribute, None if is_alike(*pair) else self.lift.of(*pair)
        return self._readers[role]

    def cluster(self, composed: Any) -> Any:
        """Return the version's `Cluster`."""
        names = self.names("variable") | self.names("parameter")
        return convert_cluster(self.composed, self.module, self.lower, composed, names)

    def constants(self, role: str, composed: Mapping[str, object]) -> dict[str, object]:
        """Return the version's constants of a node."""
        classes = self.composed.ROLES[role], self.module.ROLES[role]
        return convert_constants(*classes, self.lower, composed, self.names("variable", role))

    def lift_step(self, step: Handled) -> Handled:
        """Return a step of the version in the composed types."""
        ours, theirs = self.lift.source.answers, self.lift.target.answers
        answers = tuple(
            (self._lift_key(key), self.lift.of(ours()[name], theirs()[self.questions[name]])(value))
            for key, value in step.answers
            for name in (question_of(key),)
        )
        step = _with_event(step, self.lift) or step
        return replace(step, answers=answers) if answers else step

    def _lift_key(self, key: str) -> str:
        """Return a key of the version as `name##n`: the composition numbers its own keys."""
        name, mark, number = key.partition("#")
        return self.questions[name] + 2 * mark + number

    def lower_answers(self, answers: Answers) -> dict[str, object]:
        """Return the answers to the version's questions."""
        ours, theirs = self.lift.source.answers, self.lift.target.answers
        return {
            name + key.removeprefix(other).replace("##", "#"): self.lower.of(
                theirs()[other], ours()[name]
            )(value)
            for name, other in self.questions.items()
            for key, value in answers.items()
            if question_of(key) == other
        }

    def lift_effects(self, effects: Effects | None) -> Effects | None:
        """Return effects in the composed types. Durable writes stay those of the version."""
        if effects is None:
            return None
        own, composed, lift = self.module, self.composed, self.lift
        found: list[object] = []
        sent = message = None
        effect: Any
        for effect in effects:
            kind = type(effect)
            if kind is own.Send:
                if effect.message is not sent:  # a broadcast repeats it
                    sent, message = effect.message, lift(effect.message)
                found.append(composed.Send(effect.receiver, message))
            elif kind is own.Persist:
                found.append(composed.Persist(effect.writes))
            elif kind is own.Tell:
                found.append(composed.Tell(lift(effect.output)))
            elif kind is own.Arm:
                timer = lift(effect.timer)
                found.append(composed.Arm(timer, effect.low, effect.high, effect.if_idle))
            elif kind is own.Disarm:
                found.append(composed.Disarm(lift(effect.timer)))
            else:
                keys = [self._lift_key(effect.key)] if getattr(effect, "key", "") else []
                found.append(composed.Ask(lift(effect.question), *keys))
        return found


class Mixture:
    """The versions of a mixed module, oldest first, and the changes between them.

    `plain` is the module generated from the composition itself; it has the same classes of values.
    `controls` are the classes of the requests that change versions.
    """

    def __init__(
        self, plain: Module, versions: Sequence[Version], changes: Sequence[Change]
    ) -> None:
        self.plain = plain
        self.versions = versions
        self.changes = changes
        self.upgrades: list[Upgrade] = [
            upgrades(new.module)[old.module.SPEC_SHA256].running(old.module)
            for old, new in pairwise(versions)
        ]
        self.controls = {
            plain.REQUESTS[name]: (index, kind)
            for index, change in enumerate(changes)
            for kind in ("upgrade", "rollback", "stop")
            if (name := getattr(change, kind)) is not None
        }

    def index(self, sha256: object) -> int | None:
        """Return the position of the version with that hash."""
        hashes = [(one.module.SPEC_SHA256, one.module.LEGACY_SHA256) for one in self.versions]
        return next((i for both in (0, 1) for i, h in enumerate(hashes) if h[both] == sha256), None)

    def control(self, index: int, kind: str) -> Message | None:
        """Return the request `upgrade`, `rollback` or `stop` of a change, if it has that."""
        return next((c() for c, found in self.controls.items() if found == (index, kind)), None)

    def received(self, event: Message, index: int) -> Message | None:
        """Return what a version gets of a message or timer; None if it discards it.

        One that a neighbouring version could have made goes through the deployed conversion.
        """
        for other in (index - 1, index + 1):
            if 0 <= other < len(self.versions):
                version, upgrade = self.versions[other], self.upgrades[min(index, other)]
                made = version.lower(event)
                if made is not None and version.lift(made) == event:
                    return (upgrade.up if other < index else upgrade.down)(made)
        return self.versions[index].lower(event)


class MixedNode:
    """A node of a mixed module. `inner` is the node that runs the code of its `version`."""

    ROLE: ClassVar[str]
    VARIABLES: ClassVar[Mapping[str, str]]
    _mixture: ClassVar[Mixture]

    def __init__(
        self, id: NodeId, cluster: Any, durable: Iterable[Write] = (), **constants: object
    ) -> None:
        self.id = id
        self.cluster = cluster
        self._constants = constants
        self._plain = self._mixture.plain.ROLES[self.ROLE](id, cluster, (), **constants)
        flags = (self.VARIABLES[change.flag] for change in self._mixture.changes)
        first = sum(getattr(self._plain, flag) for flag in flags)
        rows = list(durable)
        stored = (cast(int, row.value) for row in rows if row.variable == _VERSION)
        self._boot(next(stored, first), (row for row in rows if row.variable != _VERSION))

    def _boot(self, index: int, rows: Iterable[Write]) -> None:
        self._index = index
        version = self._version = self._mixture.versions[index]
        cluster = version.cluster(self.cluster)
        constants = version.constants(self.ROLE, self._constants)
        self._inner = IndexedNode(version.module, cluster, self.id, self.ROLE, constants)
        keep(self._inner.store, rows)
        self._inner.boot()
        self._readers = version.readers(self.ROLE)

    def deliver(
        self, message: Any, sender: NodeId, answers: Answers = _NONE, now: int | None = None
    ) -> Effects | None:
        """Handle a message."""
        return self._step(Deliver(self.id, sender, message, now=now), answers)

    def request(
        self, request: Any, answers: Answers = _NONE, now: int | None = None
    ) -> Effects | None:
        """Handle a client's request, or change the version."""
        if type(request) in self._mixture.controls:
            return self._change(*self._mixture.controls[type(request)])
        return self._step(Request(self.id, request, now=now), answers)

    def timeout(
        self, timer: Any, answers: Answers = _NONE, now: int | None = None
    ) -> Effects | None:
        """Handle a timer that fired."""
        return self._step(Timeout(self.id, timer, now=now), answers)

    def start(self, answers: Answers = _NONE, now: int | None = None) -> Effects | None:
        """Handle the node's first start."""
        return self._step(Start(self.id, now=now), answers)

    def recover(self, answers: Answers = _NONE, now: int | None = None) -> Effects | None:
        """Handle the first moment after a crash or a change of version."""
        return self._step(Recover(self.id, now=now), answers)

    def _step(self, step: Handled, answers: Answers) -> Effects | None:
        own = lower_step(self, step)
        if own is None:
            return None
        given = self._version.lower_answers(answers) if answers else answers
        return lift_effects(self, call(self._inner.code, own, given))

    def _change(self, index: int, kind: str) -> Effects | None:
        mixture, forward = self._mixture, kind == "upgrade"
        if kind == "stop":
            return []
        old, new = mixture.versions[index : index + 2]
        if self._version is not (old if forward else new) or self.ROLE not in old.module.ROLES:
            return None
        upgrade, before = mixture.upgrades[index], list(self._inner.store.values())
        try:
            rows = (upgrade.migrate if forward else upgrade.revert)(
                self.ROLE,
                self.id,
                new.cluster(self.cluster),
                new.constants(self.ROLE, self._constants),
                before,
                (old.cluster(self.cluster), old.constants(self.ROLE, self._constants)),
            )
        except MigrationError as error:
            if isinstance(error.__cause__, AssertionError | IndexError | ZeroDivisionError):
                raise AssertionError(str(error)) from None
            raise
        encode = Codec(mixture.versions[index + forward].module).encode
        rows.sort(key=lambda row: (row.variable, repr(encode(row.keys))))  # not in hash order
        self._boot(index + forward, rows)
        write = mixture.plain.Write
        gone = (write(row.variable, row.keys, row.value, True) for row in before)
        timers = upgrade.armed(self.ROLE, forward=forward).items()
        armed = (mixture.plain.Arm(self._version.lift(timer), *bounds) for timer, bounds in timers)
        return [mixture.plain.Persist((*gone, *rows, write(_VERSION, (), self._index))), *armed]


def version_of(code: Any) -> int:
    """Return the position of the version that a node of a mixed module runs."""
    index: int = code._index
    return index


def inner_node(code: Any) -> Node:
    """Return the node that runs a version's own code inside a node of a mixed module."""
    node: Node = code._inner
    return node


def lower_step(code: Any, step: Handled) -> Handled | None:
    """Return a step, but for its answers, as a node's version gets it; None if it does not."""
    version = code._version
    if step.now is not None and clock_drift(version.module) is None:
        step = replace(step, now=None)
    if isinstance(step, Request):  # a client of this version can't set fields that it lacks
        made = version.lower(step.request)
        fits = made is not None and version.lift(made) in (step.request, None)
        return _with_event(step, version.lower) if fits else None
    return _with_event(step, lambda event: code._mixture.received(event, code._index))


def lift_effects(code: Any, effects: Effects | None) -> Effects | None:
    """Return the effects of a node's own code in the composed types, and keep their writes."""
    if effects and type(first := cast(Any, effects[0])) is code._version.module.Persist:
        code._inner.persist(first)
    return cast(Version, code._version).lift_effects(effects)


def _with_event(step: Handled, convert: Convert) -> Handled | None:
    match step:
        case Deliver():
            event = convert(step.message)
            found: Handled = Deliver(step.node, step.sender, event, step.answers, step.now)
        case Request():
            event = convert(step.request)
            found = Request(step.node, event, step.answers, step.now)
        case Timeout():
            event = convert(step.timer)
            found = Timeout(step.node, event, step.answers, step.now)
        case _:
            return step
    return None if event is None else found


def mixture_of(module: Module) -> Mixture | None:
    """Return the versions of a mixed module; None for any other."""
    found: Mixture | None = getattr(module, "_mixture", None)
    return found


def mix(
    namespace: dict[str, Any],
    versions: Sequence[tuple[str, Names]],
    changes: Sequence[Mapping[str, Any]],
) -> None:
    """Make the module of a composition run the code of its `versions`, given as source text."""
    plain: Any = ModuleType(namespace["__name__"])
    vars(plain).update(namespace)
    own = [Version(_execute(text), plain, names) for text, names in versions]
    mixture = namespace["_mixture"] = Mixture(plain, own, [Change(**one) for one in changes])
    versioned = {name: c for name, c in plain.ROLES.items() if name not in services(plain)}
    namespace["ROLES"] = plain.ROLES | {name: _role(mixture, c) for name, c in versioned.items()}


def _execute(text: str) -> Module:
    name = f"accordant_version_{sha256(text.encode()).hexdigest()[:16]}"
    if name not in sys.modules:
        module = sys.modules[name] = ModuleType(name)
        exec(compile(text, f"<{name}>", "exec"), vars(module))
    return cast(Module, sys.modules[name])


def _role(mixture: Mixture, plain: Any) -> type:
    constants = mixture.versions[0].lift.target.constants(plain)
    members: dict[str, Any] = {
        name: property(attrgetter(f"_plain.{name}")) if name in constants else _variable(name)
        for name in plain.VARIABLES.values()
    }
    for index, change in enumerate(mixture.changes):
        flag = property(lambda self, index=index: self._index > index)  # type: ignore[misc]  # the default binds it
        members[plain.VARIABLES[change.flag]] = flag
    members |= {"ROLE": plain.ROLE, "VARIABLES": plain.VARIABLES, "_mixture": mixture}
    return type(plain.__name__, (MixedNode,), members)


def _variable(name: str) -> property:
    """Return the attribute that shows a variable of a node's version under its composed name."""

    def read(self: MixedNode) -> Any:
        if name not in self._readers:
            return ABSENT
        attribute, convert = self._readers[name]
        value = getattr(self._inner.code, attribute)
        return value if convert is None else convert(value)

    def write(self: MixedNode, value: Any) -> None:  # the monitor swaps in maps that note changes
        attribute, convert = self._readers[name]
        if convert is None:
            setattr(self._inner.code, attribute, value)

    return property(read, write)
