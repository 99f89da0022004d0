"""The vocabulary with integers: stored, in rows and as keys; and guarded random terms over it."""

import random
from itertools import product

from accordant.finite.domains.integers import OTHER, canonical
from accordant.finite.domains.structure import Structure
from accordant.model import term as t
from accordant.model.sorts import IntegerSort
from accordant.model.term import BOOL, INT, Apply, Equal, Number, Sort, Symbol, Term, Var
from msgspec.structs import replace

from tests.finite import vocabulary
from tests.finite.vocabulary import NODE, RandomTerms
from tests.prove import graphs

RANGE = (-2, -1, 0, 1, 2, 7, 8)

COUNT = Symbol("Node.count", (NODE,), INT, mutable=True)
AMOUNT = Symbol("sent.Amount", (NODE, INT), BOOL, mutable=True)
PAIR = Symbol("ghost.pair", (INT, INT), BOOL, mutable=True)
STOCK = Symbol("Node.stock", (NODE, INT), INT, mutable=True)

MODEL = replace(
    graphs.MODEL,
    sorts=(*graphs.MODEL.sorts, IntegerSort()),
    symbols=(*graphs.MODEL.symbols, COUNT, AMOUNT, PAIR, STOCK),
)


def random_structure(rng: random.Random, mutable_from: Structure | None = None) -> Structure:
    """Return a structure whose integers are in `RANGE`; `STOCK` is zero by default."""
    plain = vocabulary.random_structure(rng, mutable_from)
    nodes = plain.carriers[NODE]
    stock = {(n, OTHER): 0 for n in nodes}
    stock |= {row: rng.choice(RANGE) for row in product(nodes, RANGE) if rng.random() < 0.3}
    return Structure(
        {**plain.carriers, INT: RANGE},
        {
            **plain.relations,
            AMOUNT: frozenset(row for row in product(nodes, RANGE) if rng.random() < 0.3),
            PAIR: frozenset(row for row in product(RANGE, RANGE) if rng.random() < 0.1),
        },
        {
            **plain.functions,
            COUNT: {(n,): rng.choice(RANGE) for n in nodes},
            STOCK: canonical(STOCK, stock),
        },
    )


def parameters(rng: random.Random) -> tuple[Var, ...]:
    """Return one parameter of each sort."""
    return (*vocabulary.parameters(rng), Var("amount", INT))


