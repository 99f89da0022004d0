"""One step of a composition: an old protocol, perhaps composed itself, joined with a new one."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from dataclasses import replace as changed
from itertools import count
from typing import Literal

from msgspec.structs import replace

from accordant.diagnostics import Diagnostic, Span, SpecError
from accordant.emit.code.effects import durability
from accordant.typecheck.rules.finiteness import uses_integers
from accordant.typecheck.tree import checked, terms, types
from accordant.typecheck.tree.checked import Expression
from accordant.upgrade import handlers, lemmas, service_changes, service_reads, services, texts
from accordant.upgrade.claims import Continuity
from accordant.upgrade.conflicts import conflicts, is_given_up
from accordant.upgrade.extension import events_of, named_types
from accordant.upgrade.pairing import Operation, Pairing, periodic, state_variable, variables_of
from accordant.upgrade.programs import Programs
from accordant.upgrade.renaming import Translation, owner_of
from accordant.upgrade.result import Incompatible, Key, Kind, Lemma, Mode, Step, incompatible
from accordant.upgrade.service_updates import keeping_added_fields
from accordant.upgrade.texts import Block, Spec
from accordant.upgrade.views import View, viewed

_KINDS: dict[type, Kind] = {
    checked.Message: "message",
    checked.Request: "request",
    checked.Output: "output",
    checked.Question: "question",
    checked.Timer: "timer",
}


@dataclass(frozen=True, slots=True)
class Joined:
    """Versions that are composed so far. `embed` translates the `last` of them into `protocol`."""

    protocol: checked.Protocol
    last: Spec
    names: tuple[dict[Key, str], ...]
    embed: Translation = field(default_factory=Translation)
    steps: tuple[Step, ...] = ()
    views: tuple[View, ...] = ()
    lemmas: tuple[Lemma, ...] = ()
    facts: tuple[Lemma, ...] = ()
    notes: tuple[str, ...] = ()
    warnings: tuple[Diagnostic, ...] = ()
    gaps: tuple[tuple[str, str], ...] = ()
    row_uses: frozenset[Span] = frozenset()

    @staticmethod
    def of(spec: Spec) -> Joined:
        """Return one version alone."""
        return Joined(spec.protocol, spec, (own_names(spec.protocol),))


def own_names(protocol: checked.Protocol) -> dict[Key, str]:
    """Return the declarations of a protocol, each with its own name."""
    p = protocol
    keys: list[Key] = [("variable", *place) for place in variables_of(p)]
    keys += [("type", "", str(type_)) for type_ in named_types(p)]
    keys += [(_KINDS[type(event)], "", event.name) for event in events_of(p)]
    keys += [("question", "", question.name) for question in p.questions]
    keys += [("parameter", "", parameter.name) for parameter in p.parameters]
    for role in p.roles:
        keys += [("timer", role.type.name, timer.name) for timer in role.timers]
        keys += [("handler", role.type.name, handler.name) for handler in role.handlers]
    return {key: key[2] for key in keys}


class Joining:
    """Composes `old` with the next version. `suffix` ends the names that it adds.

    Creating it checks the migrations; `joined` does the rest.
    """

    def __init__(
        self,
        old: Joined,
        new: Spec,
        mode: Mode,
        numbers: count[int],
        taken: Collection[str] = (),
        suffix: str = "",
    ) -> None:
        self._old, self._new, self._numbers = old, new, numbers
        before, stop = old.protocol, mode == "stop"
        self._migrations = service_changes.migrations_of(old.last, new)
        for conflict in service_changes.group_changes(old.last, new):
            raise conflict

        def paired(changed_operations: Collection[Operation]) -> tuple[Pairing, Programs]:
            found = Pairing(
                before, old.last.protocol, new.protocol, taken, numbers, stop, changed_operations
            )
            found.from_old.lost = _lost_claims(old.last.protocol, new.protocol)
            for conflict in service_changes.impossible_changes(found, old.last, new):
                raise conflict
            return found, Programs(found, old.last, new, old.embed, numbers, mode == "rollback")

        # Operations can be compared only in composed names, so the first pairing is a trial.
        pairing, programs = paired(())
        for conflict in service_changes.unmigrated_state(pairing, programs, new):
            raise conflict
        if apart := service_changes.changed_operations(pairing, old.last, old.embed, new):
            pairing, programs = paired(apart)
        self.pairing, self.programs = pairing, programs

        def name(word: str, used: bool = True) -> str | None:
            return pairing.claim_name(word + suffix) if used else None

        flag, born, upgrade = (
            pairing.claim_name(w + suffix) for w in ("upgraded", "starts_upgraded", "Upgrade")
        )
        rollback = name("Rollback", mode == "rollback")
        stops = name("Stop", stop), name("stopped", stop)
        self.step = Step(mode, flag, born, upgrade, rollback, *stops, tuple(self._migrations))
        self._olds = {role.type.name: role for role in before.roles}
        self._news = {role.type.name: role for role in new.protocol.roles}
        self.both = tuple(role for role in new.protocol.roles if role.type.name in self._olds)
        self._roles = self._news | {n: r for n, r in self._olds.items() if n not in self._news}
        self._flags = {name: self._flag(role) for name, role in self._roles.items()}
        self._renamed: dict[Key, str] = {}
        self._row_uses: set[Span] = set()

    # --- variables ---

    def _has_versions(self, role: checked.Role) -> bool:
        """Whether the nodes of a role, or a service, go from the old version to the new one."""
        name = role.type.name
        in_both = name in self._olds and name in self._news
        return in_both and (not role.service or name in self._migrations)

    def _born(self, role: checked.Role) -> checked.Variable:
        return checked.Variable(
            role.type, self.step.born, types.BOOL, "const", None, None, role.span
        )

    def _flag(self, role: checked.Role) -> checked.Variable:
        span, name = role.span, role.type.name
        initial: Expression = checked.BoolValue(name in self._news, span)
        if self._has_versions(role):
            initial = checked.Read(checked.SelfNode(role.type, span), self._born(role), span)
        return checked.Variable(
            role.type, self.step.flag, types.BOOL, "durable", initial, None, span
        )

    def _upgraded(self, node: Expression) -> Expression:
        return checked.Read(node, self._flags[str(node.type)], node.span)

    def _past_earlier(self, node: Expression) -> list[Expression]:
        """Return the conditions that a node has taken the earlier upgrades of a chain."""
        flag = self._flags[str(node.type)]
        latest = self._old.steps[-1:]
        return [checked.Read(node, replace(flag, name=step.flag), node.span) for step in latest]

    def _variables(self, role: checked.Role) -> Iterator[checked.Variable]:
        name = role.type.name
        flag, earlier = self._flags[name], {step.flag for step in self._old.steps}
        if role.service and not self._has_versions(role):
            earlier = set()  # its flag does not say which version has created its state
        if self._has_versions(role):
            yield self._born(role)
        yield flag
        for (owner, _), variable in self.pairing.variables.items():
            if owner == name and variable.name in earlier:  # a later version is past these too
                either = (terms.initial_of(variable), terms.initial_of(flag))
                variable = replace(variable, initial=terms.any_of(either, flag.span))
            if owner == name:
                yield variable
        if name not in self._olds:
            yield from (replace(flag, name=step.flag) for step in self._old.steps)

    def _stopped(self, step: Step) -> checked.Variable:
        assert step.stopped is not None
        return checked.Variable(
            None, step.stopped, types.BOOL, "ghost", None, None, self._new.protocol.span
        )

    def _after_stops(self, claim: checked.Property, steps: Iterable[Step]) -> checked.Property:
        old, span = lemmas.is_step_property(claim), claim.span
        reads = (checked.Read(None, self._stopped(s), span, old) for s in steps if s.stopped)
        return replace(claim, body=terms.implies(terms.all_of(reads, span), claim.body))

    # --- the protocol ---

    def request(self, name: str, roles: Sequence[checked.Role]) -> checked.Request:
        """Return a request that the composition adds."""
        span = roles[0].span if roles else self._new.protocol.span
        return checked.Request(name, (), tuple(role.type for role in roles), None, span)

    def handler(
        self, request: checked.Request, role: checked.Role, word: str, body: Block
    ) -> checked.Handler:
        """Return the handler of such a request, with the place of the spec's own `on word`."""
        own = role.type.name if word != "stop" else None
        kind = "rollback" if word == "rollback" else "upgrade"
        written = (m.span for m in self._new.tree.migrations if (m.kind, m.role) == (kind, own))
        first_line = changed(
            role.span,
            end_line=role.span.line,
            end_column=len(role.span.source.line(role.span.line)) + 1,
        )
        event = checked.RequestEvent(request, ())
        return checked.Handler(
            request.name.lower(), event, None, None, body, None, next(written, first_line)
        )

    def skeleton(self, own: dict[str, list[checked.Handler]]) -> checked.Protocol:
        """Return the composition's types, constants and roles, with the given handlers."""
        pairing, old, new = self.pairing, self._old.protocol, self._new.protocol
        named = dict.fromkeys(
            [*named_types(new), *pairing.extension.images.values(), *pairing.enums]
        )
        quorums = {
            quorum.type: quorum for quorum in (*pairing.from_old.of(old.quorums), *new.quorums)
        }
        parameters = {parameter.name: parameter for parameter in new.parameters}
        for before in pairing.from_old.of(old.parameters):
            after = parameters.setdefault(before.name, before)
            if before.assumption not in (None, after.assumption):
                both = terms.all_of((after.assumption, before.assumption), after.span)
                parameters[before.name] = replace(after, assumption=both)
        shared = [variable for (role, _), variable in pairing.variables.items() if not role]
        roles = tuple(
            replace(
                role,
                variables=tuple(self._variables(role)),
                timers=tuple(
                    timer for (owner, _), timer in pairing.timers.items() if owner == name
                ),
                handlers=tuple(own.get(name, ())),
                on_crash=() if role.stops else tuple(services.emptied(pairing, role)),
                **({} if name in self._news else {"states": (), "initial_state": None}),
            )
            for name, role in self._roles.items()
        )
        return checked.Protocol(
            name=new.name,
            doc=new.doc,
            source=new.source,
            enums=tuple(t for t in named if isinstance(t, types.EnumType)),
            opaques=tuple(t for t in named if isinstance(t, types.OpaqueType)),
            ordereds=tuple(t for t in named if isinstance(t, types.OrderedType)),
            records=tuple(t for t in named if isinstance(t, types.RecordType)),
            unions=tuple(t for t in named if isinstance(t, types.UnionType)),
            messages=(),
            requests=(),
            outputs=(),
            questions=(),
            parameters=tuple(parameters.values()),
            quorums=tuple(quorums.values()),
            facts=(),
            definitions=(),
            ghosts=tuple(variable for variable in shared if variable.kind == "ghost"),
            constants=tuple(variable for variable in shared if variable.kind == "const"),
            roles=roles,
            properties=(),
            docs=new.docs,
            span=new.span,
            imports=tuple(dict.fromkeys((*new.imports, old.source, *old.imports))),
            defaults=tuple(pairing.defaults),
        )

    def joined(self) -> Joined:
        """Return the composition. Raises `Incompatible`, or another `SpecError`."""
        pairing, step, old, new = self.pairing, self.step, self._old.protocol, self._new.protocol
        for conflict in (*conflicts(self._old.last.protocol, pairing), *pairing.conflicts):
            raise conflict
        for conflict in service_changes.derived_keys(pairing, self.programs):
            raise conflict
        for service, migration in self._migrations.items():
            if not pairing.stop:
                message = f"the migration of the service {service} needs a full stop"
                raise incompatible(message, migration.span, "use `--mode stop`")
        own_views = (self._view(role) for role in self.both if self._has_versions(role))
        views = (*map(self._translated, self._old.views), *own_views)
        own = {name: self._handlers(role, views) for name, role in self._roles.items()}
        requests = list(self._changes(own, views))
        skeleton = self.skeleton(own)
        byzantine = (*pairing.from_old.of(old.byzantine), *new.byzantine)
        protocol = replace(
            skeleton,
            messages=pairing.messages,
            requests=(*pairing.requests, *requests),
            outputs=pairing.outputs,
            questions=pairing.questions,
            ghosts=(*skeleton.ghosts, *([self._stopped(step)] if step.stopped else [])),
            facts=_distinct(new.facts, pairing.from_old.of(old.facts)),
            assumptions=_distinct(new.assumptions, pairing.from_old.of(old.assumptions)),
            byzantine=tuple({one.role: one for one in byzantine}.values()),
            network=new.network,
            clocks=new.clocks or old.clocks,
            objects=tuple(
                replace(o, handlers=tuple(pairing.from_new.handler(o.type, h) for h in o.handlers))
                for o in new.objects
            ),
            linearizables=pairing.from_new.of(new.linearizables),
            tasks=services.tasks(pairing),
            calls=services.calls(pairing),
            public=services.public(pairing),
        )
        steps = (*self._old.steps, step)
        continuity = Continuity(pairing, self.programs)
        claims = list(self._claims(views, steps, continuity.shared))
        written = tuple(self._upgrade_invariants(protocol))
        safety = tuple(claim for claim in claims if claim.kind == "safety")
        protocol = replace(protocol, properties=_distinct(safety, written, "", all_=True))
        protocol = replace(
            protocol, integers=uses_integers(protocol) or old.integers or new.integers
        )
        stopped = checked.Read(None, self._stopped(step), new.span) if step.stopped else None
        structure = lemmas.Structure(pairing, protocol, self._flags, stopped, step.migrated)
        found = (
            *self._old_lemmas(stopped),
            *self._new_lemmas(claims),
            *structure.lemmas(self._old.steps),
        )
        return Joined(
            protocol,
            self._new,
            (*map(self._followed, self._old.names), own_names(new)),
            pairing.from_new,
            steps,
            views,
            found,
            (
                *(changed(f, property=pairing.from_old.of(f.property)) for f in self._old.facts),
                *structure.facts(),
            ),
            tuple(
                dict.fromkeys(
                    (
                        *self._old.notes,
                        *pairing.notes,
                        *self._unobserved(safety),
                        *continuity.notes(),
                    )
                )
            ),
            (*self._old.warnings, *pairing.diagnostics.sorted()),
            (*(gap for gap in self._old.gaps if gap[0] in continuity.shared), *continuity.gaps()),
            frozenset(self._row_uses),
        )

    # --- handlers ---

    def _view(self, role: checked.Role) -> View:
        name, pairing = role.type.name, self.pairing
        crashed = pairing.stop and not durability(pairing.new, role).whole
        program = self.programs.upgrade(name, observed=not pairing.stop, crashed=pairing.stop)
        olds = {
            key[2]: t
            for key, t in pairing.from_old.signatures.items()
            if key[:2] == (checked.Timer, name)
        }
        timers = tuple(
            (new, old)
            for new in pairing.from_new.of(role.timers)
            if isinstance(old := olds.get(new.name), checked.Timer)
            and old != new
            and old.fields == new.fields
        )
        return View(
            self._flags[name],
            program,
            self.programs.stored(name),
            state_variable(role),
            crashed,
            timers,
        )

    def _translated(self, view: View) -> View:
        old, role = self.pairing.from_old, owner_of(view.flag)
        program, state = old.block(role, view.program), None if role in old.states else view.state
        return View(
            old.of(view.flag),
            program,
            old.block(role, view.stored),
            state,
            view.crashed,
            old.of(view.timers),
        )

    def _handlers(self, role: checked.Role, views: Sequence[View]) -> list[checked.Handler]:
        name, pairing = role.type.name, self.pairing
        before, after = (
            roles[name].handlers if name in roles else () for roles in (self._olds, self._news)
        )
        olds = [pairing.from_old.handler(role.type, handler) for handler in before]
        if role.service:
            olds = [service_reads.without_assertions(one, self._old.row_uses) for one in olds]
            olds = [keeping_added_fields(handler, pairing.extension) for handler in olds]
        news = viewed(
            tuple(pairing.from_new.handler(role.type, h) for h in after), views, self._numbers
        )
        added = {
            place
            for place, pair in pairing.pairs.items()
            if pair.old is None and pair.new and pair.new.kind == "ghost"
        } - self.programs.assigned["upgrade"]
        sites = services.calls(pairing)
        grown = service_reads.grown_variables(pairing, name) if role.service else {}
        if grown and not pairing.stop:
            plain = tuple(olds)
            olds = [
                one
                if (node := services.caller(sites, one)) is None  # nobody waits for a late call
                else service_reads.asserting(
                    one, grown, pairing.extension, self._past_earlier(node)
                )
                for one in plain
            ]
            self._row_uses |= service_reads.added_assertions(plain, tuple(olds))

        changes = [handler for handler in olds if handler.when == "always"]

        def upgraded(handler: checked.Handler) -> Expression | None:
            own = checked.SelfNode(role.type, handler.span)
            node = services.caller(sites, handler) if role.service else own
            if node is None and name in self._migrations:
                node = own
            return None if node is None else self._upgraded(node)

        found, names = handlers.merged(
            [handler for handler in olds if handler not in changes],
            news,
            upgraded,
            None if pairing.stop and not role.service else added,
        )
        self._renamed |= {("handler", name, before): after for before, after in names.items()}
        return [*found, *changes]

    def _changes(
        self, own: dict[str, list[checked.Handler]], views: Sequence[View]
    ) -> Iterator[checked.Request]:
        """Add the handlers that change versions, and yield their requests."""
        step, programs = self.step, self.programs
        nodes = [role for role in self.both if self._has_versions(role)]
        restarting = [role for role in nodes if not is_given_up(self.pairing.new, role)]
        self.pairing.notes += (
            f"the nodes of {role.type} can't be restarted, so each keeps its first version"
            for role in nodes
            if role not in restarting
        )
        for name, forward in (step.upgrade, True), (step.rollback, False):
            if name is None:
                continue
            yield (request := self.request(name, restarting))
            for role in restarting:
                text, word = role.type.name, "upgrade" if forward else "rollback"
                body = programs.upgrade(text) if forward else programs.rollback(text)
                found = self.handler(request, role, word, body)
                span, flag = found.span, self._flags[text]
                node = checked.SelfNode(role.type, span)
                tests = [terms.negated(self._upgraded(node)) if forward else self._upgraded(node)]
                tests += self._past_earlier(node)
                switch = checked.Assign(flag, (), "set", checked.BoolValue(forward, span), span)
                when: Literal["up", "restart"] = (
                    "up" if durability(self.pairing.new, role).whole else "restart"
                )
                timers = self._periodic(text, forward) if when == "up" else ()
                armed = (checked.Arm(timer, (), span) for timer in timers)
                body = (*services.ended(self.pairing, role), *armed, *body)
                own[text].append(
                    replace(found, guard=terms.all_of(tests, span), body=(*body, switch), when=when)
                )
        if step.stop is not None:
            role = min(self._roles.values(), key=lambda role: role.service)
            yield (request := self.request(step.stop, (role,)))
            found = self.handler(
                request,
                role,
                "stop",
                viewed(programs.upgrade("", crashed=True), views, self._numbers),
            )
            done = checked.BoolValue(True, found.span)
            switch = checked.Assign(self._stopped(step), (), "set", done, found.span)
            own[role.type.name].append(replace(found, body=(*found.body, switch), when="always"))

    def _periodic(self, role: str, forward: bool) -> tuple[checked.Timer, ...]:
        """Return the timers of the `every` tasks of the version that a node enters."""
        if forward:
            return self.pairing.from_new.of(periodic(self.pairing.new, role))
        return self.pairing.from_old.of(self._old.embed.of(periodic(self._old.last.protocol, role)))

    # --- lemmas and names ---

    def _upgrade_invariants(self, protocol: checked.Protocol) -> Iterator[checked.Property]:
        """Yield the spec's lemmas. A stop keeps other things apart, so some may not apply to it."""
        new, flag = self._new.tree, self.step.flag
        if not self.pairing.stop:
            yield from texts.invariants(new.upgrade_invariants, new, protocol, flag, self._numbers)
            return
        for declared in new.upgrade_invariants:
            with suppress(SpecError):
                yield from texts.invariants((declared,), new, protocol, flag, self._numbers)

    def _claims(
        self, views: Sequence[View], steps: Sequence[Step], shared: Collection[str]
    ) -> Iterator[checked.Property]:
        """Yield the new version's properties as they apply to nodes of all versions.

        One that the old version claims too must also hold of the old nodes' stored values.
        """
        for own in self._new.protocol.properties:
            if own.kind not in ("safety", "invariant"):
                continue
            claim, step = self.pairing.from_new.of(own), lemmas.is_step_property(own)
            found = viewed(claim, views, self._numbers, "step" if step else "migrated")
            if own.name in shared and not self.pairing.stop:
                stored = viewed(claim, views, self._numbers, "stored")
                if handlers.canonical(stored) != handlers.canonical(found):
                    found = replace(found, body=terms.all_of((found.body, stored.body), own.span))
            yield self._after_stops(found, steps)

    def _old_lemmas(self, stopped: Expression | None) -> Iterator[Lemma]:
        own = [
            Lemma(p, "old", p.name)
            for p in self._old.protocol.properties
            if p.kind in ("safety", "invariant")
        ]
        for lemma in (*own, *self._old.lemmas):
            if lemmas.is_step_property(lemma.property):
                continue
            try:
                claim = self.pairing.from_old.of(lemma.property)
            except Incompatible:
                continue
            claim = replace(claim, kind="invariant", name=f"{claim.name}_old")
            is_unconditional = lemma.lasting or lemma in own or lemma.origin == "new"
            if stopped is not None and is_unconditional and self._is_about_old_calls(claim):
                lasting = replace(claim, name=f"{claim.name}_after_the_stop")
                yield Lemma(lasting, "old", lemma.name, lemma.restricted, lasting=True)
            if stopped is not None:
                claim = replace(claim, body=terms.implies(terms.negated(stopped), claim.body))
            # After a rolling upgrade too, a call of the old version may land beyond a later stop.
            lasts = is_unconditional and stopped is None
            yield Lemma(claim, "old", lemma.name, lemma.restricted, lasts)
            if stopped is None:
                for one in lemmas.restrictions(claim, lambda n: terms.negated(self._upgraded(n))):
                    yield Lemma(one, "old", lemma.name, True)

    def _is_about_old_calls(self, claim: checked.Property) -> bool:
        """Whether a claim reads delayed calls that the new version's invariants cannot speak of."""
        pairing = self.pairing
        services_ = {site.service for site in pairing.old.calls} - self._migrations.keys()
        new = {ghost.name for ghost in pairing.new.ghosts}
        read = (part.name for part in checked.walk(claim) if isinstance(part, checked.Variable))
        return any(name not in new and name.partition(".")[0] in services_ for name in read)

    def _new_lemmas(self, claims: Sequence[checked.Property]) -> Iterator[Lemma]:
        for claim in claims:
            if claim.kind == "invariant" and not lemmas.is_step_property(claim):
                yield Lemma(claim, "new", claim.name)
                for one in () if self.pairing.stop else lemmas.restrictions(claim, self._upgraded):
                    yield Lemma(one, "new", claim.name, True)

    def _followed(self, names: dict[Key, str]) -> dict[Key, str]:
        """Return the names that a version has in the old protocol as those in the composition."""
        old = self.pairing.from_old
        now = dict(self._renamed)
        now |= {("variable", *place): v.name for place, v in old.variables.items()}
        now |= {
            ("type", "", str(t)): str(image) for t, image in self.pairing.extension.images.items()
        }
        now |= {
            (_KINDS[kind], role, name): s.name for (kind, role, name), s in old.signatures.items()
        }
        now |= {
            ("parameter", "", own): new for own, new in self.pairing.extension.parameters.items()
        }
        return {key: now.get((key[0], key[1], name), name) for key, name in names.items()}

    def _unobserved(self, safety: Sequence[checked.Property]) -> Iterator[str]:
        """Say which ghosts and outputs of the safety properties the old version lacks."""
        known = self.pairing.from_old.signatures
        for claim in safety if not self.pairing.stop else ():
            for part in checked.walk(claim):
                if (
                    isinstance(part, checked.Output)
                    and (checked.Output, "", part.name) not in known
                ):
                    yield f"`{claim.name}` depends on `{part.name}`, which old nodes never output"
                elif isinstance(part, checked.Variable) and part.kind == "ghost":
                    pair = self.pairing.pairs.get((owner_of(part), part.name))
                    if pair is not None and pair.old is None:
                        yield (
                            f"`{claim.name}` depends on the ghost `{part.name}`, which old nodes "
                            "update only in handlers whose code is the same in both versions"
                        )


def _distinct(
    first: Sequence[checked.Property],
    more: Iterable[checked.Property],
    suffix: str = "_old",
    all_: bool = False,
) -> tuple[checked.Property, ...]:
    """Return properties with distinct names; without those that repeat one, unless `all_`."""
    found = {claim.name: claim for claim in first}
    said = [] if all_ else [handlers.canonical(claim) for claim in first]
    for claim in more:
        if all_ or handlers.canonical(claim) not in said:
            name = terms.fresh(claim.name + suffix * (claim.name in found), found)
            found[name] = replace(claim, name=name)
    return tuple(found.values())


def _lost_claims(old: checked.Protocol, new: checked.Protocol) -> set[str]:
    """Return the old objects and claims of linearizability that the new version does not have."""
    same = handlers.canonical(new.objects)
    lost = {one.type.name for one in old.objects if handlers.canonical(one) not in same}
    claims = [(one.name, one.object, one.by) for one in new.linearizables]
    return lost | {
        one.name
        for one in old.linearizables
        if one.object.name in lost or (one.name, one.object, one.by) not in claims
    }
