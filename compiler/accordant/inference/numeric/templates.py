"""The terms that numeric lemmas are made of: integer quantities, and conditions to guard them.

They come from the model's symbols and from the spec's own expressions. Sums that the spec does not
mention are added: of each integer variable over its keys, and the size of each set.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations, permutations, product
from typing import Literal

from msgspec import Struct

from accordant.finite.domains import collection_sorts, computed_sorts
from accordant.inference.language import Lemma, Links, byzantine_nodes, canonicalize, tag_sorts
from accordant.inference.numeric.linear import coefficients, difference
from accordant.inference.numeric.support import (
    default_members,
    enumerable,
    finitely_supported,
    is_guarded,
)
from accordant.inference.printing import (
    FormulaPrinter,
    as_implication,
    summed,
)
from accordant.model.formulas.forms import instantiate, rebuild
from accordant.model.formulas.operations import get, length
from accordant.model.formulas.pending import POSITIONS
from accordant.model.layout import leaves
from accordant.model.sorts import MapSort
from accordant.model.system import Action, Model, Ticked
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Ite,
    Not,
    Number,
    Operation,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    is_larger,
    ite,
    negation,
    subterms,
    summation,
    symbols_of,
)

type Origin = Literal["stored", "written", "added", "conditional"]
"""A symbol's value, an expression of the spec, or a sum that is added, perhaps with a condition."""

_FORMALS = 4
"""The most free variables of a template."""

_SIZE, _DEPTH = 40, 12
"""The largest expression of the spec that becomes a template."""


class Template(Struct, frozen=True, cache_hash=True):
    """A term over `formals`, which are numbered in the order of their first occurrences."""

    formals: tuple[Var, ...]
    term: Term
    origin: Origin

    def at(self, row: Sequence[Term]) -> Term:
        """Return the term for some arguments."""
        return instantiate(self.term, dict(zip(self.formals, row, strict=True)))


