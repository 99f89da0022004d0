"""Candidate invariants and facts of a composition."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import product
from typing import Any

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.typecheck.tree.checked import Expression
from accordant.upgrade.extension import events_of
from accordant.upgrade.pairing import Pairing, state_variable, variables_of
from accordant.upgrade.result import Incompatible, Lemma, Step
from accordant.upgrade.service_reads import grown_variables, holds_old_values


def is_step_property(claim: checked.Property) -> bool:
    """Whether a property uses `old`."""
    return any(isinstance(p, checked.Observed) and p.old for p in checked.walk(claim.body))


def restrictions(
    claim: checked.Property, runs: Callable[[Expression], Expression]
) -> Iterator[checked.Property]:
    """Yield a property for just the nodes that meet `runs`: in all roles, and in one at a time."""
    bound = (part.type for part in checked.walk(claim.body) if isinstance(part, checked.Binding))
    roles = list(dict.fromkeys(type_ for type_ in bound if isinstance(type_, types.RoleType)))
    seen = [claim.body]
    for name, chosen in ("nodes", roles), *((role.name, [role]) for role in roles):
        if (body := _restricted(claim.body, chosen, runs)) not in seen:
            seen.append(body)
            yield replace(claim, name=f"{claim.name}_for_{name}", body=body)


def _restricted(
    body: Expression, roles: Sequence[types.RoleType], runs: Callable[[Expression], Expression]
) -> Expression:
    """Return a formula in which `forall` covers, of the nodes that it reads, those that `runs`."""

    def rule(node: Any) -> Any:
        if not isinstance(node, checked.Quantified) or node.kind != "forall":
            return node
        read = [
            part.node
            for part in checked.walk(node.body)
            if isinstance(part, checked.Read | checked.InState | checked.Deadline | checked.InPhase)
        ]
        for part in checked.walk(node.body):
            if isinstance(part, checked.CallDefinition):
                read += part.arguments
        nodes = (checked.Local(b, node.span) for b in node.bindings if b.type in roles)
        tests = (runs(one) for one in nodes if one in read)
        return replace(node, body=terms.implies(terms.all_of(tests, node.span), node.body))

    return walk.mapped(body, rule)


class Structure:
    """What follows from the way in which two versions are composed."""

    def __init__(
        self,
        pairing: Pairing,
        composed: checked.Protocol,
        flags: Mapping[str, checked.Variable],
        stopped: Expression | None,
        migrated: Collection[str],
    ) -> None:
        self._migrated = migrated
        self._pairing, self._composed, self._flags, self._stopped = (
            pairing,
            composed,
            flags,
            stopped,
        )

    def lemmas(self, earlier: Sequence[Step]) -> Iterator[Lemma]:
        """Yield the invariants; `earlier` are the steps of a chain before this one."""
        own = (*self._unstarted(), *self._old_values(), *self._old_rows(), *self._histories())
        for name, body in (*own, *self._in_order(earlier)):
            if not terms.is_true(body):
                claim = checked.Property("invariant", name, body, None, body.span)
                yield Lemma(claim, "structure", name)

    def _local(self, name: str, type_: types.Type, span: Span) -> checked.Local:
        return checked.Local(self._pairing.extension.binding(name, type_, span), span)

    def _upgraded(self, node: Expression) -> Expression:
        return checked.Read(node, self._flags[str(node.type)], node.span)

    def _is_old(self, node: Expression) -> Expression:
        """Return the condition that all that a node has done, it did in the old version."""
        return terms.negated(self._stopped or self._upgraded(node))

    def _entry(
        self, node: Expression, variable: checked.Variable
    ) -> tuple[list[checked.Binding], Expression]:
        """Return a node's variable; of a map, the entry at keys that are still to be bound."""
        keys = [self._local("key", type_, node.span) for type_ in terms.entries(variable.type)[0]]
        read = checked.Read(node, variable, node.span)
        return [key.binding for key in keys], terms.looked_up(read, keys)

    def _is_added(self, variable: checked.Variable) -> bool:
        pair = self._pairing.pairs.get((str(variable.role), variable.name))
        return variable.kind != "ghost" and pair is not None and pair.old is None

    def _unstarted(self) -> Iterator[tuple[str, Expression]]:
        """A node that has not started has its initial state. Before a stop, no new node has."""
        for role in self._composed.roles:
            span, events = role.span, {type(handler.event) for handler in role.handlers}
            node = self._local("n", role.type, span)
            fresh = checked.InPhase(node, "Fresh", span) if checked.StartEvent in events else None
            parts: list[Expression] = []
            shared = role.service and role.type.name not in self._migrated
            for variable in filter(self._is_added, role.variables) if shared else role.variables:
                if variable.kind != "const" and variable is not self._flags[role.type.name]:
                    keys, value = self._entry(node, variable)
                    first = walk.substituted(terms.initial_of(variable), {}, node)
                    parts.append(terms.for_all(keys, terms.equals(value, first)))
            if state_variable(role) and role.initial_state:
                parts.append(checked.InState(node, role.initial_state, span))
            if fresh is not None:
                body = terms.implies(fresh, terms.all_of(parts, span))
                yield f"{role.type}_starts_afresh", terms.for_all((node.binding,), body)
            if self._stopped is not None:
                if fresh is None and (role.stops or checked.RecoverEvent in events):
                    parts.append(terms.negated(checked.InPhase(node, "Down", span)))
                new = None if shared else self._upgraded(node)
                waits = terms.all_of((terms.negated(self._stopped), new), span)
                body = terms.implies(waits, fresh or terms.all_of(parts, span))
                yield f"{role.type}_waits_for_the_stop", terms.for_all((node.binding,), body)

    def _in_order(self, earlier: Sequence[Step]) -> Iterator[tuple[str, Expression]]:
        """The stops of a chain happen in order, and so do the upgrades of each node."""
        stops = {step.stopped for step in earlier}
        for ghost in self._composed.ghosts:
            if self._stopped is not None and ghost.name in stops:
                before = checked.Read(None, ghost, ghost.span)
                yield f"{ghost.name}_first", terms.implies(self._stopped, before)
        for step, (name, flag) in product(earlier[-1:], self._flags.items()):
            node = self._local("n", types.RoleType(name, flag.span), flag.span)
            before = checked.Read(node, replace(flag, name=step.flag), flag.span)
            body = terms.implies(self._upgraded(node), before)
            yield f"{name}_{step.flag}_first", terms.for_all((node.binding,), body)

    def _old_values(self) -> Iterator[tuple[str, Expression]]:
        """The variables of an old node have values of the old types."""
        pairing = self._pairing
        services = {role.type.name for role in self._composed.roles if role.service}
        for (role, name), before in variables_of(pairing.old).items():
            pair = pairing.pairs.get((role, name))
            if not role or pair is None or pair.old is None or before.role is None:
                continue
            if role in services and role not in self._migrated:
                continue  # its flag never changes; see `_old_rows`
            extension = pairing.extension
            is_old = extension.has_old_parts if role in services else extension.is_old
            node, entry = self._local("n", before.role, before.span), terms.entries(before.type)[1]
            if before.is_state and pair.shared and before.type != pair.old.type:
                assert isinstance(before.type, types.EnumType)
                states = (checked.InState(node, state, node.span) for state in before.type.members)
                body = terms.any_of(states, node.span)
            elif not before.is_state and pairing.extension.changes(entry):
                try:
                    keys, value = self._entry(node, pair.old)
                    body = terms.for_all(keys, is_old(value, entry))
                except Incompatible:
                    continue
            else:
                continue
            old = terms.implies(terms.negated(self._upgraded(node)), body)
            yield f"{role}_{name.replace('.', '_')}_is_old", terms.for_all((node.binding,), old)

    def _old_rows(self) -> Iterator[tuple[str, Expression]]:
        """A service has only old values before a stop, and perhaps during a rolling upgrade."""
        pairing = self._pairing
        for role in (role for role in self._composed.roles if role.service):
            for name, old in grown_variables(pairing, role.type.name).items():
                variable = pairing.variables[role.type.name, name]
                node = self._local("n", role.type, variable.span)
                rows, initial = checked.Read(node, variable, node.span), terms.initial_of(variable)
                try:
                    body = holds_old_values(pairing.extension, rows, old, initial)
                except Incompatible:
                    continue
                if self._stopped is not None:
                    body = terms.implies(terms.negated(self._stopped), body)
                yield f"{role.type}_{name}_has_old_rows", terms.for_all((node.binding,), body)

    def _histories(self) -> Iterator[tuple[str, Expression]]:
        """The old version sends only its own messages, and gives added fields their defaults."""
        p, old = self._composed, self._pairing.from_old
        spoken = {
            part.subject.name
            for part in checked.walk(self._pairing.new)
            if isinstance(part, checked.Sent)
        }
        known = {one.name for one in old.signatures.values() if not isinstance(one, checked.Timer)}
        for event in events_of(p):
            if isinstance(event, checked.Message):
                roles, linked = [way.sender for way in event.channels], event.order != "any"
            else:
                roles, linked = list(event.roles) if event.name in spoken else [], False
            span = event.span
            for role in dict.fromkeys(roles):
                node = self._local("n", role, span)
                added = {
                    f.name: self._local(f.name, f.type, span)
                    for f in event.fields
                    if (event.name, f.name) in old.absent
                }
                sent = checked.Sent(
                    event, tuple(added.get(f.name) for f in event.fields), node, None, span
                )
                happened: list[Expression] = [sent]
                if linked:
                    happened.append(checked.Pending(sent, span))
                defaults = (terms.equals(v, old.absent[event.name, n]) for n, v in added.items())
                then = (
                    terms.all_of(defaults, span)
                    if event.name in known
                    else checked.BoolValue(False, span)
                )
                premise = terms.all_of((terms.any_of(happened, span), self._is_old(node)), span)
                bound = (node.binding, *(value.binding for value in added.values()))
                yield (
                    f"{event.name}_of_old_{role}",
                    terms.for_all(bound, terms.implies(premise, then)),
                )

    def facts(self) -> Iterator[Lemma]:
        """Yield that an old and a new quorum intersect, where their thresholds differ."""
        pairing, faulty = self._pairing, {one.role for one in self._composed.byzantine}
        olds = [pairing.from_old.of(quorum.type) for quorum in pairing.old.quorums]
        news = [quorum.type for quorum in pairing.new.quorums]
        for old, new in product(olds, news):
            if (
                old.of != new.of
                or (old in news and new in olds)
                or not isinstance(old.of, types.RoleType)
            ):
                continue
            span = new.span
            p, q, n = (
                self._local("p", old, span),
                self._local("q", new, span),
                self._local("n", old.of, span),
            )
            both: list[Expression] = [checked.Member(n, p, span), checked.Member(n, q, span)]
            if old.of in faulty:
                both.append(terms.negated(checked.IsFaulty(n, span)))
            some = checked.Quantified("exists", (n.binding,), terms.all_of(both, span), span)
            name = f"{old}_meets_{new}"
            claim = checked.Property(
                "fact", name, terms.for_all((p.binding, q.binding), some), None, span
            )
            yield Lemma(claim, "structure", name)
