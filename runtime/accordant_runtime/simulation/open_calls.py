"""What may become of calls, in executions in which somebody chooses what comes next."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from accordant_runtime.calls import Call, Calls, Task, fields, services
from accordant_runtime.contract import Message, Module, NodeId, stopping
from accordant_runtime.membership import by_role
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.step import Crash, Entry, Request, Step


class Fresh:
    """Makes values that no random client, application or constant has, such as `file#1`.

    It avoids the answers in some earlier `steps`. `made` has all that it has made.
    """

    def __init__(self, steps: Iterable[Entry] = ()) -> None:
        self._taken = {value for step in steps for _, value in getattr(step, "answers", ())}
        self._counts = Counter[str]()
        self.made: set[str] = set()

    def __call__(self, type_: str) -> str:
        """Return a new value of the opaque type with that name."""
        self._counts[name := type_.lower()] += 1
        while (value := f"{name}#{self._counts[name]}") in self._taken:
            self._counts[name] += 1
        self.made.add(value)
        return value


def service_nodes(module: Module, cluster: Any) -> dict[str, NodeId]:
    """Return the node of each service."""
    members = by_role(module, cluster)
    return {service: members[service][0] for service in services(module)}


@dataclass(slots=True)
class Awaited:
    """A call that its task waits for. It is open until it has `returned` or is `delayed`.

    `streak` counts the calls that the task has made before it without a pause.
    """

    call: Call
    streak: int = 0
    returned: Message | None = None
    delayed: bool = False


class OpenCalls:
    """Allows exactly the hidden requests that a driver could make; see `accordant_runtime.calls`.

    `awaited` are the calls that tasks wait for, and `late` the steps in which delayed ones land.
    """

    def __init__(self, module: Module, cluster: Any) -> None:
        self.tables = Calls(module)
        self.awaited: dict[Task, Awaited] = {}
        self.late: dict[Request, None] = {}  # a set in order
        self._services = service_nodes(module, cluster)
        members, mixture = by_role(module, cluster), mixture_of(module)
        self._stopping = {node for role in stopping(module) for node in members[role]}
        controls = {} if mixture is None else mixture.controls
        self._changes = {class_ for class_, (_, kind) in controls.items() if kind != "stop"}
        self._present: Awaited | None = None  # what the step that is being taken is about

    def kind(self, step: Entry) -> str | None:
        """Return what a step does to a call, such as `runs`; None if it is no step of a call."""
        found = self.tables.requests.get(type(step.request)) if isinstance(step, Request) else None
        return None if found is None else found[1]

    def service(self, call: Call) -> NodeId:
        """Return the node that runs a call."""
        return self._services[call.site.service]

    def steps(self, one: Awaited, identity: object) -> Iterator[Request]:
        """Yield what can happen to a call next, the usual first. It is delayed as `identity`."""
        call, service = one.call, self.service(one.call)
        is_open = one.returned is None and not one.delayed
        if is_open:
            yield Request(service, call.runs())
        elif not one.delayed:
            yield Request(call.caller, call.answered(one.returned))
        yield Request(call.caller, call.unknown())
        if is_open and call.site.delayed is not None:
            yield Request(service, call.delayed(identity))

    def possible(self, identity: object) -> list[Request]:
        """Return what can happen to any call next, if its nodes are up."""
        steps = (step for one in self.awaited.values() for step in self.steps(one, identity))
        return [*steps, *self.late]

    def obstacle(self, step: Request) -> str | None:
        """Return why a hidden request is impossible now; None if it is possible, or not hidden."""
        if (found := self.tables.requests.get(type(step.request))) is None:
            return None
        site, kind = found
        if Request(step.node, step.request) in self.late or self.about(step) is not None:
            return None
        state = {"lands": "is delayed", "unknown": "is awaited", "answered": "has this answer"}
        return f"no such call of {site.service}.{site.operation} {state.get(kind, 'is open')}"

    def alike(self, step: Entry) -> Request | None:
        """Return `step` for another call at its site, if one can take it."""
        if isinstance(step, Request) and self.kind(step) is not None:
            for other in self.possible(_identity(step)):
                if (other.node, type(other.request)) == (step.node, type(step.request)):
                    return replace(step, request=other.request)
        return None

    def about(self, step: Request) -> Awaited | None:
        """Return the awaited call that can take a step."""
        plain, identity = Request(step.node, step.request), _identity(step)
        calls = self.awaited.values()
        return next((one for one in calls if plain in self.steps(one, identity)), None)

    def take(self, step: Step) -> None:
        """Note a possible step that was not ignored, before its outputs are told."""
        self._present = None
        ends = isinstance(step, Crash) and step.node not in self._stopping
        if ends or (isinstance(step, Request) and type(step.request) in self._changes):
            self.awaited = {task: one for task, one in self.awaited.items() if task[0] != step.node}
            self.late = {call: None for call in self.late if call.node != step.node}  # a migration
        if not isinstance(step, Request) or (kind := self.kind(step)) is None:
            return
        if kind == "lands":
            del self.late[Request(step.node, step.request)]
            return
        self._present = one = self.about(step)
        assert one is not None
        if kind == "delayed":
            one.delayed = True
            self.late[Request(step.node, one.call.lands(_identity(step)))] = None
        elif kind != "runs":
            del self.awaited[one.call.task]

    def told(self, node: NodeId, output: Message) -> bool:
        """Note an output of the step; return whether it is hidden."""
        present = self._present
        if (call := self.tables.made(node, output)) is not None:
            streak = present.streak + 1 if present is not None else 0
            self.awaited[call.task] = Awaited(call, streak)
        elif type(output) in self.tables.returns and present is not None:
            present.returned = output
        return self.tables.hides(type(output))


def _identity(step: Request) -> object:
    """Return the `Call` of a `delayed` step, which is its first field."""
    return next(iter(fields(step.request)), None)
