"""Executions of two composed versions, in the terms of the interpreter's own upgrade."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from accordant import verdict
from accordant.interpreter.conversion import Unconvertible, convert
from accordant.interpreter.machine import Claim, SpecStep
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import Instance
from accordant.interpreter.upgrades import Upgrade
from accordant.interpreter.values import Type, Undecided, Value
from accordant.model import system
from accordant.pipeline.checks.interpreted_traces import Reader
from accordant.typecheck.tree import checked, types
from accordant.upgrade import Composed
from accordant.upgrade.claims import claims_of
from accordant.upgrade.gates import symbol_of
from accordant.upgrade.handlers import canonical

_KINDS = {"message": "message", "forge": "message", "request": "request", "timeout": "timer"}


class UpgradeReader(Reader):
    """Reads one trace. An event has the fields of both versions there, with the newer types."""

    def __init__(self, machine: Upgrade, composed: Composed, trace: verdict.Trace) -> None:
        super().__init__(machine, composed.model, trace)
        self._machines, self._composed = (machine.old, machine.new), composed

    def instance(self, truncated: bool) -> Instance:
        """Return the instance, with the nodes that start in the new version."""
        return replace(super().instance(truncated), born=self._upgraded(0))

    def require_complete(self, claim: Claim) -> None:
        """A claim of both versions must also hold of the values that old nodes store.

        The interpreter evaluates that only for a state property that keeps its name.
        """
        olds, news = (claims_of(one.compiled.protocol) for one in self._composed.versions)
        forms = [canonical(one) for one in news if one.name == claim.name]
        by_name = any(one.name == claim.name for one in olds)
        shared = by_name or any(canonical(one) in forms for one in olds)
        rolls = self._composed.steps[0].mode != "stop"
        if rolls and shared and claim.kind == "safety" and (claim.about == "step" or not by_name):
            raise Undecided("it may be violated by the values that old nodes store")

    def _upgraded(self, index: int) -> frozenset[int]:
        relations, flag = self.trace.states[index].relations, self._composed.steps[0].flag
        return frozenset(
            self.numbers[role.name][node]
            for role in self.model.roles
            for (node,) in relations[symbol_of(role, flag)]
        )

    def _spec_of(self, index: int, role: str, event: SpecStep) -> Spec:
        if event.kind == "lands":
            return self._machines[self._is_new_call(index)].spec
        if event.kind == "public":
            trigger = self.trace.steps[index].action.trigger
            assert isinstance(trigger, system.Requested)
            news = self._composed.versions[-1].compiled.protocol.public
            return self._machines[any(one.request == trigger.request for one in news)].spec
        return self._machines[event.node in self._upgraded(index)].spec

    def _is_new_call(self, index: int) -> bool:
        """Whether the call that lands in a step was made by a node of the new version."""

        def values(step: verdict.Step, fields: Sequence[system.FieldParameters]) -> list[object]:
            return [step.arguments[one] for field in fields for one in field.variables]

        landing = self.trace.steps[index]
        lands = landing.action.trigger
        assert isinstance(lands, system.Requested)
        sites = {site.delayed: site for site in self.model.calls if site.lands == lands.request}
        for earlier in reversed(range(index)):
            step = self.trace.steps[earlier]
            trigger = step.action.trigger
            if isinstance(trigger, system.Requested) and trigger.request in sites:
                identity, caller, *rest = trigger.fields
                row = identity, *rest[sites[trigger.request].keys :]
                if values(step, row) == values(landing, lands.fields):
                    return self._node(step, caller.variables[0]) in self._upgraded(earlier)
        raise Undecided("the version of a call that lands is not known")

    def _argument(
        self, spec: Spec, step: verdict.Step, field: system.FieldParameters, type_: Type
    ) -> Value:
        image = type_ if spec is self.machine.spec else self._image(type_)
        try:
            return convert(self._field(step, field, image), image, type_, spec)
        except Unconvertible:
            raise Undecided("a call has a value that its version does not have") from None

    def _events(self, index: int, events: list[SpecStep]) -> list[SpecStep]:
        step, first, change = self.trace.steps[index], events[0], self._composed.steps[0]
        words = {change.upgrade: "upgrade", change.rollback: "rollback", change.stop: "stop"}
        if first.kind == "request" and first.name in words:
            return [SpecStep(words[first.name], -1 if first.name == change.stop else first.node)]
        side, role = int(first.node in self._upgraded(index)), step.action.role
        name, arguments = self._name(side, role, first), ()
        try:
            if first.name and not name:
                raise Unconvertible
            arguments = self._arguments(side, step, first) if name else ()
        except Unconvertible:
            if first.kind != "message":
                raise Undecided("a node takes an event that its version does not have") from None
            queued = {one.name for one in self._composed.whole.messages if one.order != "any"}
            return [first._replace(name="", old=not side)] * (first.name in queued)  # it is dropped
        version = self._composed.versions[side]
        lines = [
            handler.span.line
            for own in version.compiled.protocol.roles
            for handler in (own.handlers if own.type.name == role else ())
            if f"{role}.{version.name('handler', handler.name, role)}" == step.action.name
        ]
        machine = self._machines[side]
        handlers = machine.handlers.get((role, first.kind, name), [])
        if first.kind in ("start", "recover") and not machine.has(role, first.kind):
            return []  # only the other version has this event
        handler = self._handler(
            machine.spec, step.action, handlers, first._replace(name=name), lines
        )
        return [
            event._replace(name=name, arguments=arguments, handler=handler, old=not side)
            for event in events
        ]

    def _name(self, side: int, role: str, event: SpecStep) -> str:
        """Return what a version calls an event of the composition; nothing if it lacks it."""
        wanted = _KINDS.get(event.kind), role if event.kind == "timeout" else "", event.name
        names = self._composed.versions[side].names.items()
        return next((key[2] for key, composed in names if (*key[:2], composed) == wanted), "")

    def _arguments(self, side: int, step: verdict.Step, event: SpecStep) -> tuple[Value, ...]:
        """Return the fields that a version has. Raises `Unconvertible` if it discards the event."""
        whole, role, spec = self._composed.whole, step.action.role, self._machines[side].spec
        timers = (timer for one in whole.roles if one.type.name == role for timer in one.timers)
        declared: Iterable[checked.Timer | checked.Message | checked.Request]
        declared = timers if event.kind == "timeout" else (*whole.messages, *whole.requests)
        fields = next(one.fields for one in declared if one.name == event.name)
        given = zip(fields, getattr(step.action.trigger, "fields", ()), strict=True)
        own, values = spec.event(role, event.kind, self._name(side, role, event)), {}
        for field, parameters in given:
            if field.name not in own.labels:
                if event.kind == "forge":
                    raise Undecided("a faulty node sends a field that its version does not have")
                continue
            type_ = own.parts[own.labels.index(field.name)]
            image = type_ if side else self._image(type_)
            is_option = type_.kind == "union" and not type_.name
            if isinstance(field.type, types.OptionType) and not is_option:  # the new one lacks it
                if parameters.present is None or not step.arguments[parameters.present]:
                    raise Unconvertible
                value = self._given(step, parameters.variables, image)
            else:
                value = self._field(step, parameters, image)
            values[field.name] = convert(value, image, type_, spec)
        return tuple(values[label] for label in own.labels)

    def _image(self, type_: Type) -> Type:
        """Return the type in which the composition holds values of an old type."""
        new, names = self._machines[1].spec, self._composed.versions[0].names
        if type_.name in new.declared and names.get(("type", "", type_.name)) == type_.name:
            return new.named(type_.name)
        return replace(type_, parts=tuple(map(self._image, type_.parts)))
