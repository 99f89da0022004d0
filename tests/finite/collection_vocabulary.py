"""The vocabulary with lists and maps, nested and with variants; guarded random terms over it."""

import random

from accordant.finite.domains.collections import with_ranges
from accordant.finite.domains.structure import Structure
from accordant.model import term as t
from accordant.model.layout import Leaf, Product, Variant, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.term import BOOL, INT, Apply, Equal, Number, Operation, Sort, Symbol, Term, Var
from msgspec.structs import replace

from tests.finite import integer_vocabulary
from tests.finite.integer_vocabulary import IntegerTerms
from tests.finite.vocabulary import MODE, NODE, VALUE

ENTRY = Product((Leaf(VALUE), Variant(BOOL, (Leaf(INT),), (Number(0),))))
LOG = ListSort(Sort("list (Value, option int)"), ENTRY)
PATH = ListSort(Sort("list Node"), Leaf(NODE))
PATHS = ListSort(Sort("list list Node"), Leaf(PATH.sort))
CLOCK = MapSort(Sort("map Node to int"), Leaf(NODE), Leaf(INT), (Number(0),))
KEYS = MapSort(Sort("set (Mode, int)"), Product((Leaf(MODE), Leaf(INT))))
DECLARED = {d.sort: d for d in (LOG, PATH, PATHS, CLOCK, KEYS)}

STORED = {sort: Symbol(f"Node.{sort}", (NODE,), sort, mutable=True) for sort in DECLARED}
SENT = {sort: Symbol(f"sent.{sort}", (NODE, sort), BOOL, mutable=True) for sort in DECLARED}

MODEL = replace(
    integer_vocabulary.MODEL,
    sorts=(*integer_vocabulary.MODEL.sorts, *DECLARED.values()),
    symbols=(*integer_vocabulary.MODEL.symbols, *STORED.values(), *SENT.values()),
)


def random_structure(rng: random.Random, mutable_from: Structure | None = None) -> Structure:
    """Return a structure whose lists and maps are in their ranges."""
    plain = integer_vocabulary.random_structure(rng, mutable_from)
    carriers = with_ranges(MODEL, plain.carriers)
    nodes, relations, functions = carriers[NODE], dict(plain.relations), dict(plain.functions)
    for sort in DECLARED:
        values = [carriers[sort][0], *(rng.choice(carriers[sort]) for _ in range(3))]
        functions[STORED[sort]] = {(node,): rng.choice(values) for node in nodes}
        relations[SENT[sort]] = frozenset((rng.choice(nodes), rng.choice(values)) for _ in range(3))
    return Structure(carriers, relations, functions)


def parameters(rng: random.Random) -> tuple[Var, ...]:
    """Return one parameter of each sort."""
    own = (Var(f"c{i}", sort) for i, sort in enumerate(DECLARED))
    return (*integer_vocabulary.parameters(rng), *own)


def _key(declaration: ListSort | MapSort) -> tuple[Sort, ...]:
    return leaves(declaration.element if isinstance(declaration, ListSort) else declaration.key)


def _between(low: Term, x: Term, high: Term) -> Term:
    return t.And((t.AtMost(low, x), t.Not(t.AtMost(high, x))))


