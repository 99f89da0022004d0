"""Schedules: executions written down so that they can be read, kept, and run again exactly.

A schedule is JSON: a header that says which protocol, which version of its spec and which
cluster, and the list of steps. It holds no random choice; nothing but the steps and their
order decides what the nodes do.

    {
      "protocol": "Paxos",
      "spec_sha256": "…",
      "cluster": {"Proposer": ["p1"], "Acceptor": ["a1", "a2", "a3"], "Learner": ["l1"]},
      "parameters": {},
      "constants": {},
      "steps": [
        {"step": "request", "node": "p1", "request": {"Propose": ["v0"]}},
        {"step": "deliver", "from": "p1", "to": "a1", "message": {"Prepare": [[1, "p1"]]}},
        {"step": "timeout", "node": "p1", "timer": {"retry": []}},
        {"step": "crash", "node": "a1"},
        {"step": "restart", "node": "a1"},
        {"step": "recover", "node": "a1"}
      ]
    }

Where nodes may be Byzantine, `{"step": "forge", "node": "n1", "to": "n2", "message": …}` is one of
them sending what it likes.

The steps of a call to a service are named as in a scenario, and `node` is the caller:
`{"step": "answered", "node": "w1", "call": {"Table.swap": [0, "f0"]}, "result": true}`.

With a bound on message delay, `"real time"` is one more clock.
With shared constants, the header has `"shared"`. With clocks, it has their first readings in
nanoseconds, `"clocks": {"p1": 0, …}`; `{"step": "tick", "clocks": …}` lets time pass until they
have other readings, and the step of a handler has `"now"`, in milliseconds.

With `"stable"` in the header, a stable phase follows the steps (simulation/stable.py).

The header's `constants` has the values for each node. In `shared`, a function is a list that is
cycled, or `{"entries": [[argument, value], …]}`.

A step has these fields:

- `step`: `tick`, `start`, `request`, `deliver`, `timeout`, `crash`, `restart`, `recover`, `forge`,
  or a step of a call.
- `now`: With clocks: the node's reading, rounded down to milliseconds. It may be left out on input.
- `answers`: The application's answers, by question name, and the values of `fresh T`.
- `point`: For information, where a crash occurred: `idle` (the default), `before persist` or
  `after persist`.

The steps of a call to a service are `runs`, `answered`, `unknown`, `delayed` and `lands`. A role's
second `await` of `Table.swap` is `Table.swap_2`. `node` is the caller, except in `lands`, where it
is the service. In `runs` and `delayed`, `now` is the service's reading. `by` has the task's keys,
and `id` pairs `delayed` with `lands`. `pick` selects a candidate of the operation's `pick`, counted
from 0 and modulo their number. The quotient selects for the next `pick`.

A stable phase looks like `{"claim": "elects", "seed": 17, "steps": 18000, "loss": 1}`. It tests the
`eventually` named `claim`, for at most `steps` steps. `loss` is the share of the undelivered
messages that it loses. It may have `call_times` in milliseconds, such as
`{"Payments.charge": 700}`, and `"drift": true` if clocks drift in it.

In a schedule with mixed versions, a change of version is the request `Upgrade`, `Rollback` or
`Stop`, without fields. The node's `recover` follows it. A message has the fields of both versions,
and a changed declaration of the old version has the suffix `_old`. The hash determines the mode.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, assert_never

from accordant_common.errors import AccordantError

from accordant_runtime.calls import KINDS, Calls, Site
from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import (
    Module,
    NodeId,
    clock_drift,
    clock_names,
    clock_skew,
    skew_obstacle,
)
from accordant_runtime.membership import nodes, parameters
from accordant_runtime.shared import build_cluster, decode_shared, encode_shared
from accordant_runtime.step import (
    Crash,
    Deliver,
    Entry,
    Forge,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Tick,
    Timeout,
)

POINTS = ("idle", "before persist", "after persist")


class ScheduleError(AccordantError):
    """A text is not a schedule for the module; the message says where and why."""


@dataclass(frozen=True, slots=True)
class Stabilization:
    """A stable phase that checks the liveness `claim`, in at most so many `steps`.

    `seed` decides its choices. `loss` is the share of the undelivered messages that it loses.
    `call_times` has the milliseconds that a call of a `Service.operation` takes, unless it takes
    none. With `drift`, clocks drift as far as the spec allows.
    """

    claim: str
    seed: int
    steps: int
    loss: float
    call_times: Mapping[str, int] = field(default_factory=dict, hash=False)
    drift: bool = False


@dataclass(frozen=True, slots=True)
class Schedule:
    """The steps of one run of `protocol` on `cluster`, which `replay_schedule` can repeat.

    `constants` maps a node to its constants by name. `spec_sha256` identifies the version of the
    spec that the schedule was made with. If it is empty, the schedule fits any version. `clocks`
    are the readings before the first step, in nanoseconds; a clock that is left out starts at 0.
    """

    protocol: str
    spec_sha256: str
    cluster: Any
    constants: Mapping[NodeId, Mapping[str, object]] = field(default_factory=dict)
    steps: tuple[Entry, ...] = ()
    clocks: Mapping[NodeId, int] = field(default_factory=dict)
    stable: Stabilization | None = None

    def with_steps(self, steps: tuple[Entry, ...]) -> Schedule:
        """Return the schedule with other steps."""
        return replace(self, steps=steps)


def schedule_for(
    module: Module,
    cluster: Any,
    steps: tuple[Entry, ...],
    constants: Mapping[NodeId, Mapping[str, object]] | None = None,
    clocks: Mapping[NodeId, int] | None = None,
) -> Schedule:
    """Return a schedule of `steps` for the module."""
    return Schedule(
        module.PROTOCOL, module.SPEC_SHA256, cluster, constants or {}, steps, clocks or {}
    )


# --- writing -----------------------------------------------------------------------------


def dumps(module: Module, schedule: Schedule) -> str:
    """Return a schedule, which holds the steps of one run, as JSON with one step per line."""
    codec, roles = Codec(module), nodes(module, schedule.cluster)
    header: dict[str, Json] = {
        "protocol": schedule.protocol,
        "spec_sha256": schedule.spec_sha256,
        "cluster": {
            role: list(getattr(schedule.cluster, module.CLUSTER_FIELDS[role]))
            for role in module.ROLES
        },
        "parameters": parameters(module, schedule.cluster),
        "constants": {
            node: codec.encode_constants(roles[node], values)
            for node, values in schedule.constants.items()
            if values and node in roles
        },
    }
    if shared := encode_shared(module, schedule.cluster):
        header["shared"] = shared
    if schedule.clocks:
        header["clocks"] = dict(schedule.clocks)
    if schedule.stable is not None:
        header["stable"] = _encode_stabilization(schedule.stable)
    lines = [f"  {json.dumps(key)}: {json.dumps(value)}," for key, value in header.items()]
    steps = [f"    {json.dumps(encode_step(codec, step))}" for step in schedule.steps]
    body = "[]" if not steps else "[\n" + ",\n".join(steps) + "\n  ]"
    return "{\n" + "\n".join(lines) + f'\n  "steps": {body}\n' + "}\n"


def _encode_stabilization(stable: Stabilization) -> dict[str, Json]:
    data: dict[str, Json] = {
        "claim": stable.claim,
        "seed": stable.seed,
        "steps": stable.steps,
        "loss": stable.loss,
    }
    if stable.call_times:
        data["call_times"] = dict(stable.call_times)
    if stable.drift:
        data["drift"] = True
    return data


def encode_step(codec: Codec, step: Entry) -> Json:
    """Return one step as JSON."""
    data: dict[str, Json]
    match step:
        case Deliver(node=node, sender=sender, message=message):
            data = {
                "step": "deliver",
                "from": sender,
                "to": node,
                "message": codec.encode_message(message),
            }
        case Request(node=node, request=request):
            plain = {"step": "request", "node": node, "request": codec.encode_message(request)}
            data = (_encode_call(codec, step) or plain) | ({"pick": step.pick} if step.pick else {})
        case Timeout(node=node, timer=timer):
            data = {"step": "timeout", "node": node, "timer": codec.encode_message(timer)}
        case Start(node=node):
            data = {"step": "start", "node": node}
        case Recover(node=node):
            data = {"step": "recover", "node": node}
        case Crash(node=node, point=point):
            data = {"step": "crash", "node": node}
            return data if point == "idle" else data | {"point": point}
        case Restart(node=node):
            return {"step": "restart", "node": node}
        case Forge(node=node, receiver=receiver, message=message):
            sent = codec.encode_message(message)
            return {"step": "forge", "node": node, "to": receiver, "message": sent}
        case Tick(clocks=clocks):
            return {"step": "tick", "clocks": dict(clocks)}
        case _:
            assert_never(step)
    if step.now is not None:
        data["now"] = step.now
    if step.answers:
        data["answers"] = {name: codec.encode(value) for name, value in step.answers}
    return data


def _encode_call(codec: Codec, step: Request) -> dict[str, Json] | None:
    """Return the step of a call; None if it is a client's, or its site has no name of its own."""
    calls = codec.types.calls
    if (found := calls.requests.get(type(step.request))) is None:
        return None
    site, kind = found
    if len(_sites(calls, kind, site.name(kind), site.role)) > 1:  # in two versions of a spec
        return None
    (before, keys, after), values = site.layout(kind), list(codec.encode(step.request))
    data = {"step": kind, "node": step.node} | {name: values.pop(0) for name in before}
    last = {name: values.pop() for name in after}
    by = {"by": values[:keys]} if keys else {}
    return data | by | {"call": {site.name(kind): values[keys:]}} | last


