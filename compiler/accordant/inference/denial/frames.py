"""Frames: the quantifier prefix of a lemma (one or two records), and the literals over its columns.

A binding of a frame in a state is reduced to a *mask*, the set of its true literals. A lemma of the
frame is a small set of literals that no mask of a reachable state includes; hitting.c finds it.
This is the discovery of denial constraints from evidence sets. The frames are not those of IC3.
"""

from array import array
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, combinations, islice, product
from math import prod

from accordant.inference.denial.acknowledgements import terms_of
from accordant.inference.denial.clauses import denial
from accordant.inference.denial.flow import Column
from accordant.inference.denial.records import ABSENT, Record, Records
from accordant.inference.denial.states import Row, State
from accordant.inference.language import Lemma, canonicalize, constants, occurrences, positive
from accordant.inference.sampling import library
from accordant.model.formulas.forms import instantiate
from accordant.model.sorts import OrderedSort, RoleSort, SetSort
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Element,
    Equal,
    Not,
    Quantified,
    Symbol,
    Term,
    Var,
    exists,
    free_variables,
    subterms,
    symbols_of,
)

_LITERALS = 64 * 32
"""The most literals of a frame; as in hitting.c."""

_CONTENT = 8
"""The extra cost of concluding that an option is not none. A direct origin saves the prover a
witness."""

_STORED = 5
"""The extra cost of relating a quorum to a stored entry, or only to its epoch."""

_WAYS = 16
"""The most applications of one symbol to the terms of a frame."""

LIGHT, PLAIN, ODD, FAR = 1, 2, 3, 4
"""A literal's weight towards a lemma's length: a state or an equation of nodes; a comparison; a
rarely useful comparison; a comparison of unrelated variables of a node."""

SAME_NODE, SAME_VALUE, QUORUM = 5, 6, 7
"""How a literal may join two records, as the weight that the lemma's other literals may have."""


@dataclass(frozen=True, slots=True)
class Literal:
    """A `formula` over the columns of a frame. `guard`: it may say when a record has an origin."""

    formula: Term
    price: int
    weight: int = PLAIN
    guard: bool = False
    joins: int = 0


