"""A value that is handed out once, and then moves: a message, a late call or an entry is used up.

While it is still in such a place, it is there once, and not yet in those that come after. These are
guesses: code may put it back, or send it twice.
"""

from __future__ import annotations

from collections.abc import Iterator

from accordant.inference.derived.candidate import Candidate, Kind
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.places import Place, Supply, row_with
from accordant.inference.pending import Links
from accordant.model.pending import Pattern, Query
from accordant.model.term import BOOL, TRUE, Apply, Term, Var, exists, forall, implication, negation


def lemmas(flow: Flow, supply: Supply) -> Iterator[Candidate]:
    """Yield what follows for each place from which a step removes the value that it passes on."""
    links = Links(flow.model)
    of_tasks = {symbol for task in flow.tasks for symbol in task.symbols}
    places = [p for p in supply.places if p.symbol.result == BOOL and p.symbol not in of_tasks]
    for place in places:
        value = Var("value", place.symbol.arguments[place.column])
        found: list[Term] = []
        if (pattern := _pattern(links, place, value)) is not None:
            found.append(negation(links.term(Query("twice", (pattern,)))))
        moves = (copy for copy in supply.copies if copy.path.losses.get(place.symbol))
        for later in supply.reached(copy.target for copy in moves if place in copy.sources):
            if later != place and later in places:
                here, there = (_holds(flow, links, one, value) for one in (place, later))
                found.append(implication(here, negation(there)))
        for body in found:  # not by `rule`: `pending` is only printed in the form that it has here
            yield Candidate(Kind.CARRIED, f"once {place.symbol.declared}", forall([value], body))


def _pattern(links: Links, place: Place, value: Var) -> Pattern | None:
    """Return the pending messages that have a value in a place, if that is a field of one."""
    for pending in links.relations:
        if pending.symbol == place.symbol and place.column < pending.position:
            sorts = place.symbol.arguments[: pending.position]
            free = [Var(f"field {number}", sort) for number, sort in enumerate(sorts)]
            row = (*free[: place.column], value, *free[place.column + 1 :])
            return Pattern(pending.history, row, tuple(v for v in row if v != value), TRUE)
    return None


def _holds(flow: Flow, links: Links, place: Place, value: Var) -> Term:
    """Return that some row has a value in a place."""
    if (pattern := _pattern(links, place, value)) is not None:
        return links.term(Query("some", (pattern,)))
    row = row_with(flow.model, place, value, "other")
    others = [one for one in row if isinstance(one, Var) and one != value]
    return exists(others, Apply(place.symbol, row))
