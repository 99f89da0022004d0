"""Which declarations of two versions are one in their composition, and which stay apart.

A node or a service compares its version only with the one before it. So in a chain, a name connects
two declarations only if every version between them has it. Suppose that v1 has `parameter cap`, v2
drops it, and v3 declares it again. Nothing records the first value, so v3 may run with a lower one,
and the composition has both `cap_old` and `cap`. The same holds for constants, variables, timers,
messages, the calls of services, and the fields of messages, requests and outputs.

Types, questions and the spec's requests and outputs may skip a version. They carry no state from
one version to the next, apart from histories, which only formulas read.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from typing import Final, Literal

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics
from accordant.emit.code.effects import durability, is_stored
from accordant.typecheck.tree import checked, terms, types
from accordant.upgrade.extension import Extension, events_of, field_default, top_level_names
from accordant.upgrade.renaming import Translation, owner_of
from accordant.upgrade.result import Incompatible, incompatible

Place = tuple[str, str]
"""A variable: its role, which is empty for a global one, and its name. A state is `state`."""
Operation = tuple[str, str]
"""The names of a service and of its operation."""

NO_MIGRATION: Final = "a service with groups has no migration: give the new variable another name"


@dataclass(frozen=True, slots=True)
class Pair:
    """The composed variables for one name; None for a version that lacks it.

    `alike`: both have the same type. `kept`: the value also survives the change of version.
    """

    old: checked.Variable | None
    new: checked.Variable | None
    alike: bool = False
    kept: bool = False

    @property
    def shared(self) -> bool:
        """Whether both versions use one variable."""
        return self.old is self.new


def periodic(protocol: checked.Protocol, role: str) -> tuple[checked.Timer, ...]:
    """Return the timers that start a role's `every` tasks: each begins where its task does."""
    starts = {(task.span.line, task.span.column) for task in protocol.tasks if task.role == role}
    timers = (timer for one in protocol.roles if one.type.name == role for timer in one.timers)
    return tuple(timer for timer in timers if (timer.span.line, timer.span.column) in starts)


def state_variable(role: checked.Role) -> checked.Variable | None:
    """Return the state of a role as a variable, under the names that the model has for it."""
    if role.initial_state is None:
        return None
    span = role.states[0].span
    enum = types.EnumType(f"{role.type}.state", tuple(state.name for state in role.states), span)
    kind: Literal["durable", "volatile"] = "durable" if role.state_durable else "volatile"
    initial = checked.EnumValue(enum, role.initial_state, span)
    return checked.Variable(role.type, "state", enum, kind, initial, None, span, is_state=True)


def variables_of(protocol: checked.Protocol) -> dict[Place, checked.Variable]:
    """Return all variables and constants, and the states as variables."""
    own = (v for role in protocol.roles for v in (*role.variables, state_variable(role)) if v)
    return {(owner_of(v), v.name): v for v in (*protocol.constants, *protocol.ghosts, *own)}


