"""Replicated logs in a form for which inference does not have the standard lemmas.

Inference itself recognizes a log by running the spec. Here the code only has to look like one: a
role appends to a variable, and the members of a quorum write one of that type on a message.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.checked import Assign, Expression, Handler, Protocol, Role, Variable


@dataclass(frozen=True, slots=True)
class _Log:
    """A leader's `handler` has an `append`. The role `followers` keeps the entries in `copy`."""

    handler: Handler
    append: Assign
    followers: Role
    copy: Variable


def unread_logs(protocol: Protocol) -> Iterator[Spelling]:
    """Yield what keeps inference from proving a replicated log."""
    for log in _logs(protocol):
        yield from _roles(protocol, log)
        if isinstance(log.copy.type, types.ListType):
            yield from _of_list(protocol, log)
        else:
            yield from _of_map(log)
        yield from _snapshots(log)
        yield from _state_machines(log)


def _logs(protocol: Protocol) -> Iterator[_Log]:
    voting = {quorum.type.of for quorum in protocol.quorums}
    copies = {
        assignment.variable: role
        for role in protocol.roles
        if role.type in voting
        for handler in role.handlers
        if isinstance(handler.event, checked.MessageEvent)
        for assignment in _assignments(handler)
    }
    for handler in (handler for role in protocol.roles for handler in role.handlers):
        for append in filter(_is_append, _assignments(handler)):
            own = append.variable
            others = (one for one in copies if one.type == own.type and one.role != own.role)
            if copy := own if own in copies else next(others, None):
                yield _Log(handler, append, copies[copy], copy)


def _assignments(handler: Handler) -> list[Assign]:
    statements = walk.all_statements(handler.body)
    return [one for one in statements if isinstance(one, Assign) and not one.ghost]


def _reads(*nodes: Expression) -> set[Variable]:
    parts = (part for node in nodes for part in walk.everything(node))
    return {part.variable for part in parts if isinstance(part, checked.Read)}


def _is_append(assignment: Assign) -> bool:
    """Whether it extends a list, or stores the node's epoch at an index of a map."""
    match assignment.variable.type, assignment.value:
        case types.ListType(), checked.Concat(left=checked.Read(variable=extended)):
            return extended == assignment.variable
        case types.MapType(key=types.OrderedType() | types.IntType() as index), value:
            read = (variable.type for variable in _reads(value))
            has_epoch = any(isinstance(one, types.OrderedType) and one != index for one in read)
            return has_epoch and bool(assignment.keys)
        case _:
            return False


def _roles(protocol: Protocol, log: _Log) -> Iterator[Spelling]:
    leader = log.append.variable.role
    if leader != log.followers.type:
        advice = (
            f"{leader} appends to a log that {log.followers.type} replicates. Inference knows logs "
            "only where one role does both, so make the leader a `state` of that role."
        )
        yield Spelling(log.append.span, advice)
    for byzantine in protocol.byzantine:
        advice = (
            f"nodes may be Byzantine, so inference does not treat `{log.copy.name}` as a "
            "replicated log. Write its invariants yourself, for the nodes that are not `faulty`."
        )
        yield Spelling(byzantine.span, advice)


def _of_list(protocol: Protocol, log: _Log) -> Iterator[Spelling]:
    name = log.copy.name
    quorums = [quorum for quorum in protocol.quorums if quorum.type.of == log.followers.type]
    for quorum in quorums[1:]:
        advice = (
            f"there is a further kind of quorum, but the lemmas about the list `{name}` use only "
            f"`{quorums[0].type.name}`. Elect and commit with that one, or keep the log in a map."
        )
        yield Spelling(quorum.span, advice)
    if protocol.clocks is not None:
        advice = (
            f"`clocks` keeps inference from treating the list `{name}` as a replicated log. Run "
            "`accordant infer --write` without the clocks and what uses them, then put them back."
        )
        yield Spelling(protocol.clocks.span, advice)


