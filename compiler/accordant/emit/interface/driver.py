"""What a module requires of its driver: links, clocks, shared constants, calls and fresh values."""

import json
import textwrap
from collections import defaultdict
from collections.abc import Iterator

from accordant.emit.code.simplify import executable
from accordant.emit.code.traits import needs_now
from accordant.emit.interface.compared import compared_types
from accordant.emit.interface.open_roles import fixed_roles, line_of, needing_cluster
from accordant.emit.python.text import WIDTH, dict_text, literal
from accordant.emit.scopes import Names, events
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.walk import all_statements

_ORDERS = {
    "at most once": "each send is delivered at most once",
    "fifo": (
        "delivery from one node to another is in the order sent, without duplicates or gaps, "
        "also across crashes"
    ),
}


def requirements(protocol: checked.Protocol, names: Names) -> str:
    """Return the paragraph of the module's docstring; empty if the defaults suffice."""
    items = [
        textwrap.fill(item, WIDTH, initial_indent="- ", subsequent_indent="  ")
        for item in _requirements(protocol, names)
    ]
    return "\n".join(["A driver must provide:", *items, "", ""]) if items else ""


def _requirements(protocol: checked.Protocol, names: Names) -> Iterator[str]:
    promises = defaultdict[str, list[str]](list)
    for message in protocol.messages:
        if message.order != "any":
            promises[_ORDERS[message.order]].append(message.name)
        if message.reliable:
            promises["each send to a node that stays up is eventually delivered"].append(
                message.name
            )
    for promise, messages in promises.items():
        yield f"Links for {', '.join(messages)}: {promise}."
    if protocol.clocks is not None:
        numerator, denominator = protocol.clocks.drift
        drift = f"by at most {numerator}/{denominator}" if numerator else "not at all"
        yield (
            "`now` with each event: the node's clock in milliseconds. It is never negative, runs "
            f"on through restarts, and its rate differs from real time {drift}."
        )
        if skew := protocol.clocks.skew:
            yield f"Clocks, of nodes and of services, that differ by at most {skew} ms."
        yield "Timers that fire only while armed, and not before `now` at arming plus `low`."
        if late := protocol.clocks.late:
            yield f"Timers that fire no later than {late} ms after `now` at arming plus `high`."
        if within := protocol.clocks.within:
            yield f"Messages that are delivered within {within} ms of their send, or never."
    if protocol.constants:
        fields = ", ".join(f"`{names.shared(constant)}`" for constant in protocol.constants)
        yield f"The same {fields} in the `Cluster` of every node."
    if protocol.calls:
        yield (
            "The calls in the table `CALLS`. For the output `call` it requests `runs` of the "
            "service, at most once. For the service's output `returns` it requests `answered` of "
            "the caller; or it gives up and requests `unknown`. A call gets one outcome, and none "
            "after its node has restarted. No client makes these requests or sees these outputs."
        )
    if any(question.fresh for question in protocol.questions):
        yield "For each question in the table `FRESH`, a new value, such as a UUID."
    if any(question.absent_from for question in protocol.questions):
        yield (
            "For a question that is also in the table `ROW_NUMBERS`, any value will do that is no "
            "key of the variables there, and no other answer in the step."
        )
    if any(question.setting for question in protocol.questions):
        yield "For each question in the table `SETTINGS`, the node's value, within its range."


