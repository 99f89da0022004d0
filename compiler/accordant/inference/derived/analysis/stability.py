"""Which steps can make a fact false: how each path moves each variable.

A relation rises when it gains a row, and a list when it is appended to. A value of any other type
without an order both rises and falls when it is written.
"""

from collections.abc import Callable, Iterator, Sequence
from enum import Flag, auto
from functools import lru_cache

from accordant.inference.derived.analysis.bounds import Orders, between, closed
from accordant.inference.derived.analysis.holders import Holder
from accordant.inference.derived.analysis.literals import is_set, simplified, substituted
from accordant.inference.derived.analysis.paths import Path, Write
from accordant.inference.derived.analysis.stages import Stages
from accordant.model.system import Crashed
from accordant.model.term import (
    BOOL,
    FALSE,
    ONE,
    TRUE,
    ZERO,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Implies,
    Ite,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    children,
)


class Move(Flag):
    """The directions in which a value may change."""

    RISE = auto()
    FALL = auto()


_STILL, _EITHER = Move(0), Move.RISE | Move.FALL
_OPPOSITE = {Move.RISE: Move.FALL, Move.FALL: Move.RISE, _EITHER: _EITHER}


@lru_cache(50_000)
def threats(term: Term, move: Move = Move.FALL) -> tuple[tuple[Apply, Move], ...]:
    """Return the changes of the state that can move a term; a formula falls by becoming false."""
    return tuple(_threats(term, move))


def _threats(term: Term, move: Move) -> Iterator[tuple[Apply, Move]]:
    parts = [(child, _EITHER) for child in children(term)]
    match term:
        case Apply(symbol=symbol, arguments=(low, high)) if symbol.kind == "less":
            parts = [(low, _OPPOSITE[move]), (high, move)]
        case Apply(symbol=symbol) if symbol.mutable:
            yield term, move
        case And() | Or() | Quantified() | Sum() | Arithmetic(operator="+"):
            parts = [(child, move) for child in children(term)]
        case Not(operand=operand):
            parts = [(operand, _OPPOSITE[move])]
        case Implies(left=low, right=high) | AtMost(left=low, right=high):
            parts = [(low, _OPPOSITE[move]), (high, move)]
        case Arithmetic(operator="-", left=high, right=low):
            parts = [(low, _OPPOSITE[move]), (high, move)]
        case Arithmetic(operator="*" | "//", left=left, right=Number(value=factor)):
            parts = [(left, move if factor > 0 else _OPPOSITE[move])]
        case Ite(condition=test, then=then, otherwise=otherwise) if (then, otherwise) == (
            ONE,
            ZERO,
        ):
            parts = [(test, move)]
        case Operation(operator="length" | "contains", arguments=(whole, *_)):
            parts[0] = (whole, move)
        case Operation(operator="prefix", arguments=(_, whole)):
            parts[1] = (whole, move)
        case Operation(operator="at" | "slice", arguments=(whole, *_)):
            parts[0] = (whole, Move.FALL)  # if it is in range, as code has mostly checked
        case _:
            pass
    for part, own in parts:
        yield from threats(part, own)