def _sites(calls: Calls, kind: str, name: str, role: str) -> list[Site]:
    """Return the sites that a step of a node of some role can mean, one for each request."""
    sites = (site for site, own in calls.requests.values() if own == kind)
    return [s for s in sites if s.name(kind) == name and (kind == "lands" or s.role == role)]


# --- reading -----------------------------------------------------------------------------


def loads(module: Module, text: str) -> Schedule:
    """Return the schedule that `text` holds; `ScheduleError` if it does not fit the module."""
    try:
        data = json.loads(text)
    except ValueError as error:
        raise ScheduleError(f"not JSON: {error}") from None
    if not isinstance(data, dict):
        raise ScheduleError("a schedule is a JSON object")
    if data.get("protocol") != module.PROTOCOL:
        raise ScheduleError(
            f"the schedule is for {data.get('protocol')!r}, the module is {module.PROTOCOL!r}"
        )
    codec = Codec(module)
    cluster = decode_cluster(module, data)
    roles = nodes(module, cluster)
    try:
        constants = {
            node: codec.decode_constants(roles[node], values)
            for node, values in data.get("constants", {}).items()
        }
    except (CodecError, KeyError, AttributeError) as error:
        raise ScheduleError(f"constants: {error}") from None
    given = data.get("steps", [])
    if not isinstance(given, list):
        raise ScheduleError("`steps` is not a list")
    steps = tuple(_step(module, codec, roles, index, step) for index, step in enumerate(given))
    clocks = _clocks(module, roles, data["clocks"], "clocks") if "clocks" in data else {}
    sha256 = str(data.get("spec_sha256", ""))
    stable = _stabilization(module, data["stable"]) if "stable" in data else None
    return Schedule(module.PROTOCOL, sha256, cluster, constants, steps, clocks, stable)


