"""Checks a run in which some nodes are played by code whose variables cannot be seen.

A played node's state is the model's: each of its steps is explained by a step of the model with the
same visible effects (`comparison`), and the model takes that step. So properties are evaluated as
in any run. Where several explanations fit, as after a `pick` that nothing has revealed yet, the
first is taken. If a later step has none, the run is rewound and the node's earlier choices are
searched, now with all values that have been seen since. A mismatch is reported only if that search
is exhausted.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from random import Random
from typing import Any, Final

from accordant_runtime.contract import (
    Effects,
    Message,
    Module,
    NodeId,
    Role,
    answer_keys,
    links,
    question_of,
)
from accordant_runtime.integers import show
from accordant_runtime.simulation.workload import Application, RandomApplication
from accordant_runtime.step import (
    Crash,
    Deliver,
    Forge,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Step,
    Timeout,
    answered,
)
from accordant_runtime.types import ClassShape, IntShape, Shape, Types, components

from accordant.conformance.abstraction import Foreign, Move
from accordant.conformance.actions import event_shapes, picked
from accordant.conformance.coverage import event_of
from accordant.conformance.effects import Occurrence
from accordant.conformance.monitor import Monitor
from accordant.finite.steps import Change
from accordant.model import system
from accordant.model.slicing import without_timed_invariants
from accordant.model.system import Action, Model
from accordant.model.term import BOOL, Symbol, Var
from accordant.testing.model_based.branches import Branches, Target
from accordant.testing.model_based.cast import Cast
from accordant.testing.model_based.comparison import Behaviour, Rules, armed_after, visible
from accordant.testing.model_based.connection import PlayError
from accordant.testing.model_based.headers import Headers
from accordant.testing.model_based.node import Observation, PrivateTimer
from accordant.testing.model_based.timers import TimerCheck, Timers, effects_of, fired_by

SEARCH: Final = 20_000
"""How many steps one search for an explanation may take."""

_LEAP: Final = 1000
"""How many values a counter may skip: the model's state has a row for each."""

_TRIES: Final = 100
"""How often an answer is drawn, until it satisfies the spec's assumptions."""

type _Overlay = dict[Hashable, Hashable]
"""What a node's steps have changed since the start of a search."""


@dataclass(frozen=True, slots=True)
class _Option:
    """An explanation of a step: an action, or None if the model does nothing."""

    action: Action | None = None
    arguments: Mapping[Var, Hashable] = field(default_factory=dict)
    due: tuple[Occurrence, ...] = ()


@dataclass(slots=True)
class _Entry:
    """A step of a played node, which is the moves `begin` to `end` of the model.

    It is `open` if it may have other explanations. `reached` are the branches of the present one,
    and `timers` are the model's after it.
    """

    step: Handled
    number: int
    behaviour: Behaviour
    open: bool = False
    begin: int = 0
    end: int = 0
    handled: bool = False
    reached: tuple[Target, ...] = ()
    timers: Timers = field(default_factory=Timers)


class _Undecided(Exception):
    """A search has used up its steps."""


