"""A fact about sets and their quorums, rewritten so that it is about arbitrary sets and sizes.

A quorum of a set becomes two sets, one inside the other, whose sizes meet the threshold. A shared
constant may be anything, so it becomes a universally quantified variable. `counting` then has only
one kind of set to deal with, besides the quorums of all nodes.
"""

from accordant.model.formulas.forms import quantified, rebuild
from accordant.model.layout import Leaf
from accordant.model.sorts import RoleSort, SetSort
from accordant.model.system import (
    Boolean,
    Model,
    Quantity,
    QuorumLayout,
)
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    ZERO,
    Apply,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    forall,
    implication,
    ite,
    summation,
)
from accordant.prove.goals import as_formula


def any_set(role: Sort) -> QuorumLayout:
    """Return the sets of nodes of a role, as quorums whose threshold always holds."""
    sort = Sort(f"any set of {role}")
    member = Symbol(f"{sort}.member", (role, sort), BOOL, False, kind="member")
    return QuorumLayout(sort, role, member, Boolean("true", ()))


class PlainSets:
    """Rewrites one fact, whose bound variables all have different names.

    `pairs` has the set and the base that each quorum of a set became, with its kind.
    """

    def __init__(self, model: Model) -> None:
        self._roles = {d.sort for d in model.sorts_of(RoleSort)}
        self._relative = {q.sort: q for q in model.quorums if q.base is not None}
        self._role_of = {q.sort: q.of for q in self._relative.values()} | {
            d.sort: d.element.sort
            for d in model.sorts_of(SetSort)
            if isinstance(d.element, Leaf) and d.element.sort in self._roles
        }
        self._constants: dict[Var, None] = {}
        self.pairs: dict[Var, tuple[Var, QuorumLayout]] = {}

    def fact(self, formula: Term) -> Term:
        """Return the rewritten fact."""
        rewritten = self._term(formula)
        return forall(self._constants, rewritten)

    def _set(self, variable: Var, base: bool = False) -> Var:
        name = f"base of {variable.name}" if base else variable.name
        return Var(name, any_set(self._role_of[variable.sort]).sort)

    def _term(self, term: Term) -> Term:
        match term:
            case Apply(symbol=symbol, arguments=(node, Var() as whole)) if (
                whole.sort in self._role_of
            ):
                return _inside(self._term(node), self._set(whole, symbol.kind == "base"))
            case Apply(symbol=Symbol(kind="variable", holder="", mutable=False)):
                return self._constant(term)
            case Quantified(kind=kind, variables=variables, body=body):
                bound, valid = list[Var](), list[Term]()
                for variable in variables:
                    is_set = variable.sort in self._role_of
                    bound.append(self._set(variable) if is_set else variable)
                    if variable.sort in self._relative:
                        members, base = bound[-1], self._set(variable, base=True)
                        self.pairs[members] = base, self._relative[variable.sort]
                        valid.append(_is_quorum(self._relative[variable.sort], members, base))
                        bound.append(base)
                sides = conjunction(valid), self._term(body)
                whole_body = implication(*sides) if kind == "forall" else conjunction(sides)
                return quantified(kind, bound, whole_body)
        return rebuild(term, self._term)

    def _constant(self, term: Apply) -> Term:
        """Return a shared node, or membership in a shared set, in terms of a variable."""
        symbol = term.symbol
        if not symbol.arguments and symbol.result in self._roles:
            node = Var(symbol.name, symbol.result)
            self._constants[node] = None
            return node
        if symbol.result == BOOL and symbol.arguments in {(role,) for role in self._roles}:
            whole = Var(symbol.name, any_set(symbol.arguments[0]).sort)
            self._constants[whole] = None
            return _inside(self._term(term.arguments[0]), whole)
        return term


def _inside(node: Term, whole: Var) -> Term:
    return Apply(any_set(node.sort).member, (node, whole))


def _is_quorum(quorum: QuorumLayout, members: Var, base: Var) -> Term:
    node = Var(f"node of {members.name}", quorum.of)
    size, total = (summation((node,), ite(_inside(node, s), ONE, ZERO)) for s in (members, base))

    def value(quantity: Quantity) -> Term:
        name = quantity.name
        if quantity.kind == "parameter":
            return Apply(Symbol(name, (), INT, False, kind="parameter", declared=name), ())
        if quantity.kind == "size":
            return size
        return (
            total if name == quorum.of.name else summation((Var(f"any {name}", Sort(name)),), ONE)
        )

    within = forall((node,), implication(_inside(node, members), _inside(node, base)))
    return conjunction((within, as_formula(quorum.threshold, value)))