class IntegerTerms(RandomTerms):
    """Also draws arithmetic, sums and guarded quantifiers, whose values leave `RANGE`."""

    def formula(self, depth: int, scope: tuple[Var, ...]) -> Term:
        rng = self._rng
        if depth == 0 or rng.random() < 0.7:
            return super().formula(depth, scope)
        if rng.random() < 0.3:  # the content of an option is anything if there is none
            x, y, node = Var("content", INT), Var("some", INT), self.term(NODE, 0, scope)
            key = self.term(INT, 0, tuple(v for v in scope if v != x))
            none = t.Not(t.Quantified("exists", (y,), Apply(PAIR, (key, y))))
            read = t.Or((Apply(PAIR, (key, x)), none))
            return t.Quantified(
                "exists", (x,), t.And((read, t.Or((none, Apply(AMOUNT, (node, x))))))
            )
        variables, guard = self.guarded(scope)
        body = self.formula(depth - 1, scope + variables)
        if rng.random() < 0.5:
            return t.Quantified("forall", variables, t.Implies(guard, body))
        return t.Quantified("exists", variables, t.And((guard, body)))

    def guarded(self, scope: tuple[Var, ...]) -> tuple[tuple[Var, ...], Term]:
        """Return integer variables, and a formula that holds for finitely many of their values."""
        rng = self._rng
        x, y = (Var(f"i{n}", INT) for n in rng.sample(range(3), 2))
        outer = tuple(v for v in scope if v not in (x, y))
        guard = self.restriction(x, outer)
        match rng.randrange(6):
            case 0:
                return (x, y), Apply(PAIR, (x, y))
            case 1:
                following = Equal(y, t.Arithmetic("+", x, Number(3)))
                return (y, x), t.And((t.Or((following, self.restriction(y, outer))), guard))
            case _:
                return (x,), guard

    def restriction(self, x: Var, scope: tuple[Var, ...]) -> Term:
        """Return a formula over `scope` that holds for finitely many values of `x`."""
        rng, node = self._rng, self.term(NODE, 0, scope)
        match rng.randrange(7):
            case 0:
                return Equal(x, self.term(INT, 1, scope))
            case 1:
                return t.Not(t.AtMost(Apply(STOCK, (node, x)), Number(0)))
            case 2:
                return t.Or((self.restriction(x, scope), self.restriction(x, scope)))
            case 3:
                anyone = Var("anyone", NODE)
                return t.Quantified("exists", (anyone,), self.restriction(x, (*scope, anyone)))
            case 4:
                written = Equal(x, self.term(INT, 1, scope))
                return Equal(t.Ite(written, Number(7), Apply(STOCK, (node, x))), Number(7))
            case _:
                return Apply(AMOUNT, (node, x))

    def term(self, sort: Sort, depth: int, scope: tuple[Var, ...]) -> Term:
        if sort != INT:
            return super().term(sort, depth, scope)
        rng, inner = self._rng, depth - 1
        variables = [variable for variable in scope if variable.sort == INT][-2:]
        match rng.randrange(10 if depth > 0 else 4):
            case 0 | 1 if variables:
                return rng.choice(variables)
            case 0 | 1 | 2:
                return Number(rng.randint(-3, 9))
            case 3:
                return Apply(COUNT, (self.term(NODE, 0, scope),))
            case 4:
                return Apply(STOCK, (self.term(NODE, 0, scope), self.term(INT, inner, scope)))
            case 5:
                operands = (self.term(INT, inner, scope) for _ in range(2))
                return t.Arithmetic(rng.choice(("+", "-")), *operands)
            case 6:
                operator = rng.choice(("*", "//", "%"))
                factor = rng.randint(-3 if operator == "*" else 1, 4)
                left = self.term(INT, inner, scope)
                if operator != "*" and factor == 4:  # a variable divisor, as lowering guards it
                    divisor = t.Arithmetic("+", left, Number(2))
                    divided = t.Arithmetic(operator, Number(-7), divisor)
                    return t.Ite(t.AtMost(Number(1), divisor), divided, Number(0))
                return t.Arithmetic(operator, left, Number(factor))
            case 7:
                branches = (self.term(INT, inner, scope) for _ in range(2))
                return t.Ite(self.formula(0, scope), *branches)
            case _:
                return self._sum(inner, scope)

    def _sum(self, depth: int, scope: tuple[Var, ...]) -> Term:
        match self._rng.randrange(3):
            case 0:
                variables = tuple({self._variable(): None for _ in range(2)})
                return t.Sum(variables, self.term(INT, depth, scope + variables))
            case 1:
                node, key = Var("holder", NODE), Var("key", INT)
                return t.Sum((node, key), Apply(STOCK, (node, key)))
            case _:
                variables, guard = self.guarded(scope)
                summand = self.term(INT, depth, scope + variables)
                return t.Sum(variables, t.Ite(guard, summand, Number(0)))

    def _atom(self, depth: int, scope: tuple[Var, ...]) -> Term:
        rng, depth = self._rng, min(depth, 1) + (self._rng.random() < 0.2)
        match rng.randrange(8):
            case 0 | 1:
                return t.AtMost(self.term(INT, depth, scope), self.term(INT, 0, scope))
            case 2:
                return Equal(self.term(INT, 0, scope), self.term(INT, depth, scope))
            case 3:
                return Apply(AMOUNT, (self.term(NODE, 0, scope), self.term(INT, depth, scope)))
            case _:
                return super()._atom(0, scope)
