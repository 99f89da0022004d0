"""Logs of simulated runs, written as another program would write them."""

import json
from dataclasses import replace
from functools import cache

from accordant.frontend import compile_file
from accordant.pipeline.files.modules import module_of
from accordant_runtime import step as steps
from accordant_runtime.codec import Codec
from accordant_runtime.membership import by_role, make_cluster, parameters
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.shared import encode_shared
from accordant_runtime.simulation.faults import DEFAULT_FAULTS
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.simulation.simulator import simulate

SIZES = {"FlexiblePaxos": {"q1": 2, "q2": 2}, "ReliableBroadcast": {"f": 1, "Node": 4}}


class Logger(Observer):
    def __init__(self, module, variables=False):
        self.variables = variables
        self.module, self.codec, self.events = module, PlainCodec(module), []

    def begin(self, module, cluster, code):
        codec = Codec(module)
        self.constants = {"constants": encode_shared(module, cluster)}
        for id, node in code.items():
            names = codec.types.constants(type(node))
            self.constants[id] = {name: codec.encode(getattr(node, name)) for name in names}

    def note(self, node, kind, message=None, **ends):
        event = {"node": node, "event": kind, **ends}
        if message is not None:
            event["event"] += f" {self.codec.name(message)}"
            event["fields"] = self.codec.encode_fields(message)
        self.events.append(event)

    def after(self, step, code, effects):
        match step:
            case steps.Deliver():
                self.note(step.node, "receive", step.message, **{"from": step.sender})
            case steps.Request():
                self.note(step.node, "request", step.request)
            case steps.Timeout():
                self.note(step.node, "timeout", step.timer)
            case steps.Restart():
                self.note(step.node, "restart")
        for effect in effects or ():
            if isinstance(effect, self.module.Send):
                self.note(step.node, "send", effect.message, to=effect.receiver)
            elif isinstance(effect, self.module.Tell):
                self.note(step.node, "output", effect.output)
        if self.variables and not isinstance(step, steps.Crash | steps.Restart):
            shapes = self.codec.types.variables(type(code))
            own = [(n, a) for n, a in code.VARIABLES.items() if a in shapes]
            values = {n: self.codec.encode(shapes[a], getattr(code, a)) for n, a in own}
            self.events.append({"node": step.node, "variables": values})
        return False


@cache
def module_for(spec):
    return module_of(compile_file(spec).protocol)


def record(spec, count, seed=0, faults=DEFAULT_FAULTS, variables=False, **options):
    """Return the events of a run of `count` steps, its nodes, and its constants as TOML."""
    module = module_for(spec)
    cluster, logger = make_cluster(module, SIZES.get(module.PROTOCOL)), Logger(module, variables)
    faults = replace(faults, forge_interval=0)
    simulate(module, cluster, seed, steps=count, faults=faults, observer=logger, **options)
    nodes = {**by_role(module, cluster), **parameters(module, cluster)}
    tables = (
        f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in table.items())
        for name, table in logger.constants.items()
        if table
    )
    return logger.events, nodes, "".join(tables)


def only(events, *kinds):
    """Return the events of some kinds, such as `send`."""
    return [event for event in events if event["event"].split()[0] in kinds]


def thinned(events, random):
    """Return a prefix of a log without some kinds of events, fields, peers and nodes."""
    choices, rate = {}, random.choice([0.05, 0.15, 0.4])

    def keeps(*key):
        return choices.setdefault(key, random.random() > rate)

    found = []
    for event in events[: random.randint(len(events) // 2, len(events))]:
        name, itself = event["event"], event["node"] in (event.get("from"), event.get("to"))
        if keeps(name) and keeps(event["node"]) and (not itself or keeps("itself")):
            fields = {k: v for k, v in event.get("fields", {}).items() if keeps(name, k)}
            ends = {k: event[k] for k in ("from", "to") if k in event and keeps(name, "peer")}
            found.append({"node": event["node"], "event": name, "fields": fields, **ends})
    return found
