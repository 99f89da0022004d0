"""A cluster in which nodes change from one version of a spec to the next.

The state is kept twice, once in the terms of each version. A node's own version takes its step, and
the other one sees the result converted. Where the language leaves open what a version sees, the
variable holds an `Undecided`, so that no claim is refuted by it.

A service has no version. A call runs and lands in its caller's, which keeps it while it is
abandoned. A variable with a value that the old version cannot represent exactly is undecided there.
The exception is a service with `on upgrade`. After a full stop it upgrades like a node that pauses.
Old calls reach it only before the stop, and new ones only after its upgrade.

Of a longer chain, only the last upgrade is run. A node may first start in any version, so these
are executions of the chain too, in the instances that all versions allow.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import combinations, product
from typing import NamedTuple

from accordant.interpreter import domains
from accordant.interpreter.conversion import Unconvertible, convert, converts, image
from accordant.interpreter.machine import Claim, Machine, SpecStep
from accordant.interpreter.proposals import Proposer, constant_type
from accordant.interpreter.scope import Run, Scope
from accordant.interpreter.spec import OF_SERVICES, Spec, named, walk
from accordant.interpreter.state import (
    CLOCK,
    PHASE,
    SHARED,
    STATE,
    TASKS,
    Activation,
    Choose,
    Frame,
    Holder,
    Instance,
    State,
)
from accordant.interpreter.statements import Disabled, Failed, Impossible, block
from accordant.interpreter.values import Undecided, Undefined, Value
from accordant.syntax import tree

_UNKNOWN = Undecided("it reads what the other version has written")
_NO_VALUE = Undecided("it reads a value that its version cannot represent")


class Mixed(NamedTuple):
    """The old version's state, the nodes that run the new one, and the step of the full stop."""

    older: State | None
    upgraded: frozenset[int]
    stop: int | None = None


