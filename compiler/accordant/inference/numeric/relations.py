"""Candidate lemmas about the contents of lists: prefixes, slices, elements, and their provenance.

This is dynamic invariant detection, as in Daikon: an instance of a template is a candidate if it
holds in all rows of a frame, or in all that satisfy one or two conditions. Lengths and the entries
of maps are quantities like any other (see `mining`).
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, combinations, islice, permutations, product
from typing import NamedTuple

from accordant.finite.domains import Row, Structure, Value
from accordant.inference.language import canonicalize, cases_of
from accordant.inference.numeric.candidate import GUARDED, PLAIN, Candidate
from accordant.inference.numeric.frames import Dataset, Samples
from accordant.inference.numeric.inner import element_at
from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.operations import at, contains, length, prefix, sliced
from accordant.model.formulas.tags import in_range
from accordant.model.layout import Flat, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Element,
    Equal,
    Operation,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    subterms,
    symbols_of,
)

_ROWS = 600
"""The most rows in which relations are tested under conditions."""

_OFFSETS, _ELEMENTS = 6, 8
"""The most integers of a frame that serve as offsets, and the most values of one case."""

_EVIDENCE = 6
"""A guard counts only if this many rows would violate a relation, were the two independent."""

_SINGLES, _PAIRS = 3, 2
"""The most guards of one relation with one condition, and with two."""


class _Relation(NamedTuple):
    """A formula about some `lists`. It follows from each formula of `stronger`."""

    term: Term
    lists: tuple[Term, ...]
    stronger: tuple[Term, ...] = ()
    level: int = PLAIN
    guardable: bool = True


class Relations:
    """Mines one frame. `known` has the relations that plain frames have found to hold always."""

    def __init__(self, dataset: Dataset, samples: Samples, known: set[Term]) -> None:
        self.dataset, self._samples, self._known = dataset, samples, known
        self._frame, self._declared = dataset.frame, samples.templates.collections
        self._some = dataset.rows[:: 1 + len(dataset.rows) // _ROWS]
        self._every = (1 << len(self._some)) - 1
        self._masks: dict[Term, int] = {}
        self._open: list[_Relation] = []
        self._lists = [c.term for c in dataset.containers if self._mask(_has_elements(c.term))]
        if self._frame.is_pair:
            self._lists = [term for term in self._lists if isinstance(term, Var)]
        self._roles = {sort for sort, _ in samples.templates.model.role_sorts()}
        plain = (c.term for c in dataset.quantities if c.template.origin == "stored")
        integers = [term for term in plain if not isinstance(term, Operation)]
        self._offsets = sorted(integers, key=lambda term: not isinstance(term, Var))[:_OFFSETS]
        own = (v for v in self._frame.variables if v.sort != INT and v.sort not in self._declared)
        self._values = [*own, *integers, *(column.term for column in dataset.values)]
        self._values += (column.term for column in dataset.containers)

    def plain(self) -> Iterator[Candidate]:
        """Yield the relations that hold in all rows."""
        found: dict[Term, Candidate] = {}
        for relation in self._relations():
            key = canonicalize(self._frame.variables, relation.term)[1]
            if key in self._known:
                continue
            if not self._holds(relation.term, self.dataset.rows):
                self._open += [relation] * relation.guardable
            elif self._covers(relation.term):
                if self._frame.is_plain:
                    self._known.add(key)
                reasons = tuple(found[term] for term in relation.stronger if term in found)
                found[relation.term] = Candidate(
                    self.dataset.given, relation.term, relation.level, reasons[:1]
                )
                yield found[relation.term]
        yield from self._provenance()
        yield from self._provenance_in_lists()

    def guarded(self, check: Callable[[], None]) -> Iterator[Candidate]:
        """Yield the other relations, each under the widest conditions that make it hold."""
        found: dict[tuple[Term, tuple[Term, ...]], Candidate] = {}
        for relation in self._open:
            check()
            for guard in self._guards_of(relation):
                stronger = ((term, guard) for term in relation.stronger)
                reasons = tuple(found[key] for key in stronger if key in found)[:1]
                given = (*self.dataset.given, *(part for term in guard for part in conjuncts(term)))
                found[relation.term, guard] = Candidate(given, relation.term, GUARDED, reasons)
                yield found[relation.term, guard]

    # --- relations ----------------------------------------------------------------------------

    def _relations(self) -> Iterator[_Relation]:
        """Yield the relations among a frame's lists and values, each after the stronger ones."""
        inner = self._frame.inner
        of_element = inner is not None and inner.guard != TRUE and not self._frame.is_pair
        for pair in () if of_element else combinations(self._lists, 2):
            if pair[0].sort == pair[1].sort:
                yield _Relation(Equal(*pair), pair)
                if isinstance(self._declared[pair[0].sort], ListSort):
                    yield from self._between(*pair)
        for container in self._lists:
            if inner is not None and of_element and container in subterms(inner.guard):
                continue
            declaration = self._declared[container.sort]
            if isinstance(declaration, ListSort):
                yield from self._within(container, declaration.element)
            elif declaration.value is None:
                for columns in self._elements(declaration.key):
                    yield _Relation(contains(container, columns), (container,))

    def _between(self, first: Term, second: Term) -> Iterator[_Relation]:
        pair = (first, second)
        either = (prefix(first, second), prefix(second, first))
        yield from (_Relation(term, pair, (Equal(*pair),)) for term in either)
        yield _Relation(disjunction(either), pair, either)
        others = [length(t) for t in self._lists if t.sort == first.sort and t not in pair]
        for part, container in permutations(pair):
            for offset in (*self._offsets, *others):
                yield _Relation(
                    _is_slice(part, container, offset, end=False),
                    pair,
                    guardable=offset not in others,
                )
            for offset in self._offsets:
                yield _Relation(_is_slice(part, container, offset, end=True), pair)
                agreed = (at_most(ZERO, offset), prefix(sliced(part, ZERO, offset), container))
                yield _Relation(conjunction(agreed), pair, (prefix(part, container),), GUARDED)

    def _within(self, container: Term, shape: Flat) -> Iterator[_Relation]:
        indexes = [
            index for offset in self._offsets for index in (offset, arithmetic("-", offset, ONE))
        ]
        indexes.append(arithmetic("-", length(container), ONE))
        positioned: list[Term] = []
        for columns in self._elements(shape):
            placed = tuple(element_at(container, index, columns) for index in indexes)
            yield from (_Relation(term, (container,)) for term in placed)
            yield _Relation(contains(container, columns), (container,), placed)
            positioned += placed
        sorts = leaves(shape)
        for position, sort in enumerate(sorts) if len(sorts) > 1 else ():
            for value, index in product((v for v in self._values if v.sort == sort), indexes):
                field = equal(at(container, index, position, sort), value)
                term = conjunction((in_range(container, index), field))
                if self._samples.templates.is_expressible(term):
                    yield _Relation(
                        term, (container,), tuple(t for t in positioned if field in conjuncts(t))
                    )

    def _elements(self, shape: Flat) -> Iterator[tuple[Term, ...]]:
        """Yield the values of a shape whose columns are different values of the frame."""
        columns = [Var(f"column {i}", sort) for i, sort in enumerate(leaves(shape))]
        values = dict.fromkeys(self._values)
        for case in cases_of(shape, columns):
            free = [column for column in case if isinstance(column, Var)]
            free.sort(key=lambda column: str(column.sort))
            choices = (
                islice(permutations([v for v in values if v.sort == sort], count), _ELEMENTS)
                for sort, count in Counter(column.sort for column in free).items()
            )
            for rows in islice(product(*choices), _ELEMENTS):
                names = dict(zip(free, chain(*rows), strict=True))
                yield tuple(instantiate(term, names) for term in case)

    def _covers(self, *terms: Term) -> bool:
        """Whether a statement belongs to this frame. One about a message mentions a field."""
        used = frozenset[Var]().union(*map(free_variables, terms))
        fields = {v for v in self._frame.variables if v.sort not in self._roles}
        return self._frame.needs(used) and not (fields and used.isdisjoint(fields))

    # --- conditions ---------------------------------------------------------------------------

    @cached_property
    def _conditions(self) -> dict[int, Term]:
        """The first condition for each set of rows that some condition selects."""
        terms = [column.term for column in self.dataset.conditions]
        orders = self._samples.templates.model.orders
        for one, other in combinations(dict.fromkeys((*self._offsets, *self._values)), 2):
            if one.sort == other.sort == INT:
                terms += (Equal(one, other), at_most(one, other), at_most(other, one))
            elif one.sort == other.sort and one.sort not in (BOOL, *self._declared):
                terms.append(Equal(one, other))
                if less := orders.get(one.sort):
                    terms += (Apply(less, (one, other)), Apply(less, (other, one)))
        for offset, container in product(self._offsets, self._lists):
            terms += (at_most(offset, length(container)), at_most(length(container), offset))
        found: dict[int, Term] = {}
        positive = [negation(at_most(t, ZERO)) for t in (*self._offsets, *map(length, self._lists))]
        for term in dict.fromkeys((*positive, *terms)):
            if isinstance(term, Equal) and self._are_nodes(term.left, term.right):
                continue
            found.setdefault(self._mask(term), term)
            if len(conjuncts(term)) == 1 and term not in positive:
                found.setdefault(self._every & ~self._mask(term), negation(term))
        return {rows: term for rows, term in found.items() if rows not in (0, self._every)}

    def _are_nodes(self, *terms: Term) -> bool:
        return all(isinstance(term, Var) and term.sort in self._roles for term in terms)

    def _guards_of(self, relation: _Relation) -> Iterator[tuple[Term, ...]]:
        broken, informative = self._every & ~self._mask(relation.term), self._every
        for container in relation.lists:
            informative &= self._mask(_has_elements(container))
        least = _EVIDENCE * len(self._some) / max(1, (broken & informative).bit_count())
        least *= informative.bit_count() / len(self._some)
        conditions = {
            rows: term
            for rows, term in self._conditions.items()
            if (rows & informative & ~broken).bit_count() >= least
        }
        singles = {rows: (term,) for rows, term in conditions.items() if not rows & broken}
        pairs = {
            one & other: (conditions[one], conditions[other])
            for one, other in combinations((r for r in conditions if r not in singles), 2)
            if not one & other & broken and (one & other & informative).bit_count() >= least
        }
        covered: list[int] = []
        for guards, most in ((singles, _SINGLES), (pairs, _PAIRS)):
            for rows in sorted(guards, key=int.bit_count, reverse=True):
                if most and all(rows & ~wider for wider in covered):
                    covered.append(rows)
                    guard: tuple[Term, ...] = guards[rows]
                    if self._covers(relation.term, *guard) and self._holds_if(relation.term, guard):
                        most -= 1
                        yield guard

    def _holds_if(self, term: Term, guard: Sequence[Term]) -> bool:
        return self._holds(disjunction((negation(conjunction(guard)), term)), self.dataset.rows)

    def _reader(self, term: Term) -> Callable[..., Value]:
        return self._samples.function(term, self._frame.variables)

    def _holds(self, term: Term, rows: Iterable[tuple[Structure, Row]]) -> bool:
        read = self._reader(term)
        return all(read(state, *row) for state, row in rows)

    def _mask(self, term: Term) -> int:
        if term not in self._masks:
            read = self._reader(term)
            bits = ("1" if read(state, *row) else "0" for state, row in self._some)
            self._masks[term] = int("".join(bits), 2)
        return self._masks[term]

    # --- provenance ---------------------------------------------------------------------------

    def _provenance(self) -> Iterator[Candidate]:
        """Yield that an element, or a list that is not empty, was sent or requested."""
        frame, model = self._frame, self._samples.templates.model
        if frame.further or frame.is_pair:
            return
        anchors: list[tuple[Term, Term]]
        if frame.inner is not None:
            anchors = [(TRUE, column) for column in frame.inner.columns if column.sort != BOOL]
        else:
            anchors = [(_has_elements(t), t) for t in self._lists if self._covers(t)]
            if self._declared:  # a value that came out of a list is lost to the abstraction
                anchors += ((conjunction(given), one) for given, one in self._held())
        histories = [h.symbol for s in (*model.requests, *model.messages) for h in s.histories]
        found: set[Term] = set()
        for (premise, anchor), symbol in product(anchors, histories):
            if isinstance(anchor, Var | Element) or any(s.mutable for s in symbols_of(anchor)):
                for column in (i for i, s in enumerate(symbol.arguments) if s == anchor.sort):
                    cause = self._cause(premise, symbol, {column: anchor})
                    if cause is not None and cause not in found:
                        found.add(cause)
                        always = premise == TRUE or self._holds(cause, self._some)
                        given = (*self.dataset.given, *(() if always else (premise,)))
                        yield Candidate(given, cause, PLAIN)

    def _provenance_in_lists(self) -> Iterator[Candidate]:
        """Yield that a value is an element, or its field, of a list that was sent or requested."""
        model, frame = self._samples.templates.model, self._frame
        histories = [h.symbol for s in (*model.requests, *model.messages) for h in s.histories]
        for symbol in () if frame.further or frame.is_pair else histories:
            for column, sort in enumerate(symbol.arguments):
                match self._declared.get(sort):
                    case ListSort(element=shape) | MapSort(key=shape, value=None):
                        for premises, anchor in self._held():
                            for cause in self._carriers(premises, anchor, symbol, column, shape):
                                yield Candidate((*self.dataset.given, *premises), cause, PLAIN)
                    case _:
                        pass

    def _held(self) -> Iterator[tuple[tuple[Term, ...], Var]]:
        """Yield the variables for what is stored or sent, with the condition that says so."""
        frame = self._frame
        outer = frame.inner.outer.variables if frame.inner else ()
        for one in frame.variables[len(outer) :]:
            if one.sort == BOOL or one.sort in self._roles or one.sort in self._declared:
                continue
            if not frame.is_plain:
                yield (), one
                continue
            for column in self.dataset.conditions:
                stored = column.template.origin == "stored" and self.dataset.is_own(column)
                if stored and isinstance(column.term, Apply | Equal):
                    yield (column.term,), one

    def _carriers(
        self, premises: Sequence[Term], anchor: Var, symbol: Symbol, column: int, shape: Flat
    ) -> Iterator[Term]:
        """Yield that an element in a column of a history has `anchor`, and what else is known."""
        model, given = self._samples.templates.model, conjunction(premises)
        applies = self._reader(given)
        rows = [(state, row) for state, row in self._some if applies(state, *row)]
        record = tuple(
            Apply(model.singles[sort], ()) if sort in model.singles else Var(f"any {i}", sort)
            for i, sort in enumerate(symbol.arguments)
        )
        parts = [Var(f"part {i}", sort) for i, sort in enumerate(leaves(shape))]

        def cause(case: Sequence[Term], known: dict[Var, Term]) -> Term:
            element = [instantiate(term, known) for term in case]
            hidden = (v for v in (*record, *case) if isinstance(v, Var) and v not in known)
            body = conjunction((Apply(symbol, record), contains(record[column], element)))
            return exists(hidden, body)

        source = self._frame.source
        own = source is not None and source.symbol == symbol
        for case in cases_of(shape, parts) if rows and not own else ():
            free = [part for part in case if isinstance(part, Var)]
            for first in (part for part in free if part.sort == anchor.sort):
                known: dict[Var, Term] = {first: anchor}
                if not self._holds(cause(case, known), rows):
                    continue
                for part, value in product(free, self._frame.variables):
                    fits = part.sort == value.sort and part not in known
                    if fits and self._holds(cause(case, {**known, part: value}), rows):
                        known[part] = value
                yield cause(case, known)

    def _cause(self, premise: Term, symbol: Symbol, said: dict[int, Term]) -> Term | None:
        """Return the most that is always true of a row of a history with some known columns."""
        source = self._frame.source
        if source and source.symbol == symbol and all(source.arguments[i] == said[i] for i in said):
            return None
        applies = self._reader(premise)
        rows = [(state, row) for state, row in self._some if applies(state, *row)]
        matching: list[Iterable[Row]] | None = [state.relations[symbol] for state, _ in rows]

        def narrowed(column: int, term: Term) -> list[Iterable[Row]] | None:
            read, found = self._reader(term), list[Iterable[Row]]()
            for (state, row), records in zip(rows, matching or (), strict=True):
                value = read(state, *row)
                found.append([record for record in records if record[column] == value])
                if not found[-1]:
                    return None
            return found

        if not (matching := narrowed(*next(iter(said.items())))):
            return None
        model, inner = self._samples.templates.model, self._frame.inner
        tags = [c for c in inner.columns if isinstance(c, Element)] if inner else []
        for column, sort in enumerate(symbol.arguments):
            if sort in model.singles:
                said[column] = Apply(model.singles[sort], ())
            for term in (*tags, *self._values, TRUE, FALSE):
                if term.sort == sort and column not in said and (fewer := narrowed(column, term)):
                    matching, said[column] = fewer, term
        hidden = {i: Var(f"any {i}", s) for i, s in enumerate(symbol.arguments) if i not in said}
        arguments = tuple(hidden.get(i) or said[i] for i in range(len(symbol.arguments)))
        return exists(hidden.values(), Apply(symbol, arguments))


def _has_elements(container: Term) -> Term:
    return negation(at_most(length(container), ZERO))


def _is_slice(part: Term, container: Term, offset: Term, *, end: bool) -> Term:
    """Return that a list is the slice of another that starts, or ends, at an offset."""
    if end:
        least, start, stop = length(part), arithmetic("-", offset, length(part)), offset
    else:
        least, start, stop = ZERO, offset, arithmetic("+", offset, length(part))
    evident = isinstance(start, Operation)
    same = Equal(part, sliced(container, start, stop))
    return same if evident else conjunction((at_most(least, offset), same))
