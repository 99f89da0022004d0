"""The monitor: checks that every step of the code is a step of the model that was proved.

The monitor keeps the state of the model beside the run. Before the run it is the model's
initial state; after each step it is what the model's own evaluator makes of the same action
with the same parameters. The code's variables, mapped into the model's symbols by the layouts,
must then be equal to it, and the step's messages, outputs and timer operations must be the action's
(`effects.py`). Nothing here shares code with the emitter: the evaluator is an independent
reference.
"""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

from accordant_runtime.contract import (
    NANOSECONDS,
    Effects,
    Message,
    Module,
    NodeId,
    Role,
    question_of,
    skew_obstacle,
)
from accordant_runtime.membership import nodes
from accordant_runtime.simulation.byzantine import FaultyNodes
from accordant_runtime.simulation.clocks import drift_obstacle
from accordant_runtime.step import (
    Crash,
    Deliver,
    Forge,
    Handled,
    Restart,
    Step,
    Timeout,
)
from msgspec import Struct

from accordant.conformance.abstraction import (
    Abstraction,
    CheckingError,
    Foreign,
    Rows,
    symbols_in,
)
from accordant.conformance.actions import assumed, followed, picked, trigger_name
from accordant.conformance.changes import UNCHANGED, Changes, Tracker
from accordant.conformance.clocks import clock_values
from accordant.conformance.coverage import Coverage, event_of
from accordant.conformance.effects import Occurrence, StepEffects
from accordant.conformance.events import Events, Vocabulary
from accordant.conformance.explain import Candidate, Difference, Failure, few, node_difference
from accordant.conformance.objects import Objects
from accordant.finite.domains import Row, Structure
from accordant.finite.runs import Properties, swept
from accordant.finite.steps import Change, Machine
from accordant.model import system
from accordant.model.system import Action, Model
from accordant.model.term import TRUE, Sort, Symbol, Var


@dataclass(frozen=True, slots=True)
class Violation:
    """A bug that a run has found.

    `kind` says what went wrong, and what `name` means:

    - `property`: the property `name` is false in the state after the step.
    - `assertion`: the assertion `name` fails in the step.
    - `mismatch`: the code's step is not a step of the model. `name` is the handler or the variable.
    - `nondeterminism`: two runs of one seed differ.
    - `liveness`: the run is stuck in a stable phase after the step.
    """

    kind: Literal["property", "mismatch", "assertion", "nondeterminism", "liveness"]
    name: str
    step: int
    """The step's number, counted from 1 with crashes and restarts. 0 is the initial state."""
    detail: str
    """A description for people to read."""

    def __str__(self) -> str:
        return f"{self.kind} `{self.name}`, step {self.step}: {self.detail}"


