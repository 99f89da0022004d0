"""Decides which outputs answer the callers that wait on a node.

The steps report the `Origin` of each output when they make it, and deliver it after the commit. An
output that was made for a message, for a plain timer or by a task that no request has started has
no origin.

Several outputs may fit a call. The node decides by the code that made the output:

- An output of the call's own handler or task always answers it.
- An output of an equal request answers it, unless the call's own task still runs.
- An output that is another request's own answer does not answer it. The exception is a call with
  `where` whose request a plain handler has taken.
- Any other output answers it if it was made after the request's step, for example by a message
  handler. Such an output answers all calls that it fits, as one decision answers all proposals. If
  the call's own task can make that class of output too, the call first waits for the task to end.
- No call shares the answer to an equal request of an earlier batch, since that may have been read
  before the call began. Such an answer is the first fitting output of that request's task. If both
  requests have sent messages, it is the output that answers the earlier call; the later one then
  waits for the next, unless it has a `where`. `wait_if_ignored=True` lifts this rule.

An output is a request's *own answer* if two things hold. It agrees with the request in all fields
of the same name. And either the request's `call` named the output's class without a `where`, or
both requests have the same class. For example, suppose that the last `Vote(tx, yes)` makes the only
`Decided(tx)`. The callers of the earlier votes then need a `where`.

A handler often ignores a request that repeats one in progress. With `wait_if_ignored=True`, such a
call waits for the answer to the equal request. Two calls of `Restock("tea", 5)` may then restock
only once. The node remembers the last 4,096 requests of each class for this purpose.

If the node finds no equal request, the call raises `RequestIgnored`. This happens to
`Restock("tea", 7)` while a task `by product` works on `Restock("tea", 5)`. A call still waits if it
has a `where`, or if the output has all fields of the request. It does not wait for an output that
only the busy task makes.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import Any

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Effects, Message, Module, NodeId, Role
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.bridge import Where
from accordant_runtime.host.calls.tasks import Origin, Task, Tasks
from accordant_runtime.host.clients.taken_requests import TakenRequests
from accordant_runtime.host.events import Taken
from accordant_runtime.large_values import Fingerprint
from accordant_runtime.services.spellings.of_node import NodeSpellings
from accordant_runtime.types import Types
from accordant_runtime.wire.calls import ClientError, TaskEnded


@dataclass(slots=True, eq=False)
class Waiting:
    """A caller who waits for an output of some `kinds`; all values are packed.

    The other fields are set in the request's step. `position` is the number of outputs that were
    made before it. `follows` is the work that is expected to answer: the request's own, or the run
    that an equal request has started. `until` is the work after whose end no answer is expected.
    An ignored request `repeats` one that was taken, or not. `held` are outputs that answer only if
    the run that it follows ends without an answer. With `only_own`, nothing but its `own` answers.
    """

    request: Message
    kinds: tuple[type, ...]
    where: Where | None
    insists: bool
    answer: asyncio.Future[Message]
    position: int | None = None
    own: Origin | None = None
    follows: Origin | None = None
    until: Origin | None = None
    repeats: bool = False
    may_be_answered: bool = True
    held: list[Message] = field(default_factory=list)
    only_own: bool = False


type _ByValues = dict[Hashable, dict[Waiting, None]]
type _Agree = Callable[[Message, Message], bool]


class Callers:
    """The callers of one node. `answered` is whether one of them has received the last output."""

    def __init__(self, module: Module, node: NodeId, role: str, spellings: NodeSpellings) -> None:
        self.tasks = Tasks(module, role, spellings)
        self._unspelled = spellings.unspelled
        self._as_keyed = spellings.as_keyed
        self.answered = False
        self._module = module
        self._node = node
        self._types = Types(module)
        # By class of output, names of the fields to match, and their values.
        self._waiting: dict[type, dict[tuple[str, ...], _ByValues]] = {}
        self._queued: dict[asyncio.Future[bool], Waiting | None] = {}
        self._undelivered: deque[Origin | None] = deque()
        self._made = 0
        self.taken: TakenRequests

    def begin(
        self,
        code: Role,
        notes: Mapping[Any, Any],
        note: Callable[[object, object], None],
        fingerprint: Callable[[bytes], Fingerprint],
    ) -> None:
        """Prepare for the node's first step."""
        self.taken = TakenRequests(Codec(self._module, fingerprint), notes, note)
        self.tasks.resume(code)

    # --- callers ---

    @contextmanager
    def expect(
        self,
        request: Message,
        kinds: tuple[type, ...],
        where: Where | None,
        insists: bool,
        *,
        only_own: bool = False,
    ) -> Iterator[Waiting]:
        """Wait for the answer to a request, which must then be `submitted`."""
        answer = asyncio.get_running_loop().create_future()
        waiting = Waiting(request, kinds, where, insists, answer, only_own=only_own)
        places = []
        for kind in dict.fromkeys(kinds):
            names = () if where or only_own else self._compared(type(request), kind)
            by_values = self._waiting.setdefault(kind, {}).setdefault(names, {})
            places.append((by_values, _values(self._unspelled(request), names)))
        for by_values, values in places:
            by_values.setdefault(values, {})[waiting] = None
        try:
            yield waiting
        except asyncio.CancelledError as error:
            if waiting.follows is not None:  # for the `TimeoutError` that this may become
                vars(error)["adapter_error"] = waiting.follows.adapter_error
            runs = [waiting.follows] if waiting.follows else self.tasks.in_the_way(request)
            vars(error)["last_failure"] = runs[0].last_failure if runs else None
            raise
        finally:
            for by_values, values in places:
                del by_values[values][waiting]
                if not by_values[values]:
                    del by_values[values]
            if waiting.until is not None:
                waiting.until.at_end.pop(waiting, None)
            if not answer.cancel() and not answer.cancelled():
                answer.exception()  # the caller may have left with another error

    def submitted(self, taken: asyncio.Future[bool], waiting: Waiting | None) -> None:
        """Learn that the request with this future comes from a caller, who may be `waiting`."""
        if not taken.done():
            self._queued[taken] = waiting

    def withdrawn(self, taken: asyncio.Future[bool]) -> None:
        """Learn that the request with this future will not be stepped."""
        self._queued.pop(taken, None)

    def _compared(self, request: type, output: type) -> tuple[str, ...]:
        """Return the fields that a request and an output share, whose types must fit."""
        asked = self._types.of_class(request)
        given = self._types.of_class(output)
        for name in _common(request, output):
            one = asked.parts[asked.names.index(name)]
            other = given.parts[given.names.index(name)]
            if one != other and getattr(other, "content", None) != one:
                raise RequestError(
                    f"the field `{name}` has different types in {request.__name__} and "
                    f"{output.__name__}; pass `where=` to select the answer"
                )
        return _common(request, output)

    def abandon(self, error: Callable[[], BaseException]) -> None:
        """Fail all calls: the node has ended."""
        self._queued.clear()
        for by_names in self._waiting.values():
            for by_values in by_names.values():
                for waiting in (one for several in by_values.values() for one in several):
                    if not waiting.answer.done():
                        waiting.answer.set_exception(error())

    # --- steps ---

    def took(self, request: Message, future: Taken, effects: Effects) -> Origin:
        """Learn that a handler has taken a request, with these effects."""
        durable = bool(effects) and effects[0].__class__ is self._module.Persist
        from_caller = future in self._queued
        waiting = self._queued.pop(future, None)
        origin = Origin(request, waiting.kinds if waiting and not waiting.where else ())
        origin.context = future.context
        self.tasks.started(effects, origin)
        if waiting is not None:
            waiting.position = self._made
            waiting.request = request  # as the node spells it
            waiting.own = origin
            equal = None if origin.task or waiting.only_own else self._equal_run(request)
            self._follow(waiting, equal if equal and not _is_earlier(equal, waiting) else origin)
        if from_caller and not _is_identified(request, origin):
            self.taken.add(request, durable=durable)
        else:
            self.taken.skip(request, durable=durable)
        return origin

    def ignored(self, request: Message, future: asyncio.Future[bool]) -> None:
        """Learn that no handler has taken a request."""
        waiting = self._queued.pop(future, None)
        if waiting is None:
            return
        waiting.position = self._made
        waiting.request = request
        if not waiting.insists:
            waiting.may_be_answered = False
            return
        runs = self.tasks.running(request)
        if equal := self._equal_run(request):
            waiting.repeats = True
            self._follow(waiting, equal)
        elif not runs:
            shared = {name for kind in waiting.kinds for name in _common(type(request), kind)}
            positions = [at for at, name in enumerate(_names(type(request))) if name in shared]
            waiting.repeats = self.taken.is_repeated(request, positions)
        blocked = any(_alone_makes(run, waiting.kinds) for run in runs)
        selects = any(_selects(waiting, kind) for kind in waiting.kinds)
        waiting.may_be_answered = waiting.repeats or (selects and not blocked)

    def _equal_run(self, request: Message) -> Origin | None:
        """Return the run that an equal request has started, if it still runs."""
        for run in self.tasks.running(request):
            if run.request is None and run.task is not None:
                if _has_all_keys(request, run.task) or self.taken.is_repeated(request, run.task.by):
                    return run
            elif run.request == request:
                return run
        return None

    def _follow(self, waiting: Waiting, origin: Origin) -> None:
        waiting.follows = waiting.until = origin
        if not waiting.only_own and not _alone_makes(origin, waiting.kinds):
            # The request's handler may have left its work for a task that is running.
            runs = self.tasks.running(waiting.request)
            waiting.until = next((run for run in runs if _alone_makes(run, waiting.kinds)), origin)
        if not waiting.answer.done():
            waiting.until.at_end[waiting] = partial(self._ended, waiting)

    def made(self, origin: Origin | None) -> None:
        """Learn that a step has made an output."""
        self._made += 1
        self._undelivered.append(origin)

    # --- after the commit ---

    def deliver(self, output: Message) -> None:
        """Give the next output to the callers whom it answers."""
        self.answered = False
        if not self._undelivered:  # it was stored before the node's start
            return
        position = self._made - len(self._undelivered)
        origin = self._undelivered.popleft()
        answered: list[Origin] = []
        for names, by_values in self._waiting.get(type(output), {}).items():
            for waiting in by_values.get(_values(self._unspelled(output), names), ()):
                if not _may_answer(waiting, output, origin, position, self._agree):
                    continue
                if _is_stale(waiting, output, origin, answered):
                    continue
                is_foreign = origin is None or origin is not waiting.follows
                if names and is_foreign and not self._agree(waiting.request, output):
                    continue  # it is about another old row with an equal key
                if _is_second_choice(waiting, output, origin):
                    waiting.held.append(output)
                elif _offer(waiting, output):
                    self.answered = True
                    answered += filter(None, [waiting.own])
        if origin is not None:
            origin.delivered.add(type(output))

    def _agree(self, request: Message, output: Message) -> bool:
        """Whether the fields of the same name are equal, however they are spelled."""
        names = _common(type(request), type(output))
        if _values(request, names) == _values(output, names):
            return True
        return _values(self._as_keyed(request), names) == _values(self._as_keyed(output), names)

    def give_up(self, run: Origin, kind: str) -> None:
        """Fail the callers of a run that cannot get past its `problem`, a call of some `kind`."""
        for waiting in run.at_end:
            if isinstance(waiting, Waiting) and not waiting.answer.done():
                waiting.answer.set_exception(
                    ClientError(
                        f"{self._node}: the task for {type(waiting.request).__name__} repeats a "
                        f"call that {kind}. {run.problem}. Its earlier calls may have taken effect"
                    )
                )

    def _ended(self, waiting: Waiting) -> None:
        """Handle the end of the work that a caller follows."""
        for output in waiting.held:
            _offer(waiting, output)
        if waiting.answer.done() or waiting.follows is None:
            return
        text = (
            f"{self._node}: the task for {type(waiting.request).__name__} has ended without that "
            "output. Its calls may have taken effect, or may still do so"
        )
        if waiting.follows.task is None:
            text += ". To wait for the task of an earlier request first, pass `queue=True`"
        tasks = () if waiting.where or waiting.insists else self.tasks.of(waiting.request)
        if waiting.follows.problem is not None:
            error = TaskEnded(f"{text}. {waiting.follows.problem}")
        elif waiting.only_own or any(task.exclusive.issuperset(waiting.kinds) for task in tasks):
            reason = waiting.follows.last_failure
            error = TaskEnded(f"{text}. {reason}" if reason else text)
        else:
            return
        error.adapter_error = waiting.follows.adapter_error
        if error.adapter_error is not None:
            kind = type(error.adapter_error).__name__
            error.add_note(f"An adapter has raised {kind}; see this error's `adapter_error`.")
        waiting.answer.set_exception(error)