class Upgrade(Machine):
    """The executions of one mode: `stop`, `rolling` or `rollback`. States are the new version's."""

    def __init__(self, old: Spec, new: Spec, mode: str, earlier: Sequence[Spec] = ()) -> None:
        """`earlier` are the versions before `old`, oldest first."""
        super().__init__(new)
        self.old, self.new, self.mode = Machine(old), Machine(new), mode
        self.specs = [*earlier, old, new]
        self._pair = old, new
        self._earlier = [Machine(spec) for spec in earlier]
        for before, after in combinations(self.specs, 2):
            _require_same_instances(before, after)
        if earlier:
            _require_same_start(earlier, old)
        if old.late or old.within or new.late or new.within:
            raise Undecided("a version has a bound on timers or messages")
        if _claims_speak_of_abandoned_calls(new):
            raise Undecided("`delayed` may speak of the calls of both versions")
        self._migrations: dict[tuple[str, str | None], Run] = {}
        self._assigned: dict[tuple[str, str | None], set[str]] = {}
        for one in new.tree.migrations:
            if one.kind == "upgrade" or mode == "rollback":
                target, source = (new, old) if one.kind == "upgrade" else (old, new)
                role_ = target.roles[one.role] if one.role else None
                scope = Scope(target, role_, formula=role_ is None, other=source)
                self._migrations[one.kind, one.role] = block(one.body, scope)
                self._assigned[one.kind, one.role] = scope.uses
        services = [name for name, role in new.roles.items() if role.service]
        self._migrating = [name for name in services if ("upgrade", name) in self._migrations]
        self._shared = [name for name in services if name not in self._migrating]

    def claims(self) -> Iterator[Claim]:
        """Yield the new version's safety claims. With a full stop they hold from then on.

        Without one, a claim that both versions have also holds of what old nodes store.
        """
        olds = {claim.name for claim in self.old.claims() if claim.kind == "safety"}
        for claim in self.new.claims():
            if claim.kind in ("safety", "linearizable"):

                def holds(state: State, claim: Claim = claim) -> bool:
                    if self.mode == "stop":
                        return state.mixed.stop is None or claim.holds(state)
                    shared = claim.name in olds and (claim.kind, claim.about) == ("safety", "state")
                    return claim.holds(state) and (
                        not shared or claim.holds(self._as_stored(state))
                    )

                yield replace(claim, holds=holds)

    def unmet_assumption(self, instance: Instance) -> str | None:
        """Return an assumption of any version that an instance does not meet."""
        unmet = (one.unmet_assumption(instance) for one in (*self._earlier, self.old, self.new))
        return next(filter(None, unmet), None)

    def initial(self, instance: Instance) -> State:
        """Return the initial state. Some nodes may start in the new version, after any stop."""
        instance.stored = self._as_stored
        older, state = self.old.initial(instance), self.new.initial(instance)
        older.mixed, state.mixed = Mixed(None, instance.born), Mixed(older, instance.born)
        for view, machine in ((older, self.old), (state, self.new)):
            for object_ in machine.spec.all(tree.RoleDeclaration):
                if object_.sequential and (name := object_.name.text) in view.variables:
                    view.variables[name] = dict.fromkeys(view.variables[name], _UNKNOWN)
        self._share_ghosts(self.old, older, self.new, state)
        for node in self._nodes(instance):
            self._show(state, node)
        return state

    def _nodes(self, instance: Instance) -> list[int]:
        """Return the nodes and services that have a version."""
        roles = (name for name in self.spec.roles if name not in self._shared)
        return [node for role in roles for node in instance.elements[role]]

    def _taker(self, state: State, step: SpecStep) -> tuple[Machine, State]:
        if step.kind in OF_SERVICES:
            return (self.old, state.mixed.older) if step.old else (self.new, state)
        return self._version(state, step.node)

    def _version(self, state: State, node: int) -> tuple[Machine, State]:
        is_new = node < 0 or node in state.mixed.upgraded
        return (self.new, state) if is_new else (self.old, state.mixed.older)

    def spec_of(self, state: State, step: SpecStep) -> Spec:
        """Return the version that the node of a step runs."""
        return self._taker(state, step)[0].spec

    def handlers_for(self, state: State, step: SpecStep) -> list[tree.Handler]:
        """Return the handlers of that version for the step's event."""
        machine, view = self._version(state, step.node)
        return machine.handlers_for(view, step)

    def propose(self, proposer: Proposer, state: State) -> SpecStep | None:
        """Return a step that may be possible."""
        random, mixed = proposer.random, state.mixed
        node = random.choice(self._nodes(state.instance) or [-1])
        if self.mode == "stop" and mixed.stop is None:
            if random.random() < 0.15 * proposer.weight("upgrade"):
                return SpecStep("stop")
        elif (
            node >= 0
            and (node not in mixed.upgraded or self.mode == "rollback")
            and random.random() < (0.8 if mixed.stop else 0.1 * proposer.weight("upgrade"))
        ):
            return SpecStep("rollback" if node in mixed.upgraded else "upgrade", node)
        machine, view = self._version(state, node)
        if self.old.spec.public + self.spec.public and random.random() < 0.5:
            # The code that calls a public operation has a version of its own.
            machine, view = random.choice([(self.old, mixed.older), (self.new, state)])
        other, hidden = (self.old, mixed.older) if machine is self.new else (self.new, state)
        late = [one for one in other.tasks.possible(hidden) if one[0] == "lands"]
        if late and random.random() < 0.2:  # perhaps no node runs that version any more
            return SpecStep(*random.choice(late), old=other is self.old)
        step = proposer.step(machine, view)
        if step is None or step.node < 0:
            return step if machine is self.new or machine.spec.drift == self.spec.drift else None
        is_its_own = step.kind in OF_SERVICES or self._version(state, step.node)[0] is machine
        return step._replace(old=machine is self.old) if is_its_own else None

    # --- steps -------------------------------------------------------------------------

    def take(self, state: State, step: SpecStep, choose: Choose) -> State:
        """Return the state after a step."""
        older, upgraded, stop = state.mixed
        if step.kind in ("stop", "upgrade", "rollback"):
            after, older = state.successor(), older.successor()
            after.mixed = Mixed(older, upgraded, stop)
            if step.kind == "stop":
                self._stop(after)
            else:
                self._change(after, step.node, step.kind, choose)
            return after
        if step.kind == "tick":
            after = self.new.take(state, step, choose)
            after.mixed = Mixed(self.old.take(older, step, choose), upgraded, stop)
            return after
        machine, view = self._taker(state, step)
        if step.old != (machine is self.old):
            raise Impossible("the node does not run that version")
        if (
            self.mode == "stop"
            and step.old != (stop is None)
            and step.kind not in ("forge", "lands")
        ):
            raise Impossible("the node is stopped")
        if stop is not None and step.kind == "message" and step.name:
            row, sent = (
                (step.peer, step.node, *step.arguments),
                view.events.get(("sent", step.name), ()),
            )
            durable = self.spec.order(step.name) or self.old.spec.is_reliable(step.name)
            if not durable and all(e.step < stop for e in sent if e.row == row):
                raise Impossible("the message was lost in the stop")
        if step.kind in ("runs", *OF_SERVICES):
            self._require_service_version(state, step, machine.spec)
        source = machine.take(view, step, choose)
        other, target = (self.old, older) if machine is self.new else (self.new, state)
        target = target.successor()
        after, older = (source, target) if machine is self.new else (target, source)
        after.mixed = Mixed(older, upgraded, stop)
        if machine is self.old and step.handler is not None:
            self._forget_ghosts(step, older, after)
        self._share_ghosts(machine, source, other, target)
        _share_events(machine.spec, source, other.spec, target)
        _share_services(self._shared, machine, source, other, target)
        if step.kind in ("runs", *OF_SERVICES):
            self._forget_differences(step, machine.spec, older, after)
        if step.kind not in OF_SERVICES:
            self._show(after, step.node)
        return after

    def _called(self, state: State, step: SpecStep, spec: Spec) -> tuple[str, str]:
        """Return the service and the operation of a call that runs or lands."""
        role = self.role_of(state.instance, step.node).name.text
        if site := spec.sites[role].get(step.name):
            return site.service, site.operation.name.text if site.operation else ""
        return role, step.name

    def _require_service_version(self, state: State, step: SpecStep, spec: Spec) -> None:
        service, _ = self._called(state, step, spec)
        if service not in self._migrating:
            return
        if step.old and state.mixed.stop is not None:
            raise Impossible("the service refuses the calls of the old version")
        if not step.old and state.instance.elements[service][0] not in state.mixed.upgraded:
            raise Impossible("the service is not migrated yet")

    def _forget_differences(self, step: SpecStep, spec: Spec, older: State, state: State) -> None:
        """Two versions of an operation can differ in ghosts, and in the `keys` of a bucket."""
        service, name = self._called(state, step, spec)
        both = [machine.tasks.operations.get((service, name)) for machine in (self.old, self.new)]
        texts = [[one.span.text for one in walk(code, tree.Assign)] for code in both]
        if None in both or texts[0] == texts[1]:
            return
        instances = domains.holders(spec, state, spec.roles[service])
        for own, view in zip(self._pair, (older, state), strict=True):
            for holder, role_ in ((SHARED, None), *((one, service) for one in instances)):
                for one in _variables(own, role_):
                    is_bucket = role_ and own.roles[role_].is_bucket
                    lacking = is_bucket and not named(_variables(spec, role_), one.name.text)
                    if one.kind == "ghost" or lacking:
                        view.put(holder, one.name.text, _UNKNOWN)

    def _forget_ghosts(self, step: SpecStep, older: State, state: State) -> None:
        """It is open whose ghost code an old node runs, unless the handlers read the same."""
        assert step.handler is not None
        role = self.role_of(state.instance, step.node).name.text
        handlers = self.new.handlers.get((role, step.kind, step.name), [])
        before, now = ([p.span.text for p in s.roles[role].procedures] for s in self._pair)
        if before == now and step.handler.span.text in [one.span.text for one in handlers]:
            return
        uses = set[str]().union(*(self.new.uses[id(one)] for one in handlers))
        uses |= self.old.uses[id(step.handler)] if handlers else set()
        for spec, view in zip(self._pair, (older, state), strict=True):
            for holder, name in ((SHARED, None), (step.node, role)):
                for variable in _variables(spec, name):
                    if variable.kind == "ghost" and f"assigns {variable.name.text}" in uses:
                        view.put(holder, variable.name.text, _UNKNOWN)

    def _share_ghosts(self, mine: Machine, source: State, other: Machine, target: State) -> None:
        for variable in _variables(other.spec, None):
            name, own = variable.name.text, named(_variables(mine.spec, None), variable.name.text)
            if variable.kind == "ghost" and own is not None:
                value = _carried(
                    source.variables[SHARED][name], own, mine.spec, variable, other.spec
                )
                if source.previous is None and value != target.variables[SHARED][name]:
                    value = _UNKNOWN  # the versions differ in its initial value
                    source.put(SHARED, name, value)
                target.put(SHARED, name, value)
            elif variable.kind == "ghost" and mine is self.new:
                target.put(SHARED, name, _UNKNOWN)

    def _show(self, state: State, node: int) -> None:
        """Update how the version that a node does not run sees it."""
        older, role = state.mixed.older, self.role_of(state.instance, node)
        if node in state.mixed.upgraded:
            kept = {**state.instance.constants.get(node, {}), CLOCK: state.get(node, CLOCK)}
            older.variables[node] = dict.fromkeys(older.variables[node], _UNKNOWN) | kept
            return
        try:
            seen = self._migrated(state, node, "upgrade")
        except Undecided, Failed:
            seen = dict.fromkeys(state.variables[node], _UNKNOWN) | {CLOCK: older.get(node, CLOCK)}
        if not (role.never_crashes or role.stops):
            volatile = [v.name.text for v in role.variables if v.kind == "volatile"]
            volatile += [name for name in seen if name.startswith("timer ")]
            volatile += [PHASE] if role.durable_state else [PHASE, STATE]
            stored = self._stored(state, node, role) if self.mode != "stop" else {}
            seen |= {name: stored.get(name, _UNKNOWN) for name in volatile}
        state.variables[node] = seen | {TASKS: _UNKNOWN}

    def _stored(self, state: State, node: int, role: tree.RoleDeclaration) -> dict[str, Value]:
        """Return the values of an old node that the new version has under the same name."""
        (old, new), values = self._pair, state.mixed.older.variables[node]
        stored = {PHASE: values[PHASE]}
        if named(role.states, values[STATE]) or not role.states:
            stored[STATE] = values[STATE]
        for variable in role.variables:
            if own := named(old.roles[role.name.text].variables, variable.name.text):
                stored[own.name.text] = _carried(values[own.name.text], own, old, variable, new)
        return stored

    def _as_stored(self, state: State) -> State:
        """Return a state in which a variable that keeps its name and type is not migrated yet."""
        if state.mixed.older is None:
            raise Undecided("the old version reads a history")
        (old, new), view = self._pair, replace(state, variables=dict(state.variables))
        for node in set(self._nodes(state.instance)) - state.mixed.upgraded:
            state.instance.meter.spend(1)
            role = self.role_of(state.instance, node)
            before, stored = old.roles[role.name.text], self._stored(state, node, role)
            for variable in role.variables:
                if own := named(before.variables, variable.name.text):
                    alike = old.type(own.type) == new.type(variable.type)
                    if not alike or (own.kind == "ghost") != (variable.kind == "ghost"):
                        stored[own.name.text] = _UNKNOWN
            if not all(named(role.states, one.name.text) for one in before.states):
                stored[STATE] = _UNKNOWN
            view.variables[node] = state.variables[node] | stored
        return view

    def _migrated(self, state: State, node: int, kind: str) -> dict[str, Value]:
        """Return a node's variables after its upgrade or rollback."""
        pairs = [(self.old, state.mixed.older), (self.new, state)]
        (mine, source), (other, target) = pairs if kind == "upgrade" else pairs[::-1]
        before, role = (m.role_of(state.instance, node) for m in (mine, other))
        pauses, values = role.never_crashes or role.stops, source.variables[node]
        result = other.initial_values(role, node, target)
        for variable in role.variables:
            name, own = variable.name.text, named(before.variables, variable.name.text)
            if own is None or (own.kind == "ghost") != (variable.kind == "ghost"):
                if variable.kind == "ghost" and isinstance(target.variables[node][name], Undecided):
                    result[name] = _UNKNOWN
            elif pauses or "volatile" not in (own.kind, variable.kind):
                assigned = f"assigns {name}" in self._assigned.get((kind, role.name.text), ())
                if not assigned or self._is_kept(source, node, own, result[name], kind):
                    result[name] = _carried(values[name], own, mine.spec, variable, other.spec)
        if before.states and (pauses or (before.durable_state and role.durable_state)):
            result[STATE] = values[STATE] if named(role.states, values[STATE]) else _NO_VALUE
        for timer in role.timers if pauses else ():
            name = f"timer {timer.name.text}"
            if name in values and not _of_task(other.spec, role.name.text, timer.name.text):
                types = [
                    m.spec.event(role.name.text, "timeout", timer.name.text) for m in (mine, other)
                ]
                result[name] = values[name] if types[0] == types[1] else _UNKNOWN
        restarts = not pauses and other.has(role.name.text, "recover")
        result[PHASE] = values[PHASE] if pauses else "down" if restarts else "up"
        result[CLOCK] = values[CLOCK]
        if (migration := self._migrations.get((kind, role.name.text))) is None:
            return result
        work = replace(target, variables={**target.variables, node: result}, previous=source)
        _run(migration, work, node)
        return work.variables[node]

    def _is_kept(
        self, source: State, node: int, own: tree.VariableDeclaration, initial: Value, kind: str
    ) -> bool:
        """Whether a variable that a migration assigns may begin with its value, and not `initial`.

        It does not if its type has changed, or the initial value of its entries. In an upgrade, a
        type that has only grown is unchanged.
        """
        mine, other = (self.old, self.new) if kind == "upgrade" else (self.new, self.old)
        role, name = mine.role_of(source.instance, node), own.name.text
        variable = named(_variables(other.spec, role.name.text), name)
        before, after = mine.spec.type(own.type), other.spec.type(variable.type)
        if after != (image(before, mine.spec, other.spec) if kind == "upgrade" else before):
            return False
        if after.kind != "map" or isinstance(initial, Undecided):
            return True
        first = mine.initial_values(role, node, source)[name]
        return isinstance(first, Undecided) or convert(first, before, after, other.spec) == initial

    def _change(self, state: State, node: int, kind: str, choose: Choose) -> None:
        older, upgraded, stop = state.mixed
        if (node in upgraded) != (kind == "rollback") or (self.mode == "stop" and stop is None):
            raise Impossible("the node cannot change its version now")
        role, view = self.role_of(state.instance, node), self._version(state, node)[1]
        if view.get(node, PHASE) not in (("up",) if role.stops else ("up", "down")):
            raise Impossible("the node is not running")
        pairs = [(self.old, older), (self.new, state)]
        (mine, source), (other, target) = pairs if kind == "upgrade" else pairs[::-1]
        mine.tasks.end_all(source, role.name.text, node, choose)
        _share_services(self._shared, mine, source, other, target)
        values = self._migrated(state, node, kind)
        if kind == "rollback":  # that the old version can represent what it keeps is a claim
            assigned = self._assigned.get((kind, role.name.text))
            for one in role.variables:
                kept = one.kind != "ghost" and f"assigns {one.name.text}" not in (assigned or ())
                if kept and values.get(one.name.text) is _NO_VALUE:
                    raise Failed(one.span)
            if assigned is None and role.states and values[STATE] is _NO_VALUE:
                raise Failed(named(role.states, state.get(node, STATE)).name.span)
        if kind == "upgrade" and state.previous is not None:
            # A step property compares with the values that the old node stores.
            state.previous = replace(state.previous, variables=dict(state.previous.variables))
            durable = {v.name.text for v in role.variables if v.kind != "volatile"}
            for name, value in self._stored(state, node, role).items():
                if name in durable and not isinstance(value, Undecided):
                    state.previous.put(node, name, value)
        target.variables[node] = values
        if values[PHASE] == "up":
            other.tasks.schedule(target, other.role_of(state.instance, node), node)
        state.mixed = Mixed(older, upgraded ^ {node}, stop)
        self._show(state, node)

    def _stop(self, state: State) -> None:
        (older, upgraded, stop), (old, new) = state.mixed, self._pair
        if stop is not None or self.mode != "stop":
            raise Impossible("there is no further stop")
        state.mixed = Mixed(older, upgraded, state.number)
        for service in self._migrating:  # calls have changed only the old version's variables
            self._show(state, state.instance.elements[service][0])
        for kind, name in list(state.events):
            if kind == "sent" and not old.order(name) and old.named(name) != new.named(name):
                state.events["unclear", name] = ()
        if (migration := self._migrations.get(("upgrade", None))) is not None:
            previous, state.previous = state.previous, older
            _run(migration, state, SHARED)
            state.previous = previous


