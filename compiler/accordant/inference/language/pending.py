"""Formulas about pending messages: building them from patterns, and recognising them again.

Positions never appear in a lemma. A pattern such as `M(x, _) from a to b` is written like a `sent`
formula, over stand-ins for the histories. `Links.term` turns it into a formula over the relations
of the model, and `Links.query` is the inverse.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import product

from msgspec.structs import replace

from accordant.inference.language.atom import witnessed
from accordant.model.formulas.forms import (
    Names,
    lift_conditionals,
    miniscope,
    negation_normal,
    numbered,
    rename,
)
from accordant.model.formulas.pending import Pattern, Query, in_flight
from accordant.model.layout import History, SignatureLayout
from accordant.model.links import Pending
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
    Ite,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    symbols_of,
)


class Links:
    """The messages that can be pending: their `signatures`, with stand-ins for the histories."""

    def __init__(self, model: Model) -> None:
        present = set(model.symbols)
        self.relations = [p for link in model.links for p in link.pending if p.symbol in present]
        self.fifo = {link.message for link in model.links if link.order == "fifo"}
        self._by_symbol = {one.symbol: one for one in self.relations}
        self._stand_ins = {one.history: _stand_in(one) for one in self.relations}
        self._histories = {stand_in: history for history, stand_in in self._stand_ins.items()}
        signatures = (replace(m, histories=(*self._addressed(m),)) for m in model.messages)
        self.signatures = [signature for signature in signatures if signature.histories]

    def _addressed(self, message: SignatureLayout) -> Iterator[History]:
        for history in message.histories:
            if (symbol := self._stand_ins.get(history.symbol)) is not None:
                yield History(symbol, history.sender, symbol.arguments[1], None, history.present)

    def patterns(self, written: Term) -> tuple[Pattern, ...]:
        """Return the patterns of a disjunction of stand-ins, each perhaps under `exists`."""
        found = []
        for free, atom in _cases(written):
            assert isinstance(atom, Apply)
            own = tuple(a for a in atom.arguments if isinstance(a, Var) and a in free)
            found.append(Pattern(self._histories[atom.symbol], atom.arguments, own, TRUE))
        return tuple(found)

    def written(self, patterns: Iterable[Pattern]) -> Term:
        """Return patterns as a formula over the stand-ins, without their conditions."""
        return disjunction(
            exists(one.free, Apply(self._stand_ins[one.history], one.row)) for one in patterns
        )

    def term(self, query: Query) -> Term:
        """Return the formula or number that answers a query."""
        return query.term(self.relations, Names(variable.name for variable in query.variables))

    def totals(self) -> Iterator[Term]:
        """Yield the number of copies of each message, and the sum of each integer field.

        Each is taken over all links, and for one sender, one receiver and one link.
        """
        for history, stand_in in self._stand_ins.items():
            row = tuple(Var(f"y{i}", sort) for i, sort in enumerate(stand_in.arguments))
            weights: list[Term] = [ONE, *(variable for variable in row if variable.sort == INT)]
            for weight, kept in product(weights, ((), row[1:2], row[:1], row[:2])):
                free = tuple(variable for variable in row if variable not in kept)
                yield self.term(Query("sum", (Pattern(history, row, free, TRUE, weight),)))

    def conditions(self) -> Iterator[Term]:
        """Yield that a message is pending on a link or at all, with or without its integers."""
        for history, stand_in in self._stand_ins.items():
            row = tuple(Var(f"y{i}", sort) for i, sort in enumerate(stand_in.arguments))
            amounts = tuple(variable for variable in row if variable.sort == INT)
            for ends, fields in product((row[:2], row[:1], row[1:2], ()), (amounts, ())):
                free = tuple(variable for variable in row if variable not in (*ends, *fields))
                yield self.term(Query("some", (Pattern(history, row, free, TRUE),)))

    def query(self, term: Term) -> Query | None:
        """Return the query that a term answers, if there is one."""
        if not self.relations or not isinstance(term, Quantified | Or | Sum | Arithmetic):
            return None
        if symbols_of(term).isdisjoint(self._by_symbol):
            return None
        guesses = self._sums(term) if term.sort == INT else self._tests(term)
        return next((one for one in guesses if _alike(self.term(one), term)), None)

    def _tests(self, term: Term) -> Iterator[Query]:
        sides: tuple[dict[Symbol, Pattern], ...] = ({}, {})
        for free, body in _cases(term):
            for side, (pending, atom) in zip(sides, self._copies(body), strict=False):
                side.setdefault(pending.history, _pattern(pending, atom, free))
        first, second = ((*side.values(),) for side in sides)
        if first and not second:
            yield Query("some", first)
        elif first:
            yield Query("twice", first)
            both = (*first, *second)
            on_one_link = len({one.row[:2] for one in both}) == 1 and not any(
                end in one.free for one in both for end in one.row[:2]
            )
            ahead = Query("ahead", first, second)
            fifo = all(one.history.declared in self.fifo for one in both)
            # The text of an open order means different formulas with and without `not`.
            if on_one_link and fifo and not ahead.is_open(self.relations):
                yield ahead

    def _sums(self, term: Term) -> Iterator[Query]:
        found: dict[Symbol, Pattern] = {}
        for part in _addends(term):
            if not (isinstance(part, Sum) and isinstance(body := part.body, Ite)):
                return
            copies = self._copies(body.condition)
            if not copies or body.otherwise != ZERO:
                return
            pending, atom = copies[0]
            there = conjuncts(in_flight(pending, atom.arguments))
            rest = conjunction(one for one in conjuncts(body.condition) if one not in there)
            plain = _pattern(pending, atom, part.variables)
            found.setdefault(
                pending.history, Pattern(plain.history, plain.row, plain.free, rest, body.then)
            )
        yield Query("sum", (*found.values(),))

    def _copies(self, formula: Term) -> list[tuple[Pending, Apply]]:
        atoms = (part for part in conjuncts(formula) if isinstance(part, Apply))
        return [(self._by_symbol[a.symbol], a) for a in atoms if a.symbol in self._by_symbol]


@lru_cache(10_000)
def scoped(term: Term) -> Term:
    """Return an equivalent formula that is cheaper to expand over whole carriers.

    A formula about two copies has variables for both rows. Here each row has a quantifier of its
    own, and only the column in which the two are compared is bound outside.
    """
    if not any(symbol.kind == "pending" for symbol in symbols_of(term)):
        return term
    cases: list[Term] = []
    for free, body in _cases(term):
        *rows, last = conjuncts(body)
        compared = negation_normal(lift_conditionals(last))
        ways = compared.operands if isinstance(compared, Or) else (compared,)
        cases += (exists(free, conjunction((way, *rows))) for way in ways)
    return miniscope(negation_normal(lift_conditionals(disjunction(cases))))


def has_position(model: Model, variables: Iterable[Var]) -> bool:
    """Whether one of some variables is a position, for which the language has no type."""
    return any(variable.sort == model.positions for variable in variables)


def _stand_in(pending: Pending) -> Symbol:
    columns, history = pending.symbol.arguments[: pending.position], pending.history
    return Symbol(f"in flight {history}", columns, BOOL, True, 0, "pending", history.declared)


def _pattern(pending: Pending, atom: Apply, bound: Sequence[Var]) -> Pattern:
    row = atom.arguments[: pending.position]
    free = dict.fromkeys(a for a in row if isinstance(a, Var) and a in bound)
    return Pattern(pending.history, row, (*free,), TRUE)


def _cases(term: Term) -> Iterator[tuple[tuple[Var, ...], Term]]:
    return map(witnessed, term.operands if isinstance(term, Or) else (term,))


def _addends(term: Term) -> list[Term]:
    if isinstance(term, Arithmetic) and term.operator == "+":
        return [*_addends(term.left), term.right]
    return [term]


def _alike(one: Term, other: Term) -> bool:
    """Whether two terms differ only in the names of bound variables."""
    return rename(one, numbered("bound "), {}) == rename(other, numbered("bound "), {})
