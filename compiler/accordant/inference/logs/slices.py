"""Sublanguages of `denial`, for the lemmas that the log templates lack, as on the election."""

from accordant.inference.denial import WHOLE, Slice, tallies
from accordant.inference.logs.histories import Histories
from accordant.inference.logs.maps import MapLog
from accordant.model.system import Model
from accordant.model.term import Symbol, symbols_of


def slices(model: Model, log: MapLog, histories: Histories) -> list[Slice]:
    """Return four languages: the election; single records; all but the log; everything."""
    own = {*log.symbols, *histories.bodies} - {histories.led}
    election, index = _election(model, log, histories), log.end.result
    others = {symbol for symbol in model.symbols if symbol.mutable and symbol not in election}
    return [Slice({*own, *others, index}), Slice(own, joins=False), Slice(own), WHOLE]


def _election(model: Model, log: MapLog, histories: Histories) -> set[Symbol]:
    """Return what decides that a node becomes leader, and what decides that, without indexes.

    Nearly all steps change a node's state and epoch, so only messages and tallies are followed.
    """
    found, counting = {histories.led, log.epoch, *symbols_of(log.leads)}, tallies(model)
    waiting = [histories.led]
    for symbol in waiting:
        for action in model.actions:
            for update in (update for update in action.updates if update.symbol == symbol):
                terms = action.unfolded(action.guard, update.value)
                read = {other for term in terms for other in symbols_of(term)}
                if symbol == histories.led and action.changed.isdisjoint(symbols_of(log.leads)):
                    continue
                for other in (other for other in model.symbols if other in read - found):
                    if other.kind == "sent" or log.end.result not in (
                        *other.arguments,
                        other.result,
                    ):
                        found.add(other)
                        waiting += [other] * (other.kind == "sent" or other in counting)
    return found