def _require_same_instances(old: Spec, new: Spec) -> None:
    """Raise `Undecided` unless one instance can serve both versions."""
    if set(old.roles) != set(new.roles) or (old.drift is None) != (new.drift is None):
        raise Undecided("the versions differ in their roles or in having clocks")
    if any(old.group(name) != new.group(name) for name in new.roles):
        raise Undecided("the versions differ in the groups of a service")
    for role in (None, *new.roles):
        for variable in _variables(new, role):
            other = named(_variables(old, role), variable.name.text)
            if other and "const" in (variable.kind, other.kind):
                before = (other.kind, constant_type(old, other))
                if before != (variable.kind, constant_type(new, variable)):
                    raise Undecided(f"the constant `{variable.name.text}` changes its type")


def _require_same_start(earlier: Sequence[Spec], old: Spec) -> None:
    """Raise `Undecided` if the `earlier` versions may affect a cluster that starts in `old`."""
    migrations = (one for spec in (*earlier[1:], old) for one in spec.tree.migrations)
    if any(one.role is None for one in migrations):
        raise Undecided("an earlier upgrade has a migration at the top level")
    for ghost in (one for one in _variables(old, None) if one.kind == "ghost"):
        declared = (named(_variables(spec, None), ghost.name.text) for spec in (*earlier, old))
        if len({one.initial and one.initial.span.text for one in declared if one}) > 1:
            raise Undecided(f"the ghost `{ghost.name.text}` has changed its initial value")


