"""What a liveness proof may assume: the steps of a model, with the events that fairness awaits.

This is a part of the trusted rule in `liveness_rule.py`. Ghost relations are added for events. An
event that stays `awaited` in a tail is taken or postponed by some step of it. The modules in
`liveness/` say why:

| module | subject |
| --- | --- |
| `context` | correct nodes, fixed values, and handlers that may wait |
| `fresh` | why `fresh` never makes a handler wait |
| `timers`, `messages`, `inputs`, `calls` | one class for each `kind` of event |
| `events` | the handler that gets an event, and its `assume` |
| `all_steps` | the steps that the model leaves out |
| `stable`, `races` | time on a stable network, and the order of timers |
"""

from collections.abc import Collection, Sequence
from functools import cached_property

from accordant.model.liveness.all_steps import all_steps
from accordant.model.liveness.context import Context
from accordant.model.liveness.events import Events
from accordant.model.liveness.races import Races
from accordant.model.liveness.stable import StableTime
from accordant.model.liveness.step import Step as Step
from accordant.model.liveness.step import with_definitions
from accordant.model.liveness.symbols import Rows
from accordant.model.liveness.symbols import pending_symbol as pending_symbol
from accordant.model.liveness.symbols import recorded_row as recorded_row
from accordant.model.liveness.symbols import row_of as row_of
from accordant.model.system import Crashed, Eventuality, Model, Recovered, Started
from accordant.model.term import TRUE, Apply, Symbol, Term, conjunction, symbols_of


class Fairness:
    """The assumptions of a claim about a model; `constants` stand for the claim's variables.

    `symbols` are the ghosts for armed timers and pending messages. Of these, the `lossy` ones have
    a meaning only in the tail, and so have the further ghosts `of_tail`.
    """

    def __init__(self, model: Model, claim: Eventuality, constants: Sequence[Term]) -> None:
        mentioned = frozenset[Symbol]().union(*(symbols_of(step.formula) for step in claim.proof))
        self.context = Context(model, claim, constants)
        self.events = Events(self.context, mentioned)
        self.time = StableTime(self.events)
        self._races = Races(self.events, mentioned)
        self.symbols = (*self.events.timers.symbols, *self.events.messages.ghosts)
        self.lossy = self.events.messages.lossy
        self.of_tail = (*self.events.answers.symbols, *self._races.symbols)

    # --- states and events ---

    @cached_property
    def up(self) -> Term:
        """What holds throughout a tail since no node crashes or starts in it."""
        return conjunction((self.context.all_started(), self.events.messages.all_can_arrive()))

    @cached_property
    def quiet_start(self) -> Term:
        """What a tail can begin with before anything is proved."""
        if self.context.claim.stable and self.time.unblocked == TRUE and not self.stall():
            return self.time.instant_over
        return TRUE

    def awaited(self, event: Apply) -> Term:
        """Return that an event which is yet to happen must happen, unless `why_unfair`."""
        return self.events.awaited(event)

    def why_unfair(self, symbol: Symbol, ended: Collection[str] = ()) -> str:
        """Return why these events need not happen even between correct nodes, if that is so."""
        if reason := self.events.why_unfair(symbol):
            return reason
        if self.events.needs_time(symbol) and (reason := self.stall(ended)):
            return f"time need not pass on a stable network, since {reason}"
        return ""

    def stall(self, ended: Collection[str] = ()) -> str:
        """Return why time might stand still on a stable network even if it is `unblocked`.

        The causes that have `ended` bring about nothing late in an endless instant.
        """
        return self.time.why_held_up() or self.time.why_endless(self.tail, ended)

    # --- steps ---

    @cached_property
    def _all_steps(self) -> list[Step]:
        return all_steps(self.events)

    @cached_property
    def steps(self) -> list[Step]:
        """The steps of all executions. They do not say which lossy messages are pending."""
        messages = self.events.messages
        reliable = set(messages.ghosts) - messages.lossy
        return [messages.with_ghosts(step, reliable) for step in self._all_steps]

    @cached_property
    def tail(self) -> list[Step]:
        """The steps of a tail, if no set is ever taken for its fixed values."""
        return self.tail_with(None)

    def tail_with(self, settled: Sequence[Rows] | None) -> list[Step]:
        """Return the steps of a late enough tail in which these finite sets do not change."""
        return [self._in_tail(step, settled) for step in self._all_steps if self._is_late(step)]

    def _is_late(self, step: Step) -> bool:
        """Whether a step can occur in a late enough tail."""
        if isinstance(step.action.trigger, Crashed | Started | Recovered):
            return False
        return not (self.context.claim.stable and self.events.calls.is_fault(step.action))

    def _in_tail(self, step: Step, settled: Sequence[Rows] | None) -> Step:
        messages = self.events.messages
        if self.context.claim.stable:
            step = messages.when_stable(step)
            step = self.time.when_quiet(step)
            step = self._races.with_ghosts(step)
        step = messages.with_ghosts(step, messages.ghosts, settled)
        step = self.events.answers.with_ghosts(step)
        return Step(with_definitions(step.action), step.taken)
