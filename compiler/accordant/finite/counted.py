"""Quorums of things that are not nodes: of nodes there are few, of these there may be many.

All quorums of a handful of nodes can be listed, and a formula about them tries each. Of orders or
tickets a run has dozens, and there are more sets of them than anyone can list. But nearly every
formula asks one of two things: have enough things something in common, or is there one in each
large enough set that has not. That is a matter of counting the things that have it. So the relation
`met` knows how many make a quorum, and `compiled` counts where it can.
The quorums of a set of nodes are counted in the same way (see `relative`), and where a formula
about listed quorums asks the same, the nodes are tested first and the quorums looked up.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Any, Protocol

from accordant.finite.quorums import evaluate_condition
from accordant.finite.relative import enough_of
from accordant.finite.structure import Row, Value
from accordant.model.forms import quantified
from accordant.model.membership import base_condition
from accordant.model.substitute import substitute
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
"""How many answers a `Listed` keeps at most."""


@dataclass(frozen=True, eq=False)
class Met(Set[Row]):
    """The relation `met`: the listed sets that are quorums, and how many things it takes."""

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


def enough(met: Set[Row], member: Set[Row], things: Collection[Value]) -> bool:
    """Whether there is a quorum of which all members are among `things`."""
    if isinstance(met, Met):
        return met.within(len(things))
    known = set(things)
    outside = {quorum for thing, quorum in member if thing not in known}
    return any(quorum not in outside for (quorum,) in met)


class Listed:
    """Answers whether a listed quorum or set has no member among some things, and remembers it."""

    def __init__(self) -> None:
        self._asked: tuple[object, object, int] = (None, None, 0)
        self._answers: dict[Row, bool] = {}

    def __call__(self, member: Set[Row], sets: Sequence[Value], things: Row) -> bool:
        """`member` and `sets` are the same objects for as long as they only grow, together."""
        rows, carrier, size = self._asked
        if rows is not member or carrier is not sets or size != len(sets):
            if size != len(sets) or carrier != sets or rows != member:  # else the next run's
                self._answers = {}
            self._asked = member, sets, len(sets)
        answer = self._answers.get(things)
        if answer is None:
            answer = any(all((thing, each) not in member for thing in things) for each in sets)
            if len(self._answers) < _ANSWERS:
                self._answers[things] = answer
        return answer


# --- formulas ------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Count:
    """There is a quorum with no thing in it of which `failing` holds.

    With `inside` it is a quorum of the set of the things of which that holds, and `met` is the
    relation `base`. Without `met` it is any element of the carrier. The formulas are in normal
    form.
    """

    met: Symbol | None
    member: Symbol
    thing: Var
    failing: Term
    inside: Term | None = None

    @property
    def arguments(self) -> tuple[Var, ...]:
        """The free variables, in order."""
        free = frozenset[Var]().union(*map(free_variables, self.formulas))
        return tuple(sorted(free - {self.thing}, key=lambda v: v.name))

    @property
    def formulas(self) -> tuple[Term, ...]:
        """What is asked of each thing."""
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
    thing, every = program.name(found.thing), program.carrier(found.thing.sort)
    if found.met is None:
        failing = f"[{thing} for {thing} in {every} if {program.expression(found.failing)}]"
        listed = f"{program.relation(found.member)}, {program.carrier(found.member.arguments[1])}"
        return f"{program.constant(Listed())}({listed}, tuple({failing}))"
    things = f"[{thing} for {thing} in {every} if not {program.expression(found.failing)}]"
    relations = f"{program.relation(found.met)}, {program.relation(found.member)}"
    if found.inside is None:
        return f"{program.constant(enough)}({relations}, {things})"
    base = f"[{thing} for {thing} in {every} if {program.expression(found.inside)}]"
    quorums = program.carrier(found.member.arguments[1])
    return f"{program.constant(enough_of)}({relations}, {quorums}, {every}, {base}, {things})"


def counted(number: int, found: Count) -> Apply:
    """Return the atom that says whether enough things are so, the `number`th in its program."""
    arguments = found.arguments
    sorts = tuple(variable.sort for variable in arguments)
    return Apply(Symbol(f"count {number}", sorts, BOOL, False, kind="counted"), arguments)


def is_counted(symbol: Symbol) -> bool:
    """Whether a symbol is that of `counted`: it is asked, and has no rows to look up."""
    return symbol.kind == "counted"


def is_met(symbol: Symbol) -> bool:
    """Whether a symbol is the relation `met` of a quorum."""
    return symbol.kind == "met"


def met_variables(variables: Iterable[Var], parts: Iterable[Term]) -> Iterator[tuple[Var, Apply]]:
    """Yield those of `variables` that are quorums of things, and the atom that says so."""
    known = {
        part.arguments[0]: part for part in parts if isinstance(part, Apply) and part.arguments
    }
    for variable in variables:
        atom = known.get(variable)
        if atom is not None and is_met(atom.symbol):
            yield variable, atom


def count(quorum: Var, met: Apply, parts: Sequence[Term]) -> tuple[Count, Term] | None:
    """Return `exists quorum. met and parts` as a count, and what is left to say without the quorum.

    `parts` are in normal form: there "all in the quorum are so" is "none is not". If enough things
    are so, all of them together are a quorum, since with more elements a set is still one. So what
    else is asked, that there is something in the quorum, is asked of all of them. None if it is
    asked that something is not in it.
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
    thing, member, _ = inside[0] if inside else (_thing(atoms[0]), atoms[0].symbol, FALSE)
    failing = disjunction(substitute(rest, {other: thing}) for other, _, rest in inside)
    rest = _with_members(conjunction(others), quorum, thing, failing)
    return None if rest is None else (Count(met.symbol, member, thing, failing), rest)


