"""Services and tasks in a composition.

A service has one state, in the newest types, and each call runs the code of its caller's version on
it. An operation that is the same in both versions is there once. Any other is there twice, each
with its own call sites and delayed calls. If a place refuses a call, for its version or for a value
that the version lacks, the call is one that never runs. `service_changes` compares the versions.

Only a service with `on upgrade` has a version. It takes an upgrade step after a full stop, like a
node that pauses. Its place refuses old calls from then on. One that lands between the stop and that
step commutes with the steps of the new nodes, which have not used this service yet. So the model
lets it land only before the stop.

Other code may call the public operations of both versions at any time. With a stop, it calls the
old ones only before, and the new ones only after.

A call runs or is delayed as its caller's version says, and lands at any time, also after a stop.
A change of version ends the node's tasks and empties its mailboxes. As for a crash, a call that
takes effect afterwards is one that was delayed just before. Since no task survives, the versions
can share its variables wherever their names and types agree.
"""

from collections.abc import Iterator, Sequence
from typing import Any, cast

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Diagnostics
from accordant.syntax import tree
from accordant.typecheck.protocol import check
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.upgrade.outlines import without_outlines
from accordant.upgrade.pairing import Pairing, variables_of
from accordant.upgrade.programs import reset
from accordant.upgrade.texts import Spec

_TREE = checked.__name__, types.__name__

# --- preparing the versions ---


def with_same_buckets(specs: Sequence[Spec]) -> Iterator[Spec]:
    """Yield the versions, such that a bucket has its `keys` in all of them if one lists it."""

    def buckets(spec: Spec) -> Iterator[tuple[object, tree.RoleDeclaration]]:
        for one in (one for one in declared_services(spec) if one.is_bucket):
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


def declared_services(spec: Spec) -> list[tree.RoleDeclaration]:
    """Return the declarations of a version's services."""
    return [d for d in spec.tree.declarations if isinstance(d, tree.RoleDeclaration) and d.service]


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


def public(pairing: Pairing) -> tuple[checked.PublicOperation, ...]:
    """Return the composition's public operations."""
    names = {key[2]: one.name for key, one in pairing.from_old.signatures.items() if not key[1]}
    olds = (
        replace(p, request=names[p.request], returns=names[p.returns]) for p in pairing.old.public
    )
    return tuple({one.request: one for one in (*olds, *pairing.new.public)}.values())


def caller(sites: Sequence[checked.CallSite], handler: checked.Handler) -> checked.Local | None:
    """Return the node whose call a service's handler runs or delays; None if no task waits."""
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
