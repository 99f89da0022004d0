"""The vocabulary: all atoms from which lemmas are built, each with a cost.

They come from the model's symbols, from the conditions in the spec's guards, branches, properties
and definitions, and from quorums ("all members of some quorum satisfy P").

The search prefers cheap lemmas, so atoms that are easy to read are cheap: positive ones, monotone
ones, and those about a single node or message.
"""

from collections.abc import Iterator, Mapping
from itertools import combinations_with_replacement, product
from typing import assert_never

from msgspec import structs

from accordant.inference.atoms.histories import of_records
from accordant.inference.atoms.pending import of_pending
from accordant.inference.atoms.quorum_reports import of_reports
from accordant.inference.atoms.quorums import of_quorums
from accordant.inference.atoms.set_quorums import of_set_quorums
from accordant.inference.atoms.tasks import with_tasks
from accordant.inference.atoms.variants import of_relation, of_variants
from accordant.inference.atoms.witnesses import of_witnesses, unguarded_byzantine
from accordant.inference.language import (
    EXISTS,
    FORMALS,
    PART,
    SLOTS,
    Atom,
    Kind,
    canonicalize,
    formals_for,
    growing,
    has_position,
    keys,
    needs_witness,
    rows,
    variables,
)
from accordant.inference.printing import FormulaPrinter
from accordant.model.formulas.forms import instantiate, rebuild, replace
from accordant.model.formulas.substitute import bound_variables
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    And,
    Apply,
    Element,
    Equal,
    Implies,
    Ite,
    Not,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    is_larger,
    negation,
    subterms,
    symbols_of,
)

_VARIABLES = 5
"""The most free variables of a condition of the spec that becomes an atom."""

_FAULTY_COST = 30
"""The extra cost of "is faulty". With at most one faulty node, as in a small instance, it would
imply that all others are correct."""

_COMPARED = 4
"""The most arguments of two compared functions, together."""

_ENTRY = 3
"""The most variables of an atom that looks up a map at a stored key."""

_RIGID_VARIABLES = 3
"""The most free variables of a condition that reads no state."""

_SUCCESSOR_COST = 8
"""The extra cost of a successor. An instance's greatest value has none, so such a lemma may suffice
only in the instance."""

_SIZE, _DEPTH = 40, 12
"""The greatest size and depth of a condition."""

_MEMBERS = 16
"""The most combinations of enum members in one condition."""


def vocabulary(model: Model) -> tuple[Atom, ...]:
    """Return the distinct atoms of a model that the language can express."""
    printer, alone = FormulaPrinter(model), keys(model)
    simple = [*_of_sorts(model), *_of_symbols(model), *of_records(model), *of_variants(model)]
    singles = {sort: Apply(the, ()) for sort, the in model.singles.items()}
    found: dict[Term, Atom] = {}
    every = (
        *simple,
        *of_pending(model),
        *_of_values(model),
        *_of_entries(model),
        *_of_the_spec(model),
        *of_quorums(model, simple),
        *of_set_quorums(model, simple),
        *of_reports(model, simple),
        *of_witnesses(model),
    )
    for atom in with_tasks(model, every) if model.tasks else every:
        if has_position(model, atom.formals) or unguarded_byzantine(model, atom.term) - {
            *atom.formals
        }:
            continue
        if any(variable.sort in alone for variable in bound_variables(atom.term)):
            continue
        canonical = _canonical(atom, singles)
        if len(canonical.formals) > FORMALS or not printer.can_express(canonical.term):
            continue
        if len(canonical.formals) + len(bound_variables(canonical.term)) > SLOTS:
            continue
        known = found.get(canonical.term)
        if known is None or canonical.cost < known.cost:
            found[canonical.term] = canonical
    return tuple(found.values())


def _at_singletons(singles: Mapping[Sort, Term], term: Term) -> Term:
    """Replace each quantifier over a role with one node by that node."""
    if isinstance(term, Quantified):
        named = {v: singles[v.sort] for v in term.variables if v.sort in singles}
        others = tuple(v for v in term.variables if v not in named)
        body = _at_singletons(singles, instantiate(term.body, named))
        return Quantified(term.kind, others, body) if others else body
    return rebuild(term, lambda child: _at_singletons(singles, child))


def _canonical(atom: Atom, singles: Mapping[Sort, Term]) -> Atom:
    """Rename the variables by order of occurrence, so that duplicates compare equal."""
    order, term = canonicalize(atom.formals, _at_singletons(singles, atom.term))
    return structs.replace(atom, formals=formals_for(v.sort for v in order), term=term)


# --- sorts and symbols --------------------------------------------------------------------------