class Stability:
    """The moves of all paths. `known` adds to some literals what is known to follow from them."""

    def __init__(
        self,
        orders: Orders,
        stages: Stages,
        paths: Sequence[Path],
        known: Callable[[Sequence[Term]], Sequence[Term]],
    ) -> None:
        self._orders, self._known = orders, known
        self.stages = stages
        self.moves: dict[Symbol, dict[Path, Move]] = {}
        for path in paths:
            for symbol in path.updates:
                self.moves.setdefault(symbol, {})[path] = self._move(path, symbol)
        self._stable: dict[tuple[Holder | None, Term], bool] = {}
        self._replaced: dict[tuple[Holder, Path, object], bool] = {}

    def _move(self, path: Path, symbol: Symbol) -> Move:
        if symbol.kind == "clock":
            return Move.RISE
        if symbol.result == BOOL:
            rises = Move.RISE if path.gains[symbol] else _STILL
            return rises | Move.FALL if path.losses[symbol] else rises
        found = _STILL
        for write in path.gains[symbol]:
            found |= self._direction(path, Apply(symbol, write.row[:-1]), write)
        return found

    def _direction(self, path: Path, old: Term, write: Write) -> Move:
        new = write.row[-1]
        if not self._orders.has(new.sort):
            while isinstance(new, Operation) and new.operator == "+":
                new = new.arguments[0]
            return Move.RISE if new == old else _EITHER
        known = self._known([*path.literals, *write.literals, old, new])
        gaps = closed(bound for literal in known for bound in self._orders.bounds(literal))
        for move, (low, high, gap) in (
            (Move.RISE, between(old, new, 0)),
            (Move.FALL, between(new, old, 0)),
        ):
            if gaps.get((low, high), 0 if low == high else gap - 1) >= gap:
                return move
        return _EITHER

    def can_move(self, path: Path, symbol: Symbol, move: Move) -> bool:
        """Whether a path can move a symbol in one of some directions."""
        return bool(self.moves.get(symbol, {}).get(path, _STILL) & move)

    def can_falsify(self, path: Path, fact: Term, applied: Apply, move: Move) -> bool:
        """Whether a path can carry out one of the `threats` to a fact.

        A key stays in its table if the path only replaces its row.
        """
        symbol = applied.symbol
        if not self.can_move(path, symbol, move):
            return False
        if not (symbol.unique and symbol.holder) or fact != is_set(applied):
            return True
        gained = {write.row[: -symbol.unique] for write in path.gains[symbol]}
        return any(write.row[: -symbol.unique] not in gained for write in path.losses[symbol])

    def is_stable(self, fact: Term, holder: Holder | None = None) -> bool:
        """Whether a fact stays true for as long as its holder lasts; without one, for ever."""
        if (holder, fact) not in self._stable:
            self._stable[holder, fact] = next(self._exposed_values(fact, holder), None) is None
        return self._stable[holder, fact]

    def _exposed_values(self, fact: Term, holder: Holder | None) -> Iterator[Apply]:
        """Yield the values by whose change some path can make a fact false."""
        if self.stages.is_passed(fact):
            return
        for applied, move in threats(fact):
            moving = self.moves.get(applied.symbol, ())
            paths = (path for path in moving if self.can_falsify(path, fact, applied, move))
            if holder is not None and holder.owns(applied):
                continue
            if not all(holder and self._spares(path, holder, fact, applied) for path in paths):
                yield applied

    def _spares(self, path: Path, holder: Holder, fact: Term, applied: Apply) -> bool:
        """Whether a path that changes a value either keeps a fact about it or ends its holder."""
        if holder.task is not None and applied.symbol in holder.task.symbols:
            return False
        if not applied.symbol.holder or applied.arguments[0] != holder.node:
            return False
        return all(self._keeps(path, holder, fact, own) for own in _entries(path, holder, applied))

    def _keeps(self, path: Path, holder: Holder, fact: Term, own: dict[Var, Term]) -> bool:
        """The same for the holder that has some values for its variables."""
        key = holder, path, (*own.items(),)
        if key not in self._replaced:
            self._replaced[key] = _replaces(path, holder, own)
        if self._replaced[key]:
            return True
        fact = substituted(fact, own)
        return simplified(fact, path.table) == FALSE or path.after(fact) == TRUE


def _entries(path: Path, holder: Holder, applied: Apply) -> Iterator[dict[Var, Term]]:
    """Yield the values of a holder's variables for which a path writes an entry that it reads."""
    own = {holder.node: path.node} if isinstance(holder.node, Var) else {}
    if holder.task is not None:
        yield own
        return
    keys = applied.arguments[: len(applied.arguments) - applied.symbol.unique]
    for write in (*path.gains[applied.symbol], *path.losses.get(applied.symbol, ())):
        yield own | {
            key: value
            for key, value in zip(keys[1:], write.row[1:], strict=False)
            if isinstance(key, Var) and key in holder.variables and value not in write.open
        }


def _replaces(path: Path, holder: Holder, own: dict[Var, Term]) -> bool:
    """Whether all of a holder that a path's node has afterwards is new."""
    if (task := holder.task) is not None:
        is_crash = isinstance(path.action.trigger, Crashed)
        return is_crash or (len(task.who) == 1 and task.is_continued_by(path))
    premise = [substituted(literal, own) for literal in holder.premise]
    every = path.making(holder.variables, premise, kept=True)
    return [*every] == [*path.making(holder.variables, premise)]
