"""Everything that the checker assumes beyond first-order logic and linear arithmetic.

Each law is a formula that holds for all values of its free variables.
`tests/proofcheck/test_laws.py` evaluates them all with the reference evaluator.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import reduce
from typing import assert_never

from accordant.model import system
from accordant.model import term as t
from accordant.model.layout import leaves
from accordant.model.sorts import IntegerSort, ListSort, MapSort, RoleSort, SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, ONE, ZERO, Operation, Sort, Term, Var
from accordant.proofcheck.terms import free_in_order, rewritten, substitute

SIZE = system.Quantity("size", "size")

_I, _J, _K = (Var(name, INT) for name in "ijk")


def variables(prefix: str, sorts: Iterable[Sort]) -> tuple[Var, ...]:
    """Return a variable of each sort."""
    return tuple(Var(f"{prefix}_{number}", sort) for number, sort in enumerate(sorts))


def _given(*formulas: Term) -> Term:
    """Return that the last formula follows from the others."""
    return t.implication(t.conjunction(formulas[:-1]), formulas[-1])


def _both(*formulas: Term) -> Term:
    return t.conjunction(formulas)


def _same(left: Iterable[Term], right: Iterable[Term]) -> Term:
    return t.conjunction(t.equal(*pair) for pair in zip(left, right, strict=True))


def _less(left: Term, right: Term) -> Term:
    return t.negation(t.at_most(right, left))


def _plus(left: Term, right: Term) -> Term:
    return t.arithmetic("+", left, right)


def _minus(left: Term, right: Term) -> Term:
    return t.arithmetic("-", left, right)


def _greater(left: Term, right: Term) -> Term:
    return t.ite(t.at_most(left, right), right, left)


def _between(low: Term, index: Term, high: Term) -> Term:
    return _both(t.at_most(low, index), _less(index, high))


def _length(whole: Term) -> Term:
    return Operation("length", (whole,), INT)


def _contains(whole: Term, row: Iterable[Term]) -> Term:
    return Operation("contains", (whole, *row), BOOL)


def _prefix(part: Term, whole: Term) -> Term:
    return Operation("prefix", (part, whole), BOOL)


def count(bound: Sequence[Var], condition: Term) -> Term:
    """Return the number of the values of some variables that satisfy a condition."""
    return t.summation(bound, t.ite(condition, ONE, ZERO))


# --- lists ---------------------------------------------------------------------------------------


def _row(of: ListSort, whole: Term, index: Term) -> list[Term]:
    return [Operation("at", (whole, index), s, i) for i, s in enumerate(leaves(of.element))]


def of_lists(of: ListSort) -> Iterator[Term]:
    """Yield the definitions of the operations by lengths and elements, and extensionality."""
    a, b, x = Var("a", of.sort), Var("b", of.sort), variables("e", leaves(of.element))
    empty, unit = Operation("empty", (), of.sort), Operation("unit", x, of.sort)
    joined, part = Operation("+", (a, b), of.sort), Operation("slice", (a, _I, _J), of.sort)
    prefix, start = _prefix(a, b), _greater(ZERO, _I)
    stop = t.ite(t.at_most(_J, _length(a)), _J, _length(a))

    def inside(whole: Term) -> Term:
        return _between(ZERO, _K, _length(whole))

    def reads(whole: Term, source: Term, index: Term) -> Term:
        return _same(_row(of, whole, _K), _row(of, source, index))

    yield t.at_most(ZERO, _length(a))
    yield t.equal(_length(empty), ZERO)
    yield _both(t.equal(_length(unit), ONE), _same(_row(of, unit, ZERO), x))
    yield t.equal(_length(joined), _plus(_length(a), _length(b)))
    yield _given(inside(a), reads(joined, a, _K))
    yield _given(
        _between(_length(a), _K, _length(joined)), reads(joined, b, _minus(_K, _length(a)))
    )
    yield t.equal(_length(part), _greater(ZERO, _minus(stop, start)))
    yield _given(inside(part), reads(part, a, _plus(_K, start)))
    agree = t.forall((_K,), _given(inside(a), _both(_less(_K, _length(b)), reads(a, b, _K))))
    yield t.Iff(prefix, agree)
    yield t.Iff(_contains(a, x), t.exists((_K,), _both(inside(a), _same(_row(of, a, _K), x))))
    yield _given(t.equal(_length(a), _length(b)), agree, t.equal(a, b))
    # The rest follows from these, and spares most proofs about logs the positions.
    c, shorter = Var("c", of.sort), t.at_most(_length(a), _length(b))
    yield _given(prefix, shorter)
    yield _given(t.equal(_length(a), ZERO), t.equal(a, empty))
    yield _given(t.Or((t.equal(a, b), t.equal(_length(a), ZERO))), prefix)
    yield _given(prefix, t.equal(_length(a), _length(b)), t.equal(a, b))
    yield _given(prefix, _prefix(b, c), _prefix(a, c))
    yield _given(_prefix(a, c), _prefix(b, c), shorter, prefix)
    yield _prefix(a, joined)
    yield _given(t.at_most(_I, ZERO), _prefix(part, a))


def of_list_comprehension(of: ListSort, join: t.Join) -> Iterator[Term]:
    """Yield its length and its elements, and their positions if each index of a range gives one."""
    (index,), body, x = join.variables, join.body, variables("e", leaves(of.element))
    yield t.equal(_length(join), t.Sum((index,), _length(body)))
    yield t.Iff(_contains(join, x), t.exists((index,), _contains(body, x)))
    one_each = t.equal(_length(body), t.ite(_between(_I, index, _J), ONE, ZERO))
    placed = _same(_row(of, join, _minus(index, _I)), _row(of, body, ZERO))
    yield _given(
        t.forall((index,), one_each),
        _both(
            t.equal(_length(join), _greater(ZERO, _minus(_J, _I))),
            t.forall((index,), _given(_between(_I, index, _J), placed)),
        ),
    )


def of_fold(one: t.Sum | t.Join, sorts: Mapping[Sort, ListSort | MapSort]) -> Iterator[Term]:
    """Yield that a sum or comprehension over a list is a monoid homomorphism; else nothing.

    Such a binder adds up `item(xs[k], k)` for `0 <= k < len(xs)`, in ascending order. Let `F(a, i)`
    add up `item(a[k], i + k)` for `0 <= k < len(a)`. Then the binder is `F(xs, 0)`, and `F` of no
    or one element is nothing or its item. The positions of `a + b` are those of `a` and then those
    of `b`, and `+` is associative on integers and on lists, so `F(a + b, i)` is
    `F(a, i) + F(b, i + len(a))`. A concatenation is at least as long as each of its items.

    This holds for any item, so its constant subterms become further arguments of `F`, which lets
    binders before and after a step share it. Those in an inner sum or comprehension stay, since
    they may be what makes it finite.

    The variables of `one` must be numbered, so that none is shadowed or has a name used here.
    """
    index, body, is_sum = one.variables[0], one.body, isinstance(one, t.Sum)
    nothing = ZERO if is_sum else Operation("empty", (), one.sort)
    if len(one.variables) > 1 or isinstance(sorts.get(one.sort), MapSort):
        return
    if not isinstance(body, t.Ite) or body.otherwise != nothing:
        return
    guard, outer = t.conjuncts(body.condition), t.free_variables(one)
    for whole in t.subterms(body.condition):
        of, inside = sorts.get(whole.sort), t.conjuncts(_between(ZERO, index, _length(whole)))
        if isinstance(of, ListSort) and {*inside} <= {*guard} and t.free_variables(whole) <= outer:
            break
    else:
        return
    element, constants = variables("e", leaves(of.element)), dict[Var, Term]()
    reads = dict(zip(_row(of, whole, index), element, strict=True))

    def abstracted(part: Term) -> Term | None:
        if t.free_variables(part) <= outer and not isinstance(part, t.Number) and part != nothing:
            constants[name := Var(f"p_{len(constants)}", part.sort)] = part
            return name
        return rewritten(part, reads.get) if isinstance(part, t.Sum | t.Join) else reads.get(part)

    kept = t.conjunction(part for part in guard if part not in inside)
    item = rewritten(t.ite(kept, body.then, nothing), abstracted)

    def item_at(source: Term, position: Term, offset: Term) -> Term:
        values: dict[Var, Term] = {variable: variable for variable in t.free_variables(item)}
        values.update(zip(element, _row(of, source, position), strict=True))
        return substitute(item, {**values, index: _plus(offset, position)})

    def fold(source: Var, offset: Var) -> Term:
        within = _between(ZERO, _K, _length(source))
        return type(one)((_K,), t.ite(within, item_at(source, _K, offset), nothing))

    # Arguments are given by equations, because the encoding identifies a binder by its text.
    a, b, c = variables("l", [of.sort] * 3)
    first, second, size = fold(a, _I), fold(b, _J), _length(a)
    both = _plus(first, second) if is_sum else Operation("+", (first, second), one.sort)
    own = _same((a, _I, *constants), (whole, ZERO, *constants.values()))
    yield _given(own, t.equal(one, first))
    yield _given(t.equal(size, ZERO), t.equal(first, nothing))
    yield _given(t.equal(size, ONE), t.equal(first, item_at(a, ZERO, _I)))
    joined = _same((c, _J), (Operation("+", (a, b), of.sort), _plus(_I, size)))
    yield _given(joined, t.equal(fold(c, _I), both))
    if not is_sum:
        longer = t.at_most(_length(item_at(a, _K, _I)), _length(first))
        yield _given(_between(ZERO, _K, size), longer)


# --- maps, and sets inside other values ----------------------------------------------------------


def _value(whole: Term, key: Sequence[Term], defaults: Sequence[Term]) -> list[Term]:
    return [Operation("get", (whole, *key, d), d.sort, i) for i, d in enumerate(defaults)]


def of_maps(of: MapSort) -> Iterator[Term]:
    """Yield the definitions of the operations by keys and values, and extensionality."""
    a, b = Var("a", of.sort), Var("b", of.sort)
    key, other = variables("k", leaves(of.key)), variables("o", leaves(of.key))
    value, default = variables("v", of.value_sorts), variables("d", of.value_sorts)
    entry = Operation("entry", (*other, *value), of.sort, len(key))
    merged = Operation("+", (a, b), of.sort)
    in_a, in_b = _contains(a, key), _contains(b, key)

    yield t.Not(_contains(Operation("empty", (), of.sort), key))
    yield t.Iff(_contains(entry, key), _same(key, other))
    yield t.Iff(_contains(merged, key), t.Or((in_a, in_b)))
    for column, own in enumerate(default):
        read_a, read_b, read_entry, read_merged = (
            _value(whole, key, default)[column] for whole in (a, b, entry, merged)
        )
        yield t.equal(read_a, t.ite(in_a, _value(a, key, of.default)[column], own))
        yield t.equal(read_entry, t.ite(_same(key, other), value[column], own))
        yield t.equal(read_merged, t.ite(in_b, read_b, read_a))
    agree = _both(t.Iff(in_a, in_b), _same(_value(a, key, of.default), _value(b, key, of.default)))
    yield _given(t.forall(key, agree), t.equal(a, b))
    yield t.equal(_length(a), count(key, in_a))


def of_map_comprehension(of: MapSort, join: t.Join) -> Iterator[Term]:
    """Yield that it has the entries of all its bodies."""
    key, body = variables("k", leaves(of.key)), join.body
    yield t.Iff(_contains(join, key), t.exists(join.variables, _contains(body, key)))
    same = _same(_value(join, key, of.default), _value(body, key, of.default))
    yield t.forall(join.variables, _given(_contains(body, key), same))


# --- sums ----------------------------------------------------------------------------------------
# The compiler accepts only sums in which finitely many summands are not zero.


def comparison(sums: Sequence[tuple[int, t.Sum]], keys: int) -> Term:
    """If a linear combination of sums exceeds its summands at some keys, another is positive.

    The sums must range over the same sorts. Keys that are equal count once.

    This shows that a transfer creates no money. Take the total after the step minus the total
    before it, with the payer and the payee as keys. Their summands cancel. So if the total had
    grown, some third account would have gained, which the step excludes. The opposite factors show
    that no money is lost.
    """
    sorts = [variable.sort for variable in sums[0][1].variables]
    total: list[Term] = []
    bodies: list[t.Sum] = []
    for number, (factor, one) in enumerate(sums):
        free = free_in_order(one)
        own = variables(f"s{number}", (variable.sort for variable in free))
        renamed = substitute(one, dict(zip(free, own, strict=True)))
        assert isinstance(renamed, t.Sum)
        total.append(t.arithmetic("*", renamed, t.Number(factor)))
        bodies.append(t.Sum(renamed.variables, t.arithmetic("*", renamed.body, t.Number(factor))))

    def summand(key: Sequence[Var]) -> Term:
        return reduce(_plus, (_body_at(body, key) for body in bodies))

    def is_new(key: Sequence[Var], others: Iterable[Sequence[Var]]) -> Term:
        return t.conjunction(t.negation(_same(key, other)) for other in others)

    listed = [variables(f"k{number}", sorts) for number in range(keys)]
    known = (t.ite(is_new(key, listed[:i]), summand(key), ZERO) for i, key in enumerate(listed))
    other = variables("w", sorts)
    positive = t.exists(other, _both(is_new(other, listed), _less(ZERO, summand(other))))
    return _given(_less(reduce(_plus, [ZERO, *known]), reduce(_plus, total)), positive)


def regrouping(one: t.Sum, outer: Sequence[int]) -> Term:
    """A sum over several variables is a sum of sums, in any order.

    The total of `stock[shop][item]` is thus the sum of the shops' totals, or of the items' totals.
    """
    first = tuple(dict.fromkeys(one.variables[position] for position in outer))
    rest = (variable for variable in one.variables if variable not in first)
    return t.equal(one, t.summation(first, t.summation(rest, one.body)))


def shift(one: t.Sum) -> Term:
    """A sum over all integers stays the same if a constant is added to its variable.

    This relates a sum over `log[1:]` to one over `log`, whose indexes differ by one.
    """
    return t.equal(one, t.Sum((_K,), _body_at(one, (_plus(_K, _I),))))


def of_ranges() -> Term:
    """The number of integers in a range."""
    return t.equal(count((_K,), _between(_I, _K, _J)), _greater(ZERO, _minus(_J, _I)))


def of_quorum(quorum: system.QuorumLayout, one: t.Sum) -> Iterator[Term]:
    """Yield that a counted set includes a quorum exactly if a size up to its own is enough.

    Elsewhere a quorum is an abstract set. This law connects `2 * size(votes) > total Voter` in one
    formula with `votes includes Majority` in another.
    """
    counts = isinstance(one.body, t.Ite) and {one.body.then, one.body.otherwise} == {ZERO, ONE}
    if counts and [node.sort for node in one.variables] == [quorum.of]:
        chosen = Var("q", quorum.sort)
        member = t.Apply(quorum.member, (*one.variables, chosen))
        inside = t.forall(one.variables, _given(member, t.equal(one.body, ONE)))
        enough = _both(_between(ZERO, _K, _plus(one, ONE)), condition(quorum.threshold, {SIZE: _K}))
        yield _given(condition(quorum.threshold, {SIZE: one}), t.exists((chosen,), inside))
        yield _given(t.exists((chosen,), inside), t.exists((_K,), enough))


def _body_at(one: t.Sum, values: Sequence[Term]) -> Term:
    scope: dict[Var, Term] = {variable: variable for variable in free_in_order(one)}
    return substitute(one.body, scope | dict(zip(one.variables, values, strict=True)))


# --- what the sorts of a model are ---------------------------------------------------------------


def of_model(model: Model) -> Iterator[tuple[str, Term]]:
    """Yield named formulas that hold in real executions, and that the model's axioms leave out."""
    for sort, follows in model.counters.items():
        x, y = variables("c", (sort, sort))
        yield f"{sort}: each has a next", t.forall((x,), t.exists((y,), t.Apply(follows, (x, y))))
    # A shared constant that is a set of nodes is one of the sets that facts speak of.
    roles = {(role.sort,) for role in model.sorts_of(RoleSort)}
    for of in model.sorts_of(SetSort):
        *row, whole = variables("m", of.member.arguments)
        for s in model.symbols:
            is_set = s.kind == "variable" and s.result == BOOL and not (s.mutable or s.holder)
            if is_set and s.arguments in roles and s.arguments == of.member.arguments[:-1]:
                same = t.Iff(t.Apply(of.member, (*row, whole)), t.Apply(s, tuple(row)))
                yield f"{s}: is a set", t.exists((whole,), t.forall(row, same))
    if model.sorts_of(IntegerSort):
        for assumption in model.assumptions:
            yield f"{assumption.parameter}: assumed", condition(assumption.condition, {})
            yield (
                f"{assumption.parameter}: assumed",
                t.at_most(ZERO, parameter(assumption.parameter)),
            )


