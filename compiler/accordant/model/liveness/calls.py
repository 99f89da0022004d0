"""The ends of calls to services."""

from collections.abc import Iterator, Sequence

from accordant.model.liveness.context import Context
from accordant.model.liveness.kind import EventKind, InFlight
from accordant.model.liveness.step import Step
from accordant.model.liveness.symbols import Rows, fields_of, row_of
from accordant.model.system import Action, CallSite, Requested
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Element,
    Equal,
    Symbol,
    Term,
    conjunction,
    equal,
    negation,
    subterms,
)


class Calls(EventKind):
    """The event is that a task waits at a site, and the steps `answered` and `unknown` take it.

    Unless the claim does without the service, a call that is unknown infinitely often is answered
    too. So an `unknown` that only repeats the call does not count, and see `never_unknown`. A late
    enough stable tail has no `unknown`, `delayed` or `lands`, and its calls go before timers like
    messages.
    """

    can_be_held_up = False  # a task cannot refuse the outcome of its call

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        sites = context.model.calls
        self._by_request = {name: site for site in sites for name in site.requests}
        self._sites = {self._symbol(site): site for site in sites}
        self.symbols = tuple(self._sites)

    def _awaits(self, site: CallSite) -> Symbol:
        """Return the variable that says where the task of a site waits."""
        model = self.context.model
        (task,) = (t for t in model.tasks if t.role == site.role and t.name == site.task)
        name = task.variables[0]
        return next(s for s in model.symbols if s.holder == task.role and s.declared == name)

    def _symbol(self, site: CallSite) -> Symbol:
        return Symbol(f"awaited {site.call}", self._awaits(site).arguments, BOOL, mutable=True)

    def _is_answering(self, site: CallSite) -> bool:
        return site.service not in self.context.claim.without

    def site_of(self, action: Action) -> CallSite | None:
        """Return the site of which an action is a step, if any."""
        return self._by_request.get(_request(action))

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the call that an action ends."""
        site = self.site_of(action)
        if site is None or _request(action) not in (site.answered, site.unknown):
            return {}
        changes_a_node = any(symbol.holder for symbol in action.changed)
        only_repeats = _request(action) == site.unknown and not changes_a_node
        if only_repeats and self._is_answering(site):
            return {}
        awaits = self._awaits(site)
        parts = (part for term in action.unfolded(action.guard) for part in subterms(term))
        (row,) = {p.arguments for p in parts if isinstance(p, Apply) and p.symbol == awaits}
        return {Apply(self._symbol(site), row): TRUE}

    def needs_time(self, symbol: Symbol) -> bool:
        """Whether the service need not answer, so that the call ends only by a timeout."""
        return not self._is_answering(self._sites[symbol])

    def event_of(self, formula: Term) -> Apply | None:
        """Return the call of `n.T.awaits = S.f`."""
        match formula:
            case Equal(left=Apply(symbol=awaits, arguments=row), right=Element(name=label)):
                for symbol, site in self._sites.items():
                    if self._awaits(site) == awaits and site.label == label:
                        return Apply(symbol, row)
                return None
            case _:
                return None

    def in_flight(self) -> Iterator[InFlight]:
        """Yield the calls to services that answer."""
        for symbol, site in self._sites.items():
            if self._is_answering(site):
                row = row_of(symbol)
                awaits = Apply(self._awaits(site), row)
                waits_here = equal(awaits, Element(site.label, awaits.sort))
                yield InFlight(row, waits_here, Apply(symbol, row))

    def is_fault(self, action: Action) -> bool:
        """Whether an action is a step of a call that a stable network does not have."""
        site = self.site_of(action)
        if site is None or _request(action) in (site.runs, site.answered):
            return False
        if _request(action) == site.unknown:
            return self._is_answering(site)
        return True

    def never_unknown(self, step: Step, event: Apply, settled: Sequence[Rows]) -> Term:
        """Return what holds of a step in a late enough tail in which this call is never answered.

        Finitely many calls have fixed keys and arguments, and one that is never answered is unknown
        finitely often.
        """
        action = step.action
        site = self.site_of(action)
        if site is None or _request(action) != site.unknown or not self._is_answering(site):
            return TRUE
        assert isinstance(action.trigger, Requested)
        fixed = (self.context.is_fixed(field, settled) for field in fields_of(action.trigger))
        return negation(conjunction((step.takes(event), *fixed)))


def _request(action: Action) -> str:
    return action.trigger.request if isinstance(action.trigger, Requested) else ""
