"""Formulas about quorums of a set, and about the sizes of small sets.

They are built and recognised here, so that lowering, the evaluators and inference agree on their
form.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import combinations, product

from accordant.model.formulas.forms import Names, numbered, rename, transform
from accordant.model.layout import StoredSet
from accordant.model.sorts import SetSort
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Iff,
    Not,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    free_among,
    free_variables,
    is_larger,
    negation,
    subterms,
    symbols_of,
)

_KEYS = 2
"""Variables at most that select one of the `base_sets`."""

_SIZE, _DEPTH = 12, 5
"""How large the formula of such a set may be."""

Contains = Callable[[Var], Term]
"""A set of nodes, as the formula that a node is in it."""


def has_base(base: Symbol, quorum: Term, node: Var, inside: Term) -> Term:
    """Return that `quorum` is a quorum of the set of those `node`s of which `inside` holds."""
    return forall((node,), equivalence(Apply(base, (node, quorum)), inside))


def base_given(formula: Term, quorum: Var) -> tuple[Var, Term] | None:
    """Return the `node` and `inside` of a formula that `has_base` made; None for any other."""
    match formula:
        case Quantified(kind="forall", variables=(node,), body=body):
            inside = base_condition(body, node, quorum)
            return None if inside is None else (node, inside)
    return None


def base_condition(body: Term, node: Var, quorum: Var) -> Term | None:
    """Return `c` if `body` says that `node` is in the base of `quorum` exactly if `c` holds."""
    match body:
        case Iff(left=atom, right=inside):
            pass
        case Not(operand=atom):
            inside = FALSE
        case _:
            atom, inside = body, TRUE
    if not isinstance(atom, Apply) or atom.symbol.kind != "base":
        return None
    exact = atom.arguments == (node, quorum) and not free_among((quorum,), inside)
    return inside if exact else None


def mentioned(model: Model) -> Iterator[Term]:
    """Yield the formulas and values of the properties and actions."""
    yield from (property_.formula for property_ in model.properties)
    for action in model.actions:
        yield from (action.guard, *(content.formula for content in action.contents))
        yield from (update.value for update in action.updates)
        yield from (assertion.formula for assertion in action.assertions)


@dataclass(frozen=True, slots=True)
class BaseSet:
    """The `node`s of which `inside` holds, for some values of `keys`."""

    node: Var
    keys: tuple[Var, ...]
    inside: Term

    def renamed(self, prefix: str, node: Var) -> BaseSet:
        """Return the same set with other variables; the keys are numbered after `prefix`."""
        keys = tuple(Var(f"{prefix}{i}", key.sort) for i, key in enumerate(self.keys))
        names = {self.node: node, **dict(zip(self.keys, keys, strict=True))}
        return BaseSet(node, keys, rename(self.inside, numbered("bound "), names))


def base_sets(model: Model, quorum: QuorumLayout) -> list[BaseSet]:
    """Return the simple sets of which a spec takes quorums of one kind, and the sets in these."""
    found: dict[BaseSet, None] = {}
    for part in (part for formula in mentioned(model) for part in subterms(formula)):
        if not isinstance(part, Quantified):
            continue
        chosen = (v for v in free_variables(part) if v.sort == quorum.sort)
        for node, whole in filter(None, (base_given(part, variable) for variable in chosen)):
            atoms = (t for t in subterms(whole) if isinstance(t, Apply) and node in t.arguments)
            for inside in (whole, *(atom for atom in atoms if atom.sort == BOOL)):
                free = free_variables(inside) - {node}
                keys = tuple(
                    dict.fromkeys(v for v in subterms(inside) if isinstance(v, Var) and v in free)
                )
                small = len(keys) <= _KEYS and not is_larger(inside, _SIZE, _DEPTH)
                if (
                    small
                    and free <= free_variables(whole)
                    and all(k.sort != quorum.sort for k in keys)
                ):
                    found[BaseSet(node, keys, inside).renamed("key ", Var("a node", node.sort))] = (
                        None
                    )
    return list(found)


def only_of_sets(model: Model) -> frozenset[Sort]:
    """Return the sorts of the quorums of all nodes whose declaration is only used with `of`."""
    relative = {quorum.name for quorum in model.quorums if quorum.base is not None}
    used = frozenset[Symbol]().union(*map(symbols_of, mentioned(model) if relative else ()))
    plain = (quorum for quorum in model.quorums if quorum.base is None)
    return frozenset(q.sort for q in plain if q.name in relative and q.member not in used)


def at_least(count: int, sets: Sequence[tuple[Sort, Contains]], names: Names) -> Term:
    """Return that the sizes of some sets add up to `count` or more, without using integers."""
    if count <= 0 or not sets:
        return TRUE if count <= 0 else FALSE
    (sort, contains), rest = sets[0], sets[1:]
    if rest and rest[0][0] == sort and _are_disjoint(contains, rest[0][1], Var("any node", sort)):
        other = rest[0][1]  # one set takes fewer variables than two, and the solver fewer witnesses
        union = sort, lambda node: disjunction((contains(node), other(node)))
        return at_least(count, (union, *rest[1:]), names)
    cases = []
    for own in range(count, -1 if rest else count - 1, -1):
        nodes = [names.fresh("m", sort) for _ in range(own)]
        distinct = (negation(equal(a, b)) for a, b in combinations(nodes, 2))
        here = exists(nodes, conjunction((*map(contains, nodes), *distinct)))
        cases.append(conjunction((here, at_least(count - own, rest, names))))
    return disjunction(cases)


def _are_disjoint(first: Contains, second: Contains, node: Var) -> bool:
    """Whether a condition of one set denies conditions of the other, as in `s - t` and `t - s`."""
    one, other = set(conjuncts(first(node))), set(conjuncts(second(node)))
    return any(
        theirs.issuperset(conjuncts(negation(part)))
        for own, theirs in ((one, other), (other, one))
        for part in own
    )


def at_shared_sets(model: Model, formula: Term) -> Iterator[Term]:
    """Yield the instances of `forall s: set R: …` at the shared constants that are such sets.

    The prover does not know that a constant is an element of the sort of sets. The formula must
    hold of all actual sets, as a proved fact does.
    """
    if not isinstance(formula, Quantified) or formula.kind != "forall":
        return
    formula = rename(formula, numbered("x"), {})  # so that no inner variable shadows these
    assert isinstance(formula, Quantified)
    constants = (v.stored for v in model.ghosts.variables if v.kind == "const")
    sets = [stored.symbol for stored in constants if isinstance(stored, StoredSet)]
    for variable, sort, constant in product(formula.variables, model.sorts_of(SetSort), sets):
        if sort.member.arguments == (*constant.arguments, variable.sort):
            body = transform(formula.body, partial(_in_constant, sort.member, variable, constant))
            if not free_among((variable,), body):
                yield forall((v for v in formula.variables if v != variable), body)


def _in_constant(member: Symbol, variable: Var, constant: Symbol, atom: Apply) -> Term:
    wanted = atom.symbol == member and atom.arguments[-1] == variable
    return Apply(constant, atom.arguments[:-1]) if wanted else atom