class Pairing:
    """The declarations of a composition, and the translations of both versions into it.

    `old` may be a composition itself, whose newest version is `last`. `taken` are names to avoid.
    The versions do not share the calls of the `changed_operations`.
    `conflicts` collects what rules out a composition, but not the conversion of stored state.
    """

    def __init__(
        self,
        old: checked.Protocol,
        last: checked.Protocol,
        new: checked.Protocol,
        taken: Collection[str],
        numbers: count[int],
        stop: bool,
        changed_operations: Collection[Operation] = (),
    ) -> None:
        self.changed_operations = changed_operations
        self.old, self.last, self.new, self.stop = old, last, new, stop
        self.taken = {*taken, *top_level_names(old), *top_level_names(new)}
        self.taken.update(name for p in (old, new) for _, name in variables_of(p))
        self.extension = Extension(old, last, new, self.taken, numbers)
        self.from_old = Translation(self.extension, crossing=not stop, numbers=numbers)
        self.from_new = Translation(numbers=numbers)
        self.pairs: dict[Place, Pair] = {}
        self.variables: dict[Place, checked.Variable] = {}  # composed ones, without real states
        self.enums: list[types.EnumType] = []  # for states that are variables
        self.defaults = list(new.defaults)
        self.notes: list[str] = []
        self.conflicts: list[Incompatible] = []
        self.diagnostics = Diagnostics()
        self._last_events = {one.name: one for one in events_of(last)}
        self._apart = {*self._changed_calls(), *self._dropped_events()}
        self.messages = self._events(old.messages, new.messages)
        self.requests = self._events(old.requests, new.requests)
        self.outputs = self._events(old.outputs, new.outputs)
        self.questions = self._questions()
        self.timers = self._timers()

    def claim_name(self, name: str) -> str:
        """Return a name like `name` that nothing has, and take it."""
        name = terms.fresh(name, self.taken)
        self.taken.add(name)
        return name

    # --- messages, requests and outputs ---

    def _changed_calls(self) -> Iterator[str | None]:
        """Yield the events of the old call sites that differ from the new ones of their names."""
        olds, news = ({one.name: one.fields for one in p.requests} for p in (self.old, self.new))
        for site in self.old.calls:
            requests = site.runs, site.answered, site.unknown, site.delayed
            if (site.service, site.operation) in self.changed_operations:
                yield from (site.call, *requests, site.returns, site.lands)
            elif site not in self.new.calls or any(
                self.from_old.of(olds[name]) != news[name] for name in filter(None, requests)
            ):
                yield from (site.call, *requests)
        for public in self.old.public:
            if (public.service, public.operation) in self.changed_operations:
                yield from (public.request, public.returns)
            elif self.stop:  # the request tells on which side of the stop it is made
                yield public.request

    def _dropped_events(self) -> Iterator[str]:
        """Yield the messages and the events of calls that only versions before the last have."""
        names: list[str | None] = [message.name for message in self.old.messages]
        for site in self.old.calls:
            names += site.call, site.runs, site.answered, site.unknown, site.delayed
            names += site.returns, site.lands
        names += (name for one in self.old.public for name in (one.request, one.returns))
        return (name for name in names if name is not None and name not in self._last_events)

    def _returning_fields[Event: (checked.Message, checked.Request, checked.Output)](
        self, old: Event, new: Event
    ) -> dict[str, str]:
        """Return other names for the old fields that the last version lacks and the new one has."""
        last = self._last_events.get(old.name, old)
        returning = {one.name for one in new.fields} - {one.name for one in last.fields}
        taken = {one.name for one in (*old.fields, *new.fields)}
        return {
            one.name: terms.fresh(f"{one.name}_old", taken)
            for one in old.fields
            if one.name in returning
        }

    def _events[Event: (checked.Message, checked.Request, checked.Output)](
        self, olds: Sequence[Event], news: Sequence[Event]
    ) -> tuple[Event, ...]:
        found = {one.name: one for one in news}
        for before in olds:
            old, new = self._with_types(before), found.get(before.name)
            merged = (
                None if new is None or new.name in self._apart else self._merged(before, old, new)
            )
            if merged is None:
                merged = replace(old, name=self.extension.old_name(old.name))
                self.defaults += (
                    replace(self.from_old.of(d), owner=merged.name)
                    for d in self.old.defaults
                    if d.owner == old.name
                )
                if isinstance(old, checked.Message) and new is None:
                    self.notes.append(f"upgraded nodes discard `{old.name}`")
            found[merged.name] = self.from_old.signatures[type(old), "", old.name] = merged
        known = {one.name for one in olds}
        for one in news:
            self.from_new.signatures[type(one), "", one.name] = found[one.name]
            if isinstance(one, checked.Message) and one.name not in known and not self.stop:
                self.notes.append(f"old nodes discard `{one.name}`")
        return tuple(found.values())

    def _with_types[Event: (checked.Message, checked.Request, checked.Output)](
        self, old: Event
    ) -> Event:
        return replace(old, fields=self.from_old.of(old.fields))

    def _merged[Event: (checked.Message, checked.Request, checked.Output)](
        self, before: Event, old: Event, new: Event
    ) -> Event | None:
        """Return the signature that has the fields of both; None if they stay apart."""
        renamed = self._returning_fields(old, new)
        own_fields = (replace(one, name=renamed.get(one.name, one.name)) for one in old.fields)
        old = replace(old, fields=tuple(own_fields))
        if self.stop and _is_lossy(old):
            if (
                renamed
                or before.fields != new.fields
                or _order(old) != _order(new)
                or not _same_ways(old, new)
            ):
                self.notes.append(
                    f"`{old.name}` has changed: copies in flight are lost in the stop"
                )
                return None
        elif (conflict := self._conflict(old, new)) is not None:
            if isinstance(old, checked.Message) or _is_claimed(self.new, new):
                self.conflicts.append(conflict)
            if isinstance(old, checked.Output) and not old.volatile:
                self.notes.append(
                    f"a stored `{old.name}` that is not yet consumed can't be converted"
                )
            return None
        self.from_old.fields |= {(new.name, name): other for name, other in renamed.items()}
        ours, theirs = ({f.name: f for f in one.fields} for one in (old, new))
        crosses = isinstance(old, checked.Message) and not self.stop
        fields = list(new.fields)
        for one in new.fields:
            if one.name not in ours:
                if default := self.extension.default(new.name, one.name, one.type, one.span):
                    self.from_old.absent[new.name, one.name] = default
                self.notes += [f"old nodes ignore `{one.name}` in `{new.name}`"] * crosses
        for one, written in zip(old.fields, before.fields, strict=True):
            if one.name in theirs:
                if crosses and self.extension.changes(written.type):
                    self.notes.append(
                        f"old nodes drop the added fields of `{one.name}` in `{new.name}`, and "
                        "discard the message if it has an added member or case"
                    )
                continue
            default = field_default(self.old, old.name, written.name, written.type, one.span)
            if default is None:
                one = replace(one, type=types.OptionType(one.type))
                default = terms.default_of(one.type, one.span)
                self.notes += [f"old nodes discard a `{new.name}` without `{one.name}`"] * crosses
            default = self.from_new.absent[new.name, one.name] = self.from_old.of(default)
            self.defaults.append(checked.Default(new.name, one.name, default))
            fields.append(one)
        merged = replace(new, fields=tuple(fields))
        if not isinstance(new, checked.Message):
            return replace(merged, roles=tuple(dict.fromkeys((*new.roles, *old.roles))))
        assert isinstance(old, checked.Message)
        ways: dict[tuple[types.RoleType, types.RoleType], bool] = {}
        for way in (*new.channels, *old.channels):
            ends = way.sender, way.receiver
            ways[ends] = ways.get(ends, True) and way.broadcast_only
        channels = tuple(checked.Channel(*ends, only) for ends, only in ways.items())
        # An outbox outlasts a stop, also if the new version no longer uses one.
        return replace(merged, channels=channels, reliable=new.reliable or old.reliable)

    def _conflict[Event: (checked.Message, checked.Request, checked.Output)](
        self, old: Event, new: Event
    ) -> Incompatible | None:
        if _order(old) != _order(new):
            message = f"the links of `{new.name}` change from {_order(old)} to {_order(new)}"
            return incompatible(message, new.span, "give the new message another name", old.span)
        ours = {one.name: one for one in old.fields}
        for one in new.fields:
            what, before = f"the field `{one.name}` of `{new.name}`", ours.get(one.name)
            if before is not None and before.type != one.type:
                help_ = "add a field with another name and a default instead"
                return incompatible(f"{what} has changed its type", one.span, help_, before.span)
            default = self.extension.default(new.name, one.name, one.type, one.span)
            if before is None and default is None and not isinstance(new, checked.Request):
                help_ = f"write `{one.name}: {one.type} = …`, or make it an option"
                return incompatible(f"{what} is new and has no default", one.span, help_, old.span)
        return None

    # --- questions and timers ---

    def _questions(self) -> tuple[checked.Question, ...]:
        found = {one.name: one for one in self.new.questions}
        for before in self.old.questions:
            old = self.from_old.of(before)
            if replace(found.get(old.name, old), doc=old.doc) != old or old.name not in found:
                old = replace(old, name=self.extension.old_name(old.name))
            found.setdefault(old.name, old)
            self.from_old.signatures[checked.Question, "", before.name] = found[old.name]
        return tuple(found.values())

    def _old_end(self, end: int | str) -> int | str:
        """Return an end of an old timer's delay, with the composition's name for a setting."""
        if isinstance(end, int):
            return end
        return self.from_old.signatures[checked.Question, "", end].name

    def _timers(self) -> dict[Place, checked.Timer]:
        found = {(owner_of(t), t.name): t for role in self.new.roles for t in role.timers}
        timed = self.old.clocks is not None or self.new.clocks is not None
        for clocks in (one.clocks for one in (self.old, self.new) if one.clocks):
            if clocks.bounded:
                message = "an upgrade can't be proved under `timers late` or `messages within`"
                help_ = "nodes stand still during an upgrade, for longer than any bound"
                self.conflicts.append(incompatible(message, clocks.span, help_))
        was, now = self.old.clocks, self.new.clocks
        if was and now and (was.skew is None) != (now.skew is None):
            message = "an upgrade can't add or remove `skew` while the spec has clocks"
            help_ = "`now` would jump to the wall clock, at the upgrade or at a rollback"
            self.conflicts.append(incompatible(message, now.span, help_))
        if timed and self.new.clocks is None:  # its delays are not part of the version
            found = {place: _untimed(timer) for place, timer in found.items()}
        for (role_name, name), timer in found.items():
            self.from_new.signatures[checked.Timer, role_name, name] = timer
        lasts = {(owner_of(t), t.name) for role in self.last.roles for t in role.timers}
        for role in self.old.roles:
            for before in role.timers:
                old, new = self.from_old.of(before), found.get((role.type.name, before.name))
                if before.tuned is not None:
                    first, last = map(self._old_end, before.tuned)
                    old = replace(old, tuned=(first, last))
                old = _untimed(old) if timed and self.old.clocks is None else old
                alike = new and (before.fields, old.delay[0]) == (new.fields, new.delay[0])
                if new and (role.type.name, before.name) not in lasts:
                    old = replace(old, name=self.claim_name(f"{old.name}_old"))
                elif new and (old.fields != new.fields or (timed and not alike)):
                    if timed and durability(self.old, role).whole and not _of_task(self.new, new):
                        message = f"the timer `{new.name}` has changed, and runs on in an upgrade"
                        help_ = "give the new timer another name"
                        self.conflicts.append(incompatible(message, new.span, help_, old.span))
                    old = replace(old, name=self.claim_name(f"{old.name}_old"))
                timer = found.setdefault((role.type.name, old.name), old)
                self.from_old.signatures[checked.Timer, role.type.name, before.name] = timer
        return found

    # --- variables ---

    def pair_variables(self, upgraded: Collection[Place], reverted: Collection[Place]) -> None:
        """Decide on the variables, given those that `on upgrade` and `on rollback` assign."""
        olds, lasts, news = map(variables_of, (self.old, self.last, self.new))
        self.variables = {place: v for place, v in news.items() if not v.is_state}
        self.pairs = {place: Pair(None, variable) for place, variable in news.items()}
        clashing = {name for role, name in news if not role} | top_level_names(self.new)
        delayed = {("", f"{service}.{name}") for service, name in self.changed_operations}
        for place, before in olds.items():
            new = news.get(place) if place in lasts else None
            old = replace(
                before, type=self.from_old.of(before.type), initial=self.from_old.of(before.initial)
            )
            if before.kind != "const" and self.extension.changes(before.type):
                old = replace(old, initial=self.from_old.of(terms.initial_of(before)))
            if place in delayed:
                alike = kept = False
            else:
                alike, kept = self._relation(before, old, new, place in upgraded)
            same = new is not None and alike and old.kind == new.kind and same_start(old, new)
            if new is not None and same and place not in upgraded and place not in reverted:
                old = new
            elif before.is_state:
                old = self._state(old)
            elif place in news or before.name in clashing:
                old = replace(old, name=self.claim_name(f"{old.name}_old"))
            if not old.is_state:
                self.variables[place[0], old.name] = self.from_old.variables[place] = old
            if place in lasts:
                self.pairs[place] = Pair(old, new, alike, kept)

    def _state(self, old: checked.Variable) -> checked.Variable:
        assert isinstance(old.initial, checked.EnumValue)
        enum = replace(old.initial.type, name=self.claim_name(f"{old.role}State_old"))
        self.enums.append(enum)
        initial = replace(old.initial, type=enum)
        name = self.claim_name("state_old")
        found = replace(old, name=name, type=enum, initial=initial, is_state=False)
        self.from_old.states[owner_of(old)] = found
        return found

    def _relation(
        self,
        before: checked.Variable,
        old: checked.Variable,
        new: checked.Variable | None,
        assigned: bool,
    ) -> tuple[bool, bool]:
        """Return whether two variables of one name are alike, and whether the value is kept."""
        if new is None or _sort(old) != _sort(new):
            return False, False
        alike = old.type == new.type and old.arity == new.arity
        if isinstance(old.type, types.EnumType) and isinstance(new.type, types.EnumType):
            are_states = old.is_state and new.is_state
            alike |= are_states and set(old.type.members) <= set(new.type.members)
        stored = is_stored(self.old, before) and is_stored(self.new, new)
        problem = help_ = None
        if old.kind == "const" and (not alike or self.extension.changes(before.type)):
            problem = f"the constant `{new.name}` has changed its type"
            help_ = "give the new constant another name"
        elif old.is_state and not new.is_state:
            problem = f"{new.role} no longer declares states, and `state` is now a variable"
            help_ = "assign it in `on upgrade:`, where you can test `old(self is S)`"
        elif new.is_state and not old.is_state:
            problem = f"{new.role} now declares states, and `state` is no longer a variable"
            help_ = "use `become` in `on upgrade:`, where you can test `old(state = …)`"
        elif not alike and new.is_state:
            problem = f"{new.role} has lost a state that a stored node can be in"
            help_ = "say in `on upgrade:` what becomes of it: `if old(self is S): become T`"
        elif not alike:
            problem = f"the type of `{new.name}` has changed"
            help_ = f"assign it in `on upgrade:`, from `old({new.name})`"
        elif isinstance(new.type, types.MapType) and not same_start(old, new):
            problem = f"the initial value of the entries of `{new.name}` has changed"
            help_ = f"assign its entries in `on upgrade:`, from `old({new.name})`"
            if self.extension.changes(before.type):
                help_ = (
                    "stored entries get the defaults that added fields declare, so write an "
                    f"initial value with these after `=`; or {help_}"
                )
        if new.grouped:
            help_ = NO_MIGRATION
        if problem is not None and stored and not assigned:
            if old.kind == "ghost":
                unless = "" if new.grouped else f", unless you {help_}"
                help_ = f"it starts again with its initial value{unless}"
                self.diagnostics.warning(Code.DROPPED_STATE, problem, new.span, help_)
            else:
                self.diagnostics.error(Code.BAD_MIGRATION, problem, new.span, help_)
        return alike, stored and problem is None

    def of_role(self, role: str) -> Iterator[tuple[str, Pair]]:
        """Yield the pairs of a role, or (empty) the global ones, without constants."""
        for (owner, name), pair in self.pairs.items():
            if owner == role and any(v and v.kind != "const" for v in (pair.old, pair.new)):
                yield name, pair


