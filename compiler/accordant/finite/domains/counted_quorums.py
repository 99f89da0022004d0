"""Quorum formulas evaluated by counting, without enumerating the quorums.

A run may have dozens of orders or tickets, and so too many quorums of them to list. But nearly
every formula asks only whether all members of some quorum satisfy a condition, or its negation.
`compiled` decides that by counting the elements that do; the relation `met` has the threshold.

Quorums of a set of nodes are counted too (see `set_quorums`). For listed quorums, each node is
tested first and the quorums are then looked up.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Any, Protocol

from accordant.finite.domains.quorums import evaluate_condition
from accordant.finite.domains.set_quorums import enough_of
from accordant.finite.domains.structure import Row, Structure, Value
from accordant.model.formulas.forms import quantified
from accordant.model.formulas.membership import base_condition
from accordant.model.formulas.substitute import substitute
from accordant.model.system import QuorumLayout
from accordant.model.term import (
    BOOL,
    FALSE,
    And,
    Apply,
    Not,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    free_variables,
    negation,
    subterms,
)

_ANSWERS = 4096
"""The most answers that a `Listed` caches."""


@dataclass(frozen=True, eq=False)
class Met(Set[Row]):
    """The relation `met`: the listed sets that are quorums, and the threshold for any set."""

    quorum: QuorumLayout
    totals: Mapping[str, int]
    parameters: Mapping[str, int]
    rows: frozenset[Row] = frozenset()

    def of(self, size: int) -> bool:
        """Whether a set of that size is a quorum."""
        return evaluate_condition(self.quorum.threshold, size, self.totals, self.parameters)

    def within(self, size: int) -> bool:
        """Whether a set of that size has a quorum in it."""
        return any(map(self.of, range(size, -1, -1)))

    def listing(self, sets: Iterable[Value]) -> Met:
        """Return the relation where these sets are listed, all of them with some others."""
        rows = frozenset(
            (each,) for each in sets if isinstance(each, frozenset) and self.of(len(each))
        )
        return Met(self.quorum, self.totals, self.parameters, rows)

    @classmethod
    def _from_iterable(cls, rows: Iterable[Any]) -> frozenset[Any]:
        return frozenset(rows)

    def __contains__(self, row: object) -> bool:
        return row in self.rows

    def __iter__(self) -> Iterator[Row]:
        return iter(self.rows)

    def __len__(self) -> int:
        return len(self.rows)

    def __eq__(self, other: object) -> bool:
        return Set.__eq__(self, other)

    def __hash__(self) -> int:
        return hash(self.rows)


def enough(met: Set[Row], member: Set[Row], elements: Collection[Value]) -> bool:
    """Whether there is a quorum of which all members are among `elements`."""
    if isinstance(met, Met):
        return met.within(len(elements))
    known = set(elements)
    outside = {quorum for element, quorum in member if element not in known}
    return any(quorum not in outside for (quorum,) in met)


class Listed:
    """A cached test of whether some listed quorum or set is disjoint from given elements."""

    def __init__(self) -> None:
        self._asked: tuple[object, object, int] = (None, None, 0)
        self._answers: dict[Row, bool] = {}

    def __call__(self, member: Set[Row], sets: Sequence[Value], elements: Row) -> bool:
        """`member` and `sets` are the same objects for as long as they only grow, together."""
        rows, carrier, size = self._asked
        if rows is not member or carrier is not sets or size != len(sets):
            if size != len(sets) or carrier != sets or rows != member:  # else the next run's
                self._answers = {}
            self._asked = member, sets, len(sets)
        answer = self._answers.get(elements)
        if answer is None:
            answer = any(
                all((element, each) not in member for element in elements) for each in sets
            )
            if len(self._answers) < _ANSWERS:
                self._answers[elements] = answer
        return answer


# --- formulas ------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Count:
    """The formula "some quorum has no `element` that satisfies `failing`".

    With `inside`, it is a quorum of the set of elements that satisfy that, and `met` is the
    relation `base`. Without `met`, it is any set in the carrier. The formulas are in normal form.
    """

    met: Symbol | None
    member: Symbol
    element: Var
    failing: Term
    inside: Term | None = None

    @property
    def arguments(self) -> tuple[Var, ...]:
        """The free variables, in order."""
        free = frozenset[Var]().union(*map(free_variables, self.formulas))
        return tuple(sorted(free - {self.element}, key=lambda v: v.name))

    @property
    def formulas(self) -> tuple[Term, ...]:
        """The formulas that are evaluated for each element."""
        return (self.failing,) if self.inside is None else (self.failing, self.inside)


class _Writer(Protocol):
    """What `count_text` needs of a `compiled.Program`."""

    def name(self, variable: Var) -> str: ...
    def constant(self, value: object) -> str: ...
    def relation(self, symbol: Symbol) -> str: ...
    def carrier(self, sort: Sort) -> str: ...
    def expression(self, term: Term) -> str: ...


def count_text(program: _Writer, found: Count) -> str:
    """Return Python for whether a count succeeds."""
    element, every = program.name(found.element), program.carrier(found.element.sort)
    if found.met is None:
        failing = f"[{element} for {element} in {every} if {program.expression(found.failing)}]"
        listed = f"{program.relation(found.member)}, {program.carrier(found.member.arguments[1])}"
        return f"{program.constant(Listed())}({listed}, tuple({failing}))"
    elements = f"[{element} for {element} in {every} if not {program.expression(found.failing)}]"
    relations = f"{program.relation(found.met)}, {program.relation(found.member)}"
    if found.inside is None:
        return f"{program.constant(enough)}({relations}, {elements})"
    base = f"[{element} for {element} in {every} if {program.expression(found.inside)}]"
    quorums = program.carrier(found.member.arguments[1])
    return f"{program.constant(enough_of)}({relations}, {quorums}, {every}, {base}, {elements})"


def succeeds(
    state: Structure,
    met: Symbol | None,
    member: Symbol,
    among: Sequence[Value],
    base: Sequence[Value] | None,
) -> bool:
    """Whether a `Count` succeeds if exactly the elements `among` do not fail."""
    members = state.relations[member]
    every, sets = (state.carriers[sort] for sort in member.arguments)
    if met is None:
        return Listed()(members, sets, tuple(one for one in every if one not in among))
    if base is None:
        return enough(state.relations[met], members, among)
    return enough_of(state.relations[met], members, sets, every, base, among)


def counted(number: int, found: Count) -> Apply:
    """Return the atom that stands for a count, the `number`th in its program."""
    arguments = found.arguments
    sorts = tuple(variable.sort for variable in arguments)
    return Apply(Symbol(f"count {number}", sorts, BOOL, False, kind="counted"), arguments)


def is_counted(symbol: Symbol) -> bool:
    """Whether a symbol comes from `counted`: it is computed, and has no rows to look up."""
    return symbol.kind == "counted"


def is_met(symbol: Symbol) -> bool:
    """Whether a symbol is the relation `met` of a quorum."""
    return symbol.kind == "met"


def met_variables(variables: Iterable[Var], parts: Iterable[Term]) -> Iterator[tuple[Var, Apply]]:
    """Yield the `variables` that are quorums of non-node values, each with its `met` atom."""
    known = {
        part.arguments[0]: part for part in parts if isinstance(part, Apply) and part.arguments
    }
    for variable in variables:
        atom = known.get(variable)
        if atom is not None and is_met(atom.symbol):
            yield variable, atom


def count(quorum: Var, met: Apply, parts: Sequence[Term]) -> tuple[Count, Term] | None:
    """Return `exists quorum. met and parts` as a count, and a remainder without the quorum.

    `parts` are in normal form, where "all members satisfy P" is "no member satisfies not P". A
    superset of a quorum is a quorum, so if enough elements satisfy P, the set of all of them is
    one. Positive membership tests are therefore made on that set. None if a membership test is
    negated.
    """
    inside: list[tuple[Var, Symbol, Term]] = []
    others: list[Term] = []
    for part in parts:
        found = _of_all(part, quorum)
        if found is None:
            others.append(part)
        else:
            inside.append(found)
    atoms = [
        atom
        for part in others
        for atom in subterms(part)
        if isinstance(atom, Apply) and atom.arguments[1:] == (quorum,)
    ]
    if not inside and not atoms:
        return None
    element, member, _ = inside[0] if inside else (_element(atoms[0]), atoms[0].symbol, FALSE)
    failing = disjunction(substitute(rest, {other: element}) for other, _, rest in inside)
    rest = _with_members(conjunction(others), quorum, element, failing)
    return None if rest is None else (Count(met.symbol, member, element, failing), rest)


def count_of_set(quorum: Var, parts: Sequence[Term]) -> Count | None:
    """Return `exists quorum. parts` as a count, if they give its base and constrain all members."""
    bases, inside = [], []
    for part in parts:
        base, found = _base(part, quorum), _of_all(part, quorum)
        if base is not None:
            bases.append(base)
        elif found is not None and found[1].kind == "member":
            inside.append(found)
        else:
            return None
    if len(bases) != 1 or not inside:
        return None
    ((element, symbol, condition),) = bases
    failing = disjunction(substitute(rest, {other: element}) for other, _, rest in inside)
    return Count(symbol, inside[0][1], element, failing, condition)


def listed_variables(variables: Iterable[Var], parts: Iterable[Term]) -> list[Var]:
    """Return those of `variables` of whose members some formula in normal form says something."""
    asked = {
        atom.arguments[-1]
        for part in parts
        if isinstance(part, Not) and isinstance(part.operand, Quantified)
        for atom in conjuncts(part.operand.body)
        if isinstance(atom, Apply) and atom.symbol.kind == "member"
    }
    return [variable for variable in variables if variable in asked]


def count_of_listed(quorum: Var, parts: Sequence[Term]) -> Count | None:
    """Return `exists quorum. parts` as a count, if they only constrain all its members.

    Each node is then tested once, and not once for each quorum that it is in.
    """
    inside = [found for part in parts if (found := _of_all(part, quorum)) is not None]
    if not inside or len(inside) < len(parts) or any(m.kind != "member" for _, m, _ in inside):
        return None
    element, member, _ = inside[0]
    failing = disjunction(substitute(rest, {other: element}) for other, _, rest in inside)
    return Count(None, member, element, failing)


def has_base(quorum: Var, parts: Iterable[Term]) -> bool:
    """Whether one of some formulas in normal form says of which set a variable is a quorum."""
    return any(_base(part, quorum) is not None for part in parts)


def _base(part: Term, quorum: Var) -> tuple[Var, Symbol, Term] | None:
    """Return the relation `base`, and of which nodes a part says that they are the base."""
    match part:
        case Not(operand=Quantified(variables=(node,), body=body)):
            condition = base_condition(negation(body), node, quorum)
            if condition is not None:
                atom = next(term for term in subterms(body) if isinstance(term, Apply))
                return node, atom.symbol, condition
    return None


def _of_all(part: Term, quorum: Var) -> tuple[Var, Symbol, Term] | None:
    """Match "no member of the quorum satisfies F"; return the variable, the relation and F."""
    match part:
        case Not(operand=Quantified(variables=variables, body=body)):
            pass
        case _:
            return None
    parts = conjuncts(body)
    atoms = [a for a in parts if isinstance(a, Apply) and a.arguments[1:] == (quorum,)]
    if len(atoms) != 1 or atoms[0].arguments[0] not in variables:
        return None
    element = _element(atoms[0])
    rest = conjunction(other for other in parts if other != atoms[0])
    if quorum in free_variables(rest):
        return None
    return element, atoms[0].symbol, exists((v for v in variables if v != element), rest)


def _element(atom: Apply) -> Var:
    element = atom.arguments[0]
    return element if isinstance(element, Var) else Var("thing'", element.sort)


def _with_members(term: Term, quorum: Var, element: Var, failing: Term) -> Term | None:
    """Return a formula with the quorum replaced by all elements that do not satisfy `failing`."""
    match term:
        case Apply(arguments=(argument, other)) if other == quorum:
            return negation(substitute(failing, {element: argument}))
        case And(operands=operands) | Or(operands=operands):
            parts = [_with_members(operand, quorum, element, failing) for operand in operands]
            known = [part for part in parts if part is not None]
            if len(known) < len(parts):
                return None
            return conjunction(known) if isinstance(term, And) else disjunction(known)
        case Quantified(kind=kind, variables=variables, body=body):
            inner = _with_members(body, quorum, element, failing)
            return None if inner is None else quantified(kind, variables, inner)
        case _:
            return None if quorum in free_variables(term) else term