class Monitor:
    """An observer that compares a run with the model and evaluates the model's properties.

    With `check="every"`, a property is evaluated after each step that can have changed it. With
    `check="end"`, it is evaluated only in the last state. `invariants=False` leaves out the
    invariants. In a wrong protocol, they often fail long before safety does.

    The run stops at the first violation. These attributes have the results:

    - `violations` lists what was found.
    - `failure` has the details of a mismatch between code and model.
    - `coverage` is what the run has covered so far.
    - `action` is the model's action for the last step. After a mismatch, it is only a guess.

    Other attributes serve code that follows a run:

    - If you set `moves` to a list, the model's steps are appended to it.
    - `revisions` counts how often the monitor has corrected its view of earlier states, as when a
      node turns out to be Byzantine.
    - `unsure` counts the steps that may have changed the code's state unnoticed. That can happen
      only if the monitor cannot see that state.
    - `hidden_delay` is for code whose timers the monitor cannot see. A liveness test lets that code
      be idle for this many milliseconds, since it may be waiting for one of them.
    """

    hidden_delay = 0

    def __init__(
        self,
        model: Model,
        *,
        check: Literal["every", "end"] = "every",
        invariants: bool = True,
    ) -> None:
        self.model = model
        self.violations: list[Violation] = []
        self.failure: Failure | None = None
        self.coverage = Coverage()
        self.action: Action | None = None
        self.step = 0
        self.time: int | None = None  # of the next step, if steps are not ordered by their numbers
        self.moves: list[tuple[Action, Mapping[Var, Hashable], Mapping[Symbol, Change]]] | None = (
            None
        )
        self.revisions = self.unsure = 0
        self._check = check
        self._readings: Mapping[NodeId, int] = {}
        self._running = False
        self._once = {link.message: link.order for link in model.links if link.pending}
        self._machine = Machine(model)
        self._swept = swept(model)
        self._checked = [p.name for p in model.properties if invariants or p.kind == "safety"]
        self.properties = Properties(self._machine, self._checked)
        self._actions: dict[tuple[str, type, str], list[Action]] = defaultdict(list)
        unordered = {declaration.sort for declaration in model.sorts if declaration.symmetric}
        actions = [followed(action, unordered) for action in model.actions if not action.raises]
        for action in actions:
            key = (action.role, type(action.trigger), trigger_name(action))
            self._actions[key].append(action)
        driven = bool(model.calls or model.fresh_questions)
        assuming = {a.name: assumed(a, driven) for a in actions if a.assumption != TRUE}
        self._assuming = {name: one for name, one in assuming.items() if one.parts or not driven}
        self._written = {name: one.written for name, one in assuming.items() if driven}
        self._vocabulary: Vocabulary | None = None
        self._histories = frozenset(
            history.symbol
            for signature in (*model.messages, *model.requests, *model.outputs)
            for history in signature.histories
        )

    @property
    def structure(self) -> Structure:
        """A copy of the model's present state, which later steps do not change."""
        return self._state.freeze()

    @property
    def state(self) -> Structure:
        """The state of the model itself, which changes with each step."""
        return self._now

    @property
    def machine(self) -> Machine:
        """The executable model."""
        return self._machine

    @property
    def assumes(self) -> bool:
        """Whether the spec has assumptions. Only then can the monitor change a run's course."""
        return bool(self._assuming)

    # --- the observer ----------------------------------------------------------------------

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        """Set the model to its initial state and compare the nodes with it."""
        if self.model.name != module.PROTOCOL:
            raise CheckingError(
                f"the module implements {module.PROTOCOL}, but the model is {self.model.name}"
            )
        self.violations.clear()
        self.failure = None
        self.coverage = Coverage()
        self.step = 0
        self.objects = Objects(self._machine)
        self._module = module
        self._roles = nodes(module, cluster)
        self._faults = FaultyNodes(module, cluster)
        if self._vocabulary is None or self._vocabulary.module is not module:
            self._vocabulary = Vocabulary(self.model, module)
        self._names, types = self._vocabulary.names, self._vocabulary.types
        self._running = True
        clocks = self.model.clocks
        starts = {} if clocks is None else clock_values(clocks, self._roles, self._readings)
        self._abstraction = Abstraction(self._machine, module, cluster, code, self._swept, starts)
        if clocks is not None and clocks.real in starts:
            self._abstraction.set_clocks(starts)  # a run need not start at real time zero
        self._state = self._abstraction.state
        self._now = self._state.structure
        self.properties.follow(self._state)
        self._events = Events(self._vocabulary, self._actions, self._roles, self._abstraction)
        self._tracker = Tracker(self._abstraction)
        self._effects = StepEffects(self._machine, module, types, self._abstraction)
        self._crashes: dict[NodeId, Mapping[Symbol, Change]] = {}  # of nodes that are down
        self._nearest: tuple[Candidate, ...] = ()
        self._symbols = {
            role: frozenset(
                symbol
                for _, stored in self._abstraction.stored(role)
                for symbol in symbols_in(stored)
            )
            for role in module.ROLES
        }
        for node in code.values():
            self._compare_node(node, "restart")
        if self._check == "every":
            self._check_properties(None)

    def before(self, step: Step, code: Role) -> None:
        """Do nothing: the state before the step is known."""

    def clocks(self, readings: Mapping[NodeId, int]) -> bool:
        """Learn the clocks of all nodes, in nanoseconds: before `begin`, and at each tick.

        A tick counts as a step. Returns True at the first violation.
        """
        if self._running and self.model.clocks is not None:
            self.step += 1
            self.action = None
            error = self._readings and drift_obstacle(
                self.model.clocks.drift, self._readings, readings
            )
            if error := error or skew_obstacle(self.model.clocks.skew, readings):
                self._report("mismatch", "clocks", error)
            else:
                self.set_clocks(readings)
        self._readings = dict(readings)
        return bool(self.violations)

    def set_clocks(self, readings: Mapping[NodeId, int], now: int | None = None) -> None:
        """Set the clocks of some nodes, whatever their drift.

        If they are estimates, `now` is what one node has read. All are then kept within the skew.
        """
        assert self.model.clocks is not None
        if now is not None and (skew := self.model.clocks.skew):
            least, most = (max(0, now + sign * skew) * NANOSECONDS for sign in (-1, 1))
            readings = {
                node: min(max(readings.get(node, now * NANOSECONDS), least), most)
                for node in self._roles
            }
        values = clock_values(self.model.clocks, self._roles, readings)
        self._abstraction.set_clocks(values)
        if self._check == "every":
            self._check_properties(values.keys())

    def permits(self, step: Step) -> bool:
        """Whether the step keeps to what the spec assumes of the environment.

        The result is False if the step's handler could run, except that an `assume` in it is false.
        """
        return not self._assuming or not self.broken(step)

    def refuses(self, step: Step) -> bool:
        """Whether a request will never be permitted.

        A `linearizable` claim assumes that each operation has its own identifier. So a request
        that reuses the identifier of another operation is refused.
        """
        lines = {claim.span.line for claim in self.model.linearizabilities if claim.span}
        return bool(lines) and not lines.isdisjoint(self.broken(step))

    def broken(self, step: Step) -> tuple[int, ...]:
        """Return the lines of the spec that assume something which the step breaks."""
        if not self._assuming or isinstance(step, Crash | Restart | Forge):
            return ()
        for action, known in self._candidates(step):
            given = self._assuming.get(action.name)
            if self._enabled(self._written.get(action.name, action), known):
                return ()
            if given is not None and self._enabled(given.free, known):
                lines = given.broken(partial(self._enabled, known=known))
                self.coverage.put_off.update((action.name, line) for line in lines)
                return lines
        return ()

    def _enabled(self, action: Action, known: Mapping[Var, Hashable]) -> bool:
        return any(True for _ in self._machine.enabled(action, self._now, known))

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        """Compare a step with the model; return True at the first violation."""
        self.step += 1
        self.action = None
        match step:
            case Crash(node=node):
                self._crash(node)
            case Restart():
                self._restarted(code)
            case _:
                try:
                    if isinstance(step, Forge):
                        self._forged(step)
                    elif effects is None:
                        self._ignored(step)
                    else:
                        self._taken(step, code, effects)
                except Foreign as error:
                    self._report("mismatch", self._label(step), str(error))
        return bool(self.violations)

    def missed(self, node: NodeId, output: Message) -> bool:
        """Record that an output will never be delivered, and remove it from the model's history.

        A property that needs this output then fails. Returns True at the first violation.
        """
        rows = defaultdict[Symbol, set[Row]](set)
        self._events.note(rows, node, output)
        self._state.move({symbol: Change(lost=lost) for symbol, lost in rows.items()})
        if self._check == "every":
            self._check_properties(rows.keys())
        return bool(self.violations)

    def end(self) -> None:
        """Evaluate all properties in the last state.

        During the run, a property is evaluated only when something that it reads has changed. But
        a claim about all values of a type can also become false when the run first uses a new
        value. This method finds such a violation.
        """
        self.evaluate()
        self.check_histories()
        self._running = False

    def check_histories(self) -> None:
        """Check that the operations so far are linearizable. Raises `UndecidedHistory`."""
        for name, detail in () if self.violations else self.objects.violations(self._state.freeze):
            self._report("property", name, detail)

    def evaluate(self) -> None:
        """Evaluate all properties in the present state, whatever has changed."""
        if not self.violations:
            self._check_properties(None)

    # --- steps -------------------------------------------------------------------------------

    def _crash(self, node: NodeId) -> None:
        """Take the model's crash; where it has none, a crash changes nothing in it.

        A node that is down already has no crash in the model, and another one changes nothing.
        """
        for action in self._actions[self._roles[node], system.Crashed, ""]:
            for arguments in self._machine.enabled(action, self._now, {action.node: node}):
                change = self._machine.changes(action, self._now, arguments)
                self._crashes[node] = change
                self._move(action, arguments, change)
                return
        self._crashes.setdefault(node, {})

    def _forged(self, step: Forge) -> None:
        """Take what a Byzantine node sends as the step of the model's adversary.

        The first such message shows that the node is faulty. Until then it did what a correct one
        does, so the run was one of the model in which it was faulty from the start.
        """
        obstacle = self._faults.obstacle(step)
        if obstacle is not None:
            self._report("mismatch", self._label(step), obstacle)
            return
        self._faults.note(step)
        name, receiver = self._names[type(step.message)], Sort(self._roles[step.receiver])
        for byzantine in self.model.byzantine:
            row = (step.node,)
            if byzantine.role.name != self._roles[step.node]:
                continue
            if row not in self._now.relations[byzantine.faulty]:
                self._state.move({byzantine.faulty: Change(frozenset({row}))})
                self.revisions += 1
                if self._check == "every":
                    self._check_properties({byzantine.faulty})
        for action in self._actions[self._roles[step.node], system.Forged, name]:
            trigger = action.trigger
            assert isinstance(trigger, system.Forged)
            if trigger.role != receiver:
                continue
            known: dict[Var, Hashable] = {action.node: step.node}
            if trigger.receiver is not None:
                known[trigger.receiver] = step.receiver
            self._events.bind_fields(action, step.message, known)
            for arguments in self._machine.enabled(action, self._now, known):
                change = self._machine.changes(action, self._now, arguments)
                self._move(action, arguments, change)
                return

    def _ignored(self, step: Handled) -> None:
        """Check that the model, too, has no step here."""
        candidates = self._candidates(step)
        if candidates:  # they all react to the same event
            self.coverage.ignored[event_of(candidates[0][0])] += 1
        # Of an answer under the key of one version, it is not known which handler has asked.
        unplaced = {question_of(key) for key, _ in step.answers if "##" in key}
        for action, known in candidates:
            if not action.skips and any(choice.name in unplaced for choice in action.choices):
                continue
            for arguments in self._machine.enabled(action, self._now, known):
                if action.skips:
                    change = self._machine.changes(action, self._now, arguments)
                    self._move(action, arguments, change)
                    return
                ignored = Difference(None, "the code ignored it")
                self._fail((Candidate(action, known, (ignored,)),))
                self._report(
                    "mismatch",
                    action.name,
                    f"{step.node} ignored an event that the model handles in {action.name}",
                )
                return
        if (obstacle := self._obstacle(step)) is not None:
            self._report("mismatch", self._label(step), obstacle)

    def _obstacle(self, step: Handled) -> str | None:
        """Return why an event cannot occur at all, where the model has a step for each that can."""
        if not self._once and self.model.clocks is None:
            return None
        actions = [action for action, _ in self._candidates(step)]
        if not actions or not self.permits(step):
            return None
        if any(self._enabled(action, known) for action, known in self._candidates(step)):
            return None
        name = trigger_name(actions[0])
        if isinstance(step, Deliver) and name in self._once:
            return f"the {self._once[name]} link from {step.sender} cannot deliver this {name} now"
        if isinstance(step, Timeout) and self.model.clocks is not None:
            return f"the timer `{name}` of {step.node} fired early, or without being armed"
        return None

    def _taken(self, step: Handled, code: Role, effects: Effects) -> None:
        """Find the model's step that is the code's, and take it."""
        candidates = self._candidates(step)
        difference = self._take(candidates, step, code, effects)
        if difference is None:
            return
        picks = [v for action, _ in candidates for v in picked(action)]
        if picks:  # it may have picked a value that the run has not spoken of
            self._abstraction.provide_all(picks, step.node)
            difference = self._take(candidates, step, code, effects)
            if difference is None:
                return
        if not self.permits(step):
            difference = f"{step.node} took a step that violates an `assume` of the spec"
        elif not any(self._enabled(*one) for one in candidates) and any(
            self._enabled(self._written.get(action.name, action), known)
            for action, known in candidates
        ):
            difference = (
                f"the driver of {step.node} is wrong: this step repeats or invents a call or its "
                "outcome, or `fresh` got a value that was used before"
            )
        self._fail(self._nearest)
        self._report("mismatch", self._label(step), self._obstacle(step) or difference)

    def _take(
        self,
        candidates: Sequence[tuple[Action, dict[Var, Hashable]]],
        step: Handled,
        code: Role,
        effects: Effects,
    ) -> str | None:
        """Take the step of the model that is the code's, or return in words why there is none."""
        done = self._effects.of_code(effects)
        emitted = self._emitted(step, effects)
        changes = self._tracker.changes(code)
        rows = self._abstraction.rows(code) if changes is None else None
        possible: list[_Possible] = []
        for action, known in candidates:
            if action.skips:
                continue  # code that takes a step has a handler for it
            ways = _Possible(action, known, [])
            possible.append(ways)
            for arguments in self._machine.enabled(action, self._now, known):
                change = self._machine.changes(action, self._now, arguments)
                if (
                    changes is not None
                    and self._agree(code, changes, emitted, change)
                    and self._effects.difference(done, action, arguments) is None
                ):
                    self._check_assertions(action, arguments)
                    self._move(action, arguments, change)
                    self._tracker.keep(code, changes)
                    return None
                ways.steps.append((arguments, change))
        return self._compare_all(possible, step, code, emitted, done, rows)

    def _compare_all(
        self,
        possible: Sequence[_Possible],
        step: Handled,
        code: Role,
        emitted: Mapping[Symbol, set[Row]],
        done: Sequence[Occurrence],
        rows: Rows | None,
    ) -> str | None:
        """Do as `_take` does by comparing the whole node with the state after each step."""
        if rows is None:
            rows = self._abstraction.rows(code)
        differences: list[str] = []
        nearest: list[Candidate] = []
        for ways in possible:
            found: list[Difference] = []
            nearest.append(Candidate(ways.action, ways.known, found))
            for arguments, change in ways.steps:
                difference = self._difference(code, rows, emitted, change)
                difference = difference or self._effects.difference(done, ways.action, arguments)
                if difference is None:
                    self._check_assertions(ways.action, arguments)
                    self._move(ways.action, arguments, change)
                    self._tracker.note(code)
                    return None
                found.append(difference)
                differences.append(f"{ways.action.name}: {difference.text}")
        self._nearest = tuple(nearest)
        if differences:
            return "; or ".join(dict.fromkeys(differences))
        within = isinstance(step, Deliver) and self.model.clocks and self.model.clocks.within
        needs = f"; it needs a message that was sent within {within} ms" if within else ""
        return f"{step.node} took a step that the model does not allow in this state{needs}"

    def _move(
        self, action: Action, arguments: Mapping[Var, Hashable], change: Mapping[Symbol, Change]
    ) -> None:
        self.action = action
        self.coverage.taken[action.name] += 1
        time = self.step if self.time is None else self.time
        for name, detail in self.objects.record(action, arguments, self._now, time):
            self._report("property", name, detail)
        self._abstraction.move(action, arguments, change)
        if self.moves is not None:
            self.moves.append((action, arguments, change))
        if self._check == "every":
            self._check_properties(change.keys())

    def _check_properties(self, changed: AbstractSet[Symbol] | None) -> None:
        for name in self.properties.violated(changed):
            self._report("property", name, f"`{name}` does not hold after this step")

    def _check_assertions(self, action: Action, arguments: Mapping[Var, Hashable]) -> None:
        """Evaluate the assertions of an action in the state before it."""
        if not action.assertions:
            return
        values = [arguments[parameter] for parameter in action.parameters]
        for name, holds in self._machine.assertions(action).items():
            if not holds(self._now, *values):
                self._report("assertion", name, f"`assert` fails in {action.name}")

    def _fail(self, candidates: tuple[Candidate, ...]) -> None:
        # The state stays as it is: the run is over.
        self.action = candidates[0].action if candidates else None
        self.failure = Failure(self.model, self._machine, self._now, candidates)

    def _report(
        self, kind: Literal["property", "mismatch", "assertion"], name: str, detail: str
    ) -> None:
        self.violations.append(Violation(kind, name, self.step, detail))

    def _label(self, step: Handled | Forge) -> str:
        return f"{self._roles[step.node]}.{type(step).__name__.lower()}"

    # --- comparing -----------------------------------------------------------------------------

    def settle(self, code: Role) -> bool:
        """Compare the whole state of a running node with the model.

        After a step, only what the step seems to have touched is compared. This returns True if
        some step has changed more.
        """
        try:
            changes = self._tracker.changes(code, whole=True)
        except Foreign:
            changes = None
        if changes is None or changes.values:
            self._compare_node(code, "variables")
        return bool(self.violations)

    def _restarted(self, code: Role) -> None:
        """Compare a node that is up again.

        Before its crash it was equal to the model. So it is again if it is different from what it
        was in just that which the crash has changed in the model.
        """
        change = self._crashes.pop(code.id, None)
        if change is not None:
            try:
                changes = self._tracker.changes(code)
            except Foreign:
                changes = None
            if changes is not None and changes.agree(change, self._symbols[code.ROLE]):
                self._tracker.keep(code, changes)
                return
        self._compare_node(code, "restart")

    def _compare_node(self, code: Role, what: str) -> None:
        """Compare all of a node with the state of the model."""
        try:
            difference = self._node_difference(code, self._abstraction.rows(code))
        except Foreign as error:
            detail = str(error)
        else:
            if difference is None:
                self._tracker.note(code)
                return
            detail = difference.text
        self._report("mismatch", f"{self._roles[code.id]}.{what}", detail)

    def _agree(
        self,
        code: Role,
        changes: Changes,
        emitted: Mapping[Symbol, set[Row]],
        model: Mapping[Symbol, Change],
    ) -> bool:
        """Whether code and model have the same updates, messages and outputs; False if unsure."""
        return self._told(emitted, model) is None and changes.agree(model, self._symbols[code.ROLE])

    def _told(
        self, emitted: Mapping[Symbol, set[Row]], model: Mapping[Symbol, Change]
    ) -> Symbol | None:
        """Return a history that the code's step and the model's extend differently."""
        relations = self._now.relations
        for symbol, rows in emitted.items():
            change = model.get(symbol, UNCHANGED)
            known = relations[symbol]
            if change.lost or change.gained != {row for row in rows if row not in known}:
                return symbol
        for symbol in model:
            if symbol in self._histories and symbol not in emitted:
                return symbol
        return None

    def _difference(
        self,
        code: Role,
        rows: Rows,
        emitted: Mapping[Symbol, set[Row]],
        change: Mapping[Symbol, Change],
    ) -> Difference | None:
        """Return in words how the code's step and the model's differ, None if they do not."""
        symbol = self._told(emitted, change)
        if symbol is not None:
            model_adds = few(change[symbol].gained) if symbol in change else few(())
            if symbol not in emitted:
                return Difference(symbol, f"the model records {model_adds} in {symbol}")
            code_adds = few(emitted[symbol] - self._now.relations[symbol])
            text = f"{symbol}: the code adds {code_adds}, the model {model_adds}"
            return Difference(symbol, text)
        undo = self._state.inverse(change)
        self._state.move(change)
        try:
            return self._node_difference(code, rows)
        finally:
            self._state.move(undo)

    def _node_difference(self, code: Role, rows: Rows) -> Difference | None:
        return node_difference(code.id, rows, self._now)

    # --- the code's step in the model's terms ----------------------------------------------------

    def _candidates(self, step: Handled) -> list[tuple[Action, dict[Var, Hashable]]]:
        """Return the actions that may be `step`, with all parameters that it determines."""
        return self._events.candidates(step)

    def _emitted(self, step: Handled, effects: Effects) -> dict[Symbol, set[Row]]:
        """Return the rows that a step adds to the histories."""
        return self._events.emitted(step, effects)


class _Possible(Struct, frozen=True):
    """An action that a step may be, and the steps it can be, with what each changes."""

    action: Action
    known: dict[Var, Hashable]
    steps: list[tuple[Mapping[Var, Hashable], Mapping[Symbol, Change]]]