class Templates:
    """The `quantities` and `conditions` of a model, simplest first, and the `literals` in it.

    `containers` are its lists and maps, and `values` what else is stored or is in a map.
    """

    def __init__(self, model: Model) -> None:
        self.model = model
        self.supported = finitely_supported(model)
        self._defaults = default_members(model)
        self.collections = collection_sorts(model)
        self.computed = computed_sorts(model)
        self.are_flat = not (self.collections or tag_sorts(model))
        """Whether the model has no lists, unions, or maps as values."""
        self._printer, self._few = FormulaPrinter(model), enumerable(model)
        self._singles = {sort: Apply(the, ()) for sort, the in model.singles.items()}
        self._faulty = {byzantine.role: byzantine.faulty for byzantine in model.byzantine}
        self._known: set[Term] = set()
        written = [*dict.fromkeys(part for term in _expressions(model) for part in subterms(term))]
        self.literals = sorted({abs(t.value) for t in written if isinstance(t, Number)} | {0, 1})
        if model.clocks is not None:
            self.literals = [n for n in self.literals if n == 0 or n % model.clocks.units]
        stored = [s for s in model.symbols if s.holder or s.kind in ("variable", "parameter")]
        entries = [*self._entries()]
        held = [*map(self.atom, stored), *(Var("x", sort) for sort in self.collections), *entries]
        containers = [term for term in held if term.sort in self.collections]
        self.containers = self._made(containers, "stored")
        self.values = self._made(
            (t for t in held if t.sort not in (BOOL, *self.computed)), "stored"
        )
        clocks = model.clocks
        readings = (
            [clocks.reading(*self.atom(c).arguments) for c in clocks.clocks] if clocks else []
        )
        self.quantities = [
            *self._made(readings, "stored"),
            *self._made((term for term in held if term.sort == INT), "stored"),
            *self._made(map(length, containers), "stored"),
            *self._made(filter(_is_quantity, written), "written"),
        ]
        stepped = {
            term.left.symbol
            for term in written
            if isinstance(term, Arithmetic) and term.right == ONE and isinstance(term.left, Apply)
        }
        self.counters = [
            t for t in self.quantities if isinstance(t.term, Apply) and t.term.symbol in stepped
        ]
        """The stored integers to which the spec adds 1."""
        self.conditions = [
            *self._made((c for symbol in stored for c in self._conditions(symbol)), "stored"),
            *self._made(self._entry_conditions(entries, stored), "stored"),
            *self._made(Links(model).conditions(), "written"),
            *self._made(self._comparisons(), "written"),
            *self._made(_written_conditions(written), "written"),
            *self._made(map(_precondition, model.actions), "written"),
        ]
        if self.collections:
            self.conditions += self._made(filter(_relates, written), "written")
        self.quantities += self._made(self._sums(stored), "added")
        self.quantities += self._made(Links(model).totals(), "added")
        self.quantities += self._made(self._conditional_sums(stored), "conditional")

    def atom(self, symbol: Symbol) -> Apply:
        """Return a symbol applied to variables, and to the node of a single role."""
        row = (self._singles.get(s, Var(f"y{i}", s)) for i, s in enumerate(symbol.arguments))
        return Apply(symbol, tuple(row))

    def correct(self, nodes: Iterable[Term]) -> tuple[Term, ...]:
        """Return that those of some nodes that could be faulty are not."""
        suspects = (node for node in nodes if node.sort in self._faulty)
        return tuple(negation(Apply(self._faulty[node.sort], (node,))) for node in suspects)

    def is_expressible(self, term: Term) -> bool:
        """Whether the language can state a formula or a value."""
        return self._printer.can_express(term if term.sort == BOOL else Equal(term, term))

    def can_state(self, lemma: Lemma) -> bool:
        """Whether a lemma can be printed as an invariant that the checker accepts."""
        plain = as_implication(lemma)
        guarded = is_guarded(plain.formula, self.supported, self._defaults, self.computed)
        return guarded and all(map(self.is_expressible, (*plain.given, *plain.then)))

    def can_use(self, term: Term) -> bool:
        """Whether a lemma can contain a formula or a value."""
        guarded = is_guarded(term, self.supported, self._defaults, self.computed)
        return guarded and self._reads_correct_nodes(term) and self.is_expressible(term)

    def _made(self, terms: Iterable[Term], origin: Origin) -> list[Template]:
        found = []
        for original in terms:
            if is_larger(original, _SIZE, _DEPTH) or any(map(_is_positional, subterms(original))):
                continue
            term = self._at_singles(original.operand if isinstance(original, Not) else original)
            row, term = canonicalize(free_variables(term), term)
            trivial = term in self._known or not (row or symbols_of(term))
            if trivial or len(row) > _FORMALS or not self.is_expressible(term):
                continue
            self._known.add(term)
            if is_guarded(
                term, self.supported, self._defaults, self.computed
            ) and self._reads_correct_nodes(term):
                formals = tuple(Var(f"x{i}", v.sort) for i, v in enumerate(row))
                found.append(Template(formals, term, origin))
        return found

    def _reads_correct_nodes(self, term: Term) -> bool:
        """Whether a lemma can say of each node whose state a term reads that it is correct."""
        stated, free = {*subterms(term)}, free_variables(term)
        others = (node for node in byzantine_nodes(self.model, term) if node not in free)
        return stated.issuperset(self.correct(others))

    def _at_singles(self, term: Term) -> Term:
        if isinstance(term, Var):
            return self._singles.get(term.sort, term)
        if isinstance(term, Sum):
            variables = [v for v in term.variables if v.sort not in self._singles]
            return summation(variables, self._at_singles(term.body))
        return rebuild(term, self._at_singles)

    def _conditions(self, symbol: Symbol) -> Iterator[Term]:
        atom = self.atom(symbol)
        if symbol.result == BOOL:
            yield atom
            content = _variables(atom.arguments[len(atom.arguments) - symbol.unique :])
            yield exists(content, atom)
        elif symbol.result in self.model.enums:
            yield from (Equal(atom, Element(m, atom.sort)) for m in self.model.enums[atom.sort])
        elif symbol.result not in self.computed:
            value = Var("value", symbol.result)
            yield Equal(atom, value)
            if less := self.model.orders.get(symbol.result):
                yield from (Apply(less, (atom, value)), Apply(less, (value, atom)))

    def _entries(self) -> Iterator[Term]:
        """Yield each column of a map's value at a key."""
        for declaration in self.model.sorts_of(MapSort):
            key = [Var(f"key{i}", sort) for i, sort in enumerate(leaves(declaration.key))]
            for position, default in enumerate(declaration.default):
                yield get(Var("x", declaration.sort), key, position, default)

    def _entry_conditions(
        self, entries: Iterable[Term], stored: Sequence[Symbol]
    ) -> Iterator[Term]:
        """Yield how a map's entries that are not integers compare with stored values."""
        for entry in entries:
            if entry.sort == BOOL:
                yield entry
            elif entry.sort not in self.computed:
                others: list[Term] = [self.atom(s) for s in stored if s.result == entry.sort]
                for other in [*others, Var("value", entry.sort)]:
                    yield Equal(entry, other)
                    if less := self.model.orders.get(entry.sort):
                        yield from (Apply(less, (entry, other)), Apply(less, (other, entry)))

    def _comparisons(self) -> Iterator[Term]:
        """Yield the conditions on variables alone."""
        yield Var("x", BOOL)
        for declaration in self.model.sorts:
            x, y = Var("x", declaration.sort), Var("y", declaration.sort)
            yield from (Equal(x, Element(m, x.sort)) for m in self.model.enums.get(x.sort, ()))
            if declaration.atomic and x.sort not in self._singles:
                yield Equal(x, y)
            if self.collections and x.sort in self.model.orders:
                yield Apply(self.model.orders[x.sort], (x, y))

    # --- sums ---------------------------------------------------------------------------------

    def _sums(self, stored: Sequence[Symbol]) -> Iterator[Term]:
        """Yield sums of integers, sizes of sets, and numbers of nodes in each state."""
        for symbol in (s for s in stored if s.kind not in ("clock", "deadline")):
            atom = self.atom(symbol)
            if symbol.result == INT:
                for term in (atom, *_diagonals(atom)):
                    yield from self._summed(term, term, TRUE)
            elif symbol.result == BOOL:
                integers = [v for v in atom.arguments if v.sort == INT]
                for summand in (*integers, *[ONE] * (not symbol.unique)):
                    yield from self._summed(atom, summand, atom)
                if symbol.unique:
                    present = [*self._conditions(symbol)][-1]
                    yield from self._summed(atom, ONE, present)
            elif symbol.result in self.model.enums and self._few.issuperset(symbol.arguments):
                for condition in self._conditions(symbol):
                    yield from self._summed(atom, ONE, condition)

    def _conditional_sums(self, stored: Sequence[Symbol]) -> Iterator[Term]:
        """Yield sums of an integer over the keys at which a variable has some value."""
        amounts = [self.atom(symbol) for symbol in stored if symbol.result == INT]
        for atom, symbol in product(amounts, stored):
            if symbol.result not in self._few or symbol.unique:
                continue
            own = _variables(self.atom(symbol).arguments)
            for keys in permutations(_variables(atom.arguments), len(own)) if own else ():
                if [v.sort for v in keys] == [v.sort for v in own]:
                    for condition in self._conditions(symbol):
                        at_keys = instantiate(condition, dict(zip(own, keys, strict=True)))
                        yield from self._summed(atom, atom, at_keys)

    def _summed(self, atom: Apply, summand: Term, condition: Term) -> Iterator[Term]:
        """Yield sums over all keys of an atom, over all but its node, and over its node alone."""
        free = free_variables(summand) | free_variables(condition)
        keys = [v for v in _variables(atom.arguments) if v in free]
        if atom.symbol not in self.supported:
            return
        node = keys[:1] if atom.symbol.holder and keys[:1] == [*atom.arguments[:1]] else []
        for over in (keys[len(node) :], keys, node):
            if over and not any(v.sort in self.computed for v in keys if v not in over):
                readable = self.correct(v for v in node if v in over)
                yield Sum(tuple(over), ite(conjunction((*readable, condition)), summand, ZERO))


