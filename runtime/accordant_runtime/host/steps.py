"""The steps of a node: what arrives is stepped in batches, made durable, and then let out.

What arrives in one turn of the loop, messages of peers, requests, timers, goes to one inbox, and
is stepped together, in order of arrival. Then the durable writes of all these steps are made
durable by one commit, and only then their messages and outputs leave. The cost of a turn and of a
commit is shared by whatever came together, and the more comes, the more is shared.

Messages of steps that write nothing have nothing to wait for. Those that the batch begins with are
sent before its commit, so other nodes write to their disks at the same time as this one. A protocol
can make use of that: a leader sends an entry in one step, and writes it in the next.

The commit is made on the loop's own thread: while it waits for the disk, what arrives gathers in
the sockets and makes the next batch. A thread for commits would let the loop decode messages
meanwhile, but each batch would pay two hand-overs between threads, and the next batch must wait
for the disk all the same. (The fastest tenth of commits of 50 writes, both of two cores busy:
0.22 ms on the loop's thread, 0.28 ms in another.) Only large values are written in another thread,
before the step that needs them (`host/staging.py`).

Whatever goes wrong here ends the node as a crash would, before anything of the batch has left: a
failed write, an exception of the generated code or of the application. Nothing is tried twice.
"""

import asyncio
from collections.abc import Callable, Container, Mapping, Sequence
from contextvars import Context
from functools import partial
from itertools import islice
from random import Random
from time import perf_counter
from typing import Any, Final, Protocol

from accordant_runtime.calls import Call
from accordant_runtime.contexts import call_in_copy
from accordant_runtime.contract import (
    NANOSECONDS,
    Arm,
    Disarm,
    Effects,
    Message,
    Module,
    NodeId,
    Persist,
    Role,
    Send,
    Tell,
    Write,
    pausing,
    time_bounds,
    volatile_outputs,
)
from accordant_runtime.effects import Questions, carrier
from accordant_runtime.host.application import Application
from accordant_runtime.host.calls.held_events import HeldEvents
from accordant_runtime.host.calls.idle_polling import Idling
from accordant_runtime.host.calls.open_calls import OpenCalls
from accordant_runtime.host.calls.running_tasks import RunningTasks
from accordant_runtime.host.calls.service_calls import ServiceCalls
from accordant_runtime.host.calls.tasks import Origin
from accordant_runtime.host.clients.callers import Callers
from accordant_runtime.host.events import (
    COMMIT,
    DELIVER,
    FIRST,
    OUTCOME,
    REQUEST,
    STAGED,
    TIMEOUT,
    Event,
)
from accordant_runtime.host.monitoring.state_log import States
from accordant_runtime.host.monitoring.statistics import Statistics
from accordant_runtime.host.monitoring.trace import Trace
from accordant_runtime.host.network.links import Links
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.host.node_clock import ClockedTimers, NodeClock, PunctualTimers
from accordant_runtime.host.restarts import PAUSED, TIMERS, WHOLE, Beginning, RunningTimers
from accordant_runtime.host.timing.bound_violations import Violations
from accordant_runtime.host.timing.suspension import Sleep
from accordant_runtime.host.timing.timers import Timers
from accordant_runtime.outbox import DISCARDED, Outbox
from accordant_runtime.services.spellings.of_node import NodeSpellings
from accordant_runtime.settings import TunedTimers
from accordant_runtime.step import Deliver, Handled, Recover, Request, Start, Timeout, answered
from accordant_runtime.storage.files import ValueFile
from accordant_runtime.storage.store import NOTES, Store
from accordant_runtime.types import Types
from accordant_runtime.wire.fragments import Large

_FAILURES: Final = Exception, asyncio.CancelledError
"""Steps run in no task, so a `CancelledError` there is an error of the application."""


class Stepped(Protocol):
    """The node whose steps are taken."""

    id: NodeId
    role: str
    module: Module
    settings: dict[str, int]
    code: Role
    context: Context
    statistics: Statistics
    logger: Any
    output_number: int
    service_calls: ServiceCalls
    callers: Callers
    spellings: NodeSpellings
    running_tasks: RunningTasks

    def fail(self, error: BaseException) -> None:
        """Stop the node at once."""


class _Halted(Exception):
    """The application has ended the node when it was asked something."""