class PlayedMonitor(Monitor):
    """The observer of runs of `cast.module`; it also takes the steps of the played nodes.

    `application` answers their questions, with `random`; `answers` has these for each of their
    steps in the run. If `undecided`, the violation is a step for which the search hit its limit.
    Over all runs, `handled` counts by role the played steps that ran a handler, and `branches` has
    their coverage. `unobserved` says which timeouts were left to private timers in vain. `visible`
    has the nodes that have sent or output anything.
    """

    def __init__(
        self,
        model: Model,
        cast: Cast,
        roles: Sequence[str],
        *,
        invariants: bool = True,
        omissions: bool = False,
    ) -> None:
        if model.clocks is not None and model.clocks.bounded:  # the code may cancel idle timers
            model = without_timed_invariants(model)
        super().__init__(model, invariants=invariants)
        self.cast = cast
        self.branches = Branches(self._machine, roles)
        self.handled = Counter[str]()
        self.visible: set[NodeId] = set()
        self.application: Application | None = None
        self.random = Random(0)
        self.search = SEARCH
        self.undecided = False
        self.answers: list[Mapping[str, object]] = []
        declared = links(cast.generated)
        named = {n: declared[c] for n, c in cast.generated.MESSAGES.items() if c in declared}
        self._rules = Rules(named, omissions)
        self._started: set[str] = set()  # the players that have ever completed a step
        self._log: dict[NodeId, list[_Entry]] = {}
        self._seen = Observation()
        self._left = 0
        self._timeouts: dict[str, list[Action]] = defaultdict(list)
        for (role, trigger, _), actions in self._actions.items():
            self._timeouts[role] += (
                a for a in actions if trigger is system.TimedOut and not a.skips
            )
        self._timer_check = TimerCheck(self._machine, self._timeouts)
        self._awaited_timeouts = Counter[str]()
        self._shown_timeouts: set[str] = set()
        self.hidden_delay = 10 * max((timer.delay[1] for timer in model.timers), default=0)

    @property
    def unobserved(self) -> dict[str, int]:
        """Each `Role.timer` that was left to private timers, which never performed its timeout.

        The value is how many of them fired while it was due.
        """
        awaited = () if self._rules.omissions else sorted(self._awaited_timeouts.items())
        return {timer: count for timer, count in awaited if timer not in self._shown_timeouts}

    # --- the observer ----------------------------------------------------------------------

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Begin a run, with new played nodes."""
        super().begin(module, cluster, code)
        self._abstraction.reversible = True
        self.cast.begin(cluster, code)
        self.cast.on_step = self._play
        self.undecided, self.answers = False, []
        self._types, self._headers = Types(module), Headers(module)
        self._random_answers = RandomApplication(module, cluster)
        self._log = {node: [] for node in self.cast.nodes}
        # By node, the index of the step in which the model first has a message or output.
        self._emissions: dict[NodeId, dict[Occurrence, int]] = defaultdict(dict)
        self._armed: dict[NodeId, frozenset[Occurrence]] = defaultdict(frozenset)  # in the model
        self._awaited: dict[NodeId, type] = dict.fromkeys(code, Start)

    def adapted(self, step: Step) -> Step:
        """Replace a timeout of the spec by a private one, if a played node has only these."""
        played = self.cast.nodes.get(step.node)
        if played is None or not isinstance(step, Timeout) or step.timer in played.timers:
            return step
        private = sorted((t for t in played.timers if isinstance(t, PrivateTimer)), key=repr)
        return replace(step, timer=private[self.step % len(private)]) if private else step

    def admits(self, step: Step) -> bool:
        """Whether a replayed step is one that the simulator could take now."""
        awaited = self._awaited.get(step.node)
        if isinstance(step, Start | Recover):
            return awaited is type(step) and self.permits(step)
        if isinstance(step, Restart | Forge):
            return True
        played = self.cast.nodes.get(step.node)
        if awaited is not None:
            trigger = system.Started if awaited is Start else system.Recovered
            if played is not None or self._actions.get((self._roles[step.node], trigger, "")):
                return False
        if played is not None and isinstance(step, Timeout) and step.timer not in played.timers:
            return False
        return self.permits(step)

    def before(self, step: Step, code: Role) -> None:
        """Note the step, which a played node is about to forward."""
        super().before(step, code)
        self._next = step

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        """Check a step; return True at the first violation."""
        self._awaited.pop(step.node, None)
        if isinstance(step, Crash | Restart):
            self._awaited[step.node] = Recover
        played = self.cast.nodes.get(step.node)
        if played is None or isinstance(step, Forge):
            return super().after(step, code, effects)
        self.step += 1
        if isinstance(step, Crash):
            played.crash()
            self._crash(step.node)
        elif not isinstance(step, Restart):
            self.answers.append(self._seen.answers)
            self._observe(replace(step, answers=tuple(self._seen.answers.items())), self._seen)
        return bool(self.violations)

    def end(self) -> None:
        """End the played nodes, and check the last state."""
        self.cast.end()
        for node, entries in self._log.items():
            self.handled[self._roles[node]] += sum(entry.handled for entry in entries)
            self.branches.reached.update(*(entry.reached for entry in entries))
            for entry in entries:
                role = self._roles[node]
                if entry.behaviour.done:
                    self.visible.add(node)
                for name in entry.timers.awaited:
                    self._awaited_timeouts[f"{role}.{name}"] += entry.behaviour.private_timeout
                self._shown_timeouts.update(f"{role}.{name}" for name in entry.timers.shown)
        self._log = {}
        super().end()

    def _play(self) -> Effects:
        """Take the announced step on its played node. Raises `PlayError` if that never starts."""
        step = self._next
        assert not isinstance(step, Crash | Restart | Forge)
        given = dict(step.answers)

        def answer(key: str, question: Message) -> object:
            application, name = self.application or self._random_answers, question_of(key)
            if key not in given:
                for _ in range(_TRIES):
                    given[key] = application.answer(step.node, name, question, self.random)
                    if all(map(self.permits, self._assignments(answered(step, given)))):
                        break
                else:  # the first answer is the most likely to satisfy the assumptions
                    given[key] = given[name]
            return given[key]

        node = self.cast.nodes[step.node]
        self._seen = node.step(step, self._headers.take(step), answer)
        self._headers.record(step.node, self._seen.sent)
        if self._seen.failure is None:
            self._started.add(str(node.implementation))
        elif str(node.implementation) not in self._started:
            raise PlayError(f"--play: {self._seen.failure}")
        return self._seen.effects

    # --- explaining a step -------------------------------------------------------------------

    def _observe(self, step: Handled, seen: Observation) -> None:
        role = self._roles[step.node]
        if seen.failure is not None:
            self._report("mismatch", f"{role}.{seen.failure.how}", str(seen.failure))
            return
        try:
            entry = _Entry(step, self.step, self._behaviour(step, seen))
            options = list(self._options(entry))
        except Foreign as error:
            self._report("mismatch", self._event(step), f"{step.node} sent a wrong value: {error}")
            return
        while not options and _is_private(step) and (rest := self._split(entry)) is not None:
            entry, options = rest, list(self._options(rest))
        if options:
            self._commit(entry, options)
            return
        complaint = self._complaint(entry)
        try:
            if self._revise(entry):
                return
        except _Undecided:
            self.undecided = True
        self._report("mismatch", self._event(step), complaint)

    def _behaviour(self, step: Handled, seen: Observation) -> Behaviour:
        module = self._module
        shown = [effect for effect in seen.effects if isinstance(effect, module.Send | module.Tell)]
        named = [module.Arm(t, 0, 0) for t in seen.timers if not isinstance(t, PrivateTimer)]
        counted = max((len(self._now.carriers[sort]) for sort in self.model.counters), default=0)
        for content in (*(getattr(e, "message", None) or e.output for e in shown), *seen.timers):
            _check_value(self._types.of_class(type(content)), content, counted)
        named.sort(key=repr)  # values enter their carriers in a repeatable order
        fired, deadlines = None, {}
        if isinstance(step, Timeout) and not _is_private(step):
            (fired,) = self._effects.of_code([module.Arm(step.timer, 0, 0)])
        for effect in seen.effects if self.model.clocks is not None else ():
            if isinstance(effect, module.Arm) and module.Arm(effect.timer, 0, 0) in named:
                deadlines[self._effects.of_code([effect])[0]] = (step.now or 0) + effect.low
        return Behaviour(
            tuple(self._effects.of_code(shown)),
            frozenset(self._effects.of_code(named)),
            private_timers=len(named) < len(seen.timers),
            recovering=isinstance(step, Recover),
            fired=fired,
            private_timeout=_is_private(step),
            deadlines=tuple(deadlines.items()),
        )

    def _candidates(self, step: Handled) -> list[tuple[Action, dict[Var, Hashable]]]:
        """Return the actions that may be `step`: for a private timer, those of all timers."""
        if not _is_private(step):
            return super()._candidates(step)
        answers, found = dict(step.answers), []
        for action in self._timeouts[self._roles[step.node]]:
            known: dict[Var, Hashable] = {action.node: step.node}
            shapes = event_shapes(self._types, self._module, action).answers
            for choice in (c for c in action.choices if c.kind == "ask" and c.name in answers):
                value = answers.get(choice.key, answers[choice.name])
                columns = self._abstraction.columns(shapes[choice.name], value)
                known |= zip(choice.variables, columns, strict=True)
            self._abstraction.provide(picked(action), step.node)
            found.append((action, known))
        return found

    def _steps(self, step: Handled) -> list[_Option]:
        """Return the steps that the model has for an event in the present state."""
        found, idle = list[_Option](), _is_private(step) or self._may_ignore(step)
        for assigned in self._assignments(step):
            own = [
                _Option(action, arguments, effects_of(self._machine, action, arguments, self._now))
                for action, known in self._candidates(assigned)
                for arguments in self._machine.enabled(action, self._now, known)
            ]
            found += [option for option in own if option not in found]
            idle |= not own
        return [*found, _Option()] if idle else found

    def _assignments(self, step: Handled) -> Iterator[Handled]:
        """Yield the step with each way to give its answers to the model's questions of that name.

        Arguments are not compared, and the code may ask in any order. The true assignment is among
        these, so correct code always has an explanation.
        """
        given = defaultdict[str, dict[object, None]](dict)
        for key, value in step.answers:
            if "#+" in key or key == question_of(key):
                given[question_of(key)][value] = None
        keys = [k for k in answer_keys(self._module) if "#" in k and question_of(k) in given]
        for values in product(*(given[question_of(key)] for key in keys)):
            yield answered(step, dict(step.answers) | dict(zip(keys, values, strict=True)))

    def _may_ignore(self, step: Handled) -> bool:
        if isinstance(step, Deliver):
            return self._rules.may_lose(self._names[type(step.message)])
        return self._rules.omissions and isinstance(step, Request | Timeout)

    def _judged(self, entry: _Entry) -> list[tuple[_Option, list[str]]]:
        """Return the model's steps for an entry, each with its differences from the behaviour.

        A step that depends on a question fits only if the node has asked it, or fits all answers.
        """
        earlier, asked = self._emissions[entry.step.node], dict(entry.step.answers)
        judged = [
            (option, list(self._rules.differences(entry.behaviour, option.due, earlier)))
            for option in self._steps(entry.step)
        ]
        for option, differences in judged:
            differences += [] if differences else self._timer_differences(entry, option)
        unfit = {_but_for_answers(option, asked) for option, differences in judged if differences}
        for option, differences in judged:
            if not differences and option.action and _but_for_answers(option, asked) in unfit:
                names = [c.name for c in option.action.choices if c.kind == "ask"]
                differences += [f"missing `ask {name}`" for name in names if name not in asked][:1]
        return judged

    def _running_after(self, entry: _Entry, option: _Option) -> set[Occurrence]:
        """Return the timers that run in the model after an explanation of a node's next entry."""
        fired = fired_by(option.action, option.arguments)
        if fired is None and self.model.clocks is None:  # then an ignored timeout is no action
            fired = entry.behaviour.fired
        before = () if entry.behaviour.recovering else self._armed[entry.step.node]
        return armed_after((timer for timer in before if timer != fired), option.due)

    def _timer_differences(self, entry: _Entry, option: _Option) -> list[str]:
        """Return the timers that the code has lost, or has set too short, if it took this step."""
        node, did = entry.step.node, entry.behaviour
        role, absent = self._roles[node], set[Occurrence]()
        if not self._rules.omissions and not did.private_timers:
            absent = self._running_after(entry, option) - did.timers
        if not absent and not did.deadlines:
            return []
        for action in self._timeouts[role] if absent else ():
            self._abstraction.provide(picked(action), node)
        change: Mapping[Symbol, Change] = {}
        if option.action is not None:
            change = self._machine.changes(option.action, self._now, option.arguments)
        undo = self._state.inverse(change)
        self._state.move(change)
        try:
            lost = self._timer_check.settled(role, node, absent, did, self._now).lost
            early = list(self._timer_check.early(role, node, did, self._now))
        finally:
            self._state.move(undo)
        return early + sorted(
            f"missing `{timer}`: the spec's timer is still running" for timer in lost
        )

    def _options(self, entry: _Entry) -> Iterator[_Option]:
        """Yield the explanations of an entry, those that account for most of it first."""
        fitting = [option for option, differences in self._judged(entry) if not differences]
        done = set(entry.behaviour.done)
        # A private timer that shows nothing has most likely done nothing.
        idle_first = _is_private(entry.step)
        yield from sorted(
            fitting,
            key=lambda o: (len(done ^ set(visible(o.due))), (o.action is None) != idle_first),
        )

    def _split(self, entry: _Entry) -> _Entry | None:
        """Explain a part of a private timer's step by a timeout of the spec; return the rest."""
        done, earlier = Counter(entry.behaviour.done), self._emissions[entry.step.node]
        for option in self._steps(entry.step):
            part = Counter(visible(option.due))
            if part <= done and any(one not in earlier for one in part):
                # The code's timers are compared after the last part.
                first = replace(
                    entry.behaviour, done=tuple(part.elements()), private_timers=True, deadlines=()
                )
                self._commit(replace(entry, behaviour=first), [option])
                rest = replace(entry.behaviour, done=tuple((done - part).elements()))
                return replace(entry, behaviour=rest)
        return None

    def _commit(self, entry: _Entry, options: Sequence[_Option]) -> None:
        option, log = options[0], self._log[entry.step.node]
        log.append(entry)
        action, hidden = option.action, list[Var]()
        if action is not None:
            # An ordered value that the step does not show may be one that no carrier has yet.
            shown = set(_leaves([one.fields for one in entry.behaviour.done]))
            ordered = [v for v in picked(action) if v.sort in self.model.orders]
            hidden = [v for v in ordered if option.arguments[v] not in shown]
        if (action is None or action.skips) and not _is_private(entry.step):
            self.coverage.ignored.update({event_of(a) for a, _ in self._candidates(entry.step)})
        entry.open = len(options) > 1 or bool(hidden)
        if _is_private(entry.step):
            self.unsure += any(self._is_silent_change(other) for other in options[1:])
        self._apply(entry, len(log) - 1, option, checked=True)
        for variable in hidden:  # later picks need values above it
            self._abstraction.element(variable.sort, option.arguments[variable])

    def _is_silent_change(self, option: _Option) -> bool:
        """Whether a step of the model changes the state, and sends and outputs nothing."""
        if option.action is None or visible(option.due):
            return False
        changes = self._machine.changes(option.action, self._now, option.arguments)
        return any(change.gained or change.lost or change.put for change in changes.values())

    def _apply(
        self, entry: _Entry, index: int, option: _Option, checked: bool
    ) -> Mapping[Symbol, Change]:
        """Have the model take the explanation of the entry at `index`; return what that changes."""
        action, arguments, step = option.action, option.arguments, entry.step
        entry.begin, entry.handled = len(self._abstraction.moves), bool(action and not action.skips)
        reached = [] if action is None else [*self.branches.taken(action, arguments, self._now)]
        for other, known in () if _is_private(step) else self._candidates(step):
            reached += self.branches.refused(other, known, self._now)
        entry.reached = tuple(reached)
        change: Mapping[Symbol, Change] = {}
        if action is not None:
            change = self._machine.changes(action, self._now, arguments)
            if checked:
                self._check_assertions(action, arguments)
                self._move(action, arguments, change)
            else:
                self._abstraction.move(action, arguments, change)
            self._count_on(arguments, change)
        entry.end = len(self._abstraction.moves)
        running, did = self._running_after(entry, option), entry.behaviour
        timers = self._timer_check.settled(
            self._roles[step.node], step.node, running, did, self._now
        )
        if did.private_timeout and visible(option.due) and (fired := fired_by(action, arguments)):
            timers = replace(timers, shown=timers.shown | {fired.name})
        entry.timers, self._armed[step.node] = timers, timers.running
        for one in visible(option.due):
            self._emissions[step.node].setdefault(one, index)
        return change

    def _count_on(
        self, arguments: Mapping[Var, Hashable], changes: Mapping[Symbol, Change]
    ) -> None:
        """Give the counter values of a step their successors; no message need ever show them."""
        values = [(variable.sort, value) for variable, value in arguments.items()]
        for symbol, change in changes.items():
            values += [(symbol.result, value) for value in change.put.values()]
            for row in (*change.gained, *change.put):
                values += zip(symbol.arguments, row, strict=True)
        for sort, value in values:
            if sort in self.model.counters:
                self._abstraction.element(sort, value)

    def _complaint(self, entry: _Entry) -> str:
        """Say what the node did, what the spec does, and how the nearest step differs."""
        step, judged = entry.step, self._judged(entry)
        option, differences = min(judged, key=lambda pair: len(pair[1]))
        if _is_private(step) and option.action is None:
            spec = "no timeout of the spec does this here"
        elif option.action is None or option.action.skips:
            spec = "the spec ignores this event here"
        else:
            line = "" if option.action.span is None else f" in line {option.action.span.line}"
            others = ", or another step that fits no better" if len(judged) > 1 else ""
            spec = f"the spec's handler{line} does: {_listed(option.due)}{others}"
        answers = "".join(f", where `{name}` is {value!r}" for name, value in step.answers)
        return (
            f"{step.node}: {'; '.join(differences[:5])}{answers}\n"
            f"    it did: {_listed(entry.behaviour.done)}\n    {spec}"
        )

    def _event(self, step: Handled) -> str:
        name = type(step).__name__.lower()
        if isinstance(step, Deliver | Request):
            name = self._names[type(step.message if isinstance(step, Deliver) else step.request)]
        return f"{self._roles[step.node]}.{name}"

    # --- revising earlier explanations -----------------------------------------------------------

    def _revise(self, last: _Entry) -> bool:
        """Look for explanations of the node's steps under which `last` has one, and take them.

        The search goes back over 1, 2, 4, … open steps. Raises `_Undecided`.
        """
        node, log = last.step.node, self._log[last.step.node]
        opened = [index for index, entry in enumerate(log) if entry.open]
        picks = [v for a in self.model.actions if a.role == self._roles[node] for v in picked(a)]
        if not opened and not picks:
            return False
        self._abstraction.provide_all(picks, node)
        moves = self._abstraction.moves
        last.begin = last.end = len(moves)
        log.append(last)
        between = [moves[a.end : b.begin] for a, b in zip(log, (*log[1:], last), strict=True)]
        begins, back, self._left = [entry.begin for entry in log], 1, self.search
        ends = [entry.end for entry in log]
        while True:
            first = opened[-min(back, len(opened))] if opened else len(log) - 1
            self._rewind(node, first, begins[first])
            if (path := self._search(log, between, first)) is not None:
                break
            if back >= len(opened):
                log.pop()
                return False
            back *= 2
        self._rewind(node, first, begins[first])
        for index, option in enumerate(path[:-1], first):
            if option.action is not None:
                self._check_assertions(option.action, option.arguments)
            self._apply(log[index], index, option, checked=False)
            self._check_properties(None)
            for move in between[index]:
                self._redo(move)
                self._check_properties(None)
            shift = log[index].end - ends[index]
            for other in (e for entries in self._log.values() for e in entries) if shift else ():
                if log[index].number < other.number < log[index + 1].number:
                    other.begin, other.end = other.begin + shift, other.end + shift
        del self.violations[1:]
        self.revisions += 1
        log.pop()
        self._commit(last, list(self._options(last)))
        return True

    def _rewind(self, node: NodeId, index: int, moves: int) -> None:
        self._abstraction.rewind(moves)
        self._emissions[node] = {k: v for k, v in self._emissions[node].items() if v < index}
        self._armed[node] = self._log[node][index - 1].timers.running if index else frozenset()

    def _search(
        self, log: Sequence[_Entry], between: Sequence[Sequence[Move]], first: int
    ) -> list[_Option] | None:
        """Search depth-first for explanations of the entries from `first` on."""
        node, path = log[first].step.node, list[_Option]()
        visited: set[tuple[int, frozenset[tuple[Hashable, Hashable]]]] = set()
        start: _Overlay = {}
        stack = [(iter(list(self._options(log[first]))), len(self._abstraction.moves), start)]
        while stack:
            options, moves, before = stack[-1]
            index = first + len(stack) - 1
            if (option := next(options, None)) is None:
                stack.pop()
                continue
            path[index - first :] = [option]
            if index == len(log) - 1:
                return path
            self._left -= 1 + len(between[index])
            if self._left < 0:
                raise _Undecided
            self._rewind(node, index, moves)
            overlay = before.copy()
            overlay.update((one, True) for one in visible(option.due))
            _note(overlay, self._apply(log[index], index, option, checked=False))
            overlay["timers"] = self._armed[node]
            for move in between[index]:
                if (change := self._redo(move)) is None:
                    break
                if move.action is not None and move.arguments[move.action.node] == node:
                    _note(overlay, change)  # a crash
            else:
                if (key := (index, frozenset(overlay.items()))) not in visited:
                    visited.add(key)
                    following = list(self._options(log[index + 1]))
                    stack.append((iter(following), len(self._abstraction.moves), overlay))
        return None

    def _redo(self, move: Move) -> Mapping[Symbol, Change] | None:
        """Take a move again after a rewind; None if it is no longer possible."""
        action = move.action
        if action is None:
            self._abstraction.set_clocks(move.arguments)
            return {}
        derived = {v for content in action.contents for v in content.variables}
        if isinstance(action.trigger, system.Received):
            derived.update(action.trigger.copy)
        derived.update(v for v in action.fresh if v.sort == self.model.positions)
        known = {v: value for v, value in move.arguments.items() if v not in derived}
        for arguments in self._machine.enabled(action, self._now, known):
            change = self._machine.changes(action, self._now, arguments)
            self._abstraction.move(action, arguments, change)
            return change
        return None