def _run(migration: Run, state: State, holder: Holder) -> None:
    try:
        migration(Frame(state, holder, {}, Activation((), lambda _, __, options: options[0])))
    except Disabled:
        raise Impossible("an assumption of the migration is false") from None
    except Undefined as error:
        raise Failed(error.span) from None


def _variables(spec: Spec, role: str | None) -> list[tree.VariableDeclaration]:
    return list(spec.roles[role].variables if role else spec.all(tree.VariableDeclaration))


def _carried(
    value: Value,
    own: tree.VariableDeclaration,
    mine: Spec,
    to: tree.VariableDeclaration,
    other: Spec,
) -> Value:
    """Return the value of a variable in the other version, if it keeps one."""
    source, target = mine.type(own.type), other.type(to.type)
    initials = [one.initial and one.initial.span.text for one in (own, to)]
    if isinstance(value, Undecided) or (target.kind == "map" and initials[0] != initials[1]):
        return _UNKNOWN
    try:
        return convert(value, source, target, other) if converts(source, target) else _UNKNOWN
    except Unconvertible:
        return _NO_VALUE


def _claims_speak_of_abandoned_calls(spec: Spec) -> bool:
    """Whether `delayed` occurs outside of invariants, which are no claims of an upgrade."""
    return any(
        name.text == "delayed"
        for one in spec.tree.declarations
        if not (isinstance(one, tree.PropertyDeclaration) and one.kind == "invariant")
        for name in walk(one, tree.Name)
    )