class Batch:
    """What steps have led to that has not happened yet; `size` is their number.

    It is the `World` of the node: what steps do is gathered here, but for its timers. `inbox` has
    what has arrived, and `files` are those of large values that came with the events. `origin` is
    that of the step whose effects are being gathered.
    """

    __slots__ = (
        "callers",
        "calls",
        "files",
        "inbox",
        "links",
        "open",
        "origin",
        "outbox",
        "outputs",
        "requests",
        "running",
        "sends",
        "settings",
        "sites",
        "size",
        "timers",
        "tuned",
        "write",
        "writes",
    )

    def __init__(
        self,
        timers: Timers,
        outbox: Outbox | None,
        running: RunningTimers | None,
        write: Callable[..., Write],
    ) -> None:
        """`outbox` numbers the outputs, if they are to be stored, and `running` has the timers, if
        they are; `write` makes a durable write.
        """
        self.timers = timers
        self.running = running
        self.outbox = outbox
        self.write = write
        self.links: Links | None = None
        self.open: OpenCalls
        self.callers: Callers
        self.origin: Origin | None = None
        self.sites: Container[type] = ()
        self.tuned: TunedTimers | None = None
        self.settings: Mapping[str, int] = {}
        self.calls: list[tuple[int, Call]] = []
        self.inbox: list[Event] = []
        self.size = 0
        self.files: list[ValueFile] = []
        self.writes: dict[tuple[str, tuple[object, ...]], Write] = {}
        self.sends: list[Send] = []
        self.outputs: list[tuple[int, Message]] = []
        self.requests: list[tuple[asyncio.Future[bool], bool]] = []

    def persist(self, node: NodeId, effect: Persist) -> None:
        """Have writes go with the commit; of two to one place the later one counts."""
        writes = self.writes
        for write in effect.writes:
            writes[write.variable, write.keys] = write

    def send(self, node: NodeId, effect: Send) -> None:
        """Have a message leave after the commit; what the node sends itself, it gets at once."""
        links = self.links
        if links is not None and effect.message.__class__ in links.classes:
            links.send(effect.receiver, effect.message)
        elif effect.receiver == node:
            self.inbox.append((DELIVER, effect.message, node))
        else:
            self.sends.append(effect)

    def tell(self, node: NodeId, effect: Tell) -> None:
        """After the commit, make a call, or tell the application an output, which is stored."""
        output, outbox = effect.output, self.outbox
        if output.__class__ in self.sites:
            self.calls.append(self.open.add(output))
            return
        self.callers.made(self.origin)
        if outbox is None:
            self.outputs.append((0, output))
            return
        for number in outbox.forget():
            self.note(number, None)
        number = outbox.put(output)
        self.note(number, output)
        self.outputs.append((number, output))

    def arm(self, node: NodeId, effect: Arm) -> None:
        """Start a timer."""
        if effect.if_idle and self.timers.is_armed(effect.timer):
            return
        if self.tuned is not None:
            effect = self.tuned.narrowed(effect, self.settings.__getitem__)
        self.timers.arm(effect.timer, effect.low, effect.high)
        if self.running is not None:
            self.running.arm(effect.timer, effect.low, effect.high)

    def disarm(self, node: NodeId, effect: Disarm) -> None:
        """Stop a timer."""
        self.timers.disarm(effect.timer)
        if self.running is not None:
            self.running.stop(effect.timer)

    def note(self, key: object, value: object) -> None:
        """Have a note go with the commit, or go from the store if it is None."""
        self.writes[NOTES, (key,)] = self.write(NOTES, (key,), value, value is None)


