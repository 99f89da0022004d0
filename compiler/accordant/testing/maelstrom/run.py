"""One run in real time: updates and partitions, then reads on a healed network.

The clients are a generator that yields whenever it waits, so one thread can drive several runs.
"""

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Final, Literal

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message

from accordant.conformance import Violation
from accordant.testing.maelstrom.convergence import Call, Convergence
from accordant.testing.maelstrom.network import MOST_MESSAGES, Network
from accordant.testing.maelstrom.workload import Workload, text_of
from accordant.testing.model_based.connection import Misbehaved, PlayError
from accordant.testing.model_based.programs import Process, Program

type _Kind = Literal["mismatch", "liveness"]

DURATION: Final = 15.0

_LOAD: Final = 0.4
"""The share of a run that has updates and partitions."""

_ROUNDS: Final = 30
"""How often all nodes are read within the duration."""

_PHASES: Final = 3
_STARTUP: Final = 10.0
"""The least time that a program gets to start, in seconds."""

_DEFINITE: Final = (1, 10, 11, 12, 14, 20, 21, 22, 30)
"""The codes of Maelstrom's errors which say that a request had no effect."""


@dataclass(frozen=True, slots=True)
class Plan:
    """What all runs share. After the `duration`, nodes have `timeout` seconds more to converge."""

    workload: Workload
    programs: Mapping[str, Program]
    duration: float
    timeout: float
    partitions: bool