def _stabilization(module: Module, data: Json) -> Stabilization:
    match data:
        case {"claim": str(claim), "seed": int(seed), "steps": int(steps), "loss": loss, **rest}:
            times = _call_times(module, rest.pop("call_times", {}))
            drift = rest.pop("drift", False)
            is_share = isinstance(loss, int | float) and 0 <= loss <= 1
            if steps > 0 and is_share and isinstance(drift, bool) and not rest:
                return Stabilization(claim, seed, steps, loss, times, drift)
    raise ScheduleError(
        "`stable` needs exactly the name of a `claim`, an integer `seed`, a positive number of "
        "`steps`, and a `loss` from 0 to 1; it may have `call_times`, and `drift` as true or false"
    )


def _call_times(module: Module, data: Json) -> dict[str, int]:
    if not isinstance(data, dict) or not all(type(t) is int and t >= 0 for t in data.values()):
        raise ScheduleError("`call_times` maps operations to milliseconds, 0 or more")
    called = {f"{site.service}.{site.operation}" for site in Calls(module).sites.values()}
    if unknown := sorted(data.keys() - called):
        raise ScheduleError(f"`call_times`: the module calls no operation `{unknown[0]}`")
    return data


def _clocks(
    module: Module, roles: Mapping[NodeId, str], data: Json, where: str
) -> dict[NodeId, int]:
    if clock_drift(module) is None:
        raise ScheduleError(f"{where}: the spec declares no clocks")
    names = clock_names(module, roles)
    if not isinstance(data, dict) or data.keys() != set(names):
        raise ScheduleError(f"{where}: `clocks` needs a reading for each of {', '.join(names)}")
    if not all(type(reading) is int and reading >= 0 for reading in data.values()):
        raise ScheduleError(f"{where}: a clock reading is a number of nanoseconds, 0 or more")
    if obstacle := skew_obstacle(clock_skew(module), data):
        raise ScheduleError(f"{where}: {obstacle}")
    return {node: data[node] for node in names}


def decode_cluster(module: Module, data: Json) -> Any:
    """Return the cluster in `cluster`, `parameters` and `shared` of `data`; raise ScheduleError."""
    roles, values = data.get("cluster"), data.get("parameters", {})
    if not isinstance(roles, dict) or not isinstance(values, dict):
        raise ScheduleError("`cluster` and `parameters` are objects")
    fields: dict[str, Any] = {}
    for name, field_ in module.CLUSTER_FIELDS.items():
        if name in module.ROLES:
            ids = roles.get(name)
            if not isinstance(ids, list) or not ids or not all(isinstance(i, str) for i in ids):
                raise ScheduleError(f"cluster: `{name}` needs a list of node names")
            fields[field_] = tuple(ids)
        elif isinstance(values.get(name), int):
            fields[field_] = values[name]
        else:
            raise ScheduleError(f"parameters: `{name}` needs a number")
    try:
        return build_cluster(module, fields, decode_shared(module, data.get("shared", {})))
    except (CodecError, TypeError, ValueError) as error:
        raise ScheduleError(f"cluster: {error}") from None