def _may_answer(
    waiting: Waiting, output: Message, origin: Origin | None, position: int, agree: _Agree
) -> bool:
    """Whether an output that fits a caller can be the answer to its request."""
    if waiting.position is None:
        return False
    own = waiting.own
    if waiting.only_own:
        return own is not None and origin is own
    run = _run(waiting)
    if origin is not None and origin in (own, waiting.follows):
        return True
    if origin is not None and origin.request == waiting.request:
        if own is None:
            return True
        return position >= waiting.position and (run is None or run.ended)
    if position < waiting.position:
        return False
    if origin is None or origin.request is None:
        if run is not None and run.task is not None and type(output) in run.task.exclusive:
            return False  # it comes from another run of the same task
        if origin is not None and origin.task and origin.task.request is type(waiting.request):
            return _selects(waiting, type(output))  # it may answer a request from before a pause
    elif _is_answer_to(origin, output, type(waiting.request), agree):
        return waiting.where is not None and own is not None and run is None
    return own is not None or waiting.repeats or _selects(waiting, type(output))


def _is_earlier(work: Origin, waiting: Waiting) -> bool:
    """Whether some work may have read its result before a caller's request, who minds that."""
    return not waiting.insists and waiting.own is not None and work.batch < waiting.own.batch


def _is_stale(
    waiting: Waiting, output: Message, origin: Origin | None, answered: list[Origin]
) -> bool:
    """Whether an output is the answer to an earlier, equal request. It has `answered` some."""
    if origin is not None and origin.task and origin.request == waiting.request:
        return type(output) not in origin.delivered and _is_earlier(origin, waiting)
    own = waiting.own
    if own is None or own is origin or not own.has_sent or waiting.where:
        return False
    return any(
        other.has_sent and other.request == own.request and _is_earlier(other, waiting)
        for other in answered
    )


