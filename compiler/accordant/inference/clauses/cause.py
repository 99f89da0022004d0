"""The cause of a counterexample to induction: the part of its state that makes the step fail.

The rest of the state is an accident of the solver, and a lemma about it does not help.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace

from accordant.finite.evaluate import environments, evaluate
from accordant.finite.structure import Row, Structure, Value
from accordant.inference.search.cti import Claim
from accordant.model.system import Assertion, Content, Update
from accordant.model.term import (
    BOOL,
    And,
    Apply,
    Implies,
    Ite,
    Join,
    Operation,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    children,
)
from accordant.verdict import Step


class Cause:
    """The cells of the state `before` a step that enable it and make it break a claim.

    `present` and `absent` are that state with other relations: these have only the rows that were
    read, and found or missed. `searched` are those in which some search for any row has failed.
    """

    def __init__(
        self, claim: Claim, before: Structure, taken: tuple[Step, Structure] | None
    ) -> None:
        self.before, self.after = before, taken and taken[1]
        self.searched: set[Symbol] = set()
        self._rows: defaultdict[Symbol | None, set[Row]] = defaultdict(set)
        self._arguments: Mapping[Var, Value] = {}
        self._updates: dict[Symbol, Update] = {}
        self._contents: dict[Var, Content] = {}
        self._depth = 0
        if taken is not None:
            action, self._arguments = taken[0].action, taken[0].arguments
            self._updates = {update.symbol: update for update in action.updates}
            self._contents = {v: content for content in action.contents for v in content.variables}
            self._read(action.enabling, before, self._arguments)
        if taken is None or isinstance(claim, Assertion):
            self._read(claim.formula, before, self._arguments)
        else:  # a copy, since the state after a step is recognised by its identity
            self._read(claim.formula, replace(taken[1]), {})
        self.present, self.absent = self._restricted(found=True), self._restricted(found=False)

    def reads(self, term: Term, values: Mapping[Var, Value]) -> bool:
        """Whether all variables and entries of maps in a term were read, or some field of them."""
        if _is_cell(term):
            row, table = self._row(term, self.before, values), _table(term)
            fields = (rows for s, rows in self._rows.items() if _variable(s) == _variable(table))
            if not any(read[: len(row)] == row for rows in fields for read in rows):
                return False
        return isinstance(term, Sum | Join) or all(self.reads(c, values) for c in children(term))

    def _restricted(self, *, found: bool) -> Structure:
        relations = dict(self.before.relations)
        for symbol, rows in self.before.relations.items():
            if symbol.kind != "less":
                read = self._rows[symbol]
                relations[symbol] = frozenset(row for row in read if (row in rows) == found)
        return Structure(self.before.carriers, relations, self.before.functions)

    def _row(self, term: Term, state: Structure, values: Mapping[Var, Value]) -> Row:
        return tuple(evaluate(argument, state, values) for argument in children(term))

    def _read(self, term: Term, state: Structure, values: Mapping[Var, Value]) -> None:
        parts = children(term)
        match term:
            case Var() if state is self.before and term in self._contents:
                self._read(self._contents.pop(term).formula, state, self._arguments)
            case And() | Or() | Implies():
                for number, part in enumerate(parts):
                    decides = isinstance(term, Or) or (isinstance(term, Implies) and number == 1)
                    if evaluate(part, state, values) == decides:
                        # In a search, the rows that were found and then ruled out count too.
                        parts = parts[: number + 1] if self._depth else (part,)
                        break
            case Ite(condition=condition, then=then, otherwise=otherwise):
                parts = (condition, then if evaluate(condition, state, values) else otherwise)
            case Quantified() | Sum() | Join():
                self._read_all(term, state, values)
                return
            case Apply(symbol=symbol) if state is not self.before and symbol in self._updates:
                update = self._updates[symbol]
                formals = zip(update.formals, self._row(term, state, values), strict=True)
                self._read(update.value, self.before, {**self._arguments, **dict(formals)})
            case _ if _is_cell(term):
                key, row = _table(term), self._row(term, state, values)
                self._rows[key].add(row)
                if key and self._depth and term.sort == BOOL and row not in state.relations[key]:
                    self.searched.add(key)
            case _:
                pass
        for part in parts:
            self._read(part, state, values)

    def _read_all(
        self, term: Quantified | Sum | Join, state: Structure, values: Mapping[Var, Value]
    ) -> None:
        every = [*environments(term, state, values)]
        decides = isinstance(term, Quantified) and term.kind == "exists"
        for one in every if isinstance(term, Quantified) else ():
            if evaluate(term.body, state, one) == decides:
                self._read(term.body, state, one)
                return
        self._depth += 1
        for one in every:
            self._read(term.body, state, one)
        self._depth -= 1


def _is_cell(term: Term) -> bool:
    if isinstance(term, Apply):
        return term.symbol.mutable or bool(term.arguments)
    return isinstance(term, Operation) and term.operator == "get"


def _variable(symbol: Symbol | None) -> object:
    return (symbol.holder, symbol.declared) if symbol and symbol.kind == "variable" else symbol


def _table(cell: Term) -> Symbol | None:
    """Return the symbol that a cell belongs to; None for an entry of a map that is a value."""
    return cell.symbol if isinstance(cell, Apply) else None