class CollectionTerms(IntegerTerms):
    """Also draws operations and joins, whose values leave their ranges, and their guards."""

    def guarded(self, scope: tuple[Var, ...]) -> tuple[tuple[Var, ...], Term]:
        rng = self._rng
        sort = rng.choice([*DECLARED])
        x, i, j = Var(f"l{rng.randrange(2)}", sort), Var("i0", INT), Var("i1", INT)
        outer = tuple(v for v in scope if v not in (x, i, j))
        log = self.term(LOG.sort, 1, outer)
        length = Operation("length", (log,), INT)
        match rng.randrange(6):
            case 0:
                return (j, i), t.And((_between(Number(0), i, j), t.Not(t.AtMost(length, j))))
            case 1:
                element = Equal(j, Operation("at", (log, i), INT, 2))
                return (j, i), t.And((element, _between(Number(0), i, length)))
            case 2:
                return (i,), self.restriction(i, outer)
            case _:
                return (x,), self.restriction(x, outer)

    def restriction(self, x: Var, scope: tuple[Var, ...]) -> Term:
        rng = self._rng
        holders = [d for d in DECLARED.values() if x.sort in _key(d)]
        match rng.randrange(7):
            case 0:
                return t.Or((self.restriction(x, scope), self.restriction(x, scope)))
            case 1:
                anyone = Var("anyone", NODE)
                return t.Quantified("exists", (anyone,), self.restriction(x, (*scope, anyone)))
            case 2:
                return Equal(x, self.term(x.sort, 1, scope))
            case 3 | 4 if holders:
                holder = rng.choice(holders)
                row = (x if sort == x.sort else self.term(sort, 0, scope) for sort in _key(holder))
                return Operation("contains", (self.term(holder.sort, 1, scope), *row), BOOL)
            case 5 if x.sort == INT:
                moved = t.Arithmetic(rng.choice("+-"), self.term(INT, 0, scope), x)
                return _between(self.term(INT, 0, scope), moved, self.term(INT, 0, scope))
            case _ if x.sort == INT:
                span = _between(self.term(INT, 0, scope), x, self.term(INT, 0, scope))
                stock = Apply(integer_vocabulary.STOCK, (self.term(NODE, 0, scope), x))
                return t.And((span, t.Not(Equal(stock, Number(rng.randrange(2))))))
            case 4 | 5 if isinstance(DECLARED[x.sort], ListSort):
                return Operation("prefix", (x, self.term(x.sort, 1, scope)), BOOL)
            case _:
                return Apply(SENT[x.sort], (self.term(NODE, 0, scope), x))

    def term(self, sort: Sort, depth: int, scope: tuple[Var, ...]) -> Term:
        rng, inner = self._rng, max(0, depth - 1)
        if sort in DECLARED:
            return self._collection(DECLARED[sort], depth, scope)
        if sort not in (INT, NODE, VALUE) or depth == 0 or rng.random() < 0.5:
            return super().term(sort, depth, scope)
        match rng.randrange(3) if sort == INT else 0:
            case 0:
                whole = self.term(PATH.sort if sort == NODE else LOG.sort, inner, scope)
                return Operation("at", (whole, self._index(scope)), sort, 2 * (sort == INT))
            case 1:
                return Operation("length", (self.term(rng.choice([*DECLARED]), depth, scope),), INT)
            case _:
                whole, key = self.term(CLOCK.sort, depth, scope), self.term(NODE, 0, scope)
                return Operation("get", (whole, key, self.term(INT, 0, scope)), INT)

    def _index(self, scope: tuple[Var, ...]) -> Term:
        rng = self._rng
        return Number(rng.randint(-1, 3)) if rng.random() < 0.7 else self.term(INT, 0, scope)

    def _collection(self, declared: ListSort | MapSort, depth: int, scope: tuple[Var, ...]) -> Term:
        rng, sort, inner = self._rng, declared.sort, depth - 1
        is_list = isinstance(declared, ListSort)
        match rng.randrange(11 if depth > 0 else 4):
            case 0 | 1:
                return rng.choice([variable for variable in scope if variable.sort == sort][-2:])
            case 2:
                return Apply(STORED[sort], (self.term(NODE, 0, scope),))
            case 3:
                return self._single(declared, 0, scope)
            case 4:
                return Operation("empty", (), sort)
            case 5 if is_list:
                ends = self._index(scope), self._index(scope)
                return Operation("slice", (self.term(sort, depth, scope), *ends), sort)
            case 6 if declared == PATH:
                return Operation(
                    "at", (self.term(PATHS.sort, inner, scope), self._index(scope)), sort
                )
            case 7:
                return t.Ite(self.formula(0, scope), *(self.term(sort, inner, scope) for _ in "ab"))
            case 8 | 9:
                return self._join(declared, scope)
            case _:
                return Operation("+", tuple(self.term(sort, inner, scope) for _ in "ab"), sort)

    def _single(self, declared: ListSort | MapSort, depth: int, scope: tuple[Var, ...]) -> Term:
        key = tuple(self.term(sort, depth, scope) for sort in _key(declared))
        if isinstance(declared, ListSort):
            return Operation("unit", key, declared.sort)
        value = (self.term(sort, depth, scope) for sort in declared.value_sorts)
        return Operation("entry", (*key, *value), declared.sort, len(key))

    def _join(self, declared: ListSort | MapSort, scope: tuple[Var, ...]) -> Term:
        empty = Operation("empty", (), declared.sort)
        if declared == CLOCK:  # its bodies have to agree, so each has a key of its own
            node = Var("key", NODE)
            entry = Operation("entry", (node, self.term(INT, 0, (*scope, node))), CLOCK.sort, 1)
            return t.Join((node,), t.Ite(self.formula(0, (*scope, node)), entry, empty))
        i = Var("position", INT)
        guard = self.restriction(i, tuple(v for v in scope if v != i))
        return t.Join((i,), t.Ite(guard, self._single(declared, 0, (*scope, i)), empty))

    def _atom(self, depth: int, scope: tuple[Var, ...]) -> Term:
        rng, depth = self._rng, min(depth, 1)
        declared = rng.choice([*DECLARED.values()])
        whole = self.term(declared.sort, depth, scope)
        match rng.randrange(7):
            case 0:
                return Equal(whole, self.term(declared.sort, depth, scope))
            case 1 if isinstance(declared, ListSort):
                return Operation("prefix", (self.term(declared.sort, depth, scope), whole), BOOL)
            case 2:
                row = (self.term(sort, 0, scope) for sort in _key(declared))
                return Operation("contains", (whole, *row), BOOL)
            case 3:
                return Apply(SENT[declared.sort], (self.term(NODE, 0, scope), whole))
            case _:
                return super()._atom(depth, scope)