def _is_answer_to(origin: Origin, output: Message, competitor: type, agree: _Agree) -> bool:
    """Whether an output answers the request that made it, and is thus not meant for another.

    Its caller may have named no class, but it expects the same as a `competitor` of its own class.
    """
    request = origin.request
    assert request is not None
    expected = type(output) in origin.awaited or type(request) is competitor
    return expected and agree(request, output)


def _is_second_choice(waiting: Waiting, output: Message, origin: Origin | None) -> bool:
    """Whether other code has made an output that the caller's running task may still make."""
    run = _run(waiting)
    if run is None or run.task is None or run.ended:
        return False
    is_own = origin is not None and (origin is run or origin.request == waiting.request)
    return not is_own and type(output) in run.task.outputs


def _run(waiting: Waiting) -> Origin | None:
    """Return the run of a task that a caller follows, if any."""
    return waiting.follows if waiting.follows is not None and waiting.follows.task else None


def _alone_makes(run: Origin, kinds: tuple[type, ...]) -> bool:
    """Whether only the task of a run makes outputs of these classes."""
    return run.task is not None and run.task.exclusive.issuperset(kinds)


def _selects(waiting: Waiting, kind: type) -> bool:
    """Whether a caller can tell its own answer of some class from that to any other request."""
    return waiting.where is not None or _has_all_fields(kind, type(waiting.request))


