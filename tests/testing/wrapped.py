"""Generated code behind the interface of a played object: an implementation of any role."""

import pickle

from accordant.testing.model_based.node import body_of
from accordant_runtime.contract import clock_drift
from accordant_runtime.node import keep
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.shared import build_cluster, shared_constants
from accordant_runtime.types import ListShape, MapShape, spec_name


class Wrapped:
    """Everything that it knows of its cluster comes from its context."""

    def __init__(self, module, node):
        self.module, self.node, self.codec = module, node, PlainCodec(module)
        role = next(name for name, ids in node.roles.items() if node.id in ids)
        class_ = module.ROLES[role]
        self.timer_classes = {name: c for (r, name), c in module.TIMERS.items() if r == role}
        self.running = set()
        self.file = node.directory / "store"
        self.store = pickle.loads(self.file.read_bytes()) if self.file.exists() else {}
        constants = {
            name: self.codec.decode(shape, node.constants[spec_name(class_, name)])
            for name, shape in self.codec.types.constants(class_).items()
        }
        self.code = class_(node.id, self.cluster(), self.store.values(), **constants)
        self.step(self.code.recover if node.restarted else self.code.start)

    def cluster(self):
        node, shared = self.node, {}
        fields = {
            field: tuple(node.roles[name]) if name in node.roles else node.constants[name]
            for name, field in self.module.CLUSTER_FIELDS.items()
        }
        for name, constant in shared_constants(self.module).items():
            if name in node.constants:
                data, shape = node.constants[name], constant.result
                if constant.arguments and isinstance(data, dict):
                    shape, data = MapShape(constant.key, shape), data["entries"]
                elif constant.arguments:
                    shape = ListShape(shape)
                shared[name] = self.codec.decode(shape, data)
        return build_cluster(self.module, fields, shared)

    def handle(self, src, body):
        if src == "harness":
            self.running.discard(timer := self.decode(self.timer_classes, body["timer"]))
            self.step(self.code.timeout, timer)
        elif src == "app":
            self.step(self.code.request, self.decode(self.module.REQUESTS, body))
        else:
            self.step(self.code.deliver, self.decode(self.module.MESSAGES, body), src)

    def decode(self, classes, body):
        fields = {key: value for key, value in body.items() if key != "type"}
        return self.codec.decode_fields(classes[body["type"]], fields)

    def call(self, function, *before, content, after=()):
        fields = body_of(self.codec, content)
        return function(*before, fields.pop("type"), *after, **fields)

    def step(self, method, *event):
        module, node, answers = self.module, self.node, {}
        clock = {"now": node.now} if clock_drift(module) else {}
        while (effects := method(*event, answers, **clock)) and type(effects[0]) is module.Ask:
            name = self.codec.name(effects[0].question)
            answer = self.call(node.ask, content=effects[0].question)
            answers[name] = self.codec.decode(self.codec.types.answers()[name], answer)
        for effect in effects or ():
            if type(effect) is module.Persist:
                keep(self.store, effect.writes)
                self.file.write_bytes(pickle.dumps(self.store))
            elif type(effect) is module.Send:
                self.call(node.send, effect.receiver, content=effect.message)
            elif type(effect) is module.Tell:
                self.call(node.output, content=effect.output)
            elif type(effect) is module.Disarm:
                self.running.discard(effect.timer)
                self.call(node.cancel_timer, content=effect.timer)
            elif not (effect.if_idle and effect.timer in self.running):
                self.running.add(effect.timer)
                self.call(node.set_timer, content=effect.timer, after=(effect.high,))
