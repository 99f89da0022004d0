"""What each kind of event has to define."""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import ClassVar, NamedTuple

from accordant.model.liveness.context import Context
from accordant.model.system import Action
from accordant.model.term import Apply, Symbol, Term, Var

type Takers = Mapping[Symbol, Sequence[Action]]
"""For each symbol of an event, the actions that take it, in the order in which code tries them."""


class InFlight(NamedTuple):
    """Events that take no time on a stable network: one for each `row` for which `holds`."""

    row: tuple[Var, ...]
    holds: Term
    event: Apply


class EventKind(ABC):
    """One kind of event that fairness awaits. An event is one of its `symbols`, with arguments."""

    symbols: Collection[Symbol]

    can_be_held_up: ClassVar[bool] = True
    """Whether an `assume` or an answer in a handler can keep such an event from happening."""

    needs_a_handler: ClassVar[bool] = False
    """Whether it happens only if a handler accepts it. Otherwise the node may ignore it."""

    goes_to_first_handler: ClassVar[bool] = True
    """Whether its handlers compete for it. Otherwise they run for different events."""

    def __init__(self, context: Context) -> None:
        self.context = context

    @abstractmethod
    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the events that an action takes, each with the condition that it is that one."""

    @abstractmethod
    def needs_time(self, symbol: Symbol) -> bool:
        """Whether these events happen on a stable network only if time passes."""

    def event_of(self, formula: Term) -> Apply | None:
        """Return the event that is yet to happen while a formula holds, if it is about one."""
        if isinstance(formula, Apply) and formula.symbol in self.symbols:
            return formula
        return None

    def is_fair(self, event: Apply) -> Term:
        """Return that fairness applies to an event. For most kinds, its node must run."""
        return self.context.runs(event.arguments[0])

    def why_unfair(self, symbol: Symbol, takers: Takers) -> str:
        """Return why these events need not happen between correct nodes while time passes."""
        if self.can_be_held_up:
            for action in takers[symbol]:
                if self.context.needs_answer(action):
                    return f"{self.context.why_waits(action)}, so the event can wait for ever"
        return ""

    def in_flight(self) -> Iterator[InFlight]:
        """Yield those of its events that take no time on a stable network."""
        return iter(())
