"""A comparison of a set's size as a test for a declared quorum, which needs no arithmetic.

`2 * size(votes) > total Server` becomes `exists q: Majority. forall n. n in q -> n in votes`, if
the solver shows that the comparison and the quorum's threshold agree on every size.

Why it is sound. The elements of the quorum's sort are the sets whose sizes meet the threshold. A
set that meets it includes one, namely itself. A set that includes one meets it, since the threshold
is monotone. That, and that the sort is not empty, are proved here first. So each formula keeps its
value in every state.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from accordant.model import system
from accordant.model.forms import rebuild
from accordant.model.membership import mentioned
from accordant.model.sorts import IntegerSort, RoleSort
from accordant.model.system import Action, Boolean, Comparison, Condition, Model, QuorumLayout
from accordant.model.term import (
    ONE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Ite,
    Number,
    Sum,
    Term,
    Var,
    exists,
    forall,
    implication,
    negation,
    subterms,
)
from accordant.verdict import FactProved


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
            case Arithmetic(operator="+" | "-" | "*" | "//" as operator):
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
    import z3

    from accordant.prove.counting import Counting, Unsupported

    if quorum.met is not None or quorum.base is not None:
        return False
    try:
        counting, size = Counting(model), z3.Int("size")
        differ = counting.condition(quorum.threshold, size) != counting.condition(threshold, size)
        agree = counting.solve([size >= 0, size <= counting.totals[quorum.of.name], differ], ())
        verdicts = (agree, counting.available(quorum), counting.monotone(quorum))
        return all(isinstance(verdict, FactProved) for verdict in verdicts)
    except Unsupported:
        return False


def with_quorum_tests(model: Model) -> Model:
    """Return the model with tests for quorums in place of all its sums; itself if some are left.

    A proof that has other sums may need these as numbers too.
    """
    tests = {(node.sort, c) for node, _, c in size_tests(model)} if model.quorums else ()
    readings = {
        (role, condition): (quorum, holds)
        for role, condition in tests
        for quorum in reversed(model.quorums)
        for holds in (True, False)
        if quorum.of == role
        and is_quorum(model, quorum, condition if holds else Boolean("not", (condition,)))
    }

    def read(term: Term) -> Term:
        test = size_test(model, term)
        if test is None or (test[0].sort, test[2]) not in readings:
            return rebuild(term, read)
        node, inside, condition = test
        quorum, holds = readings[node.sort, condition]
        chosen = Var(f"quorum of {node.name}", quorum.sort)  # no identifier, so it captures nothing
        every = forall((node,), implication(Apply(quorum.member, (node, chosen)), inside))
        return exists((chosen,), every) if holds else negation(exists((chosen,), every))

    def step(action: Action) -> Action:
        return replace(
            action,
            guard=read(action.guard),
            assumption=read(action.assumption),
            sets=read(action.sets),
            above=read(action.above),
            contents=tuple(replace(c, formula=read(c.formula)) for c in action.contents),
            updates=tuple(replace(u, value=read(u.value)) for u in action.updates),
            assertions=tuple(replace(a, formula=read(a.formula)) for a in action.assertions),
        )

    if not readings:
        return model
    properties = tuple(replace(p, formula=read(p.formula)) for p in model.properties)
    found = replace(model, actions=tuple(map(step, model.actions)), properties=properties)
    left = (part for formula in mentioned(found) for part in subterms(formula))
    return model if any(isinstance(part, Sum) for part in left) else found
