"""Which faults a counterexample needs, and which declaration would exclude it."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Literal

from msgspec.structs import replace

from accordant.describe.counterexamples.compared_clocks import dependent_step
from accordant.describe.counterexamples.stronger_links import is_violated_under
from accordant.finite import Unbounded
from accordant.finite.domains import Row, Structure, Value
from accordant.finite.reference import Naming
from accordant.finite.steps import machine
from accordant.model.claims import assertions_of
from accordant.model.layout import symbols_in
from accordant.model.system import (
    Action,
    Crashed,
    Eventuality,
    Model,
    Received,
    Requested,
    Ticked,
    TimedOut,
)
from accordant.model.term import Sort, Symbol, Var
from accordant.modelcheck.executions import (
    Retiming,
    take,
    unarmed_step,
    violations,
    with_armed_timers,
    with_arming,
    with_positions,
)
from accordant.report.text.instances import listed
from accordant.verdict import Reachable, Step, Trace

type _Node = tuple[Sort, Value]
type _Link = tuple[_Node, _Node]
type _Message = tuple[str, Row]

_ONLY_IF = "Declare it only if the real system guarantees it"
_OUTSIDE = f"{_ONLY_IF}. Links between generated nodes do, but calls to an outside service do not"
_CAVEATS = {
    "at most once": f"{_OUTSIDE} if a client library or a proxy retries them",
    "fifo": f"{_OUTSIDE}, since a retry uses a new connection",
    "reliable": f"{_OUTSIDE}, since they can time out",
    "clocks": (
        f"{_ONLY_IF}. Generated code fires only armed timers, but other code may not cancel them "
        "in time"
    ),
    "durable": "Declare it if the value must survive a crash",
}

_REPAIRS = 24
"""How many variants of an execution are tried, for one that does without a kind of fault."""

_ROUNDS, _WIDTH = 16, 32
"""For how many rounds a lasso is continued without loss, and the most steps of a kind in each."""


@dataclass(frozen=True, slots=True)
class Exclusion:
    """A declaration under which an execution cannot happen, because of its `step` (from 1).

    That step delivers a message again, or overtakes one: `other` is the link and that send.
    """

    declaration: Literal["at most once", "fifo", "reliable", "clocks", "skew", "durable"]
    step: int
    fault: str
    other: tuple[_Link, _Send] | None = None

    def __str__(self) -> str:
        if self.declaration == "skew":  # whether it excludes the execution depends on the bound
            return (
                f"{self.fault}. If the real clocks are synchronized, declare their `skew` in "
                "milliseconds, as in `clocks drift 1 percent, skew 500`."
            )
        network = "" if self.declaration in ("clocks", "durable") else "network "
        return (
            f"{self.fault}; `{network}{self.declaration}` would exclude this execution. "
            f"{_CAVEATS[self.declaration]}."
        )


@dataclass(slots=True)
class _Send:
    message: _Message
    step: int
    delivered: int | None = None


def exclusions(model: Model, execution: Reachable) -> list[Exclusion]:
    """Return the weakest declaration against each kind of fault that a counterexample needs.

    They exclude this execution, and a short search has found no other. Only `verify` can say that
    none remains. If a crash has to lose a variable, no order of messages or timers is blamed.
    """
    trace, forgotten = execution.trace, [*islice(_needed_resets(model, execution), 1)]
    faults = (one for kind, one in _faults(model, trace).items() if kind != "fifo" or not forgotten)
    found = [one for one in faults if _may_help(model, execution, one)]
    if (number := dependent_step(model, execution)) is not None:
        fault = "this execution compares the readings of different clocks, which are unrelated"
        found.append(Exclusion("skew", number, fault))
    if forgotten:
        return forgotten + found
    if execution.endless is not None:
        found += islice(_needed_losses(model, execution), 1)
    elif (number := unarmed_step(model, trace)) is not None:
        trigger = trace.steps[number - 1].action.trigger
        assert isinstance(trigger, TimedOut)
        fault = f"step {number} fires the timer `{trigger.timer}`, which is not armed"
        found.append(Exclusion("clocks", number, fault))
    return found


def _needed_resets(model: Model, execution: Reachable) -> Iterator[Exclusion]:
    """Yield the crashes after which the steps violate no claim if some variable keeps its value."""
    trace = execution.trace

    def is_violated(start: Structure, number: int) -> bool:
        return execution.name in violations(model, _replayed(model, start, trace.steps[number:]))

    for number, step in enumerate(trace.steps, 1):
        before, after = trace.states[number - 1 : number + 1]
        if not isinstance(step.action.trigger, Crashed):
            continue
        if not is_violated(after, number):
            return
        role = next(one for one in model.roles if one.sort == step.action.node.sort)
        kept = {
            f"`{one.name}`": after.with_meanings({*symbols_in(one.stored)}, before)
            for one in role.variables
            if one.kind == "volatile" and one.name.isidentifier()  # and so no local of a task
        }
        if names := [n for n, one in kept.items() if one != after and not is_violated(one, number)]:
            yield Exclusion("durable", number, f"the crash in step {number} resets {listed(names)}")


def _may_help(model: Model, execution: Reachable, fault: Exclusion) -> bool:
    """Long executions reorder messages by chance, so `fifo` is never suggested without a search."""
    if not _is_needed(model, execution, fault):
        return False
    is_violated = is_violated_under(fault.declaration, model, execution)
    return fault.declaration != "fifo" if is_violated is None else not is_violated


def _faults(model: Model, trace: Trace) -> dict[str, Exclusion]:
    """Return the first duplicate and the first reordering, by their declarations."""
    links, duplicates = _traffic(model, trace)
    reorderings = sorted(_reorderings(model, trace, links), key=lambda one: one.step)
    return {one.declaration: one for one in (*duplicates[:1], *reorderings[:1])}


def _is_needed(model: Model, execution: Reachable, fault: Exclusion) -> bool:
    """Whether no variant of an execution has the same outcome without a kind of fault.

    The outcome is the violation of a safety claim, or else the last state. Variants are replayed
    in the model, so one that is found shows that the declaration would not remove the bug.
    """
    name, trace = execution.name, execution.trace
    if any(claim.name == name for claim in model.linearizabilities):
        return True  # the order of the steps is the outcome
    *_, roomy = with_positions(model, trace.states[0], trace.steps)
    start = Retiming(model, roomy).states[0]
    first, others = _replayed(model, start, trace.steps), _faults(model, trace).keys()
    is_safety = name in (claim.name for claim in (*model.properties, *assertions_of(model)))

    def outcome(variant: Trace) -> Trace | None:
        if not is_safety:
            return variant if variant.states[-1] == first.states[-1] else None
        ends = range(1, len(variant.steps) + 1)
        prefixes = (Trace(variant.states[: n + 1], variant.steps[:n]) for n in ends)
        return next((one for one in prefixes if name in violations(model, one)), None)

    waiting = [first]
    for _ in range(_REPAIRS):
        if not waiting:
            break
        if (variant := outcome(waiting.pop())) is None:
            continue
        faults = _faults(model, variant)
        if faults.keys() <= others - {fault.declaration}:
            return False
        next_ = faults.get(fault.declaration) or next(
            f for k, f in faults.items() if k not in others
        )
        waiting += (_replayed(model, start, steps) for steps in _repairs(variant.steps, next_))
    return True


def _repairs(
    steps: Sequence[Step], fault: Exclusion
) -> Iterator[Sequence[Step | tuple[_Link, _Message]]]:
    """Yield steps in which a duplicate is sent again or dropped, or messages arrive in order."""
    assert fault.other is not None
    (link, send), at = fault.other, fault.step - 1
    before, step, after = steps[:at], steps[at], steps[at + 1 :]
    if fault.declaration == "at most once":
        yield (*before, steps[send.step - 1], step, *after)
        yield (*before, *after)
    elif send.delivered is None:
        yield (*before, (link, send.message), step, *after)
    else:
        *between, late = steps[at + 1 : send.delivered]
        yield (*before, *between, late, step, *steps[send.delivered :])
        yield (*before, late, step, *between, *steps[send.delivered :])
        yield (*before, late, *between, step, *steps[send.delivered :])


def _replayed(
    model: Model, start: Structure, steps: Iterable[Step | tuple[_Link, _Message]]
) -> Trace:
    """Return the execution of those steps and deliveries that are enabled when they are due."""
    states, taken, own = [start], list[Step](), {action.name: action for action in model.actions}
    for step in steps:
        if not isinstance(step, Step):
            choices: Iterable[Step] = _deliveries(model, states[-1], *step)
        elif (action := own.get(step.action.name)) is None:  # a lasso's step that only uses a timer
            continue
        else:
            choices = [Step(action, step.arguments)]
        for done, state in islice(filter(None, (take(model, states[-1], s) for s in choices)), 1):
            taken.append(done)
            states.append(state)
    return Trace(tuple(states), tuple(taken))


def duplicated(model: Model, trace: Trace) -> set[int]:
    """Return the steps, from 1, that deliver a message more often than it was sent."""
    return {one.step for one in _traffic(model, trace)[1]}


def lost(model: Model, execution: Reachable) -> Iterator[tuple[int, str, str]]:
    """Yield the step, the name and the receiver of each lost message that would have an effect."""
    trace = execution.trace
    naming = Naming.of(model, trace.states[0], trace.named)
    for loss in _losses(model, execution, _traffic(model, trace)[0]):
        assert loss.other is not None
        (_, receiver), send = loss.other
        yield send.step, send.message[0], naming(*receiver)


def never_resent(model: Model, execution: Reachable, silent: Collection[str]) -> list[str]:
    """Return the messages that a lasso loses before its cycle, which it needs and never sends.

    Each was tested: the lasso reaches its goal if the lost messages arrive, but not without this
    one. Those to the `silent` roles do not count, nor do those whose sender has moved on.
    """
    endless, links = execution.endless, _traffic(model, execution.trace)[0]
    assert endless is not None
    needed = (loss.other for loss in _needed_losses(model, execution) if loss.other is not None)
    return [
        send.message[0]
        for link, send in needed
        if not any(s.step > endless.again and s.message[0] == send.message[0] for s in links[link])
        if link[1][0].name not in silent
        if _is_current(execution.trace, endless.again, link[0], send.step)
    ]


def _is_current(trace: Trace, at: int, node: _Node, number: int) -> bool:
    """Whether a node's variables that a step assigns are the same after `at` steps as after it.

    If not, what it sent in that step is out of date, and no protocol would send it again.
    """
    then, now = trace.states[number], trace.states[max(at, number)]

    def rows(state: Structure, symbol: Symbol) -> set[Row]:
        if symbol in state.functions:
            table = state.functions[symbol]
            return {(*row, value) for row, value in table.items() if row[0] == node[1]}
        return {row for row in state.relations[symbol] if row[0] == node[1]}

    changed = trace.steps[number - 1].action.changed
    own = (s for s in changed if s.kind == "variable" and s.arguments[:1] == (node[0],))
    return all(rows(then, symbol) == rows(now, symbol) for symbol in own)


def does_nothing(model: Model, state: Structure, step: Step) -> bool:
    """Whether a step has no effect, and changes nothing but the messages in flight."""
    action, evaluator = step.action, machine(model)
    values = tuple(step.arguments[parameter] for parameter in action.parameters)
    if any([*occurrences(state, values)] for occurrences in evaluator.effects(action)):
        return False
    return all(s.kind == "pending" for s in evaluator.changes(action, state, step.arguments))


def _stopped(trace: Trace) -> set[_Node]:
    return {
        (step.action.node.sort, step.arguments[step.action.node])
        for step in trace.steps
        if step.action.trigger == Crashed(stops=True)
    }


def _traffic(model: Model, trace: Trace) -> tuple[Mapping[_Link, list[_Send]], list[Exclusion]]:
    """Match each delivery with the oldest send that has none yet; without one it is a duplicate."""
    links, duplicates = defaultdict[_Link, list[_Send]](list), list[Exclusion]()
    for number, (step, state) in enumerate(zip(trace.steps, trace.states, strict=False), 1):
        action, arguments = step.action, step.arguments
        node = action.node.sort, arguments[action.node]
        if isinstance(trigger := action.trigger, Received):
            message = _received(model, trigger, arguments)
            link = (trigger.sender.sort, arguments[trigger.sender]), node
            sends = links[link]
            equal = [send for send in sends if send.message == message]
            if waiting := [send for send in equal if send.delivered is None]:
                waiting[0].delivered = number
            elif equal:  # otherwise it is forged
                fault = f"step {number} delivers a duplicate of {trigger.message}"
                duplicates.append(Exclusion("at most once", number, fault, (link, equal[-1])))
        for link, message in _sent(model, state, step):
            links[link].append(_Send(message, number))
    return links, duplicates


def _sent(model: Model, state: Structure, step: Step) -> Iterator[tuple[_Link, _Message]]:
    """Yield the messages that a step sends."""
    action, arguments = step.action, step.arguments
    node = action.node.sort, arguments[action.node]
    values = tuple(arguments[parameter] for parameter in action.parameters)
    for compiled in machine(model).effects(action):
        if (to := compiled.effect.receiver) is not None:
            role = to if isinstance(to, Sort) else to.sort
            for fields, receiver in compiled(state, values):
                yield (node, (role, receiver)), (compiled.effect.name, fields)


def _received(model: Model, trigger: Received, arguments: Mapping[Var, Value]) -> _Message:
    """Return the message of a delivery, with its fields as effects have them."""
    layout = next(one for one in model.messages if one.name == trigger.message)
    fields = list[Value]()
    for field, given in zip(layout.fields, trigger.fields, strict=True):
        row = tuple(arguments[variable] for variable in given.variables)
        if given.present is not None:
            fields.append(frozenset([row] if arguments[given.present] else []))
        else:
            fields.append(row if field.member is None else row[0])
    return trigger.message, tuple(fields)


def _reorderings(
    model: Model, trace: Trace, links: Mapping[_Link, list[_Send]]
) -> Iterator[Exclusion]:
    ordered = {link.message for link in model.links if link.order == "fifo"}
    for link, sends in links.items():
        for index, later in enumerate(sends):
            if (step := later.delivered) is None:
                continue
            for earlier in sends[:index]:
                if ordered.issuperset((earlier.message[0], later.message[0])):
                    continue
                if earlier.delivered is None:
                    matters = _has_effect(model, trace, step - 1, link, earlier.message)
                else:
                    matters = earlier.delivered > step
                if matters:
                    fault = (
                        f"in step {step}, {later.message[0]} overtakes the "
                        f"{earlier.message[0]} that was sent in step {earlier.step}"
                    )
                    yield Exclusion("fifo", step, fault, (link, earlier))
                    break


def _losses(
    model: Model, execution: Reachable, links: Mapping[_Link, list[_Send]]
) -> Iterator[Exclusion]:
    """Yield the messages that a lasso loses between nodes that stay up."""
    trace, reliable = execution.trace, {link.message for link in model.links if link.reliable}
    idle = next(one.without for one in model.eventualities if one.name == execution.name)
    stopped, endless = _stopped(trace), execution.endless
    assert endless is not None
    # A livelock delivers these in a later repetition, if only to be ignored.
    raised = {
        message.name
        for message in model.messages
        for history in message.histories
        if any(sort.name in endless.raised for sort in history.symbol.arguments)
    }
    for link, sends in links.items():
        if any(end in stopped or end[0].name in idle for end in link):
            continue
        repeated = {send.message for send in sends if (send.delivered or 0) > endless.again}
        for send in sends:
            name = send.message[0]
            if send.delivered is not None or name in reliable | raised or send.message in repeated:
                continue
            if _has_effect(model, trace, len(trace.steps), link, send.message):
                fault = f"the {name} that was sent in step {send.step} is lost"
                yield Exclusion("reliable", send.step, fault, (link, send))


def _needed_losses(model: Model, execution: Reachable) -> Iterator[Exclusion]:
    """Yield the losses without which a lasso reaches its goal, the earliest first.

    The lasso is continued for a while with its lost messages delivered. If that does not reach the
    goal, it may stall for another reason, and no loss is blamed.
    """
    trace, links = execution.trace, _traffic(model, execution.trace)[0]
    losses = dict[tuple[_Link, str], Exclusion]()
    for loss in sorted(_losses(model, execution, links), key=lambda one: one.step):
        assert loss.other is not None
        losses.setdefault((loss.other[0], loss.other[1].message[0]), loss)
    if not losses:
        return
    claim = next(one for one in model.eventualities if one.name == execution.name)
    has_timers = model.clocks is not None or any(t.armed in model.symbols for t in model.timers)
    timed = model if has_timers else with_armed_timers(model)
    *_, roomy = with_positions(model, trace.states[0], trace.steps * 2)
    run, own = Retiming(timed, roomy), {action.name: action for action in model.actions}
    for step in trace.steps:  # a lasso also has steps that only use a timer
        action = own.get(step.action.name) or replace(step.action, updates=())
        if not run.take(Step(action if has_timers else with_arming(model, action), step.arguments)):
            return
    waiting = [(k, s.message) for k, sends in links.items() for s in sends if s.delivered is None]
    end, harmless = run.states[-1], set[tuple[_Link, str]]()
    if _reaches_goal(timed, claim, execution, end, waiting, harmless):
        for key in reversed(losses):
            if _reaches_goal(timed, claim, execution, end, waiting, {*harmless, key}):
                harmless.add(key)
        yield from (loss for key, loss in losses.items() if key not in harmless)


def _reaches_goal(
    model: Model,
    claim: Eventuality,
    execution: Reachable,
    end: Structure,
    waiting: Sequence[tuple[_Link, _Message]],
    dropped: Collection[tuple[_Link, str]],
) -> bool:
    """Whether the goal is reached from the `end` of a lasso if only `dropped` messages are lost.

    Each round delivers the `waiting` messages, or if there are none takes the other fair steps.
    """
    assert execution.endless is not None
    goal, row = Unbounded(model, claim.after, claim.variables), execution.endless.row
    stopped, states, queue = _stopped(execution.trace), [end], [*waiting]

    def advance(choices: Iterable[Step]) -> None:
        for step, state in islice(filter(None, (take(model, states[-1], s) for s in choices)), 1):
            queue.extend(_sent(model, states[-1], step))
            states.append(state)

    for _ in range(_ROUNDS):
        arriving, queue[:], states[:] = queue[:_WIDTH], queue[_WIDTH:], states[-1:]
        for link, message in arriving:
            excused = any(node in stopped or node[0].name in claim.without for node in link)
            if not excused and (link, message[0]) not in dropped:
                advance(_deliveries(model, states[-1], link, message))
        for action in (a for a in model.actions if not arriving and _is_due(model, claim, a)):
            for arguments in [
                *map(dict, islice(machine(model).enabled(action, states[-1], {}), _WIDTH))
            ]:
                advance([Step(action, arguments)])
        if not claim.always and any(goal(state, *row) for state in states):
            return True
    return all(goal(state, *row) for state in states)


def _is_due(model: Model, claim: Eventuality, action: Action) -> bool:
    """Whether fairness awaits an action that is not a delivery."""
    match action.trigger:
        case TimedOut(timer=name):
            return {name, action.role}.isdisjoint(claim.without)
        case Requested(request=name):
            calls = (site.answered for site in model.calls if site.service not in claim.without)
            return name in (*claim.fair, *calls)
        case _:
            return isinstance(action.trigger, Ticked)


def _has_effect(model: Model, trace: Trace, at: int, link: _Link, message: _Message) -> bool:
    """Whether a delivery after `at` steps would change the state.

    If not, the execution does not need the message to be missing: it can be delivered there.
    """
    state = trace.states[at]
    return any(
        symbol.kind != "pending"
        for step in _deliveries(model, state, link, message)
        for symbol in machine(model).changes(step.action, state, step.arguments)
    )


def _deliveries(model: Model, state: Structure, link: _Link, message: _Message) -> Iterator[Step]:
    """Yield the steps in which a handler takes a message."""
    for action in model.actions:
        trigger = action.trigger
        if not isinstance(trigger, Received) or trigger.message != message[0]:
            continue
        if (trigger.sender.sort, action.node.sort) == (link[0][0], link[1][0]):
            known = {trigger.sender: link[0][1], action.node: link[1][1]}
            for arguments in machine(model).enabled(action, state, known):
                if _received(model, trigger, arguments) == message:
                    yield Step(action, dict(arguments))
