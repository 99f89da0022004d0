"""What keeps a protocol with quorums of a set in first-order logic.

Its facts and guards compare sets: `size(old - new) + size(new - old) <= 1`. Such a comparison with
a small literal becomes a formula about that many nodes. A fact about all sets `s` and quorums `p`
of `s` becomes one about all `p` and their bases, so it applies to any set that has a quorum,
whether or not that set is an element of a sort.
"""

from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import astuple, replace

from accordant.diagnostics import Span
from accordant.lower.state.storage import Storage
from accordant.model.formulas.forms import Names, transform
from accordant.model.formulas.membership import Contains, at_least, base_given
from accordant.model.formulas.substitute import substitute
from accordant.model.sorts import IntegerSort, ListSort, MapSort, RoleSort, SetSort
from accordant.model.system import Model
from accordant.model.term import (
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Implies,
    Ite,
    Not,
    Number,
    Quantified,
    Sort,
    Sum,
    Term,
    Var,
    conjunction,
    conjuncts,
    forall,
    implication,
    negation,
    subterms,
)

_COUNTED = 3
"""How many nodes a formula names at most in place of a size."""


def without_sizes(storage: Storage, formula: Term, names: Names) -> Term:
    """Return a comparison without integers, if it compares sizes of node sets with a literal."""
    match formula:
        case Not(operand=operand):
            return negation(without_sizes(storage, operand, names))
        case AtMost(left=left, right=right):
            found = _at_most(storage, left, right, names)
            return formula if found is None else found
        case Equal(left=left, right=right) if left.sort == INT:
            upper = _at_most(storage, left, right, names)
            lower = _at_most(storage, right, left, names)
            return formula if upper is None or lower is None else conjunction((upper, lower))
    return formula


def _at_most(storage: Storage, left: Term, right: Term, names: Names) -> Term | None:
    parts = [*_summands(left, 1), *_summands(right, -1)]
    constant = sum(sign * part.value for sign, part in parts if isinstance(part, Number))
    sizes = [(sign, _counted(storage, p)) for sign, p in parts if not isinstance(p, Number)]
    sets = [counted for _, counted in sizes if counted is not None]
    signs = {sign for sign, _ in sizes}
    if len(sets) < len(sizes) or len(signs) != 1:
        return None
    count = 1 - constant if signs == {1} else constant
    if count > _COUNTED:
        return None
    enough = at_least(count, sets, names)
    return negation(enough) if signs == {1} else enough


def _summands(term: Term, sign: int) -> Iterator[tuple[int, Term]]:
    if isinstance(term, Arithmetic) and term.operator in ("+", "-"):
        yield from _summands(term.left, sign)
        yield from _summands(term.right, sign if term.operator == "+" else -sign)
    else:
        yield sign, term


def _counted(storage: Storage, term: Term) -> tuple[Sort, Contains] | None:
    """Return the set of nodes whose size a term is."""
    match term:
        case Sum(variables=(node,), body=Ite(condition=inside, then=then, otherwise=otherwise)):
            if {then, otherwise} != {ZERO, ONE}:
                return None
            inside = inside if then == ONE else negation(inside)
        case Sum(variables=(node,), body=Number(value=1)):
            inside = TRUE
        case _:
            return None
    if not isinstance(storage.shapes.sorts.get(node.sort), RoleSort):
        return None
    return node.sort, lambda other: substitute(inside, {node: other})


def without_sets(storage: Storage, fact: Term) -> Term:
    """Return a fact in which a set that is the base of a quorum is no longer a variable."""
    variables, premises = list[Var](), list[Term]()
    body = fact
    while isinstance(body, Implies) or (isinstance(body, Quantified) and body.kind == "forall"):
        if isinstance(body, Implies):
            premises += conjuncts(body.left)
            body = body.right
        else:
            variables += body.variables
            body = body.body
    bases: dict[Term, Apply] = {}
    for premise, quorum in ((p, q) for p in tuple(premises) for q in variables):
        match base_given(premise, quorum):
            case node, Apply(arguments=(element, Var() as set_)):
                free = set_ in variables and set_ not in bases and element == node
                is_set = isinstance(storage.shapes.sorts[set_.sort], SetSort)
                if free and is_set and _is_only_a_set(set_, fact):
                    atoms = (t for t in subterms(premise) if isinstance(t, Apply))
                    bases[set_] = next(atom for atom in atoms if atom.symbol.kind == "base")
    if not bases:
        return fact

    def by_base(atom: Apply) -> Term:
        base = bases.get(atom.arguments[-1]) if atom.symbol.kind == "member" else None
        return atom if base is None else Apply(base.symbol, (atom.arguments[0], base.arguments[1]))

    return forall(variables, transform(implication(conjunction(premises), body), by_base))


def _is_only_a_set(set_: Var, fact: Term) -> bool:
    """Whether a variable is used only to ask what is in it."""
    uses = [t for t in subterms(fact) if isinstance(t, Apply) and t.arguments[-1:] == (set_,)]
    occurrences = sum(term == set_ for term in subterms(fact))
    return len(uses) == occurrences and all(use.symbol.kind == "member" for use in uses)


def without_unused_sorts(model: Model) -> Model:
    """Return the model without the integers and sorts of sets that nothing mentions any more."""
    optional = [d for d in model.sorts if isinstance(d, IntegerSort | SetSort)]
    own = {symbol for declaration in optional for symbol in declaration.symbols}
    rest = replace(
        model,
        sorts=tuple(d for d in model.sorts if d not in optional),
        symbols=tuple(symbol for symbol in model.symbols if symbol not in own),
    )
    used = _sorts_in(rest)
    used |= _sorts_in(tuple(d for d in optional if d.sort in used))
    gone = [declaration for declaration in optional if declaration.sort not in used]
    own = {symbol for declaration in gone for symbol in declaration.symbols}
    return replace(
        model,
        sorts=tuple(d for d in model.sorts if d not in gone),
        symbols=tuple(symbol for symbol in model.symbols if symbol not in own),
    )


def _sorts_in(whole: object) -> set[Sort]:
    """Return the sorts that a part of a model mentions or needs."""
    found, seen, pending = set[Sort](), dict[int, object](), [whole]
    while pending:
        part = pending.pop()
        if isinstance(part, Sort):
            found.add(part)
        elif isinstance(part, tuple):
            pending += part
        elif isinstance(part, Struct) and not isinstance(part, Span) and id(part) not in seen:
            seen[id(part)] = part
            pending += astuple(part)
            if isinstance(part, Number | Sum | ListSort | MapSort):
                found.add(INT)
    return found