class Steps:
    """Takes the steps of one node, from its first on, while it is `running`.

    At most `limit` events are stepped together. `check` normalizes the answer to the named
    question. `beginning` is the first step, if there is one, and `notes` are those of the
    store. `random` draws the delays of timers. `outbox` has the outputs that are stored, if any
    are; `mark` is told the number up to which all are taken. `clock` gives `now`, if the module has
    clocks.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        node: Stepped,
        store: Store,
        application: Application,
        check: Callable[[str, object], object],
        peers: Peers,
        encode: Callable[[Message], bytes | Large],
        trace: Trace | None,
        limit: int,
        random: Random | None,
        beginning: Beginning,
        notes: Mapping[Any, Any],
        outbox: Outbox | None,
        mark: Callable[[int], None],
        clock: NodeClock | None = None,
    ) -> None:
        self.running = True
        self._mark = mark
        self._taking: set[asyncio.Future[object]] = set()
        self.trace = trace
        self._stands = False
        self.permits: Callable[[], bool] | None = None
        """Asked before each batch. After it has returned False, events wait for `go_on`."""
        self._loop = loop
        self._node = node
        self._store = store
        self._application = application
        self._check = check
        self._peers = peers
        self._encode = encode
        self._limit = limit
        self._incarnation: int | None = store.incarnation + 1  # to be committed with the first step
        self._questions = Questions(node.module)
        types = Types(node.module)
        single = [c for c in node.module.TIMERS.values() if not types.of_class(c).names]
        self._clock = clock
        self.lateness: Violations | None = None
        self._now: int | None = None  # of the step being taken
        if clock is None:
            self._timers, self._sleep = Timers(loop, self._fire, single, random), Sleep()
        else:
            timers = loop, self._fire, single, random, clock.read
            if time_bounds(node.module)[0] is None:
                self._timers = ClockedTimers(*timers)
            else:
                self._timers = PunctualTimers(*timers, module=node.module, logger=node.logger)
                self.lateness = self._timers.violations
            self._sleep = Sleep(clock.asleep)
        node.spellings.begin(node.code, self._timers.left)
        self._held = HeldEvents(node, self._put_back)
        self._states = States(loop, node)
        self._idling = Idling(node, clock, self._fire)
        self._outbox = outbox
        pauses = node.code.ROLE in pausing(node.module)
        self._running = running = RunningTimers(notes) if pauses else None
        self._batch = Batch(self._timers, outbox, running, node.module.Write)
        self._batch.inbox.append((FIRST, beginning, None))
        self._batch.callers = node.callers
        node.callers.begin(node.code, notes, self._batch.note, store.files.fingerprint)
        calls = node.service_calls.calls
        self._batch.sites = calls.sites
        self._batch.tuned = TunedTimers(node.module) or None
        self._batch.settings = node.settings
        self._batch.open = self._open = OpenCalls(calls, node.id, notes, self._batch.note, pauses)
        for number, call in self._open.left():
            if beginning == "go on":
                self._batch.inbox.append((OUTCOME, call.unknown(), number))
            else:
                self._open.end(number)
        if running is not None and beginning == "start":
            self._batch.note(WHOLE, True)
        for key in {PAUSED, TIMERS} & notes.keys():
            self._batch.note(key, None)  # from here on it has run
        if outbox is not None and beginning == "recover":
            # Volatile outputs describe state that the crash has erased. A pause keeps both.
            volatile = volatile_outputs(node.module)
            for number, output in list(outbox.untaken.items()):
                if type(output) in volatile:
                    outbox.take(number)
                    self._batch.note(number, DISCARDED)
        self._paused = {} if running is None else running.left
        if running is None and beginning == "go on":
            self._paused = {timer: (left, left) for timer, left in notes.get(TIMERS, ())}
        self._carry_out = carrier(node.module, self._batch)
        self._scheduled = True  # what comes now waits for the first step

    def use(self, links: Links) -> None:
        """Send and consume fifo and reliable messages through `links`."""
        self._batch.links = links

    def note(self, notes: Mapping[str, str]) -> None:
        """Store notes with the next commit."""
        for key, value in notes.items():
            self._batch.note(key, value)

    def begin(self) -> None:
        """Take the first step in the next turn of the loop.

        Before it the application is told again what it has not taken before the node went down.
        Timers that ran when a node paused start anew.
        """
        tuned = TunedTimers(self._node.module)  # an upgrade arms them for all values
        for timer, (low, high) in self._paused.items():
            delay = tuned.delay(timer, low, high, self._node.settings.__getitem__)
            self._timers.resume(timer, *delay)
        self._loop.call_soon(self._begin)

    def _begin(self) -> None:
        if self._outbox is not None:
            try:
                self._tell(list(self._outbox.untaken.items()))
            except _FAILURES as error:
                self._node.fail(error)
        self.flush()

    # --- what arrives --------------------------------------------------------------------------

    @property
    def waiting(self) -> int:
        """How many events have arrived and were not stepped yet."""
        return len(self._batch.inbox)

    def add(self, kind: int, content: Any, about: Any) -> None:
        """Take an event: its kind, what it is, and the sender of a message, the future of a request
        or the number of a timer.
        """
        self._batch.inbox.append((kind, content, about))
        if not self._scheduled:
            self._scheduled = True
            self._flush_soon()

    def wake(self) -> None:
        """Take steps soon, because events that were delayed may be stepped now."""
        if not self._scheduled:
            self._scheduled = True
            self._flush_soon()

    def _put_back(self, events: list[Event]) -> None:
        """Take held events again, ahead of the later ones that backpressure has delayed."""
        batch = self._batch
        delayed = [] if batch.links is None else batch.links.take_delayed()
        batch.inbox[:0] = events + delayed
        self.wake()

    def _flush_soon(self) -> None:
        """A batch serves many callers, so it must not inherit the context of the first."""
        self._loop.call_soon(self.flush, context=self._node.context.copy())

    def staged(self, event: Event, files: Sequence[ValueFile]) -> None:
        """Take an event whose large values are durable, in these files."""
        if self.running:
            self.add(*event)
            self.add(STAGED, files, None)

    def _fire(self, timer: Message, number: int) -> None:
        self.add(TIMEOUT, timer, number)

    def stand(self, still: bool) -> None:
        """Take no steps any more, or go on; what arrives meanwhile waits."""
        self._stands, self._scheduled = still, True
        if not still:
            self._flush_soon()

    def go_on(self) -> None:
        """Take the steps that `permits` has held up."""
        self.stand(self._stands)

    # --- the end -------------------------------------------------------------------------------

    def finish(self) -> None:
        """Step all that has arrived."""
        if self._batch.links is not None:
            self._batch.links.finish()
        for _ in range(self.waiting // self._limit + 1):
            self.flush()

    def discard_taken(self) -> None:
        """Store which outputs were taken out of order, so that they are not delivered again."""
        if self._outbox is not None and (numbers := self._outbox.taken_early()):
            for number in numbers:
                self._batch.note(number, DISCARDED)
            self._batch.size += 1
            self._release()

    def pause(self, state: object) -> None:
        """Store what is not durable of a node that has finished, to go on from there."""
        # Events remain while it takes no steps. A timer among them is still armed, a request is
        # cancelled, a call's outcome becomes unknown, and a default link may lose a message.
        harmless = {TIMEOUT, REQUEST, OUTCOME, *[DELIVER] * (self._batch.links is None)}
        is_behind = any(kind not in harmless for kind, _, _ in self._batch.inbox)
        if not self.running or self._running is not None or is_behind:
            return
        self._open.store()
        self._node.callers.taken.store()
        self._batch.note(PAUSED, state)
        self._batch.note(TIMERS, tuple(self._timers.left().items()))
        self._batch.size = 1
        self._release()

    def halt(
        self, abandon: Callable[[asyncio.Future[bool]], object] = asyncio.Future.cancel
    ) -> None:
        """Take no more steps and let nothing out; `abandon` ends each pending request."""
        self.running = False
        self._states.close()
        self._timers.close()
        self._idling.close()
        batch = self._batch
        delayed = [] if batch.links is None else batch.links.close()
        for kind, _, future in (*self._held.close(), *delayed, *batch.inbox):
            if kind == REQUEST:
                abandon(future)
        for future, _ in batch.requests:
            abandon(future)
        for task in self._taking:
            task.cancel()
        self._batch = Batch(self._timers, None, None, self._node.module.Write)

    # --- steps ---------------------------------------------------------------------------------

    def flush(self) -> None:
        """Step what has arrived, make it durable, let it out; whatever goes wrong is a crash."""
        if not self.running or self._stands or (self.permits is not None and not self.permits()):
            return
        try:
            self._wake_up()
            self._take()
            if self.running and not self._postpones():
                self._release()
        except _FAILURES as error:
            self._node.fail(error)
            return
        self._scheduled = False
        if not self.running:
            return
        self._states.look()
        self._node.callers.tasks.delivered()
        links = self._batch.links
        if self._batch.inbox or (links is not None and links.runnable):
            self.wake()
        peers = self._peers
        if peers.held and not peers.receiver.busy:
            peers.resume()

    def _postpones(self) -> bool:
        """Whether nothing waits for the batch's commit, so that it can be saved."""
        batch = self._batch
        return (
            batch.links is not None
            and self._incarnation is None
            and not (batch.writes or batch.sends or batch.outputs or batch.requests or batch.calls)
            and batch.links.postpones()
        )

    def _wake_up(self) -> None:
        """Have timers that ran out while the machine was suspended come before what came after."""
        seconds = self._sleep.since()
        if seconds:
            self._node.logger.info("machine was suspended", seconds=round(seconds, 1))
            batch = self._batch
            arrived, batch.inbox = batch.inbox, []
            first = 1 if arrived and arrived[0][0] == FIRST else 0
            self._timers.skip(seconds)
            batch.inbox = arrived[:first] + batch.inbox + arrived[first:]

    def _take(self) -> None:
        """Step what is in the inbox, up to the bound of a batch.

        What steps make for the node itself, messages and timers without delay, is added to the
        inbox while it is worked on, and belongs to the same batch: it does not leave the node, and
        need not wait for the disk.
        """
        node, batch, most = self._node, self._batch, self._limit
        inbox, code, own, links = batch.inbox, node.code, node.id, batch.links
        methods: Any = code.deliver, code.request, code.timeout, code.start, code.recover
        if self._clock is not None:
            methods = [partial(self._with_now, self._clock, method) for method in methods]
        deliver, request, timeout, start, recover = methods
        persist_type, ask_type = node.module.Persist, node.module.Ask
        sends, writes, requests, carry_out = (
            batch.sends,
            batch.writes,
            batch.requests,
            self._carry_out,
        )
        steps, ignored = node.statistics.steps, node.statistics.ignored
        claim, running, trace = self._timers.claim, self._running, self.trace
        callers = node.callers
        tasks = node.running_tasks if callers.tasks.exist else None
        respelled = node.spellings.detectors
        passes = self._held.passes if respelled and batch.sites else None
        effects: Effects | None
        for kind, content, about in (
            filter(passes, islice(inbox, most))
            if links is None
            else links.events(inbox, most, passes)
        ):
            if content.__class__ in respelled:
                content = node.spellings.admit(content)
            if tasks is not None and tasks.withholds(kind, content, about):
                continue
            if kind == DELIVER:
                effects = deliver(content, about)
            elif kind == REQUEST:
                effects = request(content)
            elif kind == TIMEOUT:
                if tasks is not None and self._idling.holds(content, about):
                    continue
                if not claim(content, about):
                    continue
                if running is not None:
                    running.stop(content)
                effects = timeout(content)
            elif kind == OUTCOME:
                self._open.end(about)
                effects = request(content)
            elif kind == STAGED:
                batch.files += content
                continue
            elif kind == COMMIT or content == "go on":
                batch.size += 1  # no step, but something to store, such as that the node is back
                if trace is not None and isinstance(content, dict):
                    trace.discarded(content)
                continue
            else:
                effects = start() if content == "start" else recover()
            batch.size += 1
            first = effects[0].__class__ if effects else None
            if first is persist_type and sends and not writes and self._is_clean():
                self._send_ahead()
            if first is ask_type:
                context = about.context if kind == REQUEST else callers.tasks.context_of(content)
                effects = self._ask(self._step(kind, content, about), effects, context)
                if not self.running:
                    return  # the application has ended the node
            elif trace is not None:
                trace.step(self._step(kind, content, about), effects)
            name = content.__class__.__name__
            if kind == REQUEST:
                requests.append((about, effects is not None))
            elif kind == FIRST:
                name = content
            if effects is None:
                ignored[name] += 1
                if kind == REQUEST:
                    callers.ignored(content, about)
                continue
            steps[name] += 1
            if kind == REQUEST:
                batch.origin = callers.took(content, about, effects)
            elif kind == DELIVER:
                batch.origin = None
            else:
                batch.origin = callers.tasks.continued(code, content)
            if tasks is not None:
                tasks.stepped(content, effects)
                self._idling.stepped(kind, content, effects)
            if effects:
                carry_out(own, effects)
        if links is None:
            del inbox[:most]

    def _with_now(
        self, clock: NodeClock, method: Callable[..., Effects | None], *event: object
    ) -> Effects | None:
        self._now = clock.reserve(self._batch.note) // NANOSECONDS
        return method(*event, now=self._now)

    def _is_clean(self) -> bool:
        """Whether the batch has nothing to commit so far, apart from its writes."""
        links, running = self._batch.links, self._running
        return (
            self._incarnation is None
            and (links is None or not links.dirty)
            and (running is None or not running.changed)
        )

    def _step(self, kind: int, content: Any, about: Any) -> Handled:
        """Return an event as a step."""
        own, now = self._node.id, self._now
        if kind == DELIVER:
            return Deliver(own, about, content, now=now)
        if kind in (REQUEST, OUTCOME):
            return Request(own, content, now=now)
        if kind == TIMEOUT:
            return Timeout(own, content, now=now)
        return Start(own, now=now) if content == "start" else Recover(own, now=now)

    def _ask(
        self, step: Handled, effects: Effects | None, context: Context | None
    ) -> Effects | None:
        """Take a step with the answers that it needs, in the `context` of its caller, if any.

        What the steps before it have to tell is told first: the application may need it to answer.
        """
        if self._batch.outputs:
            self._batch.size -= 1
            self._release()
            self._batch.size += 1
            if not self.running:
                return None
        asking = self._node.context if context is None else context

        def answer(name: str, question: Message) -> object:
            given = self._check(name, call_in_copy(asking, self._application.answer, question))
            if not self.running:
                raise _Halted
            return given

        answers: dict[str, object] = {}
        try:
            effects = self._questions.settle(self._node.code, step, effects, answers, answer)
        except _Halted:
            return None
        if self.trace is not None:
            self.trace.step(answered(step, answers), effects)
        return effects

    def _release(self) -> None:
        """Make durable what the steps of the batch have written, and then let out the rest."""
        batch, store, trace = self._batch, self._store, self.trace
        statistics = self._node.statistics
        if not batch.size:
            return
        writes = batch.writes
        if self._running is not None:
            for timer, bounds in self._running.changes():
                batch.note(timer, bounds)
        if batch.links is not None:
            batch.links.write(batch.note, committing=bool(writes))
        durable = bool(writes) or self._incarnation is not None
        if trace is not None:
            trace.batch(store.commits + durable)
        statistics.batches.add(batch.size)
        if durable:
            began = perf_counter()
            store.commit(writes.values(), self._incarnation)
            self._incarnation = None
            statistics.commits.add(perf_counter() - began)
            statistics.writes += len(writes)
            writes.clear()
        if trace is not None:
            trace.done(store.commits)
        if batch.files:
            store.files.release(batch.files)
            batch.files.clear()
        batch.size = 0
        if batch.links is not None:
            batch.links.committed()
        if batch.sends:
            self._send()
        for number, call in batch.calls:
            self._node.service_calls.make(number, call)
        batch.calls.clear()
        if batch.outputs:
            outputs = batch.outputs.copy()
            batch.outputs.clear()
            self._tell(outputs)
            if not self.running:
                return
        for future, taken in batch.requests:
            if not future.done():
                future.set_result(taken)
        batch.requests.clear()

    def _tell(self, outputs: Sequence[tuple[int, Message]]) -> None:
        """Tell the application outputs, each with its number, until it ends the node."""
        node, outbox = self._node, self._outbox
        for number, output in outputs:
            node.output_number = number
            node.callers.deliver(output)
            task = call_in_copy(node.context, self._output, output)
            if task is not None:
                self._taking.add(task)
                task.add_done_callback(partial(self._taken, number))
            elif outbox is not None:
                outbox.take(number)
                self._mark(outbox.mark)
            if not self.running:
                break

    def _output(self, output: Message) -> asyncio.Future[object] | None:
        taking = self._application.output(output)
        return None if taking is None else asyncio.ensure_future(taking)

    def _taken(self, number: int, task: asyncio.Future[object]) -> None:
        """Learn what has become of an output that the application took its time to take."""
        self._taking.discard(task)
        if task.cancelled():
            return
        error = task.exception()
        if error is not None:
            self._node.fail(error)
        elif self._outbox is not None:
            self._outbox.take(number)
            self._mark(self._outbox.mark)

    def _send_ahead(self) -> None:
        """Send what the steps of the batch had to send before the first that writes.

        Their outputs wait: an application that is told of them may look at the node's variables,
        and these are further by now than what is durable.
        """
        if self.trace is not None:
            self.trace.batch(self._store.commits)
            self.trace.done(self._store.commits)
        self._send()

    def _send(self) -> None:
        self._peers.send(self._batch.sends, self._encode)
        self._batch.sends.clear()