def _of_task(spec: Spec, role: str, timer: str) -> bool:
    return timer in spec.sites[role] or any(one.timer == timer for one in spec.tasks[role].values())


def _share_services(
    services: Sequence[str], mine: Machine, source: State, other: Machine, target: State
) -> None:
    """Copy what both versions have of some services' variables, and the used values."""
    abandoned = {f"{service}.{name}" for service, name in mine.tasks.operations}
    for name in (mine.tasks.initial().keys() & other.tasks.initial().keys()) - abandoned:
        target.put(SHARED, name, source.variables[SHARED][name])
    for name in services:
        instances = domains.holders(mine.spec, source, mine.spec.roles[name])
        for node, own in product(instances, _variables(mine.spec, name)):
            variable = named(_variables(other.spec, name), own.name.text)
            value = source.variables[node][own.name.text]
            if variable is None or value is _NO_VALUE:  # then the step has not used it
                continue
            carried = _carried(value, own, mine.spec, variable, other.spec)
            back = _carried(carried, variable, other.spec, own, mine.spec)
            is_exact = isinstance(back, Undecided) or back == value
            target.put(node, own.name.text, carried if is_exact else _NO_VALUE)


def _share_events(mine: Spec, source: State, other: Spec, target: State) -> None:
    """Add the events of the last step to the other version's histories, and update its links."""

    def converted(name: str, row: tuple[Value, ...]) -> tuple[Value, ...] | None:
        if getattr(other.declared.get(name), "kind", None) != mine.declared[name].kind:
            return None
        try:
            return (*row[:2], *convert(row[2:], mine.named(name), other.named(name), other))
        except Unconvertible:
            target.events["unclear", name] = ()
            return None

    for (kind, name), events in source.events.items():
        for event in events if kind in ("sent", "requested", "output") else ():
            if event.step == source.number and (row := converted(name, event.row)) is not None:
                target.record(kind, name, row)
    known = {copy.serial: copy for copy in target.pending}
    for copy in source.pending:
        if copy.serial not in known:
            row = converted(copy.name, copy.row)
            # A copy that the version cannot represent has no name, and is consumed on delivery.
            known[copy.serial] = copy._replace(
                name=copy.name if row else "", row=row or copy.row[:2]
            )
    target.pending = tuple(known[copy.serial] for copy in source.pending)