def _of_sorts(model: Model) -> Iterator[Atom]:
    """Yield the atoms that read no state: equality, order, successor, owner and membership."""
    for declaration in model.sorts:
        x, y = Var("x", declaration.sort), Var("y", declaration.sort)
        if declaration.atomic and declaration.sort not in model.singles:
            yield Atom((x, y), Equal(x, y), 4, "equal", 0)
        match declaration:
            case OrderedSort():
                yield Atom((x, y), Apply(declaration.less, (x, y)), 5, "order", -1)
                if declaration.next is not None:
                    yield Atom((x, y), Apply(declaration.next, (x, y)), 9, "tie", 20)
                yield Atom((x,), Equal(x, Apply(declaration.zero, ())), 6, "order", 0)
                if declaration.owner is not None:
                    node = Var("n", declaration.owner.result)
                    yield Atom((x, node), Equal(Apply(declaration.owner, (x,)), node), 5, "tie")
            case SetSort():
                for row in rows(model, declaration.member.arguments):
                    yield Atom(variables(row), Apply(declaration.member, row), 6, "member")
            case RoleSort() | OpaqueSort() | EnumSort() | QuorumSort():
                pass
            case IntegerSort() | ListSort() | MapSort():
                pass  # see `numeric`
            case _:
                assert_never(declaration)


def _structural(model: Model) -> set[Symbol]:
    """Return the symbols that belong to sorts."""
    return {symbol for d in model.sorts for symbol in d.symbols}


def _of_symbols(model: Model) -> Iterator[Atom]:
    """Yield the atoms for each relation and function."""
    structural, lasting = _structural(model), growing(model)
    for byzantine in model.byzantine:
        node = Var("n", byzantine.role)
        correct = negation(Apply(byzantine.faulty, (node,)))
        yield Atom((node,), correct, 4, "rigid", neg_cost=_FAULTY_COST)
        structural.add(byzantine.faulty)
    for symbol in model.symbols:
        if symbol in structural or symbol.kind == "pending":
            continue
        cost = PART + (symbol.mutable and symbol not in lasting)
        if symbol.is_history:
            yield from _of_correct(model, symbol)
        elif symbol.result == BOOL:
            yield from of_relation(model, Apply(symbol, formals_for(symbol.arguments)), cost)
        else:
            for row in rows(model, symbol.arguments):
                yield from _of_function(model.sort(symbol.result.name), Apply(symbol, row))


def _of_correct(model: Model, symbol: Symbol) -> Iterator[Atom]:
    """Yield that something was sent by a node that is correct."""
    for byzantine in model.byzantine:
        for sender, *rest in (
            rows(model, symbol.arguments) if byzantine.role == symbol.arguments[0] else ()
        ):
            correct = negation(Apply(byzantine.faulty, (sender,)))
            both = conjunction((correct, Apply(symbol, (sender, *rest))))
            yield Atom(variables(rest), exists(variables([sender]), both), PART + len(rest) + 2)


def _of_function(declaration: DeclaredSort, applied: Apply) -> Iterator[Atom]:
    """Yield the comparisons of a function's value with a variable, zero or an enum's member."""
    formals, value = variables(applied.arguments), Var("value", applied.sort)
    cost = PART + len(formals)

    def atom(term: Term, more: int, kind: Kind, neg_cost: int) -> Atom:
        kind = kind if applied.symbol.mutable else "rigid"
        named = (*formals, value) if value in free_variables(term) else formals
        return Atom(named, term, cost + more, kind, neg_cost)

    match declaration:
        case EnumSort():
            for name in declaration.elements:
                yield atom(Equal(applied, Element(name, applied.sort)), 0, "atom", 0)
        case OrderedSort():
            yield atom(Equal(applied, value), 0, "value", 1)
            yield atom(Apply(declaration.less, (applied, value)), 1, "below", 0)
            yield atom(Apply(declaration.less, (value, applied)), 1, "above", 0)
            yield atom(Equal(applied, Apply(declaration.zero, ())), 2, "whole", 0)
        case RoleSort() | OpaqueSort() | QuorumSort() | SetSort():
            yield atom(Equal(applied, value), 0, "value", 1)
        case IntegerSort() | ListSort() | MapSort():
            pass  # see `numeric`
        case _:
            assert_never(declaration)


def _of_values(model: Model) -> Iterator[Atom]:
    """Yield the comparisons of two stored ordered values."""
    structural = _structural(model)
    found = [s for s in model.symbols if s.mutable and s not in structural]
    for first, second in combinations_with_replacement(found, 2):
        less = model.orders.get(first.result)
        if less is None or first.result != second.result:
            continue
        if len(first.arguments) + len(second.arguments) > _COMPARED:
            continue
        for row in rows(model, (*first.arguments, *second.arguments)):
            one = Apply(first, row[: len(first.arguments)])
            other = Apply(second, row[len(first.arguments) :])
            yield Atom(variables(row), Apply(less, (one, other)), 14)
            if first != second:
                yield Atom(variables(row), Apply(less, (other, one)), 14)
            yield Atom(variables(row), Equal(one, other), 14)