def parameter(name: str) -> Term:
    """Return the constant for a parameter of the protocol."""
    return t.Apply(
        t.Symbol(f"parameter {name}", (), INT, False, kind="parameter", declared=name), ()
    )


def condition(part: system.Condition, known: Mapping[system.Quantity, Term]) -> Term:
    """Return a threshold or an assumption as a formula. `known` has `size`, and may have totals."""
    if isinstance(part, system.Boolean):
        operands = [condition(operand, known) for operand in part.operands]
        if part.operator == "not":
            return t.negation(*operands)
        return t.disjunction(operands) if part.operator == "or" else t.conjunction(operands)
    left, right = linear(part.left, known), linear(part.right, known)
    return {
        "=": t.equal(left, right),
        "!=": t.negation(t.equal(left, right)),
        "<": _less(left, right),
        "<=": t.at_most(left, right),
        ">": _less(right, left),
        ">=": t.at_most(right, left),
    }[part.operator]


def linear(part: system.Linear, known: Mapping[system.Quantity, Term]) -> Term:
    """Return a term of a threshold as a term of the model."""
    match part:
        case system.Number():
            return t.Number(part.value)
        case system.Arithmetic():
            return t.arithmetic(part.operator, linear(part.left, known), linear(part.right, known))
        case system.Quantity():
            if part in known or part.kind == "size":
                return known[SIZE if part.kind == "size" else part]
            total = t.Sum((Var("n", Sort(part.name)),), ONE)
            return total if part.kind == "total" else parameter(part.name)
    assert_never(part)
