"""Services and tasks in a composition.

A service has no version, and takes no upgrade step. It has the variables and operations of all
versions, and those of one name must be the same except for ghost code. So it does not matter whose
code runs a call: that of the caller, as in a database transaction, or that of the service. If the
service lacks an operation at some time, the call is one that never runs.

A call runs or is delayed as its caller's version says, and lands at any time, also after a stop.
A change of version ends the node's tasks and empties its mailboxes. As for a crash, a call that
takes effect afterwards is one that was delayed just before. Since no task survives, the versions
can share its variables wherever their names and types agree.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, cast

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Diagnostics
from accordant.syntax import tree
from accordant.typecheck import checked, terms, types, walk
from accordant.typecheck.protocol import check
from accordant.typecheck.tasks.operations import operations
from accordant.upgrade.handlers import canonical, without_ghosts
from accordant.upgrade.outlines import without_outlines
from accordant.upgrade.pairing import Pairing, same_start, variables_of
from accordant.upgrade.programs import reset
from accordant.upgrade.renaming import Translation
from accordant.upgrade.result import Incompatible, incompatible
from accordant.upgrade.texts import Spec

_TREE = checked.__name__, types.__name__
_RENAME = "give the new operation another name: an old call can land after the upgrade"

# --- preparing the versions ---


def with_same_buckets(specs: Sequence[Spec]) -> Iterator[Spec]:
    """Yield the versions, such that a bucket has its `keys` in all of them if one lists it."""

    def buckets(spec: Spec) -> Iterator[tuple[object, tree.RoleDeclaration]]:
        for one in (one for one in _services(spec) if one.library):
            objects = variables_of(spec.protocol)[one.name.text, one.variables[0].name.text]
            yield (one.name.text, str(objects.type)), one

    listed = {key: one for spec in specs for key, one in buckets(spec) if one.variables[1:]}
    for spec in specs:
        fuller = {id(one): listed.get(key) for key, one in buckets(spec) if not one.variables[1:]}
        declared = tuple(fuller.get(id(one)) or one for one in spec.tree.declarations)
        whole, own = replace(spec.tree, declarations=declared, imports=()), spec.protocol
        found = check(whole, own.source, Diagnostics()) if any(fuller.values()) else None
        if found is None:
            yield spec
        else:
            yield Spec(without_outlines(replace(found, imports=own.imports)), whole)


def with_sites_of(old: checked.Protocol, new: Spec) -> Spec:
    """Return a version whose tasks' `awaits` have the old sites too, so that both can share it."""
    before = {enum.name: enum.members for enum in old.enums}
    names = {f"{task.role}.{task.name}" for task in new.protocol.tasks}
    done: dict[int, Any] = {}
    wider = {
        enum.name: replace(enum, members=tuple(dict.fromkeys((*enum.members, *before[enum.name]))))
        for enum in new.protocol.enums
        if enum.name in names and set(before.get(enum.name, ())) - set(enum.members)
    }

    def visit(node: Any) -> Any:
        if isinstance(node, tuple):
            return tuple(map(visit, node))
        if isinstance(node, types.EnumType):
            return wider.get(node.name, node)
        if not isinstance(node, Struct) or type(node).__module__ not in _TREE:
            return node
        if id(node) not in done:
            done[id(node)] = walk.with_fields(node, visit)
        return done[id(node)]

    return Spec(cast(checked.Protocol, visit(new.protocol)), new.tree) if wider else new


def _services(spec: Spec) -> list[tree.RoleDeclaration]:
    return [d for d in spec.tree.declarations if isinstance(d, tree.RoleDeclaration) and d.service]


# --- what a service can't do ---


def changed_state(pairing: Pairing, new: Spec) -> Iterator[Incompatible]:
    """Yield the reasons why both versions can't use the stored state of a service as it is."""
    help_ = "add a variable with another name and type, and let a task copy the data"
    services = {one.name.text for one in _services(new)}
    for written in (one for one in new.tree.migrations if one.role in services):
        yield incompatible("a service's state can't be migrated", written.span, help_)
    olds, lasts = variables_of(pairing.old), variables_of(pairing.last)
    for place, after in variables_of(new.protocol).items():
        if place[0] in services and place in lasts:
            before = olds[place]
            type_, initial = pairing.from_old.of((before.type, before.initial))
            what = f"`{after.name}` of the service {after.role}"
            if pairing.extension.changes(before.type) or type_ != after.type:
                yield incompatible(f"the type of {what} changes", after.span, help_, before.span)
            elif before.kind != after.kind or not same_start(
                replace(before, type=type_, initial=initial), after
            ):
                message = f"the kind or initial value of {what} changes"
                yield incompatible(message, after.span, help_, before.span)


