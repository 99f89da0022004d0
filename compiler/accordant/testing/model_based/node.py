"""A played node: steps become envelopes, and the envelopes that come back become effects.

docs/reference/tools/file-formats.md describes the protocol.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from textwrap import indent
from typing import Any, Final, assert_never

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message, Module, NodeId, answer_keys
from accordant_runtime.membership import by_role, nodes, parameters
from accordant_runtime.plain_json import PlainCodec, find_name
from accordant_runtime.shared import shared_constants
from accordant_runtime.step import Deliver, Handled, Recover, Request, Start, Timeout
from accordant_runtime.types import freeze, spec_name

from accordant.testing.model_based.connection import (
    APP,
    HARNESS,
    Connection,
    Implementation,
    Misbehaved,
)
from accordant.testing.model_based.headers import KEYS, Header

_RESERVED: Final = ("type", *KEYS)
"""Keys of every body. A field of the spec with such a name gets a trailing underscore."""

_MOST_ENVELOPES: Final = 100_000
_LONGEST_DELAY: Final = 10**12

type Answer = Callable[[str, Message], object]
"""Returns the application's answer to a question, which is also given by its key.

That is its name, with `#+1`, `#+2` and so on for other arguments in the same step.
"""


@dataclass(frozen=True, slots=True)
class PrivateTimer:
    """A timer that the spec does not declare; `text` is its JSON."""

    text: str


@dataclass(slots=True)
class Observation:
    """What a played node did in one step. `timers` are running after it.

    `sent` has the receiver, content and header of each message.
    """

    effects: list[Any] = field(default_factory=list)
    answers: dict[str, object] = field(default_factory=dict)
    sent: list[tuple[NodeId, Message, Header]] = field(default_factory=list)
    timers: frozenset[Message] = frozenset()
    failure: Misbehaved | None = None
    questions: list[Message] = field(default_factory=list)


def body_of(codec: PlainCodec, message: Message) -> Json:
    """Return the body for a message, request, output, question or timer."""
    if isinstance(message, PrivateTimer):
        return json.loads(message.text)
    fields = codec.encode_fields(message).items()
    return {"type": codec.name(message), **{k + "_" * (k in _RESERVED): v for k, v in fields}}


class PlayedNode:
    """One node during one run, through all its incarnations.

    `code` is an instance of its generated class, for the constants. `timers` are running.
    """

    def __init__(
        self,
        module: Module,
        cluster: Any,
        code: Any,
        implementation: Implementation,
        directory: Path,
        timeout: float,
    ) -> None:
        self.id: NodeId = code.id
        self.implementation = implementation
        self.timers: set[Message] = set()
        self._module = module
        self._codec = codec = PlainCodec(module)
        self._timeout = timeout
        self._nodes = nodes(module, cluster)
        self._timer_classes = {n: c for (role, n), c in module.TIMERS.items() if role == code.ROLE}
        self._connection: Connection | None = None
        self._stored: dict[str, Json] = {}
        self._late: list[tuple[str, Json]] = []  # writes after the last visible effect so far
        self._visible = False
        self._seen = Observation()
        self._envelopes = 0
        role = module.ROLES[code.ROLE]
        own = {
            spec_name(role, name): codec.encode(shape, freeze(shape, getattr(code, name)))
            for name, shape in codec.types.constants(role).items()
        }
        for name, constant in shared_constants(module).items():
            if (value := getattr(cluster, constant.field)) is not None:
                data = codec.encode(constant.shape(value), value)
                is_table = constant.arguments and isinstance(value, Mapping)
                own[name] = {"entries": data} if is_table else data
        self._init = {
            "type": "init",
            "node_id": self.id,
            "node_ids": list(self._nodes),
            "roles": {name: list(ids) for name, ids in by_role(module, cluster).items()},
            "constants": {**parameters(module, cluster), **own},
            "directory": str(directory),
        }

    def step(self, step: Handled, header: Header, answer: Answer) -> Observation:
        """Have the node take a step. If it misbehaves, it is killed and `failure` says why."""
        self._commit()
        self._seen, self._visible, self._envelopes = Observation(), False, 0
        if self._connection is None:
            self._connection = self.implementation.connect(self._timeout)
        if isinstance(step, Timeout):
            self.timers.discard(step.timer)
        envelope = self._envelope(step)
        envelope["body"].update(json.loads(header))
        try:
            self._connection.exchange(envelope, lambda e: self._receive(e, answer))
        except Misbehaved as error:
            text = f"{self.id} (`{self.implementation}`) {error}"
            if log := self.crash():
                text += f"\n{indent(log, '    | ', lambda _: True)}"
            return Observation(answers=self._seen.answers, failure=Misbehaved(error.how, text))
        if not self._visible:
            self._commit()
        self._seen.timers = frozenset(self.timers)
        return self._seen

    def crash(self) -> str:
        """Kill the incarnation; return the end of its diagnostic output.

        The crash falls right after the last message or output of the latest step, so writes that
        came after that are lost.
        """
        self._late.clear()
        self.timers.clear()
        log = "" if self._connection is None else self._connection.kill()
        self._connection = None
        return log

    def close(self) -> None:
        """End the node for good."""
        self.crash()

    def _commit(self) -> None:
        for key, value in self._late:
            if value is None:
                self._stored.pop(key, None)
            else:
                self._stored[key] = value
        self._late.clear()

    def _envelope(self, step: Handled) -> Json:
        match step:
            case Deliver():
                src, body = step.sender, body_of(self._codec, step.message)
            case Request():
                src, body = APP, body_of(self._codec, step.request)
            case Timeout():
                src, body = HARNESS, {"type": "timeout", "timer": body_of(self._codec, step.timer)}
            case Start() | Recover():
                state = {"restarted": isinstance(step, Recover), "stored": self._stored}
                src, body = HARNESS, {**self._init, **state}
            case _:
                assert_never(step)
        clock = {} if step.now is None else {"now": step.now}
        return {"src": src, "dest": self.id, **clock, "body": body}

    def _receive(self, envelope: Json, answer: Answer) -> Json:
        self._envelopes += 1
        if self._envelopes > _MOST_ENVELOPES:
            raise Misbehaved("hangs", f"sent more than {_MOST_ENVELOPES:,} messages in one step")
        try:
            if envelope.get("src", self.id) != self.id:
                raise CodecError(f"`src` must be {self.id}")
            return self._interpret(envelope["dest"], envelope["body"], answer)
        except (CodecError, RecursionError) as error:
            shown = "a value" if isinstance(error, RecursionError) else json.dumps(envelope)
            raise Misbehaved("garbage", f"sent {shown:.300}: {error}") from None

    def _interpret(self, dest: Json, body: Json, answer: Answer) -> Json:
        module = self._module
        if dest == HARNESS:
            return self._control(body)
        if dest == APP:
            content = self._decoded(
                {**module.OUTPUTS, **module.QUESTIONS}, body, "output or question"
            )
            name = self._codec.name(content)
            if type(content) is module.QUESTIONS.get(name):
                return self._reply(name, content, body, answer)
            effect = module.Tell(content)
        elif isinstance(dest, str) and dest in self._nodes:
            message = self._decoded(module.MESSAGES, body, "message")
            header = json.dumps({key: body[key] for key in KEYS if key in body})
            self._seen.sent.append((dest, message, header))
            effect = module.Send(dest, message)
        else:
            raise CodecError(f"`dest` must be one of {', '.join((*self._nodes, APP, HARNESS))}")
        self._commit()
        self._visible = True
        self._seen.effects.append(effect)
        return None

    def _reply(self, name: str, question: Message, body: Json, answer: Answer) -> Json:
        answers, asked, key = self._seen.answers, self._seen.questions, name
        if f"{name}#1" in answer_keys(self._module):  # a step can ask it several times
            own = [*dict.fromkeys(one for one in (*asked, question) if type(one) is type(question))]
            key += f"#+{own.index(question)}" * (question != own[0])
        asked.append(question)
        if key not in answers:
            answers[key] = answer(key, question)
        value = self._codec.encode(self._codec.types.answers()[name], answers[key])
        reply = {"type": f"{body['type']}_ok", "in_reply_to": body.get("msg_id"), "answer": value}
        return {"src": APP, "dest": self.id, "body": reply}

    def _control(self, body: Json) -> None:
        match body:
            case {"type": "store", "key": str(key), "value": value}:
                self._late.append((key, value))
            case {"type": "set_timer", "timer": given, "after": int() | float() as after}:
                if not 0 <= after <= _LONGEST_DELAY:
                    raise CodecError(f"`after` must be 0 to {_LONGEST_DELAY:,} milliseconds")
                timer, delay = self._timer(given), max(1, int(after))
                self.timers.add(timer)
                self._seen.effects.append(self._module.Arm(timer, delay, delay))
            case {"type": "cancel_timer", "timer": given}:
                self.timers.discard(timer := self._timer(given))
                self._seen.effects.append(self._module.Disarm(timer))
            case _:
                raise CodecError(
                    "the harness takes `store` (with `key` and `value`), `set_timer` (with `timer` "
                    "and `after`), `cancel_timer` (with `timer`), `init_ok` and `sync_ok`"
                )

    def _timer(self, given: Json) -> Message:
        match given:
            case {"type": str(name)} if find_name(name, self._timer_classes) is not None:
                timer = self._decoded(self._timer_classes, given, "timer")
                if not isinstance(timer, PrivateTimer):
                    return timer
        return PrivateTimer(json.dumps(given, sort_keys=True))

    def _decoded(self, classes: Mapping[str, Any], body: Json, kind: str) -> Message:
        name = find_name(str(body["type"]), classes)
        if name is None:
            known = ", ".join(classes) or "none"
            raise CodecError(f"the spec has no {kind} `{body['type']}`; it has {known}")
        fields = {key: value for key, value in body.items() if key not in _RESERVED}
        return self._codec.decode_fields(classes[name], fields)