def tables(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return the tables that state the same to the runtime."""

    def table(name: str, annotation: str, value: str) -> list[str]:
        while name in names.globals:  # the spec's class keeps its name
            name += "_"
        return [f"{name}: Final[{annotation}] = {value}"]

    lines: list[str] = []
    links = ", ".join(
        f"{literal(message.name)}: ({literal(message.order)}, {message.reliable})"
        for message in protocol.messages
        if message.order != "any" or message.reliable
    )
    if links:
        lines += table("LINKS", "Mapping[str, tuple[str, bool]]", f"{{{links}}}")
    if protocol.clocks is not None:
        lines += table("CLOCK_DRIFT", "tuple[int, int]", str(protocol.clocks.drift))
        if protocol.clocks.skew:
            lines += table("CLOCK_SKEW", "int", str(protocol.clocks.skew))
        if protocol.clocks.bounded:
            bounds = str((protocol.clocks.late, protocol.clocks.within))
            lines += table("TIME_BOUNDS", "tuple[int | None, int | None]", bounds)
    if protocol.constants:
        pairs = (f"{literal(c.name)}: {literal(names.shared(c))}" for c in protocol.constants)
        lines += table("SHARED_CONSTANTS", "Mapping[str, str]", f"{{{', '.join(pairs)}}}")
    if services := [role.type.name for role in protocol.roles if role.service]:
        called = {s: {c.operation: 0 for c in protocol.uses if c.service == s} for s in services}
        pairs = (f"{literal(s)}: [{', '.join(map(literal, called[s]))}]" for s in services)
        lines += table("SERVICES", "Mapping[str, list[str]]", f"{{{', '.join(pairs)}}}")
        reasons = needing_cluster(protocol, names).items()
        pairs = (f"{literal(role)}: {literal(why)}" for role, why in reasons)
        lines += table("NEEDS_CLUSTER", "Mapping[str, str]", f"{{{', '.join(pairs)}}}")
    if grouped := [role for role in protocol.roles if role.group is not None]:
        pairs = (f"{literal(role.type.name)}: {literal(str(role.group))}" for role in grouped)
        lines += table("GROUPS", "Mapping[str, str]", f"{{{', '.join(pairs)}}}")
    if buckets := [literal(role.type.name) for role in protocol.roles if role.bucket]:
        lines += table("BUCKETS", "frozenset[str]", f"frozenset({{{', '.join(buckets)}}})")
    if tasks := [entry for task in protocol.tasks for entry in _task(protocol, task, names)]:
        lines += table("TASKS", "Mapping[str, Mapping[str, object]]", f"{{{', '.join(tasks)}}}")
    if protocol.calls:
        pairs = (f"{literal(call.call)}: {_site(protocol, call, names)}" for call in protocol.calls)
        lines += table("CALLS", "Mapping[str, Mapping[str, object]]", f"{{{', '.join(pairs)}}}")
    if public := [f"{literal(p.request)}: {_public(protocol, p, names)}" for p in protocol.public]:
        lines += table(
            "PUBLIC_CALLS", "Mapping[str, Mapping[str, object]]", f"{{{', '.join(public)}}}"
        )
    if caught := [literal(call.call) for call in protocol.calls if call.caught]:
        lines += table("CAUGHT_CALLS", "frozenset[str]", f"frozenset({{{', '.join(caught)}}})")
    if awaits := [f"{literal(name)}: {literal(line)}" for name, line in _await_lines(protocol)]:
        lines += table("AWAIT_LINES", "Mapping[str, str]", f"{{{', '.join(awaits)}}}")
    if draws := [question for question in protocol.questions if question.fresh]:
        pairs = (f"{literal(q.name)}: {literal(str(q.result))}" for q in draws)
        lines += table("FRESH", "Mapping[str, str]", f"{{{', '.join(pairs)}}}")
    if numbers := [question for question in protocol.questions if question.absent_from]:
        pairs = (f"{literal(q.name)}: [{', '.join(map(literal, q.absent_from))}]" for q in numbers)
        lines += table("ROW_NUMBERS", "Mapping[str, list[str]]", f"{{{', '.join(pairs)}}}")
    if settings := {q.name: q.setting for q in protocol.questions if q.setting}:
        pairs = (
            f'{literal(name)}: {{"low": {s.low}, "high": {s.high}, "default": {s.default}}}'
            for name, s in settings.items()
        )
        lines += table("SETTINGS", "Mapping[str, Mapping[str, int]]", f"{{{', '.join(pairs)}}}")
    timers = (timer for role in protocol.roles for timer in role.timers)
    if tuned := {f"{timer.role}.{timer.name}": timer.tuned for timer in timers if timer.tuned}:
        pairs = (f"{literal(name)}: {json.dumps(ends)}" for name, ends in tuned.items())
        lines += table("TUNED_TIMERS", "Mapping[str, list[int | str]]", f"{{{', '.join(pairs)}}}")
    if compared := {r.type.name: found for r in protocol.roles if (found := compared_types(r))}:
        pairs = (f"{literal(r)}: [{', '.join(map(literal, own))}]" for r, own in compared.items())
        lines += table("COMPARED", "Mapping[str, list[str]]", f"{{{', '.join(pairs)}}}")
    fixed = (f"{literal(r)}: {literal(why)}" for r, why in fixed_roles(protocol, names).items())
    lines += table("FIXED_ROLES", "Mapping[str, str]", f"{{{', '.join(fixed)}}}")
    return lines


def _await_lines(protocol: checked.Protocol) -> Iterator[tuple[str, str]]:
    """Yield each `await`, as its role and its label, with its line."""
    for call in protocol.calls:
        yield call.call, line_of(protocol, call.span)
    labels = {enum.name: enum.members for enum in protocol.enums}
    timers = {(t.role.name, t.name): t for role in protocol.roles for t in role.timers}
    for task in protocol.tasks:
        for label in labels.get(f"{task.role}.{task.name}", ()):
            if (sleep := timers.get((task.role, label))) is not None:
                yield f"{task.role}.{label}", line_of(protocol, sleep.span)


def _site(protocol: checked.Protocol, call: checked.CallSite, names: Names) -> str:
    """Return an entry of the table `CALLS`."""
    texts = "role", "task", "label", "service", "operation"
    entry = {key: literal(getattr(call, key)) for key in texts}
    entry |= {"keys": str(call.keys), **_traits(protocol, call.runs)}
    entry |= {kind: names.module["signature", name] for kind, name in events(call).items()}
    return dict_text(entry)


def _public(protocol: checked.Protocol, public: checked.PublicOperation, names: Names) -> str:
    """Return an entry of the table `PUBLIC_CALLS`."""
    entry = {"service": literal(public.service), "operation": literal(public.operation)}
    entry |= {"changes": str(public.writes), **_traits(protocol, public.request)}
    entry["runs"] = names.module["signature", public.request]
    entry["returns"] = names.module["signature", public.returns]
    return dict_text(entry)


def _traits(protocol: checked.Protocol, request: str) -> dict[str, str]:
    """Return whether the operation that a request runs has a `pick`, and whether it reads `now`."""
    handlers = (handler for role in protocol.roles for handler in role.handlers)
    runs = next(
        h
        for h in handlers
        if isinstance(e := h.event, checked.RequestEvent) and e.request.name == request
    )
    picks = any(isinstance(one, checked.PickFrom) for one in all_statements(runs.body))
    return {"picks": str(picks), "clock": str(needs_now(executable(runs.body)))}


def _task(protocol: checked.Protocol, task: checked.Task, names: Names) -> Iterator[str]:
    """Yield the entry of the table `TASKS`, if a client's request starts the task.

    Only the task makes its `outputs`. Other code of the role makes the `shared` ones too.
    """
    role = next(role for role in protocol.roles if role.type.name == task.role)
    hidden = {name for call in protocol.calls for name in events(call).values()}
    awaits, start = task.variables[0], None
    own: dict[str, checked.Output] = {}
    others: set[str] = set(hidden)
    for handler in role.handlers:
        body = list(all_statements(handler.body))
        outputs = {one.output.name: one.output for one in body if isinstance(one, checked.Emit)}
        moves = [s for s in body if isinstance(s, checked.Assign) and s.variable.name == awaits]
        if not moves:
            others.update(outputs)
            continue
        own |= outputs
        event = handler.event
        if isinstance(event, checked.RequestEvent) and event.request.name not in hidden:
            start = event, moves[0]
    if start is None:
        return
    event, move = start
    fields = {
        pattern.binding.origin: str(index)
        for index, pattern in enumerate(event.patterns)
        if isinstance(pattern, checked.BindPattern)
    }
    keys = [part for key in move.keys for part in _parts(key)]
    by = [fields.get(k.binding.origin, "") if isinstance(k, checked.Local) else "" for k in keys]
    if all(by):
        only = (names.signature(output) for name, output in own.items() if name not in others)
        entry = {"role": literal(task.role), "request": names.signature(event.request)}
        entry |= {"awaits": literal(awaits), "by": f"[{', '.join(by)}]"}
        entry |= {"outputs": f"[{', '.join(only)}]"}
        also = (output for name, output in own.items() if name in others - hidden)
        if shared := ", ".join(map(names.signature, also)):
            entry["shared"] = f"[{shared}]"
        yield f"{literal(f'{task.role}.{task.name}')}: {dict_text(entry)}"


def _parts(key: checked.Expression) -> tuple[checked.Expression, ...]:
    return key.parts if isinstance(key, checked.TupleValue) else (key,)
