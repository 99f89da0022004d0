"""What happens to a node's variables when it changes version: the implied part, then the spec's.

If `voted` is renamed to `choice`, the implied part gives `choice` its initial value, as a real node
would. The spec's `on upgrade: choice := old(voted)` then runs after it. Both parts are ordinary
statements, so an upgrade is lowered and proved like a handler.

A rollback can meet a value that the old version lacks, such as an added member of an enum. Its
implied part therefore asserts that each kept value has the old type.
"""

from collections.abc import Iterator
from dataclasses import replace as changed
from itertools import count
from typing import Final

from msgspec.structs import replace

from accordant.diagnostics import Code, Span
from accordant.emit.code.effects import durability, is_stored
from accordant.syntax import tree
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.upgrade import texts
from accordant.upgrade.pairing import Pair, Pairing, Place, periodic, variables_of
from accordant.upgrade.renaming import OTHER, Translation, owner_of
from accordant.upgrade.result import Direction, Move, incompatible
from accordant.upgrade.texts import Block, Spec

EVERY_KEY: Final = "every key"
"""The name of a binding that ranges over the keys of a map, which code can't do."""


class Programs:
    """The migrations between two versions. Creating it pairs their variables.

    `embed` translates the version `last` into the old protocol, if that is a composition. Raises
    `SpecError` for errors in a migration, and for state that needs one and has none.
    `flows` pairs each old variable with the new ones that `on upgrade` computes from it, and
    `copies` with those that get exactly its value.
    """

    def __init__(
        self,
        pairing: Pairing,
        last: Spec,
        new: Spec,
        embed: Translation,
        numbers: count[int],
        rollback: bool,
    ) -> None:
        self._pairing, self._embed = pairing, embed
        self._before, self._after = variables_of(pairing.old), variables_of(new.protocol)
        blocks: dict[tuple[Direction, str], Block] = {}
        errors = pairing.diagnostics
        for written in new.tree.migrations:
            direction: Direction = "upgrade" if written.kind == "upgrade" else "rollback"
            if not self._applies(written, direction, rollback):
                continue
            if (direction, written.role or "") in blocks:
                message = f"this is a second `on {direction}`"
                errors.error(Code.BAD_MIGRATION, message, written.span, "join the two")
            source, target = (last, new) if direction == "upgrade" else (new, last)
            types_ = self._forward if direction == "upgrade" else self._backward
            body = texts.migration(written, source, target, types_, numbers, errors)
            blocks[direction, written.role or ""] = body
        errors.raise_errors()
        self.assigned: dict[Direction, set[Place]] = {"upgrade": set(), "rollback": set()}
        self.read: dict[Direction, set[Place]] = {"upgrade": set(), "rollback": set()}
        for (direction, role), body in blocks.items():
            self.assigned[direction].update(texts.assigned(role, body))
            self.read[direction].update(_read(body))
        upgrades = [(role, body) for (way, role), body in blocks.items() if way == "upgrade"]
        self.flows = {flow for role, body in upgrades for flow in _flows(role, body)}
        self.copies = {copy for role, body in upgrades for copy in _copies(role, body)}
        pairing.pair_variables(self.assigned["upgrade"], self.assigned["rollback"])
        errors.raise_errors()
        self._warn_of_losses(rollback)
        self.written = {key: self._resolved(*key, body) for key, body in blocks.items()}

    def _applies(self, written: tree.Migration, direction: Direction, rollback: bool) -> bool:
        if written.role is None:
            return self._pairing.stop and bool(self._pairing.new.roles)
        return direction == "upgrade" or rollback

    def _forward(self, value: Expression) -> Expression:
        return self._pairing.from_old.of(self._embed.of(value))

    def _backward(self, value: Expression) -> Expression:
        for part in checked.walk(value):
            if isinstance(part, checked.Includes) and self._pairing.from_old.of(part) != part:
                raise incompatible("`on rollback` can't test a quorum that has changed", part.span)
        return value

    def _resolved(self, direction: Direction, role: str, body: Block) -> Block:
        """Return a migration in composed names."""
        old, new = self._pairing.from_old, self._pairing.from_new
        source = old if direction == "upgrade" else new

        def rule(part: object) -> object:
            if isinstance(part, checked.Variable) and part.name.startswith(OTHER):
                place = owner_of(part), part.name.removeprefix(OTHER)
                return (old.variables if source is old else self._pairing.variables)[place]
            if isinstance(part, checked.InState) and part.state.startswith(OTHER):
                return source.in_state(replace(part, state=part.state.removeprefix(OTHER)))
            if isinstance(part, checked.IntName) and part.name.startswith(OTHER):
                return replace(part, name=part.name.removeprefix(OTHER))
            return part

        if direction == "upgrade":
            return walk.mapped(new.of(body), rule)
        return walk.mapped(old.block(role, self._embed.of(body)), rule)

    def _warn_of_losses(self, rollback: bool) -> None:
        pairing = self._pairing
        roles = {role.type.name for role in pairing.new.roles if not role.service}
        for place, pair in pairing.pairs.items():
            (role, name), before = place, self._before.get(place)
            if pair.old is None or before is None or role not in roles or pair.kept:
                continue
            gone = before.kind == "durable" and pair.new is None
            if rollback and gone and place not in self.assigned["rollback"]:
                pairing.notes += (
                    f"rolling back resets `{name}` of {role} to its initial value; "
                    "to keep its data, assign it in `on rollback:`",
                )
            dropped = before.kind == "durable" and place not in self.read["upgrade"]
            if dropped and place not in self.assigned["upgrade"]:
                what = "state" if before.is_state else f"variable `{name}`"
                pairing.diagnostics.warning(
                    Code.DROPPED_STATE,
                    f"the upgrade drops the durable {what} of {role}",
                    before.span,
                    "if the new version needs it, read it with `old(…)` in `on upgrade:`",
                )

    # --- programs ---

    def upgrade(self, role: str, observed: bool = False, crashed: bool = False) -> Block:
        """Return the statements of an upgrade; no `role` means the global ghosts.

        `observed`: also what a restart loses is carried over. `crashed`: the crash is included.
        """
        found: list[Statement] = []
        for name, pair in self._pairing.of_role(role):
            new, assigned = pair.new, (role, name) in self.assigned["upgrade"]
            if new is None or new.kind == "const":
                continue
            if pair.shared:
                if crashed and not is_stored(self._pairing.new, new):
                    found.append(reset(new, self._pairing.from_new))
            elif pair.old and (pair.kept or (observed and pair.alike and not assigned)):
                found += self._copy(pair.old, new, "upgrade")
            elif new.kind != "ghost" or assigned or pair.old or self._pairing.stop:
                found.append(reset(new, self._pairing.from_new))
        return (*found, *self.written.get(("upgrade", role), ()))

    def stored(self, role: str) -> Block:
        """Return statements that migrate only the variables that change their name or type."""
        found = list(self.upgrade(role, observed=True))
        for name, pair in self._pairing.of_role(role):
            if pair.alike and pair.old and pair.new and (role, name) in self.assigned["upgrade"]:
                found += self._copy(pair.old, pair.new, "upgrade")
        return tuple(found)

    def rollback(self, role: str) -> Block:
        """Return the statements of a rollback. Raises `Incompatible` if state can't go back."""
        found: list[Statement] = []
        for name, pair in self._pairing.of_role(role):
            old, new = pair.old, pair.new
            if old is None or old.kind == "const" or (old.kind == "ghost" and pair.shared):
                continue
            if new is not None and self._goes_back((role, name), pair):
                found += self._narrowed((role, name), old, new)
            elif not pair.shared and (
                old.kind != "ghost" or (role, name) in self.assigned["rollback"]
            ):
                found.append(reset(old, self._pairing.from_old))
        return (*found, *self.written.get(("rollback", role), ()))

    def _goes_back(self, place: Place, pair: Pair) -> bool:
        """Whether a rollback keeps the value of a variable."""
        before, after = self._before[place], self._after.get(place)
        if place in self.assigned["rollback"]:
            return pair.kept and after is not None and before.type == after.type
        stored = (
            after and is_stored(self._pairing.old, before) and is_stored(self._pairing.new, after)
        )
        if (
            after
            and stored
            and not pair.kept
            and {before.kind, after.kind} <= {"durable", "volatile"}
        ):
            message = f"`{after.name}` has changed, and there is no way back"
            raise incompatible(message, after.span, "assign it in `on rollback:`", before.span)
        return pair.kept

    def _narrowed(self, place: Place, old: checked.Variable, new: checked.Variable) -> Block:
        """Return what gives the old version a kept value; it has to be able to represent it."""
        before, span, extension = self._before[place], new.span, self._pairing.extension
        copy = () if old is new else self._copy(new, old, "rollback")
        if before.is_state:
            assert isinstance(before.type, types.EnumType)
            tests = (checked.InState(_self(new), one, span) for one in before.type.members)
            known = checked.Assert(terms.any_of(tests, span), False, span)
            return copy if before.type == new.type else (known, *copy)
        if not extension.changes(before.type):
            return copy
        key_types, entry = terms.entries(before.type)
        keys = [
            checked.Local(extension.binding(EVERY_KEY, extension.image(t), span), span)
            for t in key_types
        ]
        value = terms.looked_up(_read_of(new), keys)
        fits, narrowed = extension.narrowed(value, entry)
        for key, type_ in zip(keys, key_types, strict=True):
            known_key, seen = extension.narrowed(key, type_)
            if seen is not key:
                message = f"the keys of `{new.name}` have gained fields, so there is no way back"
                raise incompatible(message, span, "assign it in `on rollback:`", before.span)
            unset = terms.equals(value, terms.initial_of(new))
            fits = terms.choice(known_key, fits, unset)
        check = terms.for_all((key.binding for key in keys), fits)
        asserted = () if terms.is_true(check) else (checked.Assert(check, False, span),)
        if narrowed is value:
            return (*asserted, *copy)
        for key in reversed(keys):
            each = checked.Range(key.binding, None, None)
            narrowed = checked.MapOf(
                types.MapType(key.type, narrowed.type), each, None, narrowed, span
            )
        return (*asserted, checked.Assign(old, (), "set", narrowed, span))

    def _copy(
        self, source: checked.Variable, target: checked.Variable, direction: Direction
    ) -> Block:
        span, old, new = target.span, self._pairing.from_old, self._pairing.from_new
        if not (source.is_state or target.is_state):
            return (checked.Assign(target, (), "set", _read_of(source), span),)
        reading, writing = (old, new) if direction == "upgrade" else (new, old)
        assert isinstance(source.type, types.EnumType)
        assert isinstance(target.type, types.EnumType)
        branches = tuple(
            checked.Branch(
                reading.in_state(checked.InState(_self(source), state, span)),
                (writing.become(owner_of(target), state, span),),
                span,
            )
            for state in source.type.members
            if state in target.type.members
        )
        return reset(target, writing), *((checked.If(branches, (), span),) if branches else ())

    def move(self, direction: Direction, role: str, request: str) -> Move:
        """Return how a deployment converts the stored state of a role."""
        forward = direction == "upgrade"
        if not forward:
            self.rollback(role)
        pairs = {
            name: pair
            for name, pair in self._pairing.of_role(role)
            if all(v is None or v.kind != "ghost" for v in (pair.old, pair.new)) or not pair.alike
        }
        kept = tuple(
            name
            for name, pair in pairs.items()
            if pair.kept and (forward or self._goes_back((role, name), pair))
        )

        def named(places: set[Place], old: bool) -> dict[str, str]:
            found = ((name, pair.old if old else pair.new) for name, pair in pairs.items())
            return {n: v.name for n, v in found if v and v.kind != "ghost" and (role, n) in places}

        target = self._pairing.new if forward else self._pairing.last
        pauses = any(r.type.name == role and durability(target, r).whole for r in target.roles)
        move = Move(kept, arms={t.name: t.delay for t in periodic(target, role) if pauses})
        if (direction, role) not in self.written:
            return move
        direct = {(role, name) for name in kept}  # the migration can read these without `old`
        reads = named(self.read[direction], forward)
        writes = named(self.assigned[direction] | direct, not forward)
        return changed(move, request=request, reads=reads, writes=writes)