def changed_operations(
    pairing: Pairing, last: Spec, embed: Translation, new: Spec
) -> Iterator[Incompatible]:
    """Yield the operations that differ in more than ghost code. `embed` translates `last`."""
    ghosts = {place for place, one in pairing.variables.items() if one.kind == "ghost"}
    ghosts |= {("", one.name) for spec in (last, new) for one in spec.protocol.ghosts}
    olds = _operations(last)
    for name, after in _operations(new).items():
        if name not in olds and any(
            name == f"{c.service}.{c.operation}" for c in pairing.old.calls
        ):
            message = f"the operation `{name}` was removed, and comes back"
            yield incompatible(message, after.span, _RENAME)
        elif name in olds:
            both = pairing.from_old.of(embed.of(olds[name])), pairing.from_new.of(after)
            before, now = (canonical(without_ghosts(one, ghosts)) for one in both)
            if before != now:
                message = f"the operation `{name}` changes"
                yield incompatible(message, after.span, _RENAME, olds[name].span)


def _operations(spec: Spec) -> dict[str, checked.Handler]:
    """Return the operations, with requests whose names no declaration can have."""
    found: dict[str, checked.Handler] = {}
    for request, _, handler in operations(spec.tree, spec.protocol):
        own = replace(request, name=f"{request.roles[0]}.{request.name}")
        found[own.name] = replace(handler, event=replace(handler.event, request=own))
    return found


# --- tasks and calls ---


def tasks(pairing: Pairing) -> tuple[checked.Task, ...]:
    """Return the composition's tasks. Those that share their `awaits` are one."""
    found = {(task.role, task.variables[0]): task for task in pairing.new.tasks}
    renamed = pairing.from_old.variables
    for before in pairing.old.tasks:
        variables = tuple(renamed[before.role, name].name for name in before.variables)
        mailbox = tuple(renamed["", name].name for name in before.mailbox)
        ghosts = tuple(renamed[before.role, name].name for name in before.ghosts)
        key = before.role, variables[0]
        task = found.get(key) or replace(before, variables=(), mailbox=(), ghosts=())
        found[key] = replace(
            task,
            variables=tuple(dict.fromkeys((*task.variables, *variables))),
            mailbox=tuple(dict.fromkeys((*task.mailbox, *mailbox))),
            ghosts=tuple(dict.fromkeys((*task.ghosts, *ghosts))),
        )
    return tuple(found.values())


def calls(pairing: Pairing) -> tuple[checked.CallSite, ...]:
    """Return the composition's call sites."""
    names = {key[2]: one.name for key, one in pairing.from_old.signatures.items() if not key[1]}
    events = "call", "returns", "runs", "answered", "unknown", "delayed", "lands"
    olds = (
        replace(site, **{event: names.get(getattr(site, event)) for event in events})
        for site in pairing.old.calls
    )
    found = {site.call: site for site in pairing.new.calls}
    return (*found.values(), *(site for site in olds if site.call not in found))


def caller(sites: Sequence[checked.CallSite], handler: checked.Handler) -> checked.Local | None:
    """Return the node whose call a service's handler runs or delays; None if the call lands."""
    event = handler.event
    assert isinstance(event, checked.RequestEvent)
    for site in sites:
        if event.request.name in (site.runs, site.delayed):
            pattern = event.patterns[event.request.name == site.delayed]
            return checked.Local(next(walk.bindings(pattern)), handler.span)
    return None


def emptied(pairing: Pairing, role: checked.Role) -> Iterator[checked.Statement]:
    """Yield the statements that empty a node's mailboxes and ghost locals, of all versions."""
    node = checked.SelfNode(role.type, role.span)
    for task in (task for task in tasks(pairing) if task.role == role.type.name):
        for ghost in (pairing.variables["", name] for name in task.mailbox):
            assert isinstance(ghost.type, types.MapType)
            empty = terms.default_of(ghost.type.value, role.span)
            yield checked.Assign(ghost, (node,), "set", empty, role.span)
        for name in task.ghosts:
            yield reset(pairing.variables[task.role, name], pairing.from_new)


def ended(pairing: Pairing, role: checked.Role) -> Iterator[checked.Statement]:
    """Yield the statements that end a node's tasks, which a pause would not do by itself."""
    name = role.type.name
    for task in (task for task in tasks(pairing) if task.role == name):
        yield from (reset(pairing.variables[name, v], pairing.from_new) for v in task.variables)
    yield from emptied(pairing, role)
