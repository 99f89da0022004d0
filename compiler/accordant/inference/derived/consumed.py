"""A value that is handed out once, and then moves: a message, a late call or an entry is used up.

While it is still in such a place, it is there once, and not yet in those that come after. These are
guesses: code may put it back, or send it twice.

Needed by tests/inference/derived/task_launched_once.accord.
"""

from collections.abc import Iterator

from accordant.inference.derived.analysis import Candidate, Flow, Kind, Place, Supply
from accordant.inference.language import Links
from accordant.model.formulas.pending import Pattern, Query
from accordant.model.term import (
    BOOL,
    Apply,
    Term,
    Var,
    conjunction,
    exists,
    forall,
    free_variables,
    implication,
    negation,
)


def lemmas(flow: Flow, supply: Supply) -> Iterator[Candidate]:
    """Yield what follows for each place from which a step removes the value that it passes on."""
    links = Links(flow.model)
    of_tasks = {symbol for task in flow.tasks for symbol in task.symbols}
    places = [p for p in supply.places if p.symbol.result == BOOL and p.symbol not in of_tasks]
    for place in places:
        value = Var("value", place.symbol.arguments[place.column])
        found: list[Term] = []
        if (pattern := _pattern(supply, links, place, value)) is not None:
            found.append(negation(links.term(Query("twice", (pattern,)))))
        moves = (copy for copy in supply.copies if copy.path.losses.get(place.symbol))
        for later in supply.reached(copy.target for copy in moves if place in copy.sources):
            if later != place and later in places:
                here, there = (_holds(supply, links, one, value) for one in (place, later))
                found.append(implication(here, negation(there)))
        for body in found:  # not by `rule`: `pending` is only printed in the form that it has here
            formula = forall([value, *supply.keys], body)
            yield Candidate(Kind.CARRIED, f"once {place.symbol.declared}", formula)


def _pattern(supply: Supply, links: Links, place: Place, value: Var) -> Pattern | None:
    """Return the pending messages that have a value in a place, if that is a field of one."""
    for pending in links.relations:
        if pending.symbol == place.symbol and place.column < pending.position:
            columns, premises = supply.row_with(place, value, supply.keys, "field")
            # A pattern has a variable for the node of a single role too.
            row = tuple(
                column if isinstance(column, Var) else Var(f"field {number}", column.sort)
                for number, column in enumerate(columns[: pending.position])
            )
            free = tuple(one for one in row if one not in (value, *supply.keys))
            return Pattern(pending.history, row, free, conjunction(premises))
    return None


def _holds(supply: Supply, links: Links, place: Place, value: Var) -> Term:
    """Return that some row has a value in a place."""
    if (pattern := _pattern(supply, links, place, value)) is not None:
        return links.term(Query("some", (pattern,)))
    row, premises = supply.row_with(place, value, supply.keys, "other")
    there = conjunction((Apply(place.symbol, row), *premises))
    return exists(sorted(free_variables(there) - {value, *supply.keys}, key=repr), there)
