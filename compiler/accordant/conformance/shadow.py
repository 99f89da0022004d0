"""Reconstructs a node's variables at each step of its trace, by running the module's code.

A trace has a node's events and effects, not its variables. As long as the code's effects equal the
recorded ones, its variables are the node's. Where they differ, the durable variables are taken from
the recorded writes, and the others from the code.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from accordant_runtime.calls import services
from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import Effects, Module, Role, links
from accordant_runtime.node import Node, keep
from accordant_runtime.simulation.mixed import (
    Mixture,
    inner_node,
    lift_effects,
    lower_step,
    version_of,
)
from accordant_runtime.step import call
from accordant_runtime.types import (
    BoolShape,
    IntegerShape,
    ListShape,
    MapShape,
    SetShape,
)
from msgspec import structs

from accordant.conformance.members import by_receiver, skipped
from accordant.conformance.recorded import NodeTrace, RecordedStep, packed
from accordant.model.layout import (
    RoleLayout,
    VariableLayout,
)


class ForeignEffects(Exception):
    """Recorded effects are none that the protocol has."""


class Shadow:
    """The code of one node, and what it has made durable (`node.store`).

    `unsent` are the positions among the last step's effects of the sends to nodes that this one did
    not know.
    """

    def __init__(
        self, module: Module, codec: Codec, layout: RoleLayout, cluster: Any, trace: NodeTrace
    ) -> None:
        self.node = Node(module, cluster, trace.node, trace.role, trace.constants)
        self.unsent: set[int] = set()
        self._durable = {class_ for class_, link in links(module).items() if link.durable}
        self._is_service = trace.role in services(module)
        self._module = module
        self._codec = codec
        self._layout = layout
        self._cluster = cluster
        self._constants = trace.constants
        self._timers = {
            name: class_ for (role, name), class_ in module.TIMERS.items() if role == trace.role
        }
        self._members = {
            node for role in module.ROLES for node in getattr(cluster, module.CLUSTER_FIELDS[role])
        }

    def step(self, recorded: RecordedStep) -> Effects | None:
        """Take a step; return the effects that were recorded.

        Raises ForeignEffects.
        """
        node, step = self.node, recorded.step
        effects = call(node.code, step, dict(step.answers))
        if self._is_service:  # its steps were reconstructed, so no effects are recorded
            return effects
        done = None if effects is None else self._encoded(effects)
        self.unsent = set()
        # Effects that are written alike are alike; the others still may be.
        if _packed(done) == recorded.written or done == (written := recorded.effects):
            return effects
        if effects is not None and done is not None and written is not None:
            sends: Any = effects
            unsent = skipped(done, written, recorded.unknown)
            unsent = {index for index in unsent if type(sends[index].message) not in self._durable}
            sent = (effect for index, effect in enumerate(done) if index not in unsent)
            if by_receiver(sent) == by_receiver(written):
                self.unsent = unsent
                return effects
        try:
            return self._as_recorded(effects, recorded)
        except (CodecError, ValueError, TypeError, LookupError) as error:
            raise ForeignEffects(str(error)) from None

    def _encoded(self, effects: Effects) -> list[Json]:
        """Return effects as JSON; the message of a broadcast is encoded once."""
        found: list[Json] = []
        sent = None
        effect: Any
        for effect in effects:
            message = effect.message if type(effect) is self._module.Send else None
            if message is not None and message is sent:
                found.append({**found[-1], "to": effect.receiver})
            else:
                found.append(self._codec.encode_effect(effect))
            sent = message
        return found

    def _make(self, durable: Iterable[Any]) -> Role:
        code: Role = self._module.ROLES[self.node.role](
            self.node.id, self._cluster, durable, **self._constants
        )
        return code

    def _as_recorded(self, effects: Effects | None, recorded: RecordedStep) -> Effects | None:
        """Return the recorded effects, and give the node the variables that they write.

        The durable ones are those before the step with the recorded writes; the others are the
        code's, after it has taken the step in its own way.
        """
        module, codec, node = self._module, self._codec, self.node
        recorded_effects = recorded.effects
        if recorded_effects is None:
            node.code = self._mixed([])
            return None
        found: list[object] = []
        writes: list[Any] = []
        own = {} if effects is None else {_key(codec.encode_effect(e)): e for e in effects}
        for data in recorded_effects:
            if not isinstance(data, dict):
                raise CodecError(f"{data!r} is not an effect")
            known = own.get(_key(data))
            if known is not None:
                found.append(known)
                if isinstance(known, module.Persist):
                    writes += known.writes
            elif "send" in data:
                message = codec.decode_message(module.MESSAGES, data["send"])
                if data.get("to") not in self._members:
                    raise CodecError(f"no node is called {data.get('to')!r}")
                found.append(module.Send(data["to"], message))
            elif "tell" in data:
                found.append(module.Tell(codec.decode_message(module.OUTPUTS, data["tell"])))
            elif "persist" in data:
                writes += [self._write(write) for write in data["persist"]]
                found.append(module.Persist(tuple(writes)))
            elif "arm" in data:
                found.append(self._arm(data))
            elif "disarm" in data:
                found.append(module.Disarm(codec.decode_message(self._timers, data["disarm"])))
            else:
                raise CodecError(f"{data!r} is not an effect")
        node.code = self._mixed(writes)
        return found

    def _arm(self, data: Json) -> object:
        timer = self._codec.decode_message(self._timers, data["arm"])
        return self._module.Arm(
            timer, data.get("low", 0), data.get("high", 0), bool(data.get("if_idle"))
        )

    def _mixed(self, writes: list[Any]) -> Role:
        node = self.node
        store = dict(node.store)
        keep(store, writes)
        code = self._make(store.values())
        for variable in self._layout.variables:
            attribute = node.code.VARIABLES.get(variable.name)
            if attribute is not None and not self._is_durable(variable):
                setattr(code, attribute, getattr(node.code, attribute))
        return code

    def _is_durable(self, variable: VariableLayout) -> bool:
        if variable.kind != "control":
            return variable.kind == "durable"
        state = getattr(self.node.code, self.node.code.VARIABLES[variable.name])
        try:
            self._make([self._module.Write(variable.name, (), state)])
        except ValueError:
            return False
        return True

    def _write(self, data: Json) -> Any:
        """Return a recorded write."""
        name, keys, value = data
        variable = next((v for v in self._layout.variables if v.name == name), None)
        if variable is None:
            raise CodecError(f"{self.node.role} has no variable {name!r}")
        code = self.node.code
        if variable.is_state:
            states: Any = type(getattr(code, code.VARIABLES[name]))
            return self._module.Write(name, (), states(value))
        stated = self._codec.types.variables(type(code))
        shape = stated[code.VARIABLES[name]]
        known: list[object] = []
        for key in keys:
            last = len(known) == len(keys) - 1
            match shape:
                case MapShape(key=of, value=shape):
                    known.append(self._codec.decode(of, key))
                case SetShape(element=of) if last:
                    known.append(self._codec.decode(of, key))
                    shape = BoolShape()
                case ListShape() if last:  # the value is a list of one element, or of none
                    known.append(self._codec.decode(IntegerShape(), key))
                case _:
                    raise CodecError(f"{name!r} has no entries")
        if isinstance(shape, MapShape):
            raise CodecError("a map must be written entry by entry")
        return self._module.Write(name, tuple(known), self._codec.decode(shape, value))


class MixedShadow:
    """The code of one node of a mixed module: a `Shadow` for each version that it runs."""

    def __init__(
        self, module: Module, mixture: Mixture, layout: RoleLayout, cluster: Any, trace: NodeTrace
    ) -> None:
        self.node = Node(module, cluster, trace.node, trace.role, trace.constants)
        self.unsent: set[int] = set()
        self._mixture = mixture
        self._shadows: dict[int, Shadow] = {}
        for index in {incarnation.version for incarnation in trace.incarnations}:
            version = mixture.versions[index]
            names = {other: name for name, other in version.names("variable", trace.role).items()}
            variables = tuple(
                structs.replace(v, name=names[v.name]) for v in layout.variables if v.name in names
            )
            self._shadows[index] = Shadow(
                version.module,
                Codec(version.module),
                structs.replace(layout, variables=variables),
                version.cluster(cluster),
                replace(trace, constants=version.constants(trace.role, trace.constants)),
            )

    def step(self, recorded: RecordedStep) -> Effects | None:
        """Take a step as `Shadow` does; it and the effects are in the composed types."""
        code = self.node.code
        index, step = version_of(code), lower_step(code, recorded.step)
        if step is None:
            return None
        if step.answers:
            answers = self._mixture.versions[index].lower_answers(dict(step.answers))
            step = replace(step, answers=tuple(answers.items()))
        shadow = self._shadows[index]
        shadow.node = inner_node(code)
        effects = shadow.step(replace(recorded, step=step))
        self.unsent = shadow.unsent
        return lift_effects(code, effects)


def _packed(effects: list[Json] | None) -> bytes | None:
    return None if effects is None else packed(effects)


def _key(effect: Json) -> str:
    return repr(effect)