def _is_identified(request: Message, origin: Origin) -> bool:
    """Whether a repetition of a request can be recognized without a record of it."""
    if origin.task is not None:
        return _has_all_keys(request, origin.task)
    return bool(origin.awaited) and all(_has_all_fields(k, type(request)) for k in origin.awaited)


def _offer(waiting: Waiting, output: Message) -> bool:
    """Answer a caller if its predicate agrees; return whether it has."""
    try:
        if waiting.answer.done() or (waiting.where and not waiting.where(output)):
            return False
    except Exception as error:  # a faulty predicate fails its call, not the node
        waiting.answer.set_exception(error)
        return False
    waiting.answer.set_result(output)
    return True


def _has_all_keys(request: Message, task: Task) -> bool:
    return len(set(task.by)) == len(_names(type(request)))


def _has_all_fields(output: type, request: type) -> bool:
    return len(_common(request, output)) == len(_names(request))


def _names(class_: Any) -> tuple[str, ...]:
    names: tuple[str, ...] = class_.__match_args__
    return names


@lru_cache(maxsize=1024)
def _common(request: type, output: type) -> tuple[str, ...]:
    return tuple(name for name in _names(output) if name in _names(request))


def _values(message: Message, names: tuple[str, ...]) -> Hashable:
    return tuple([getattr(message, name) for name in names])