def _read(body: Block) -> Iterator[Place]:
    for part in checked.walk(body):
        if isinstance(part, checked.Variable) and part.name.startswith(OTHER):
            yield owner_of(part), part.name.removeprefix(OTHER)
        elif isinstance(part, checked.InState) and part.state.startswith(OTHER):
            yield str(part.node.type), "state"


def _flows(role: str, body: Block) -> set[tuple[Place, Place]]:
    """Return the old variables on which each assigned one may depend, statement by statement."""
    sources: dict[Place | int, set[Place]] = {}  # of variables, and of bindings by number
    written: set[Place] = set()
    for statement in body:
        parts = list(checked.walk(statement))
        bindings = [part.number for part in parts if isinstance(part, checked.Binding)]
        reads = (part.variable for part in parts if isinstance(part, checked.Read))
        used: list[Place | int] = [*bindings, *((owner_of(v), v.name) for v in reads)]
        found = set(_read((statement,))).union(*(sources.get(one, ()) for one in used))
        written.update(targets := list(texts.assigned(role, (statement,))))
        whole = (
            isinstance(statement, checked.Assign)
            and statement.operator == "set"
            and not statement.keys
        )
        for place in targets:
            sources[place] = found if whole else found | sources.get(place, set())
        for number in bindings:
            sources.setdefault(number, found)
    return {(source, place) for place in written for source in sources[place]}