def _of_map(log: _Log) -> Iterator[Spelling]:
    name = log.copy.name
    index = log.append.keys[0].type
    moves_end = any(one.variable.type == index for one in _assignments(log.handler))
    if not moves_end and not isinstance(log.handler.event, checked.MessageEvent):
        advice = (
            f"an entry is added to `{log.append.variable.name}`, but no variable says where that "
            f"log ends. Keep its last index in a variable of type `{index}`, and advance it here."
        )
        yield Spelling(log.append.span, advice)
    for handler in log.followers.handlers:
        writes = any(one.variable == log.copy for one in _assignments(handler))
        if not writes or not isinstance(handler.event, checked.MessageEvent):
            continue
        message = handler.event.message
        if any(_is_batch(field.type, index) for field in message.fields):
            advice = (
                f"a message carries several entries of the map `{name}`, which inference cannot "
                "follow. Send one entry in each message, or keep the log in a list."
            )
            yield Spelling(message.span, advice)
        if message.order != "any":
            advice = (
                f"entries of `{name}` travel on a link that is `{message.order}`, where inference "
                "has no lemmas about logs. Use default links, and check the previous entry instead."
            )
            yield Spelling(message.span, advice)


def _is_batch(type_: types.Type, index: types.Type) -> bool:
    has_indexes = types.has_collection(type_) and index in types.components(type_)
    return has_indexes or isinstance(type_, types.ListType)


def _snapshots(log: _Log) -> Iterator[Spelling]:
    advice = (
        f"the beginning of `{log.copy.name}` is discarded, and inference finds no lemmas about "
        "snapshots. Keep the whole log in a `ghost`, and write the invariants about that."
    )
    for node in checked.walk(log.followers):
        if not isinstance(node, Assign | checked.Clear):
            continue
        if node.variable == log.copy and _drops_beginning(node):
            yield Spelling(node.span, advice)


def _drops_beginning(change: Assign | checked.Clear) -> bool:
    """Whether it is like `log := log[n:]`, or `clear log[i] where i <= n`."""
    if isinstance(change, Assign):
        return isinstance(change.value, checked.Slice) and change.value.start is not None
    match change.condition:
        case checked.Compare(operator="<" | "<=", left=checked.Local(binding=lower)):
            return lower in walk.bindings(change.pattern)
        case checked.Compare(operator=">" | ">=", right=checked.Local(binding=lower)):
            return lower in walk.bindings(change.pattern)
        case _:
            return False


def _state_machines(log: _Log) -> Iterator[Spelling]:
    """Yield the assignments that use an entry, in a handler that moves a cursor over the log."""
    for handler in log.followers.handlers:
        assignments = _assignments(handler)
        changed = {one.variable for one in assignments}
        if log.copy in changed:
            continue
        entries = _entries_at(handler, log.copy, changed)
        for one in assignments:
            used = (part for whole in (*one.keys, one.value) for part in walk.everything(whole))
            if any(part in entries for part in used):
                advice = (
                    f"`{one.variable.name}` is computed by applying `{log.copy.name}`, and "
                    "inference finds no lemmas about that. Output each applied entry with its "
                    "index, and claim that these outputs agree."
                )
                yield Spelling(one.span, advice)


def _entries_at(handler: Handler, log: Variable, cursors: set[Variable]) -> list[Expression]:
    """Return the reads of a log at one of some variables, and the locals that are made of them."""
    found: list[Expression] = []
    for node in checked.walk(handler):
        match node:
            case checked.Element(list=whole, index=at) | checked.Lookup(map=whole, key=at):
                scalars = (one for one in _reads(at) if one.type == at.type)
                if log in _reads(whole) and not cursors.isdisjoint(scalars):
                    found.append(node)
    for node in checked.walk(handler):
        match node:
            case checked.Let(value=value) | checked.Match(subject=value):
                if any(part in found for part in walk.everything(value)):
                    found += (checked.Local(one, one.span) for one in walk.bindings(node.pattern))
    return found