def count_of_set(quorum: Var, parts: Sequence[Term]) -> Count | None:
    """Return `exists quorum. parts` as a count, if they give its base and speak of all members."""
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
    ((thing, symbol, condition),) = bases
    failing = disjunction(substitute(rest, {other: thing}) for other, _, rest in inside)
    return Count(symbol, inside[0][1], thing, failing, condition)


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
    """Return `exists quorum. parts` as a count, if they only speak of all its members.

    Each node is then tested once, and not once for each quorum that it is in.
    """
    inside = [found for part in parts if (found := _of_all(part, quorum)) is not None]
    if not inside or len(inside) < len(parts) or any(m.kind != "member" for _, m, _ in inside):
        return None
    thing, member, _ = inside[0]
    failing = disjunction(substitute(rest, {other: thing}) for other, _, rest in inside)
    return Count(None, member, thing, failing)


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
    """Return of which things in the quorum a part says that there are none."""
    match part:
        case Not(operand=Quantified(variables=variables, body=body)):
            pass
        case _:
            return None
    parts = conjuncts(body)
    atoms = [a for a in parts if isinstance(a, Apply) and a.arguments[1:] == (quorum,)]
    if len(atoms) != 1 or atoms[0].arguments[0] not in variables:
        return None
    thing = _thing(atoms[0])
    rest = conjunction(other for other in parts if other != atoms[0])
    if quorum in free_variables(rest):
        return None
    return thing, atoms[0].symbol, exists((v for v in variables if v != thing), rest)


def _thing(atom: Apply) -> Var:
    thing = atom.arguments[0]
    return thing if isinstance(thing, Var) else Var("thing'", thing.sort)


def _with_members(term: Term, quorum: Var, thing: Var, failing: Term) -> Term | None:
    """Return a formula in which the quorum is all things of which `failing` does not hold."""
    match term:
        case Apply(arguments=(element, other)) if other == quorum:
            return negation(substitute(failing, {thing: element}))
        case And(operands=operands) | Or(operands=operands):
            parts = [_with_members(operand, quorum, thing, failing) for operand in operands]
            known = [part for part in parts if part is not None]
            if len(known) < len(parts):
                return None
            return conjunction(known) if isinstance(term, And) else disjunction(known)
        case Quantified(kind=kind, variables=variables, body=body):
            inner = _with_members(body, quorum, thing, failing)
            return None if inner is None else quantified(kind, variables, inner)
        case _:
            return None if quorum in free_variables(term) else term
