"""`due_before`: the order in which two timers fire on a stable network.

Suppose that a leader's `beat` takes at most 50 ms, and a follower's `election` at least 150 ms. If
the follower restarts its timer while `beat` is armed, then `beat` fires first. A proof writes that
as `due_before(leader.beat, follower.election)`, and needs no arithmetic on time.
"""

from collections.abc import Collection
from itertools import product

from accordant.model.liveness.events import Events
from accordant.model.liveness.step import Step
from accordant.model.liveness.symbols import race_symbol, row_of
from accordant.model.system import Update
from accordant.model.term import Apply, Symbol, conjunction, forall, implication, negation


class Races:
    """A ghost for each pair of a faster and a slower timer that a proof has `mentioned`.

    If a timer starts while a faster one runs, the latter is due first. That remains so until one
    of them ends or starts again, and meanwhile the slower one cannot fire. The ghosts are false
    before the network is stable.
    """

    def __init__(self, events: Events, mentioned: Collection[Symbol]) -> None:
        self._events = events
        self._pairs = {
            race_symbol(fast, slow): (fast, slow)
            for fast, slow in product(events.timers.symbols, repeat=2)
            if race_symbol(fast, slow) in mentioned and self._is_faster(fast, slow)
        }
        self.symbols = tuple(self._pairs)

    def _is_faster(self, fast: Symbol, slow: Symbol) -> bool:
        """Whether the longest delay of a timer is below the shortest of another, in real time."""
        events = self._events
        _, longest = events.timers.delay(fast, events.takers)
        shortest, _ = events.timers.delay(slow, events.takers)
        if longest is None or not events.context.claim.stable:
            return False
        clocks = events.context.model.clocks
        if clocks is None:
            return longest < shortest
        # A reading is rounded to a millisecond. At worst the first timer is on a slow clock and
        # the second on a fast one: (longest + 1) / slow_rate < (shortest - 1) / fast_rate.
        slow_rate, fast_rate = clocks.rates
        return (longest + 1) * fast_rate < (shortest - 1) * slow_rate

    def with_ghosts(self, step: Step) -> Step:
        """Return a step that updates the ghosts, and in which no timer fires out of order."""
        runs = self._events.context.runs
        result = step
        for symbol, (first, second) in self._pairs.items():
            row = row_of(symbol)
            known = Apply(symbol, row)
            fast = Apply(first, row[: len(first.arguments)])
            slow = Apply(second, row[len(first.arguments) :])
            if not step.changes(conjunction((fast, slow))):
                continue
            both_run = runs(fast.arguments[0]), runs(slow.arguments[0])
            overtakes = conjunction((step.takes(slow), *both_run))
            in_order = implication(known, conjunction((fast, slow, negation(overtakes))))
            fast_goes_on = conjunction((fast, negation(step.takes_or_postpones(fast))))
            slow_goes_on = conjunction((slow, negation(step.takes_or_postpones(slow))))
            is_earlier = implication(slow_goes_on, conjunction((known, fast_goes_on)))
            value = conjunction((step.after(fast), step.after(slow), is_earlier))
            result = result.requiring(forall(row, in_order)).updating(Update(symbol, row, value))
        return result