class Run:
    """The run of a seed. It ends with a `violation`, a reason why it is `undecided`, or neither.

    `blamed` are the calls whose answers are the violation. Each of the `partitions` has its time,
    the length of the network's log then, and a text.
    """

    def __init__(self, plan: Plan, seed: int) -> None:
        self.seed = seed
        self.updates: list[Call] = []
        self.reads: list[Call] = []
        self.blamed: Sequence[Call] = ()
        self.partitions: list[tuple[float, int, str]] = []
        self.violation: Violation | None = None
        self.undecided: str | None = None
        self._plan, self._workload = plan, plan.workload
        self._random = Random(f"{seed}:clients")
        processes = {n: Process(code.arguments, plan.timeout) for n, code in plan.programs.items()}
        self.network = Network(processes, Random(f"{seed}:network"), self._receive)
        self._awaited: dict[str, Callable[[Json], None] | None] = {}  # by client
        self._events: list[tuple[float, Call | str]] = []
        self._started = False
        self._script = self._clients()

    def poll(self) -> bool:
        """Do what is due; return whether the run is over. Raises `PlayError` and `ModelError`."""
        try:
            self.network.poll()
            if len(self.network.log) > MOST_MESSAGES:
                self.undecided = f"the programs sent more than {MOST_MESSAGES:,} messages"
                return True
            return next(self._script, True) is True
        except Misbehaved as error:
            if not self._started:
                raise PlayError(f"--play: {error}") from None
            self._report("mismatch", error.how, str(error))
            return True

    def timeline(self) -> list[str]:
        """Return the updates and partitions."""
        return [f"{at:6.2f} s  {event}" for at, event in self._events]

    def _clients(self) -> Iterator[None]:
        plan, network, nodes = self._plan, self.network, self._workload.nodes
        yield from self._greet(lambda node: {"type": "init", "node_id": node, "node_ids": nodes})
        self._started = True
        if self._workload.has_topology:
            topology = self._workload.topology()
            yield from self._greet(lambda _: {"type": "topology", "topology": topology})
        updates, reads = self._workload.draw(self._random)
        start = network.now
        for at, act in self._agenda(updates, reads):
            yield from self._until(start + at)
            act()
        healed, end = network.now, start + plan.duration
        last: list[Call] = []
        while True:
            calls = self._read_all(reads)
            yield from self._until(network.now + plan.duration / _ROUNDS)
            yield from self._until(end + plan.timeout, partial(_are_over, calls))
            expired = network.now >= end + plan.timeout
            if _are_over(calls) or not last or last[0].invoked < end:
                last = calls  # else the time limit has cut this round short
            check = Convergence(self._workload.model, self.updates)
            converged = (expired or last[0].invoked >= end) and check.has_converged(last)
            if converged or expired:
                self._judge(check, None if converged else last, network.now - healed)
                return
            if (wrong := check.unexplained(calls)) is not None:
                self._fail(check, "mismatch", "answers", _unexplained(wrong), [wrong])
                return

    def _agenda(
        self, updates: Sequence[Message], reads: Sequence[Message]
    ) -> list[tuple[float, Callable[[], object]]]:
        """Return what happens while there is load, with its times."""
        random, nodes, load = self._random, self._workload.nodes, self._plan.duration * _LOAD
        agenda: list[tuple[float, Callable[[], object]]] = [
            (random.uniform(0, load), partial(self._update, random.choice(nodes), update))
            for update in updates
        ]
        rounds = round(_ROUNDS * _LOAD)
        agenda += [(load * n / rounds, partial(self._read_all, reads)) for n in range(rounds)]
        for phase in range(_PHASES if self._plan.partitions else 0):
            apart = random.sample(nodes, random.randrange(len(nodes)))
            agenda.append((load * phase / _PHASES, partial(self._partition, apart)))
        agenda.append((load, partial(self._partition, ())))
        return sorted(agenda, key=lambda entry: entry[0])

    def _until(self, time: float, done: Callable[[], bool] = bool) -> Iterator[None]:
        while self.network.now < time and not done():
            yield

    def _greet(self, body: Callable[[str], Json]) -> Iterator[None]:
        """Send each node a request that it must acknowledge before the load begins."""
        replies: dict[str, Json] = {}
        nodes, seconds = self._workload.nodes, max(self._plan.timeout, _STARTUP)

        def answered(node: str, reply: Json) -> None:
            replies[node] = reply
            self.network.admit(node)

        for node in nodes:
            self._send(node, body(node), partial(answered, node))
        yield from self._until(self.network.now + seconds, lambda: len(replies) == len(nodes))
        for node in nodes:
            asked = body(node)["type"]
            if node not in replies:
                text = f"did not answer `{asked}` within {seconds:g} s; does it flush its output?"
                raise self.network.blame(node, Misbehaved("hangs", text))
            if replies[node]["type"] != f"{asked}_ok":
                text = f"answered `{asked}` with `{text_of(replies[node])}`"
                raise self.network.blame(node, Misbehaved("garbage", text))

    def _partition(self, apart: Sequence[str]) -> None:
        if self.network.apart != frozenset(apart):
            self.network.apart = frozenset(apart)
            text = f"{', '.join(sorted(apart))} cut off" if apart else "the network heals"
            self._events.append((self.network.now, text))
            self.partitions.append((self.network.now, len(self.network.log), text))

    def _update(self, node: str, request: Message) -> None:
        self.updates.append(call := self._call(node, request))
        self._events.append((call.invoked, call))

    def _read_all(self, reads: Sequence[Message]) -> list[Call]:
        calls = [self._call(node, read) for read in reads for node in self._workload.nodes]
        self.reads += calls
        return calls

    def _call(self, node: str, request: Message) -> Call:
        body = self._workload.body(request)
        call = Call(node, request, text_of(body), self.network.now)
        call.client = self._send(node, body, partial(self._complete, call))
        return call

    def _send(self, node: str, body: Json, on_reply: Callable[[Json], None]) -> str:
        """Send a request from a new client, whose number is also its `msg_id`. Return its name."""
        number = len(self._awaited) + 1
        self._awaited[f"c{number}"] = on_reply
        self.network.send(f"c{number}", node, {**body, "msg_id": number})
        return f"c{number}"

    def _receive(self, envelope: Json) -> None:
        client, body = envelope["dest"], envelope["body"]
        try:
            if client not in self._awaited:
                raise CodecError("`dest` is no node, client or service")
            if (on_reply := self._awaited[client]) is None:
                return  # as in Maelstrom, a client that has its reply ignores all else
            if body.get("in_reply_to") != int(client[1:]):
                raise CodecError("`in_reply_to` must be the `msg_id` of the request")
            if not isinstance(body.get("type"), str):
                raise CodecError("a reply to a client needs a `type`")
            self._awaited[client] = None
            on_reply(body)
        except CodecError as error:
            raise Misbehaved("garbage", f"sent {json.dumps(envelope):.300}: {error}") from None

    def _complete(self, call: Call, body: Json) -> None:
        call.responded, call.replied = self.network.now, text_of(body)
        if body["type"] == "error":
            call.outcome = "refused" if body.get("code") in _DEFINITE else "failed"
        else:
            call.answer, call.outcome = self._workload.output(body), "answered"

    def _judge(self, check: Convergence, stale: Sequence[Call] | None, waited: float) -> None:
        """Give the verdict at the end. `stale` are the last reads, if they have not converged."""
        if (wrong := check.unexplained([*self.updates, *self.reads])) is not None:
            self._fail(check, "mismatch", "answers", _unexplained(wrong), [wrong])
        elif stale is not None:
            states = check.final_states(stale[0].invoked)
            lines = [f"{waited:.0f} s after the last update and partition, the reads are"]
            lines += (str(call) for call in stale)
            for request in dict.fromkeys(call.request for call in stale):
                if (due := self._workload.model.apply(states[0], request)[1]) is not None:
                    wanted = self._workload.body(due)
                    lines.append(f"the acknowledged updates give: {text_of(wanted)}")
                    lines += (
                        f"{call.node} {lack}"
                        for call in stale
                        if call.request == request and call.answer is not None
                        for lack in _lacks(self._workload.body(call.answer), wanted)
                    )
            self._fail(check, "liveness", "convergence", "\n    ".join(lines), stale)
        elif not any(call.outcome == "answered" for call in self.updates):
            self.undecided = f"no update was acknowledged, as in {self.updates[0]}"

    def _fail(
        self, check: Convergence, kind: _Kind, name: str, detail: str, calls: Sequence[Call]
    ) -> None:
        if (clash := check.clash()) is None:
            self.blamed = calls
            self._report(kind, name, detail)
        else:
            first, second = (call.asked for call in clash)
            self.undecided = (
                f"an answer is unexplained, but `{first}` and `{second}` do not commute"
            )

    def _report(self, kind: _Kind, name: str, detail: str) -> None:
        self.violation = Violation(kind, name, len(self._events), detail)


def _lacks(answer: Json, wanted: Json) -> Iterator[str]:
    """Yield the elements that an answer lacks, and by how much its numbers are off."""
    for key, due in wanted.items():
        got = answer.get(key)
        if isinstance(due, list) and isinstance(got, list):
            if missing := [json.dumps(one) for one in due if one not in got]:
                yield f"lacks {', '.join(missing):.300} in `{key}`"
        elif type(due) is type(got) is int and got != due:
            yield f"has {abs(due - got)} too {'little' if got < due else 'much'} in `{key}`"


def _are_over(calls: Sequence[Call]) -> bool:
    return all(call.outcome != "open" for call in calls)


def _unexplained(call: Call) -> str:
    return f"no subset of the updates before {call.responded:.2f} s explains\n    {call}"