class Frame:
    """The `terms` and `literals` of some records, and the `masks` that are known to occur."""

    def __init__(self, records: Records, subjects: Sequence[Record]) -> None:
        self._records, self._model, self.subjects = records, records.model, tuple(subjects)
        self._parts = [subject.renamed(name) for subject, name in zip(subjects, "ab", strict=False)]
        self.columns = [variable for part in self._parts for variable in part.columns]
        self._single = len(subjects) == 1
        self._roles = {declaration.sort for declaration in self._model.sorts_of(RoleSort)}
        self._own = [[*part.columns, *self._reads(part, part.columns)] for part in self._parts]
        crossing = (term for part in self._parts for term in self._reads(part, self.columns))
        terms = dict.fromkeys(chain(*self._own, crossing))
        self.terms: list[Term] = [term for term in terms if term.sort not in records.hidden]
        self.literals: list[Literal] = []
        self._names = {term: f"t{number}" for number, term in enumerate(terms)}
        self._run = records.compiler.function(
            [self._names[variable] for variable in self.columns], [*self._code()]
        )
        self.guards = sum(literal.guard << i for i, literal in enumerate(self.literals))
        self._joins = [(i, one.joins) for i, one in enumerate(self.literals) if one.joins]
        if self._single or not any(subject.held for subject in subjects):
            self._joins.append((-1, 2 * PLAIN + self._single))
        elif any(part.variables[0].sort in self._model.singles for part in self._parts):
            self._joins.append((-1, SAME_NODE))
        # Beside a quorum, one record's key in another makes lemmas with long proofs.
        foreign = {term for term in self.terms if all(term not in own for own in self._own)}
        self._lookups = sum(
            (not foreign.isdisjoint(subterms(literal.formula))) << number
            for number, literal in enumerate(self.literals)
        )
        self.masks: set[int] = set()
        self._packed, self._words = array("Q"), len(self.literals) // 64 + 1
        self._weights = array("i", (literal.weight for literal in self.literals))
        self._prices = array("i", (literal.price for literal in self.literals))
        self._mentions: dict[Symbol, list[int]] = {}
        for number, literal in enumerate(self.literals):
            for symbol in symbols_of(literal.formula):
                if symbol.mutable and not isinstance(positive(literal.formula), Quantified):
                    self._mentions.setdefault(symbol, []).append(number)

    # --- terms and literals -------------------------------------------------------------------

    def _applied(self, part: Record, symbol: Symbol, pool: Sequence[Term]) -> Iterator[Apply]:
        """Yield a symbol at the node of a record, if it is a node's, and at terms of the pool."""
        choices = [[term for term in pool if term.sort == sort] for sort in symbol.arguments]
        if symbol.holder:  # a sender's constants are what they were when it sent a message
            nodes = part.variables[: part.held or not symbol.mutable]
            choices[0] = [v for v in nodes if v.sort == symbol.arguments[0]]
        if symbol.holder:  # a node's entry for another: one who has written to it, or any
            senders = [
                p.variables[0] for p in self._parts if p.atom and p.atom.symbol.kind == "sent"
            ]
            senders += part.variables[1:] if self._single else ()
            for place in range(1, len(symbol.arguments) - symbol.unique):
                if symbol.arguments[place] in self._roles:
                    choices[place] = [term for term in choices[place] if term in senders]
        if prod(map(len, choices)) > _WAYS:
            choices = [[term for term in some if isinstance(term, Var)] for some in choices]
        if prod(map(len, choices)) <= _WAYS:
            yield from (Apply(symbol, row) for row in product(*choices))

    def _reads(self, part: Record, keys: Sequence[Var]) -> Iterator[Term]:
        """Yield the variables of a record's node, at some keys and where the spec reads them."""
        functions = [symbol for symbol in self._records.symbols if symbol.result != BOOL]
        found = [term for symbol in functions for term in self._applied(part, symbol, keys)]
        for action in self._model.actions:
            if part.held and action.node.sort == part.variables[0].sort:
                for term in (term for whole in terms_of(action) for term in subterms(whole)):
                    if isinstance(term, Apply) and term.symbol in functions:
                        flat = all(isinstance(x, Var | Apply) for x in subterms(term))
                        if flat and free_variables(term) == {action.node}:
                            read = instantiate(term, {action.node: part.variables[0]})
                            found += [read] if isinstance(read, Apply) else []
        yield from dict.fromkeys(found)
        owners = self._model.owners
        values: list[Term] = [*part.columns, *found]
        for term in dict.fromkeys(values):
            owner = owners.get(term.sort)
            places = product([(owner, 0)], self._records.state_columns(part, term))
            if owner is not None and not self._records.related.isdisjoint(places):
                yield Apply(owner, (term,))

    def _extra(self, *terms: Term) -> int:
        """Return the extra cost of using an extension, or one record's key in another."""
        bases = {variable for part in self._parts for variable in part.variables}
        return sum(
            (not free_variables(term) <= bases) + 3 * all(term not in own for own in self._own)
            for term in terms
        )

    def _code(self) -> Iterator[str]:
        """Make the literals, and yield the lines of a function that returns mask and terms."""
        compiler, names = self._records.compiler, self._names
        optional = [v for part in self._parts for v in part.columns[len(part.variables) :]]
        yield "m = 0"
        for variable in optional:
            name = names[variable]
            yield f"has_{name} = {name} != {ABSENT}; {name} *= has_{name}"
        known: dict[Term, str] = {variable: names[variable] for variable in self.columns}
        for term in self.terms:
            if term not in known:
                yield f"{names[term]} = {compiler.text(term, known)}"
                known[term] = names[term]
        for left, right, below, same, above in self._comparisons():
            a, b = names[left], names[right]
            yield f"m |= {below} if {a} < {b} else {same} if {a} == {b} else {above}"
        for formula, true, false in self._tests():
            text = compiler.text(formula, names)
            if isinstance(formula, Quantified):
                key = "".join(f"{name}," for name in self._named_in(formula))
                yield f"k = {hash(self._shape(formula))}, {key}"
                yield f"if k not in Q: Q[k] = {text}"
                text = "Q[k]"
            yield f"m |= {true} if {text} else {false}"
        for variable in optional:
            kept = (variable not in free_variables(one.formula) for one in self.literals)
            lost = (names[term] for term in self.terms if variable in free_variables(term))
            yield f"if not has_{names[variable]}:"
            yield f" m &= {sum(keep << i for i, keep in enumerate(kept))}"
            yield f" {' = '.join(lost) or '_'} = {ABSENT - 1}"
        yield f"return m, ({''.join(f'{names[term]},' for term in self.terms if self._single)})"

    def _named_in(self, formula: Term) -> list[str]:
        return [self._names[v] for v in dict.fromkeys(occurrences(formula)) if v in self._names]

    def _shape(self, formula: Term) -> Term:
        return canonicalize(self.columns, formula)[1]

    def _add(
        self, formula: Term, price: int, weight: int = PLAIN, guard: bool = False, joins: int = 0
    ) -> int:
        """Add a literal and return its bit; 0 if there are too many."""
        if len(self.literals) + 1 >= _LITERALS:
            return 0
        price += max(0, weight - PLAIN)
        single = self._single
        self.literals.append(
            Literal(formula, price, weight, guard and single, joins * (not single))
        )
        return 1 << len(self.literals) - 1

    def state_columns(self, term: Term) -> set[Column]:
        """Return the columns of the state that hold the value of a term."""
        part = next((part for part in self._parts if term in part.columns), self._parts[0])
        return self._records.state_columns(part, term)

    def _comparisons(self) -> Iterator[tuple[Term, Term, int, int, int]]:
        """Yield two terms, and the masks for the first being less, equal and greater."""
        model = self._model
        skipped = {BOOL, *model.singles, *(one.sort for one in model.sorts_of(SetSort))}
        places = {term: self.state_columns(term) for term in self.terms}
        fields = {v for part in self._parts if not part.held for v in part.columns}
        for left, right in combinations(self.terms, 2):
            sort = left.sort
            inner = any(left in own and right in own for own in self._own)
            if sort != right.sort or sort in skipped:
                continue
            if sort in model.enums and (inner or self._is_scalar(left)):
                continue
            more = self._extra(left, right) + (inner and not self._single)
            equal, less = Equal(left, right), model.orders.get(sort)
            if sort in self._roles:
                same = self._add(equal, more + 1, LIGHT, True, SAME_NODE * (not inner))
                other = self._add(Not(equal), more + 4, PLAIN, True)
                yield left, right, other, same, other
                continue
            near = not self._records.related.isdisjoint(product(places[left], places[right]))
            weight = PLAIN if near or {left, right} <= fields else FAR if inner else ODD
            guard = near and less is not None and self._is_bound(left, right)
            joins = SAME_VALUE * (weight == PLAIN and not inner)
            same = self._add(equal, more + 4 + (less is not None), weight, guard, joins)
            other = self._add(Not(equal), more + 3, max(weight, ODD) if less else weight, guard)
            if less is None:
                yield left, right, other, same, other
                continue
            below, above = Apply(less, (left, right)), Apply(less, (right, left))
            most, least = (self._add(Not(one), more + 4, weight, guard) for one in (above, below))
            lower, higher = (self._add(one, more + 5, weight, guard) for one in (below, above))
            yield left, right, lower | most | other, same | most | least, higher | least | other

    def _is_scalar(self, term: Term) -> bool:
        return isinstance(term, Apply) and len(term.arguments) == 1

    def _is_bound(self, key: Term, other: Term) -> bool:
        """Whether a key is compared with a variable of the node, or two fields with each other."""
        part = self._parts[0]
        if not part.held:
            return key in part.variables and other in part.variables
        return key in part.variables and self._is_scalar(other)

    def _tests(self) -> Iterator[tuple[Term, int, int]]:
        """Yield the other formulas, with the masks for being true and being false."""
        model = self._model
        for term in self.terms:
            extra = self._extra(term)
            if term.sort == BOOL:
                yield self._both(term, 3 + extra, LIGHT)
            for name in model.enums.get(term.sort, ()):
                yield self._both(Equal(term, Element(name, term.sort)), 3 + extra, LIGHT, other=-1)
            for order in (d for d in model.sorts_of(OrderedSort) if d.sort == term.sort):
                zero = Equal(term, Apply(order.zero, ()))
                false = self._add(Not(zero), 4 + extra, PLAIN if self._single else ODD, True)
                yield zero, self._add(zero, 5 + extra, ODD) if self._single else 0, false
        for atom in dict.fromkeys(self._atoms()):
            if isinstance(atom, Apply) and len(atom.arguments) < 2:
                yield self._both(atom, 3, LIGHT)
            else:
                price = 5 + self._extra(*free_variables(atom))
                hides = isinstance(atom, Quantified)
                yield self._both(atom, price, PLAIN, _CONTENT * hides, guard=hides)
        for atom in self._own_messages():
            yield atom, self._add(atom, 5, ODD, True), 0
        for formula in dict.fromkeys(self._quorums()):
            price = 4 + _STORED * any(s.held and len(s.variables) > 1 for s in self.subjects)
            price += _STORED * (len(free_variables(formula)) == 1)
            yield formula, self._add(formula, price, joins=QUORUM), 0

    def _both(
        self, formula: Term, price: int, weight: int, other: int = 0, guard: bool = True
    ) -> tuple[Term, int, int]:
        true = self._add(formula, price, weight, guard)
        return formula, true, self._add(Not(formula), price + other, weight, guard)

    def _atoms(self) -> Iterator[Term]:
        """Yield the rows of stored relations at the frame's terms, and that options are some."""
        symbols = [s for s in self._records.symbols if s.result == BOOL and not s.is_history]
        symbols += [declaration.member for declaration in self._model.sorts_of(SetSort)]
        for part, symbol in product(self._parts, symbols):
            keys = len(symbol.arguments) - symbol.unique
            content = [Var(f"content{i}", sort) for i, sort in enumerate(symbol.arguments[keys:])]
            pool = self.terms if symbol.unique or len(symbol.arguments) > 2 else self.columns
            yield from (a for a in self._applied(part, symbol, pool) if a != part.atom)
            short = Symbol("", symbol.arguments[:keys], BOOL, True, holder=symbol.holder)
            for key in self._applied(part, short, self.terms) if content else ():
                yield exists(content, Apply(symbol, (*key.arguments, *content)))
                for place, variable in enumerate(content) if len(content) > 1 else ():
                    for term in (term for term in self.terms if term.sort == variable.sort):
                        row = (*key.arguments, *content[:place], term, *content[place + 1 :])
                        yield exists(content, Apply(symbol, row))

    def _own_messages(self) -> Iterator[Term]:
        """Yield that a node has sent a message with the values that it has now."""
        part = self._parts[0]
        for symbol in self._records.symbols if self._single and part.held else ():
            if symbol.kind == "sent" and symbol.arguments[0] == part.variables[0].sort:
                scalars = [term for term in self.terms if self._is_scalar(term)]
                choices = [[t for t in scalars if t.sort == s] for s in symbol.arguments[1:]]
                if 0 < prod(map(len, choices)) <= _WAYS // 4:
                    yield from (
                        Apply(symbol, (part.variables[0], *row)) for row in product(*choices)
                    )

    def _quorums(self) -> Iterator[Term]:
        """Yield that a request can still be certified, and that an epoch is still current."""
        for subject, part in zip(self.subjects, self._parts, strict=True):
            for one in self._records.acknowledgements:
                for fields in self._records.asks(subject, one):
                    given: dict[Var, Term] = {v: part.columns[i] for v, i in fields.items()}
                    rest = [v for v in one.columns.values() if v not in given]
                    own = [*part.columns]
                    choices = [
                        constants(self._model, v.sort) or [x for x in own if x.sort == v.sort]
                        for v in rest
                    ]
                    for row in islice(product(*choices), _WAYS):
                        if one.possible is not None:
                            more = dict(zip(rest, row, strict=True))
                            yield instantiate(one.possible, given | more)
                two_nodes = not self._single and all(other.held for other in self.subjects)
                if one.epoch is not None and one.current is not None and not two_nodes:
                    value = next(iter(free_variables(one.current)))
                    for term in self._applied(part, one.epoch, ()):
                        yield instantiate(one.current, {value: term})

    # --- masks --------------------------------------------------------------------------------

    def bindings(self, state: State) -> Iterator[tuple[tuple[Row, ...], int, Row]]:
        """Yield the rows of each binding, its mask, and for one record the values of the terms."""
        run = self._run
        if self._single:
            for row in self.subjects[0].rows(state):
                mask, terms = run(state, *row)
                yield (row,), mask, terms
        else:
            for pair in product(*(subject.rows(state) for subject in self.subjects)):
                yield pair, run(state, *pair[0], *pair[1])[0], ()

    def learn(self, masks: Iterable[int]) -> None:
        """Record some masks as reachable."""
        for mask in masks:
            if mask not in self.masks:
                self.masks.add(mask)
                self._packed.frombytes(mask.to_bytes(8 * self._words, "little"))

    def prices(self, relevant: Collection[Symbol], more: int) -> array[int]:
        """Return the price of each literal: `more` for each symbol that is not `relevant`."""
        prices = self._prices[:]
        for symbol, numbers in self._mentions.items():
            for number in () if symbol in relevant else numbers:
                prices[number] += more
        return prices

    def cheapest(self, mask: int, prices: array[int], below: int, level: int) -> list[int] | None:
        """Return the cheapest subset of a mask that no known mask includes: a hitting set.

        Its price is less than `below`. Each `level` allows one more literal. None if there is none.
        """
        compiled, out, best = library(), array("i", bytes(64)), None
        assert compiled is not None
        for join, weight in self._joins:
            if join < 0 or mask >> join & 1:
                given = [join] * (join >= 0)
                usable = mask & ~self._lookups if weight == QUORUM else mask
                truth = usable.to_bytes(8 * self._words, "little")
                count = compiled.cheapest(
                    self._packed.buffer_info()[0],
                    len(self.masks),
                    self._words,
                    truth,
                    join,
                    prices.buffer_info()[0],
                    self._weights.buffer_info()[0],
                    below - sum(prices[i] for i in given),
                    weight + PLAIN * level,
                    out.buffer_info()[0],
                )
                if count >= 0 and (price := sum(prices[i] for i in (*given, *out[:count]))) < below:
                    best, below = sorted((*given, *out[:count])), price
        return best

    # --- lemmas -------------------------------------------------------------------------------

    def lemma(self, numbers: Iterable[int], conclusion: Term | None = None) -> Lemma:
        """Return that no binding has all of some literals, unless a `conclusion` holds."""
        formulas = [self.literals[number].formula for number in numbers]
        used = set[Var]().union(*map(free_variables, (*formulas, conclusion or TRUE)))
        return denial(
            [term for part in self._parts for term in part.parts(used)], formulas, conclusion
        )
