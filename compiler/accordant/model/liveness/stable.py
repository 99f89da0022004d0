"""Time on a stable network, where messages and calls take none.

Time passes only if no instant has infinitely many steps (`why_endless`), and no message is held up
(`why_held_up`, `unblocked`). Until that is known, no timer, request or deadline is awaited.

Other code can call a public operation between any two steps, also infinitely often in one instant.
Such a call causes nothing, and does not count among the steps that keep time from passing.

A *cause* is the name of a message, timer or call: see `cause_of`.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from graphlib import CycleError, TopologicalSorter

from accordant.model.liveness.events import Events
from accordant.model.liveness.step import Step
from accordant.model.liveness.symbols import row_of
from accordant.model.system import Action, Effect, Received, Requested, Ticked, TimedOut
from accordant.model.term import (
    TRUE,
    Apply,
    Term,
    conjunction,
    exists,
    forall,
    implication,
    negation,
)


class StableTime:
    """What holds whenever time passes on a stable network, and what can keep it from passing."""

    def __init__(self, events: Events) -> None:
        self._events = events
        self._context = events.context

    # --- the end of an instant ---

    @cached_property
    def unblocked(self) -> Term:
        """That no `assume` holds up a message in flight, and with it the time."""
        found = []
        for row, in_flight, event in self._events.in_flight():
            enabled = self._events.enabled(event)
            if enabled != TRUE:
                # A node after `without` can hold up the time too, so it need not be correct.
                ends_up = (self._context.in_phase(node, "Up") for node in row[:2])
                found.append(forall(row, implication(conjunction((in_flight, *ends_up)), enabled)))
        return conjunction(found)

    @cached_property
    def quiet(self) -> Term:
        """That no message or call is in flight. If time passes, it holds again and again."""
        events = self._events
        return conjunction(
            forall(row, negation(conjunction((in_flight, events.awaited(event)))))
            for row, in_flight, event in events.in_flight()
            if not events.why_unfair(event.symbol)
        )

    @cached_property
    def instant_over(self) -> Term:
        """That nothing is left to do at once. If time passes, each instant ends in such a state.

        A timer keeps its delay, so one without a delay fires in the instant in which it is armed.
        That is not known with clocks.
        """
        events = self._events
        found = [self.quiet]
        for symbol in events.timers.symbols:
            _, longest = events.timers.delay(symbol, events.takers)
            if longest == 0 and not self._context.model.clocks:
                row = row_of(symbol)
                armed = Apply(symbol, row)
                found.append(forall(row, negation(conjunction((armed, events.awaited(armed))))))
        return conjunction(found)

    def when_quiet(self, step: Step) -> Step:
        """Return a step that waits for all that is in flight, if it is a timeout, request or tick.

        A node that is not correct, or a timer that the claim does without, need not wait. Nor does
        the call of a public operation.
        """
        action = step.action
        if self._context.model.is_public_call(action):
            return step
        match action.trigger:
            case TimedOut(timer=name):
                waits = name not in self._context.claim.without
            case Requested():
                waits = self._events.calls.site_of(action) is None
            case trigger:
                waits = isinstance(trigger, Ticked)
        if not waits:
            return step
        return step.requiring(implication(self._context.is_correct(action.node), self.quiet))

    # --- instants without an end ---

    def cause_of(self, action: Action) -> str:
        """Return the name of the message, timer or call for which an action is, if for any."""
        match action.trigger:
            case Received(message=name) | TimedOut(timer=name):
                return name
            case _:
                site = self._events.calls.site_of(action)
                return site.call if site else ""

    def caused_by(self, action: Action) -> Iterator[tuple[str, Term]]:
        """Yield the causes that an action can bring about at once, each with the condition."""
        for effect in action.effects:
            if self._is_immediate(action, effect):
                yield effect.name, exists(effect.rounds, effect.condition)

    def _is_immediate(self, action: Action, effect: Effect) -> bool:
        """Whether an effect is a message, a call, or a timer that can fire without a delay."""
        if effect.kind in ("arm", "arm if idle"):
            timers = self._events.timers
            timer = timers.named(action.node.sort, effect.name)
            shortest, _ = timers.delay(timer, self._events.takers)
            return shortest == 0
        is_call = any(effect.name == site.call for site in self._context.model.calls)
        return effect.kind == "send" or is_call

    def endless(self, tail: Sequence[Step], ended: Collection[str]) -> dict[str, set[str]]:
        """Return the causes of which one instant may have infinitely many, and what each causes.

        An instant has finitely many requests and delayed timers, and a step causes finitely many
        events. So each such cause is brought about by one, which is not among those that `ended`.
        """
        found = dict[str, set[str]]()
        for step in tail:
            cause = self.cause_of(step.action)
            caused = found.setdefault(cause, set())
            if cause not in ended:
                caused.update(name for name, _ in self.caused_by(step.action))
        while finite := found.keys() - set[str]().union(*found.values()):
            found = {cause: caused for cause, caused in found.items() if cause not in finite}
        return found

    def why_held_up(self) -> str:
        """Return why a message or timeout may wait for ever, in a way that `unblocked` misses."""
        events = self._events
        for symbol in (*events.messages.symbols, *events.timers.symbols):
            for action in filter(self._context.needs_answer, events.takers[symbol]):
                return f"{self._context.why_waits(action)}, so its event can wait for ever"
            if symbol in events.messages.symbols and (reason := events.why_unfair(symbol)):
                return reason
        return ""

    def why_endless(self, tail: Sequence[Step], ended: Collection[str]) -> str:
        """Return why an instant may have infinitely many steps."""
        graph = {cause: sorted(caused) for cause, caused in self.endless(tail, ended).items()}
        try:
            TopologicalSorter(graph).prepare()
        except CycleError as error:
            return self._cycle_in_words(error.args[1])
        return "Byzantine nodes can send without end" if self._context.model.byzantine else ""

    def _cycle_in_words(self, cycle: Sequence[str]) -> str:
        """Return why some causes can follow each other without a delay."""
        events = self._events
        model = self._context.model
        for timer in model.timers:
            has_delay = timer.delay[0] > 0
            reason = events.timers.why_untimed(timer.armed, events.takers)
            if timer.name in cycle and has_delay and reason:
                return f"{reason}, so the proof cannot rely on the delay of that timer"
        for site in model.calls:
            if site.call in cycle:
                repeats = f"the call in line {site.span.line} can be repeated without a delay"
                return f"{repeats}; bound that with `every {site.task} shrinks …`"
        for action in self._context.actions:
            sleep = self.cause_of(action)
            if sleep in cycle and (task := model.resumes(action)):
                repeats = f"the task in line {task.span.line} can repeat a `sleep` without a delay"
                return f"{repeats}; bound that with `every {sleep}`"
        cause = cycle[0]
        return f"`{cause}` can lead to another `{cause}` without a delay; bound that with `every`"