def _of_entries(model: Model) -> Iterator[Atom]:
    """Yield the lookups of a map at a stored key: `x in ring_of[n.view]`."""
    structural = _structural(model)
    changing = [s for s in model.symbols if s.mutable and s not in structural]
    places = [s for s in changing if s.result in model.orders]
    for entry, place in product(changing, places):
        if entry.result != BOOL or entry.is_history or entry.kind == "pending":
            continue
        for at, sort in enumerate(entry.arguments):
            others = (*entry.arguments[:at], *entry.arguments[at + 1 :])
            if sort != place.result or len(others) + len(place.arguments) > _ENTRY:
                continue
            for row in rows(model, (*others, *place.arguments)):
                value = Apply(place, row[len(others) :])
                atom = Apply(entry, (*row[:at], value, *row[at : len(others)]))
                yield Atom(variables(row), atom, 14 + len(row))


# --- what the spec itself says ------------------------------------------------------------------


def _of_the_spec(model: Model) -> Iterator[Atom]:
    """Yield the spec's own conditions, except plain applications of a symbol."""
    formulas = [property_.formula for property_ in model.properties]
    for action in model.actions:
        formulas += [*conjuncts(action.enabling), *(a.formula for a in action.assertions)]
        formulas += [c for update in action.updates for c in _conditions(update.value)]
        for value in action.definitions.values():
            formulas += [value] if value.sort == BOOL else _conditions(value)
    seen: set[Term] = set()
    for formula in formulas:
        for part in _parts(formula):
            if part in seen:
                continue
            seen.add(part)
            yield from _as_atoms(model, part)


def _conditions(term: Term) -> Iterator[Term]:
    return (part.condition for part in subterms(term) if isinstance(part, Ite))


def _parts(formula: Term) -> Iterator[Term]:
    """Yield the subformulas that have nested functions or a quantifier, or are rigid."""
    match formula:
        case Apply(arguments=arguments) if formula.sort == BOOL:
            if any(isinstance(argument, Apply) for argument in arguments):
                yield formula
        case Equal(left=left, right=right):
            plain = isinstance(left, Var) or isinstance(right, Var | Element)
            if not plain or _is_nested(left) or _is_nested(right):
                yield formula
        case Quantified():
            yield formula
        case And() | Or() | Implies() if not any(s.mutable for s in symbols_of(formula)):
            yield _abstracted(formula)
    for child in children(formula):
        if child.sort == BOOL:
            yield from _parts(child)


def _is_nested(term: Term) -> bool:
    """Whether it nests functions, as in the owner of a node's epoch."""
    return isinstance(term, Apply) and any(
        isinstance(argument, Apply) and argument.arguments for argument in term.arguments
    )


def _abstracted(formula: Term) -> Term:
    """Replace nested applications by variables: `m.next.place` becomes `x.place`."""
    inner: dict[Term, Var] = {}

    def visit(term: Term, inside: bool) -> None:
        if isinstance(term, Apply) and term.arguments and term.sort != BOOL:
            if inside:
                inner.setdefault(term, Var(f"apart{len(inner)}", term.sort))
                return
            inside = True
        for child in children(term):
            visit(child, inside)

    visit(formula, False)
    return replace(formula, dict(inner))


def _as_atoms(model: Model, part: Term) -> Iterator[Atom]:
    free = sorted(free_variables(part), key=lambda v: v.name)
    if not free or len(free) > _VARIABLES or is_larger(part, _SIZE, _DEPTH):
        return
    if any(v.sort == quorum.sort for v in free for quorum in model.quorums):
        return  # the enclosing formula, with its quorum, is an atom
    if _counts_one_more(model, part):
        return
    used = symbols_of(part)
    rigid = not any(symbol.mutable for symbol in used)
    if rigid and (len(free) + isinstance(part, Quantified) < 2 or len(free) > _RIGID_VARIABLES):
        return
    if isinstance(part, Not):
        part = part.operand
    cost = PART + len(free) + 3 * sum(symbol.mutable for symbol in used)
    if any(successor in used for successor in model.counters.values()):
        cost += _SUCCESSOR_COST
    orders = {symbol for d in model.sorts_of(OrderedSort) for symbol in (d.less, d.zero)}
    ways = list(rows(model, [v.sort for v in free]))
    if len(ways) > _MEMBERS:
        return
    for row in ways:
        term = instantiate(part, dict(zip(free, row, strict=True)))
        if not isinstance(term, Truth):
            said, neg_cost = (
                EXISTS if needs_witness(term, known) else 0 for known in (True, False)
            )
            opposite = (4 if said or neg_cost else 1) + neg_cost - said
            kind: Kind = "order" if used <= orders else "rigid" if rigid else "whole"
            yield Atom(variables(row), term, cost + said, kind, neg_cost=max(1, opposite))


def _counts_one_more(model: Model, term: Term) -> bool:
    """Whether it says that a set has a quorum with the node that a step is about to add."""
    match term:
        case Implies(left=Apply(symbol=member), right=Or(operands=operands)):
            added = any(isinstance(one, Equal) and isinstance(one.left, Var) for one in operands)
            return added and any(quorum.member == member for quorum in model.quorums)
        case _:
            return any(_counts_one_more(model, child) for child in children(term))
