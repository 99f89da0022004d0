"""Cubes: conjunctions of literals that no reachable state satisfies, for any values of variables.

An implicant of a pre-image is flattened, so that each equation can be dropped, and closed under
simple consequences. Its approximation is the cheapest part of that which no sample satisfies.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import islice, permutations

from msgspec import Struct

from accordant.inference.backward.bounds import Bounds
from accordant.inference.backward.formulas import (
    atom_of,
    definitions,
    denied,
    elements,
    is_equation,
    is_inequality,
    is_row,
    negated,
)
from accordant.inference.backward.samples import Samples, variables_of
from accordant.inference.backward.solver import Cti
from accordant.inference.language import Lemma, canonicalize, records, tag_sorts
from accordant.inference.numeric import PLAIN, Candidate, Templates, coefficients, written
from accordant.model.formulas.forms import instantiate, numbered, replace, transform
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Arithmetic,
    Element,
    Equal,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    conjuncts,
    equal,
    forall,
    free_among,
    free_variables,
    is_larger,
    negation,
    subterms,
)
from accordant.prove.solvers import present

_SIZE = 60
"""The most subterms of a literal."""

_LITERALS = 70
"""The most literals among which an approximation is chosen."""

_ROUNDS = 2
"""The rounds in which inequalities are added up."""

LONG = 4
"""With so many literals, a cube may be an accident of its CTI, or just repeat a property."""

_REJECTED = 8
"""The most approximations of one implicant that may turn out to be of no use."""


class Cube(Struct, frozen=True, cache_hash=True, dict=True):
    """The claim that some `literals` never hold together."""

    literals: tuple[Term, ...]

    @staticmethod
    def of(literals: Sequence[Term]) -> Cube:
        """Return a cube in a form that depends little on names and order."""
        columns = _columns(literals)
        literals = _substituted(literals, lambda v, value: v not in columns or type(value) is Var)
        literals = [transform(literal, _simplified) for literal in literals]
        shapes = sorted(literals, key=lambda x: repr(canonicalize(free_variables(x), x)[1]))
        return Cube(conjuncts(canonicalize(variables_of(shapes), conjunction(shapes))[1]))

    @cached_property
    def formula(self) -> Term:
        """The claim as a closed formula."""
        return forall(variables_of(self.literals), negation(conjunction(self.literals)))


def _simplified(term: Apply) -> Term:
    row = (written(coefficients(x)) if isinstance(x, Arithmetic) else x for x in term.arguments)
    return Apply(term.symbol, tuple(row))


def _nodes(literals: Collection[Term]) -> set[Term]:
    """Return the nodes whose variables are read."""
    read = (x for one in literals for x in subterms(one) if type(x) is Apply and x.symbol.holder)
    return {term.arguments[0] for term in read}


def _columns(literals: Collection[Term]) -> set[Term]:
    """Return the columns of rows, and the nodes whose variables are read."""
    rows = (x for row in literals for x in (row.arguments if is_row(row) else elements(row)))
    return {*rows, *_nodes(literals)}


def _substituted(literals: Sequence[Term], may: Callable[[Var, Term], bool]) -> Sequence[Term]:
    """Eliminate the variables that are equal to a term, as far as one `may`."""
    while pair := next((p for one in literals for p in definitions(one) if may(*p)), None):
        literals = conjuncts(instantiate(conjunction(literals), dict([pair])))
    return literals


class Approximations:
    """Makes cubes of the CTIs of one model, and lemmas of cubes."""

    def __init__(self, templates: Templates, samples: Samples) -> None:
        self._templates, self._samples, self._model = templates, samples, templates.model
        self._bounds, self._tags = Bounds(self._model), tag_sorts(self._model)
        self._can_use = cache(self._is_usable)
        self._records = cache(
            lambda symbol: [*records(self._model, [symbol], lambda i, sort: Var(f"{i}", sort))]
        )

    def literals(self, cti: Cti, amount: Var | None) -> dict[Term, int]:
        """Return the literals to choose from, with their costs.

        Before a tick of some `amount` there are no further ones, so that no tick breaks the cube.
        """
        if amount is not None:
            cti = Cti(self._bounds.before_tick(cti.literals, amount), (), cti.holds)
        given = self._flattened(dict.fromkeys(cti.literals, 0) | dict.fromkeys(cti.implied, 1))
        hidden = self._samples.unguarded(given)
        extra = {literal: cost for literal, cost in given.items() if not is_inequality(literal)}
        for cost in (0, 1):
            known = [literal for literal in given if given[literal] <= cost]
            bounds = [x for x in known if not (self._samples.evidence and is_equation(x))]
            sums = [*self._bounds.consequences(bounds, hidden, _ROUNDS * (amount is None))]
            extra = dict.fromkeys((*sums, *_absent(known), *_respelled(known, sums)), cost) | extra
        usable = self._guarded([*filter(self._can_use, extra)])
        cheap = sorted(usable, key=lambda x: (extra[x], self._cost(x)))[:_LITERALS]
        return {literal: self._cost(literal) + extra[literal] for literal in self._guarded(cheap)}

    def _guarded(self, literals: list[Term]) -> list[Term]:
        while hidden := self._samples.unguarded(literals):
            literals = [literal for literal in literals if not free_among(hidden, literal)]
        return literals

    def _flattened(self, costs: Mapping[Term, int]) -> dict[Term, int]:
        """Give each column of a row a variable, and use that for all that is equal to it."""
        fresh, found = numbered("value "), dict[Term, int]()
        singles = self._model.singles
        name = cache(lambda x: x if type(x) is Var or x.sort in singles else fresh(Var("", x.sort)))
        for literal, cost in costs.items():
            if is_row(literal):
                flat = Apply(literal.symbol, tuple(map(name, literal.arguments)))
                parts = [*map(equal, flat.arguments, literal.arguments), flat]
            else:
                parts = self._expressible(literal)
            found |= {part: min(cost, found.get(part, cost)) for part in parts}
        done = set[tuple[Var, Term]]()
        while True:
            columns = _columns(found)
            pairs = [(one, *pair) for one in found for pair in definitions(one)]
            loose = [p for p in pairs if p[1] not in columns]
            loose += (p for p in pairs if type(p[2]) is Var)
            named = [p for p in pairs if p[1].sort != INT and p[1:] not in done]
            if not (loose or named):
                return {x: cost for x, cost in found.items() if not isinstance(x, Truth)}
            kept, variable, value = (loose or named)[0]
            done.add((variable, value))
            old, found = found, {}
            for literal, cost in old.items():
                if loose:
                    new = instantiate(literal, {variable: value})
                else:
                    new = literal if literal == kept else _named(literal, value, variable)
                found[new] = min(cost, found.get(new, cost))

    def _expressible(self, literal: Term) -> list[Term]:
        """Return a literal as the language can say it of a node that is up, or of a union."""
        match literal:
            case Equal(left=Apply(symbol=Symbol(kind="phase")), right=Element(name="Up") as up):
                return [Not(Equal(literal.left, other)) for other in self._others(up)]
            case Not(operand=Equal(left=tag, right=Element() as case)) if case.sort in self._tags:
                others = self._others(case)
                return [Equal(tag, others[0]) if len(others) == 1 else literal]
            case _:
                return [literal]

    def _others(self, member: Element) -> list[Element]:
        return [Element(x, member.sort) for x in self._model.enums[member.sort] if x != member.name]

    def _is_usable(self, literal: Term) -> bool:
        binders = [x for x in subterms(literal) if type(x) is Quantified and not present(x)]
        if is_larger(literal, _SIZE, _SIZE) or len(binders) > 1:
            return False
        if is_row(atom := atom_of(literal)):  # tags are split into cases later
            return all(map(self._templates.is_expressible, self._records(atom.symbol)[:1]))
        return any(x.sort in self._tags for x in subterms(atom)) or self._templates.can_use(literal)

    def _is_tag(self, literal: Term) -> bool:
        return any(value.sort in (BOOL, *self._tags) for _, value in definitions(literal))

    def _cost(self, literal: Term) -> int:
        atom = atom_of(literal)
        if denied(literal) is not None:
            return 6 + sum(1 for _ in subterms(literal)) // 3
        if is_row(atom):
            return 4 if atom is literal or not atom.symbol.is_history else 7
        if isinstance(atom, Apply) and atom.symbol in self._model.counters.values():
            return 6
        for bound in self._bounds.of(literal):
            return 3 + abs(len(bound.form) - 2) + (bound.constant > 1)
        return 5 if present(atom) else 2 if self._is_tag(literal) else 3

    def of(self, costs: Mapping[Term, int], banned: Collection[object]) -> Iterator[Cube]:
        """Yield approximations that can be stated and are not `banned`, the cheapest first."""
        for literals in islice(self._samples.cheapest(costs), _REJECTED):
            used = variables_of(literals)
            tags = [
                x for x in costs if self._is_tag(x) and free_among(used, x) and x not in literals
            ]
            if self._samples.evidence and len(literals) >= LONG:
                nodes = _nodes(literals)  # these keep their modes, and what their variables equal
                same = (x for x in costs if is_equation(x) and free_variables(x) <= {*used})
                links = (x for x in same if set() < _nodes([x]) <= nodes and x not in literals)
                literals = [*literals, *links]
            choices = (literals, literals + tags) if tags else (literals,)
            cubes = (Cube.of(x) for some in choices for x in (self._weakened(some), some))
            yield from islice((c for c in cubes if c not in banned and self.lemmas(c)), 1)

    def _weakened(self, literals: list[Term]) -> list[Term]:
        """Replace each literal by a weaker one, as far as the samples allow."""

        def attempt(number: int, weaker: Term) -> bool:
            changed = [*literals[:number], weaker, *literals[number + 1 :]]
            if self._samples.unguarded(changed) or self._samples.witness(changed) is not None:
                return False
            literals[number] = weaker
            return True

        literals, fresh = [*literals], numbered("any ")
        for number, literal in enumerate(() if self._samples.evidence else literals):
            weaker = [*self._bounds.weaker(literal)]
            if isinstance(literal, Equal) and isinstance(literal.right, Element):
                others = () if self._is_tag(literal) else self._others(literal.right)
                weaker += filter(self._can_use, (Not(Equal(literal.left, x)) for x in others))
            any(x == literal or attempt(number, x) for x in weaker)
            if is_row(literal) and literal.symbol.is_history:  # a field may not matter
                for place, x in enumerate(literal.arguments):
                    row = [*children(literals[number])]
                    row[place] = fresh(Var("", x.sort))
                    rest = (*row, *literals[:number], *literals[number + 1 :])
                    if x.sort not in self._tags and x in variables_of(rest):
                        attempt(number, Apply(literal.symbol, tuple(row)))
        return literals

    # --- as lemmas ----------------------------------------------------------------------------

    def lemmas(self, cube: Cube) -> list[Lemma]:
        """Return lemmas that together say the same as a cube; none if the language cannot."""
        literals = _substituted(cube.literals, lambda _, value: not _is_owner(value))
        found = []
        for case in self._cases(literals):
            *given, last = sorted(case or [TRUE], key=_as_conclusion)
            found.append(Candidate(tuple(given), negation(last), PLAIN).lemma)
        return found if all(map(self._templates.can_state, found)) else []

    def _cases(self, literals: Sequence[Term]) -> Iterator[Sequence[Term]]:
        """Yield a cube once for each case of its unions and options, whose tags have no name."""
        for row in filter(is_row, map(atom_of, literals)):
            options = [
                conjunction(
                    equal(x, y)
                    for x, y in zip(row.arguments, case.arguments, strict=True)
                    if type(y) is not Var and isinstance(x, Var | Element | Truth)
                )
                for case in self._records(row.symbol)
            ]
            if TRUE in options or not options:
                continue
            for same in map(conjuncts, options):
                case = _substituted([*same, *literals], lambda v, x: equal(v, x) in same)  # noqa: B023  called at once
                yield from () if FALSE in case else self._cases(case)
            return
        yield literals


def _absent(literals: Sequence[Term]) -> Iterator[Term]:
    """Yield that an option which is none, or has another content, lacks a known value."""
    rows = [x.arguments for x in literals if is_row(x)] + [(v,) for v in variables_of(literals)]
    same = (conjuncts(negated(literal)) for literal in literals)
    unequal = [{frozenset(children(x)) for x in xs} for xs in same if all(map(is_equation, xs))]
    for literal in literals:
        row = present(literal.operand) if type(literal) is Not else literal
        if row is None or not is_row(row) or not (size := row.symbol.unique):
            continue
        keys, own = row.arguments[:-size], row.arguments[-size:]
        for other in (one[i : i + size] for one in rows for i in range(len(one))):
            if [x.sort for x in other] == [x.sort for x in own] != [INT]:
                pairs = {*map(frozenset, zip(own, other, strict=True))}
                if row is not literal or any(some <= pairs for some in unequal):
                    yield Not(Apply(row.symbol, (*keys, *other)))


def _respelled(literals: Sequence[Term], sums: Sequence[Term]) -> Iterator[Term]:
    """Yield that a row is missing, with an equal integer in place of a computed one."""
    for literal in (one for one in literals if type(one) is Not and is_row(one.operand)):
        for equation in filter(is_equation, sums):
            for old, new in permutations(children(equation)):
                if type(old) is not Var and old in children(literal.operand):
                    yield replace(literal, {old: new})


def _named(literal: Term, value: Term, name: Var) -> Term:
    """Write a variable for its value; for a constant only in rows, and where it is a tag."""
    for variable, own in definitions(literal):
        if own == value and isinstance(value, Truth | Element):
            return equal(variable, name)
    is_column = is_row(atom_of(literal)) or type(literal) is Or
    return replace(literal, {value: name}) if is_column or children(value) else literal


def _is_owner(term: Term) -> bool:
    return type(term) is Apply and term.symbol.kind == "owner"


def _as_conclusion(literal: Term) -> tuple[bool, bool, bool]:
    """Rank a literal by how well its negation reads as the conclusion."""
    is_fact = bool(is_row(atom := atom_of(literal)) or present(atom))
    is_denial = atom is not literal and not is_inequality(literal)
    return is_denial and is_fact, is_denial or type(literal) is Or, not is_fact