def _copies(role: str, body: Block) -> Iterator[tuple[Place, Place]]:
    """Yield the variables of each `new := old(x)` that is the only assignment to `new`."""
    assigned = list(texts.assigned(role, body))
    for one in body:
        if isinstance(one, checked.Assign) and isinstance(one.value, checked.Read):
            place = owner_of(one.variable), one.variable.name
            if one.operator == "set" and not one.keys and assigned.count(place) == 1:
                yield from ((source, place) for source in _read((one,)))


def _self(variable: checked.Variable) -> Expression:
    assert variable.role is not None
    return checked.SelfNode(variable.role, variable.span)


def _read_of(variable: checked.Variable) -> Expression:
    return checked.Read(None if variable.role is None else _self(variable), variable, variable.span)


def reset(variable: checked.Variable, translation: Translation) -> Statement:
    """Return the statement that gives a variable its initial value."""
    span: Span = variable.span
    if isinstance(variable.type, types.MapType):
        always = checked.BoolValue(True, span)
        return checked.Clear(variable, checked.IgnorePattern(variable.type.key), always, span)
    initial = terms.initial_of(variable)
    if variable.is_state and isinstance(initial, checked.EnumValue):
        return translation.become(owner_of(variable), initial.member, span)
    return checked.Assign(variable, (), "set", initial, span)