def _sort(variable: checked.Variable) -> str:
    return variable.kind if variable.kind in ("const", "ghost") else "variable"


def same_start(old: checked.Variable, new: checked.Variable) -> bool:
    """Whether two variables have the same initial value."""
    if old.kind == "const":
        return True
    before, after = terms.initial_of(old), terms.initial_of(new)
    if isinstance(before, checked.EnumValue) and isinstance(after, checked.EnumValue):
        return before.member == after.member
    return before == after


def _of_task(protocol: checked.Protocol, timer: checked.Timer) -> bool:
    """Whether a timer is that of a `sleep` or an `every`, which start again after an upgrade."""
    role = owner_of(timer)
    names = {f"{role}.{task.name}" for task in protocol.tasks if task.role == role}
    sleeps = any(timer.name in enum.members for enum in protocol.enums if enum.name in names)
    return sleeps or timer.name in (one.name for one in periodic(protocol, role))


def _untimed(timer: checked.Timer) -> checked.Timer:
    return replace(timer, delay=(0, timer.delay[1]))


def _order(event: object) -> str:
    order = event.order if isinstance(event, checked.Message) else "any"
    return "the default" if order == "any" else f"`{order}`"


def _is_lossy(event: object) -> bool:
    return isinstance(event, checked.Message) and event.order == "any" and not event.reliable


def _same_ways(old: object, new: object) -> bool:
    """Whether the new version's history of a message can hold all that the old one has sent."""
    assert isinstance(old, checked.Message)
    assert isinstance(new, checked.Message)
    return all(
        c in new.channels or replace(c, broadcast_only=False) in new.channels for c in old.channels
    )


def _is_claimed(protocol: checked.Protocol, event: checked.Request | checked.Output) -> bool:
    """Whether a claim or a handler of a protocol depends on the history of an event."""
    safety = tuple(p for p in protocol.properties if p.kind == "safety")
    return any(
        (isinstance(node, checked.Sent) and node.subject == event)
        or (isinstance(node, checked.Linearizable) and event in (*node.requests, *node.outputs))
        for node in checked.walk((safety, protocol.linearizables, protocol.roles))
    )
