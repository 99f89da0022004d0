"""A comparison of a set's size as a test for a declared quorum, which needs no arithmetic.

`2 * size(votes) > total Server` becomes `exists q: Majority. forall n. n in q -> n in votes`, if
the solver shows that the comparison and the quorum's threshold agree on every size.

Why it is sound. The elements of the quorum's sort are the sets whose sizes meet the threshold. A
set that meets it includes one, namely itself. A set that includes one meets it, since the threshold
is monotone. That, and that the sort is not empty, are proved here first. So each formula keeps its
value in every state.

A handler may also test `size(votes) = total Server // 2 + 1`, which only implies that there is a
quorum. That becomes the test for one and a new Boolean parameter of the action. With the old test's
value for that parameter, each formula again keeps its value, so the action only gains steps.
"""

from collections.abc import Iterator, Set
from itertools import product
from typing import Literal

from msgspec.structs import replace
lazy import z3

from accordant.model import system
from accordant.model.formulas.forms import rebuild
from accordant.model.formulas.membership import mentioned
from accordant.model.sorts import IntegerSort, RoleSort
from accordant.model.system import Action, Boolean, Comparison, Condition, Model, QuorumLayout
from accordant.model.term import (
    BOOL,
    ONE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Ite,
    Join,
    Number,
    Quantified,
    Sort,
    Sum,
    Term,
    Var,
    conjunction,
    exists,
    forall,
    free_variables,
    implication,
    is_nonlinear,
    negation,
    subterms,
)
from accordant.verdict import FactProved
lazy from accordant.prove.quorums import Counting, Unsupported

type _Reading = Literal["same", "opposite", "stronger"]
"""What a comparison is to the test for a quorum."""


def size_test(model: Model, atom: Term) -> tuple[Var, Term, Condition] | None:
    """Return the node, the set and the threshold, if an atom compares the size of one set.

    The set is of the nodes of a role. All else in the atom is a number, total or parameter.
    """
    if not isinstance(atom, AtMost | Equal):
        return None
    roles, sets = {d.sort for d in model.sorts_of(RoleSort)}, dict[tuple[Var, Term], None]()

    def linear(term: Term) -> system.Linear | None:
        match term:
            case Number(value=value):
                return system.Number(value)
            case Apply(symbol=symbol) if symbol.kind == "parameter":
                return system.Quantity("parameter", symbol.declared)
            case Arithmetic(operator="+" | "-" | "*" | "//" as operator) if not is_nonlinear(term):
                left, right = linear(term.left), linear(term.right)
                return left and right and system.Arithmetic(operator, left, right)
            case Sum(variables=(node,), body=body) if node.sort in roles:
                if body == ONE:
                    return system.Quantity("total", node.sort.name)
                if isinstance(body, Ite) and {body.then, body.otherwise} == {ONE, ZERO}:
                    inside = body.condition if body.then == ONE else negation(body.condition)
                    sets[node, inside] = None
                    return system.Quantity("size", "size")
        return None

    left, right = linear(atom.left), linear(atom.right)
    if left is None or right is None or len(sets) != 1:
        return None
    ((node, inside),) = sets
    return node, inside, Comparison("<=" if isinstance(atom, AtMost) else "=", left, right)


def size_tests(model: Model) -> Iterator[tuple[Var, Term, Condition]]:
    """Yield `size_test` of each such atom in a model's properties and actions."""
    formulas = mentioned(model) if model.sorts_of(IntegerSort) else ()
    atoms = dict.fromkeys(part for formula in formulas for part in subterms(formula))
    return filter(None, (size_test(model, atom) for atom in atoms))


def is_quorum(model: Model, quorum: QuorumLayout, threshold: Condition) -> bool:
    """Whether it is proved that a set includes a quorum exactly if it meets a threshold."""
    if quorum.met is not None or quorum.base is not None:
        return False
    try:
        counting, size = Counting(model), z3.Int("size")
        differ = counting.condition(quorum.threshold, size) != counting.condition(threshold, size)
        agree = counting.solve([size >= 0, size <= counting.totals[quorum.of.name], differ], ())
        if not isinstance(agree, FactProved):
            return False
        verdicts = (counting.available(quorum), counting.monotone(quorum))
        return all(isinstance(verdict, FactProved) for verdict in verdicts)
    except Unsupported:
        return False


def implied(condition: Condition) -> tuple[Condition, ...]:
    """Return the bounds that follow from an equation of a size with totals or parameters."""
    if not isinstance(condition, Comparison) or condition.operator != "=":
        return ()
    left, right = condition.left, condition.right
    if isinstance(left, system.Number) or isinstance(right, system.Number):
        return ()
    return Comparison("<=", left, right), Comparison("<=", right, left)


def with_quorum_tests(model: Model) -> Model:
    """Return the model with tests for quorums in place of all its sums; itself if some are left.

    A proof that has other sums may need these as numbers too.
    """
    tests = {(node.sort, c) for node, _, c in size_tests(model)} if model.quorums else ()
    readings: dict[tuple[Sort, Condition], tuple[QuorumLayout, _Reading]] = {}
    for (role, condition), quorum in product(tests, model.quorums):
        ways: list[tuple[Condition, _Reading]] = [(condition, "same")]
        ways += [(Boolean("not", (condition,)), "opposite")]
        ways += ((bound, "stronger") for bound in implied(condition))
        for threshold, way in ways if quorum.of == role else ():
            if (role, condition) not in readings and is_quorum(model, quorum, threshold):
                readings[role, condition] = quorum, way

    def read(term: Term, guesses: dict[Term, Var], known: Set[Var] | None = None) -> Term:
        test = size_test(model, term)
        if test is None or (test[0].sort, test[2]) not in readings:
            if isinstance(term, Quantified | Sum | Join) and known is not None:
                known = known - {*term.variables}
            return rebuild(term, lambda child: read(child, guesses, known))
        node, inside, condition = test
        quorum, way = readings[node.sort, condition]
        chosen = Var(f"quorum of {node.name}", quorum.sort)  # no identifier, so it captures nothing
        every = forall((node,), implication(Apply(quorum.member, (node, chosen)), inside))
        some = exists((chosen,), every)
        if way != "stronger":
            return some if way == "same" else negation(some)
        if known is None or not free_variables(term) <= known:
            return term  # one parameter cannot stand for several values
        return conjunction(
            (some, guesses.setdefault(term, Var(f"equal size {len(guesses)}", BOOL)))
        )

    def step(action: Action) -> Action:
        guesses: dict[Term, Var] = {}

        def own(term: Term, *bound: Var) -> Term:
            return read(term, guesses, {*action.parameters}.difference(bound))

        found = replace(
            action,
            guard=own(action.guard),
            assumption=own(action.assumption),
            sets=own(action.sets),
            above=own(action.above),
            contents=tuple(
                replace(c, formula=own(c.formula, *c.variables)) for c in action.contents
            ),
            updates=tuple(replace(u, value=own(u.value, *u.formals)) for u in action.updates),
            assertions=tuple(replace(a, formula=own(a.formula)) for a in action.assertions),
        )
        return replace(found, parameters=(*action.parameters, *guesses.values()))

    if not readings:
        return model
    properties = tuple(replace(p, formula=read(p.formula, {})) for p in model.properties)
    found = replace(model, actions=tuple(map(step, model.actions)), properties=properties)
    left = (part for formula in mentioned(found) for part in subterms(formula))
    return model if any(isinstance(part, Sum) for part in left) else found