def direction(condition: Term) -> Mapping[Term, int]:
    """Return the linear form that a comparison of integers bounds; empty for other conditions."""
    if isinstance(condition, AtMost | Equal) and condition.left.sort == INT:
        return difference(condition.left, condition.right)
    return {}


def is_count(term: Term) -> bool:
    """Whether a term is the number of values with some property."""
    return isinstance(term, Sum) and summed(term)[0] == ONE


def _variables(row: Iterable[Term]) -> list[Var]:
    return [*dict.fromkeys(term for term in row if isinstance(term, Var))]


def _diagonals(atom: Apply) -> Iterator[Apply]:
    """Yield an atom with the same variable at two places: a node's own entry of its map."""
    for first, second in combinations(_variables(atom.arguments), 2):
        if first.sort == second.sort:
            yield Apply(atom.symbol, tuple(first if x == second else x for x in atom.arguments))


def _expressions(model: Model) -> Iterator[Term]:
    yield from (property_.formula for property_ in model.properties)
    yield from (update.value for update in model.initial)
    for action in (a for a in model.actions if not isinstance(a.trigger, Ticked)):
        yield action.guard
        yield from (assertion.formula for assertion in action.assertions)
        yield from (update.value for update in action.updates)
        yield from action.definitions.values()


def _precondition(action: Action) -> Term:
    """Return what a handler's guard requires besides its message."""
    parts = conjuncts(action.enabling)
    network = (s for s in symbols_of(action.guard) if s.is_history or POSITIONS.sort in s.arguments)
    ignored = {*network, POSITIONS.zero}
    return conjunction(p for p in parts if ignored.isdisjoint(symbols_of(p)))


def _is_quantity(term: Term) -> bool:
    """Whether a term is an integer that linear arithmetic does not take apart."""
    return isinstance(term, Apply | Sum | Arithmetic | Operation) and (
        term.sort == INT and coefficients(term) == {term: 1}
    )


def _is_positional(term: Term) -> bool:
    """Whether a term means the same in a spec only if its indexes are known to be in range."""
    return isinstance(term, Operation) and term.operator in ("at", "slice")


def _relates(term: Term) -> bool:
    """Whether an atom compares two stored values, like the places of two nodes in a chain."""
    if isinstance(term, Equal) or (isinstance(term, Apply) and term.symbol.kind == "less"):
        return all(isinstance(side, Apply) and side.sort != INT for side in children(term))
    return False


def _written_conditions(written: Iterable[Term]) -> Iterator[Term]:
    """Yield the spec's comparisons of integers, and the conditions inside its sums."""
    for term in written:
        if any(map(symbols_of, direction(term))):
            yield term
        elif isinstance(term, Sum) and isinstance(term.body, Ite):
            for part in (term.body.condition, *subterms(term.body.condition)):
                if isinstance(part, Quantified) or part is term.body.condition:
                    yield part
