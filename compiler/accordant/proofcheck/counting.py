"""Claims about quorums, as linear arithmetic over the sizes of Venn regions.

The nodes of a role are kept as a partition into `_Region`s, whose members nothing in scope can tell
apart. A quantifier over sets splits every region in two, and quantifies over the sizes. One over
nodes takes a node out of each non-empty region in turn. Both are exact, so the script is
unsatisfiable exactly if the claim holds for all numbers of nodes.

Take "any two majorities intersect", for `n` nodes. The first majority splits them into `a` members
and `n - a` others. The second takes `b` of the former and `c` of the latter. A counterexample needs
`2a > n`, `2(b + c) > n`, `c <= n - a` and `b = 0`, which no integers satisfy.

Quorums may also be of values that are not nodes. There may be infinitely many of these.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from itertools import count, product
from typing import assert_never

from accordant.model import term as t
from accordant.model.sorts import EnumSort, OpaqueSort, OrderedSort, RoleSort, SetSort
from accordant.model.system import Fact, Model, Quantity, QuorumLayout
from accordant.model.term import BOOL, INT, ONE, ZERO, Sort, Symbol, Term, Var
from accordant.proofcheck import laws, smtlib
from accordant.proofcheck.smtlib import Expr, Signature
from accordant.proofcheck.terms import substitute

_WORK = 400_000
"""The most subformulas that one claim may expand to."""


class Unsupported(Exception):
    """A claim is not about counting, or is too large. The message says why."""


@dataclass(frozen=True)
class _Region:
    """`size` elements of a sort, None for infinitely many. They are `inside` some sets.

    A variable or constant for an element counts as the set of that element.
    """

    sort: Sort
    size: Expr | None
    inside: frozenset[Hashable] = frozenset()

    @property
    def is_named(self) -> bool:
        """Whether a term denotes its element, so that it has at most one."""
        return any(isinstance(key, Var | t.Apply | t.Element) for key in self.inside)


type _Regions = tuple[_Region, ...]


def claims(model: Model, facts: Sequence[Fact]) -> Iterator[tuple[str, Term]]:
    """Yield the facts as formulas, and that each quorum exists and is closed under supersets.

    Code tests `votes includes Majority` by the size of `votes`, while the model asks for a quorum
    among them. The two agree only if a superset of a quorum also meets the threshold.
    """
    quorums = {quorum.sort: quorum for quorum in model.quorums}
    for fact in facts:
        if fact.formula is not None:
            yield fact.name, fact.formula
        elif fact.quorum is not None and fact.crashes is not None:
            quorum, crashes = quorums[fact.quorum], laws.linear(fact.crashes, {})
            total = _total(quorum.of)
            left = t.ite(t.at_most(crashes, total), t.arithmetic("-", total, crashes), ZERO)
            yield fact.name, t.implication(t.at_most(ZERO, crashes), _enough(quorum, left, total))
    fewer, more, whole = laws.variables("n", (INT, INT, INT))
    for quorum in model.quorums:
        most = _total(quorum.of) if quorum.met is None or quorum.number is not None else None
        if quorum.met is None:
            exists = _enough(quorum, _total(quorum.of), _total(quorum.of))
        else:
            exists = t.exists((more,), t.And((_ascending(more, most), _enough(quorum, more, most))))
        yield f"{quorum.sort} is available", exists
        base = most if quorum.base is None else whole
        given = t.And((_ascending(fewer, more, base, most), _enough(quorum, fewer, base)))
        monotone = t.Implies(given, _enough(quorum, more, base))
        yield f"{quorum.sort} is monotone", t.forall((fewer, more, whole), monotone)


def _total(sort: Sort) -> Term:
    return t.Sum((Var("n", sort),), ONE)


def _ascending(*numbers: Term | None) -> Term:
    chain = [ZERO, *(number for number in numbers if number is not None)]
    return t.conjunction(map(t.at_most, chain, chain[1:]))


def _enough(quorum: QuorumLayout, size: Term, total: Term | None) -> Term:
    known = {} if total is None else {Quantity("total", quorum.of.name): total}
    return laws.condition(quorum.threshold, {laws.SIZE: size, **known})


def script(model: Model, claim: Term) -> str:
    """Return a script that is unsatisfiable exactly if a claim holds. Raises `Unsupported`."""
    return _Counting(model).script(claim)


class _Counting:
    def __init__(self, model: Model) -> None:
        self._model, self._signature = model, Signature({}, {})
        self._sorts = {declaration.sort: declaration for declaration in model.sorts}
        self._quorums = {quorum.sort: quorum for quorum in model.quorums}
        self._numbers, self._work = count(), count()

    def script(self, claim: Term) -> str:
        model, symbols = self._model, t.symbols_of(claim)
        assumed = [laws.condition(one.condition, {}) for one in model.assumptions]
        assumed += (t.at_most(ZERO, laws.parameter(one.parameter)) for one in model.assumptions)
        for byzantine in (one for one in model.byzantine if one.faulty in symbols):
            node = Var("n", byzantine.role)
            size = laws.count((node,), t.Apply(byzantine.faulty, (node,)))
            assumed.append(laws.condition(byzantine.limit, {laws.SIZE: size}))
        wrong = substitute(t.conjunction((*assumed, t.negation(claim))), {})
        constants = sorted((s for s in symbols if self._is_constant(s)), key=str)
        used = {part.sort for part in t.subterms(wrong)}
        used |= {self._quorums[sort].of for sort in used if sort in self._quorums}
        worlds = product(*(self._universes(sort, sort in used) for sort in self._sorts))
        cases = []
        for world in worlds:
            regions = tuple(region for regions in world for region in regions)
            some: list[Expr] = [("<=", "1", r.size) for r in regions if r.size is not None]
            cases.append(_all((*some, self._for_some(constants, wrong, regions))))
        return self._signature.script([_any(cases)])

    def _is_constant(self, symbol: Symbol) -> bool:
        """Whether it is a fixed element or set, of which the claim may assume nothing."""
        sorts = symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)
        return len(sorts) == 1 and not symbol.mutable and self._is_counted(sorts[0])

    def _is_counted(self, sort: Sort) -> bool:
        return isinstance(self._sorts.get(sort), RoleSort | OpaqueSort | OrderedSort | EnumSort)

    def _universes(self, sort: Sort, used: bool) -> list[_Regions]:
        """Return the possibilities for all elements of a sort."""
        declared = self._sorts[sort]
        if isinstance(declared, EnumSort):
            elements = (frozenset([t.Element(name, sort)]) for name in declared.elements)
            return [tuple(_Region(sort, "1", element) for element in elements)]
        if not self._is_counted(sort):
            return [()]
        total = self._signature.declare(smtlib.name(f"total {sort}"), (), "Int")
        if isinstance(declared, RoleSort):
            return [(_Region(sort, total if declared.the is None else "1"),)]
        return [(_Region(sort, size),) for size in ((total, None) if used else (total,))]

    def _for_some(self, unknowns: Sequence[Var | Symbol], body: Term, regions: _Regions) -> Expr:
        """Return that `body` holds for some values of variables or constants."""
        if not unknowns:
            return self._term(body, regions)
        first, *rest = unknowns
        if isinstance(first, Symbol) and first.result == BOOL:
            # It may be infinite, which `_split` does not cover.
            if any(r.sort == first.arguments[0] and r.size is None for r in regions):
                raise Unsupported(f"`{first}` is a set of values")
            sizes, bounds, regions = self._split(regions, first.arguments[0], (first,))
            return _exists(sizes, (*bounds, self._for_some(rest, body, regions)))
        term = first if isinstance(first, Var) else t.Apply(first, ())
        declared = self._sorts.get(term.sort)
        if self._is_counted(term.sort):
            taken = self._taken(regions, term)
            return _any([_all((_some(r), self._for_some(rest, body, then))) for r, then in taken])
        if isinstance(term, Var) and term.sort == INT:
            return _exists([term.name], [self._for_some(rest, body, regions)])
        if isinstance(declared, SetSort) and self._is_counted(of := declared.member.arguments[0]):
            sizes, bounds, regions = self._split(regions, of, (declared.member, term))
            return _exists(sizes, (*bounds, self._for_some(rest, body, regions)))
        if (quorum := self._quorums.get(term.sort)) is None:
            raise Unsupported(f"it quantifies over {term.sort}")
        sizes, bounds, base = [], [], None
        if quorum.base is not None:
            sizes, bounds, regions = self._split(regions, quorum.of, base := (quorum.base, term))
        more, limits, regions = self._split(regions, quorum.of, (quorum.member, term), base)
        node = Var("a node", quorum.of)
        size, *total = (laws.count((node,), t.Apply(s, (node, term))) for s in quorum.relations)
        enough = self._term(_enough(quorum, size, total[0] if total else None), regions)
        return _exists(
            sizes + more, (*bounds, *limits, enough, self._for_some(rest, body, regions))
        )

    def _split(
        self, regions: _Regions, sort: Sort, key: Hashable, within: Hashable = None
    ) -> tuple[list[str], list[Expr], _Regions]:
        """Return new sizes, their bounds, and the regions with a new finite set of any elements."""
        sizes, bounds, found = list[str](), list[Expr](), list[_Region]()
        for region in regions:
            if region.sort != sort or not (within is None or within in region.inside):
                found.append(region)
                continue
            sizes.append(size := f"size{next(self._numbers)}")
            rest = None if region.size is None else ("-", region.size, size)
            bounds += (("<=", "0", part) for part in (size, rest) if part is not None)
            found += _Region(sort, size, region.inside | {key}), _Region(sort, rest, region.inside)
        return sizes, bounds, tuple(found)

    def _taken(self, regions: _Regions, term: Term) -> Iterator[tuple[_Region, _Regions]]:
        """Yield each region, and the regions after `term` has become one of its elements."""
        for place, region in enumerate(regions):
            if region.sort == term.sort:
                one = _Region(region.sort, "1", region.inside | {term})
                size = None if region.size is None else ("-", region.size, "1")
                rest = () if region.is_named else (_Region(region.sort, size, region.inside),)
                yield region, (*regions[:place], one, *rest, *regions[place + 1 :])

    def _term(self, term: Term, regions: _Regions) -> Expr:
        if next(self._work) > _WORK:
            raise Unsupported("it has too many sets and nodes at once")

        def meet(element: Term, key: Hashable) -> Expr:
            if not any(element in region.inside for region in regions):
                raise Unsupported("it has a term that is not about counting")
            return _any([_some(r) for r in regions if element in r.inside and key in r.inside])

        match term:
            case t.Quantified(kind="exists"):
                return self._for_some(term.variables, term.body, regions)
            case t.Quantified():
                return _not(self._for_some(term.variables, t.negation(term.body), regions))
            case t.Sum(variables=(variable,)) if self._is_counted(variable.sort):
                taken = self._taken(regions, variable)
                parts = [_times(r.size, self._term(term.body, then)) for r, then in taken]
                return smtlib.joined("+", [part for part in parts if part != "0"])
            case t.Equal() if self._is_counted(term.left.sort):
                meet(term.right, term.right)
                return meet(term.left, term.right)
            case t.Apply(symbol=Symbol(kind="met")):
                return "true"  # every quantifier over such quorums requires it
            case t.Apply(symbol=Symbol(kind="parameter")):
                return self._signature.declare(smtlib.name(term.symbol.name), (), "Int")
            case t.Apply(
                symbol=Symbol(kind="member" | "base"), arguments=(element, Var() as whole)
            ):
                return meet(element, (term.symbol, whole))
            case t.Apply(arguments=(element,)) if self._is_constant(term.symbol):
                return meet(element, (term.symbol,))
            case t.Truth():
                return "true" if term.value else "false"
            case t.Number():
                return smtlib.number(term.value)
            case Var() if term.sort == INT:
                return term.name
            case Var() | t.Element() | t.Apply() | t.Sum() | t.Join() | t.Operation():
                raise Unsupported("it has a term that is not about counting")
        parts = [self._term(part, regions) for part in t.children(term)]
        match term:
            case t.And():
                return _all(parts)
            case t.Or():
                return _any(parts)
            case t.Not():
                return _not(*parts)
            case t.Implies():
                return _any((_not(parts[0]), parts[1]))
            case t.Ite() if parts[0] in ("true", "false"):
                return parts[1] if parts[0] == "true" else parts[2]
            case t.Ite() | t.Iff() | t.Equal() | t.AtMost() | t.Arithmetic():
                return (smtlib.head_of(term), *parts)
            case _:
                assert_never(term)


def _some(region: _Region) -> Expr:
    return "true" if region.size in (None, "1") else ("<=", "1", region.size or "")


def _times(size: Expr | None, factor: Expr) -> Expr:
    """Return a linear product."""
    if isinstance(factor, tuple) and factor[0] == "ite":
        return ("ite", factor[1], _times(size, factor[2]), _times(size, factor[3]))
    if factor == "0":
        return factor
    if size is None or not (isinstance(factor, str) and factor.isdecimal()):
        raise Unsupported("it has a sum that is not the size of a finite set")
    return size if factor == "1" else ("*", factor, size)


def _not(formula: Expr) -> Expr:
    return "false" if formula == "true" else "true" if formula == "false" else ("not", formula)


def _all(formulas: Sequence[Expr]) -> Expr:
    rest = [formula for formula in dict.fromkeys(formulas) if formula != "true"]
    return "false" if "false" in rest else smtlib.joined("and", rest)


def _any(formulas: Sequence[Expr]) -> Expr:
    rest = [formula for formula in dict.fromkeys(formulas) if formula != "false"]
    return "true" if "true" in rest else smtlib.joined("or", rest)


def _exists(numbers: Sequence[str], formulas: Sequence[Expr]) -> Expr:
    bound = tuple((number, "Int") for number in numbers)
    return ("exists", bound, _all(formulas)) if bound else _all(formulas)