def _step(
    module: Module, codec: Codec, roles: Mapping[NodeId, str], index: int, data: Json
) -> Entry:
    where = f"step {index + 1}"
    if not isinstance(data, dict):
        raise ScheduleError(f"{where}: not an object")
    kind = data.get("step")
    if kind == "tick":
        return Tick(tuple(_clocks(module, roles, data.get("clocks"), where).items()))
    node = data.get("to" if kind == "deliver" else "node")
    if not isinstance(node, str) or node not in roles:
        raise ScheduleError(f"{where}: no node is called {node!r}")
    if kind == "crash":
        point = data.get("point", "idle")
        if point not in POINTS:
            raise ScheduleError(f"{where}: a crash's point is one of {', '.join(POINTS)}")
        return Crash(node, point)
    if kind == "restart":
        return Restart(node)
    try:
        if kind == "forge":
            if data.get("to") not in roles:
                raise ScheduleError(f"no node is called {data.get('to')!r}")
            message = codec.decode_message(module.MESSAGES, data.get("message"))
            return Forge(node, data["to"], message)
        return decode_handled(module, codec, roles, node, data)
    except (CodecError, ScheduleError) as error:
        raise ScheduleError(f"{where}: {error}") from None


def _as_request(
    codec: Codec, roles: Mapping[NodeId, str], node: NodeId, data: Json
) -> tuple[NodeId, Json]:
    """Return the node that takes the step of a call, and the step as its hidden request."""
    kind, call, by = data["step"], data.get("call"), data.get("by", [])
    name, arguments = next(iter(call.items())) if isinstance(call, dict) and call else ("", None)
    if not isinstance(arguments, list) or len(call) > 1 or not isinstance(by, list):
        raise ScheduleError("`call` is of the form {name: arguments}, and `by` is a list")
    if not (sites := _sites(codec.types.calls, kind, name, roles[node])):
        raise ScheduleError(f"{node} has no call `{name}` with a step `{kind}`")
    before, keys, after = sites[0].layout(kind)
    class_ = getattr(sites[0], kind)
    for key in (key for key in (*before, *after) if key not in data):
        raise ScheduleError(f"the step needs `{key}`")
    wanted = len(class_.__match_args__) - len(before) - keys - len(after)
    if (len(by), len(arguments)) != (keys, wanted):
        raise ScheduleError(
            f"the numbers of arguments and keys of `{name}` are {wanted} and {keys}"
        )
    values = [*(data[key] for key in before), *by, *arguments, *(data[key] for key in after)]
    if before:
        node = next(id for id, role in roles.items() if role == sites[0].service)
    return node, data | {"step": "request", "request": {codec.name_of(class_): values}}


def decode_handled(
    module: Module, codec: Codec, roles: Mapping[NodeId, str], node: NodeId, data: Json
) -> Handled:
    """Return the step of a handler of `node` that `data` says.

    Raises ScheduleError or CodecError.
    """
    if data.get("step") in KINDS:
        node, data = _as_request(codec, roles, node, data)
    given = data.get("answers", {})
    if not isinstance(given, dict):
        raise ScheduleError("`answers` is not an object")
    answers = codec.decode_answers(given)
    now = data.get("now")
    if now is not None and clock_drift(module) is None:
        raise ScheduleError("the step has `now`, but the spec declares no clocks")
    if now is not None and (type(now) is not int or now < 0):
        raise ScheduleError("`now` is a number of milliseconds, 0 or more")
    match data.get("step"):
        case "deliver":
            if data.get("from") not in roles:
                raise ScheduleError(f"no node is called {data.get('from')!r}")
            message = codec.decode_message(module.MESSAGES, data.get("message"))
            return Deliver(node, data["from"], message, answers, now)
        case "request":
            request = codec.decode_message(module.REQUESTS, data.get("request"))
            if type(pick := data.get("pick", 0)) is not int or pick < 0:
                raise ScheduleError("`pick` is a number, 0 or more")
            return Request(node, request, answers, now, pick)
        case "timeout":
            timers = {
                timer: class_
                for (role, timer), class_ in module.TIMERS.items()
                if role == roles[node]
            }
            return Timeout(node, codec.decode_message(timers, data.get("timer")), answers, now)
        case "start":
            return Start(node, answers, now)
        case "recover":
            return Recover(node, answers, now)
        case kind:
            raise ScheduleError(f"{kind!r} is not a step")
