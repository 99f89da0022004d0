"""Finds the steps in which a task takes an answer, and which no other step can notice.

Such a step reads and writes only the variables of one task. Other code at most tests that the task
does not run, in order to begin it, and the step can only enable that. So it commutes with all steps
but the faults that end its wait, and `all_runs` may take it first.
"""

from collections import Counter
from collections.abc import Collection, Iterator

from accordant.model.system import Action, Requested, Task
from accordant.model.term import Apply, Symbol, Term, subterms, symbols_of
from accordant.modelcheck.bugs.moves import Kind, Move
from accordant.modelcheck.bugs.stepper import Stepper

_FAULTS = Kind.CRASH, Kind.UNKNOWN, Kind.DELAY


def private_moves(stepper: Stepper) -> set[Move]:
    """Return them. Whether a claim reads what they change depends on the question."""
    model, moves = stepper.model, (*stepper.moves, *stepper.deliveries)
    requests = Counter(_request(move) for move in moves)
    answers = {site.answered for site in model.calls if requests[site.answered] == 1}
    rivals = (rival for move in moves for rival in stepper.rivals(move))
    contested = {symbol for rival in rivals for symbol in symbols_of(rival.guard)}
    used = {move: frozenset(_symbols(move.action)) for move in moves if move.kind not in _FAULTS}
    found = set[Move]()
    for task in model.tasks:
        names = {(task.role, name) for name in task.variables} | {("", n) for n in task.mailbox}
        own = {symbol for symbol in model.symbols if (symbol.holder, symbol.declared) in names}
        if contested.isdisjoint(own) and all(
            _has_one_key(move.action, task, own) and (move.task is task or _only_begins(move, own))
            for move, symbols in used.items()
            if not own.isdisjoint(symbols)
        ):
            found.update(
                move
                for move, symbols in used.items()
                if move.task is task and _request(move) in answers
                if own >= symbols and not move.action.assertions
            )
    return found


def _request(move: Move) -> str | None:
    return move.action.trigger.request if isinstance(move.action.trigger, Requested) else None


def _terms(action: Action) -> Iterator[Term]:
    yield from (action.guard, *action.definitions.values())
    yield from (content.formula for content in action.contents)
    yield from (assertion.formula for assertion in action.assertions)
    yield from (update.value for update in action.updates)


def _symbols(action: Action) -> Iterator[Symbol]:
    yield from action.changed
    yield from (symbol for term in _terms(action) for symbol in symbols_of(term) if symbol.mutable)


def _only_begins(move: Move, own: Collection[Symbol]) -> bool:
    """Whether a move needs a task that does not run.

    One that ignores an event because the task runs does not: it uses up a message or a timer.
    """
    return move.label is not None and move.label[0] in own and move.label[1] == "none"


def _has_one_key(action: Action, task: Task, own: Collection[Symbol]) -> bool:
    """Whether an action reads the variables of one task only. A ghost can read those of others."""
    kept = {formal for one in action.updates if one.symbol in own for formal in one.formals}
    keys = {
        (place, key)
        for term in _terms(action)
        for part in subterms(term)
        if isinstance(part, Apply) and part.symbol in own
        for place, key in enumerate(part.arguments[: 1 + task.keys])
        if key not in kept
    }
    return len(keys) == len(dict(keys)) and all(key in action.parameters for _, key in keys)