def _is_private(step: Handled) -> bool:
    return isinstance(step, Timeout) and isinstance(step.timer, PrivateTimer)


def _but_for_answers(option: _Option, asked: Mapping[str, object]) -> Hashable:
    """Return what identifies a step, apart from the answers to questions that were not asked."""
    action = option.action
    if action is None:
        return None
    free = {v for content in action.contents for v in content.variables}
    for choice in action.choices:
        if choice.kind == "ask" and choice.name not in asked:
            free.update(choice.variables)
    return action.name, tuple(option.arguments[v] for v in action.parameters if v not in free)


def _note(overlay: _Overlay, changes: Mapping[Symbol, Change]) -> None:
    for symbol, change in changes.items():
        if symbol.result == BOOL:
            overlay.update({(symbol, row): True for row in change.gained})
            overlay.update({(symbol, row): False for row in change.lost})
        else:
            overlay.update({(symbol, row): value for row, value in change.put.items()})


def _leaves(value: Any) -> Iterator[Hashable]:
    if isinstance(value, list | tuple | frozenset):
        for part in value:
            yield from _leaves(part)
    else:
        yield value


def _listed(occurrences: Sequence[Occurrence]) -> str:
    more = f"; and {len(occurrences) - 12} more" if len(occurrences) > 12 else ""
    return "; ".join(map(str, occurrences[:12])) + more or "nothing visible"


def _check_value(shape: Shape, value: Any, counted: int) -> None:
    """Raise `Foreign` if a value has the right JSON type but cannot enter the model.

    The run's counters have gone up to `counted`.
    """
    if isinstance(shape, IntShape) and value > counted + _LEAP:
        raise Foreign(f"the counter {show(value):.40} skips more than {_LEAP:,} values")
    if not isinstance(shape, ClassShape) or not shape.ordered:
        for part, inner in components(shape, value):
            _check_value(part, inner, counted)
    elif len(shape.parts) > 1 and (value.number == 0) != (value.owner == ""):
        raise Foreign(f"{value!r}: zero has no owner, and every other value has one")
