"""The words in which lemmas are found: what can be said of a few elements in one state.

They come from the spec. Every symbol of the model says something of the elements at its arguments.
The conditions that the spec itself writes down, in guards, branches, properties and definitions,
say what its author thinks in: whether a node's epoch for a shard is lower than another's, whether a
set of votes includes a quorum. Of every kind of quorum one can say what all its members have in
common.

A word has a cost. The cheapest explanation wins, so cheap words are what people find easy: what is,
rather than what is not; what stays true once it is; what a single node or message says.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import combinations_with_replacement, product
from typing import assert_never

from msgspec import structs

from accordant.inference.atoms.atom import (
    EXISTS,
    FORMALS,
    PART,
    SLOTS,
    Kind,
    Word,
    asks_for,
    growing,
    in_turn,
    rows,
    variables,
)
from accordant.inference.atoms.histories import of_records, projected, selections
from accordant.inference.atoms.pending import of_pending
from accordant.inference.atoms.quorum_reports import of_reports
from accordant.inference.atoms.quorums import of_quorums
from accordant.inference.atoms.set_quorums import of_set_quorums
from accordant.inference.atoms.tasks import with_tasks
from accordant.inference.atoms.variants import of_variants
from accordant.inference.atoms.witnesses import of_witnesses, unguarded_liars
from accordant.inference.keys import keys
from accordant.inference.pending import has_position
from accordant.inference.printing.formulas import Phrases, Unsayable, name_variables
from accordant.model.forms import instantiate, rebuild, replace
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
from accordant.model.substitute import bound_variables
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
"""Elements that a condition of the spec may speak of to be a word."""

_FAULTY = 30
"""What it costs more to say something of a faulty node. It may do anything; and where there is one
at most, as in a small instance, that would tell the others to be correct."""

_COMPARED = 4
"""Elements that two values may belong to that are compared."""

_ENTRY = 3
"""Elements that may be spoken of to say what is in a map where a variable says."""

_LYING = 3
"""Elements of which a condition may say how they lie to each other, whatever the state."""

_NEXT = 8
"""What a condition costs more that speaks of the next value. An instance has a greatest one, of
which that says nothing, so what is said in this way may not suffice where there is none."""

_SIZE, _DEPTH = 40, 12
"""How large such a condition may be."""

_MEMBERS = 16
"""Ways to choose members of enums in it at most."""


def vocabulary(model: Model) -> tuple[Word, ...]:
    """Return the words for a model, each once; those that can be said in the language."""
    phrases, alone = Phrases(model), keys(model)
    simple = [*_of_sorts(model), *_of_symbols(model), *of_records(model), *of_variants(model)]
    singles = {sort: Apply(the, ()) for sort, the in model.singles.items()}
    found: dict[Term, Word] = {}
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
    for word in with_tasks(model, every) if model.tasks else every:
        if has_position(model, word.formals) or unguarded_liars(model, word.term) - {*word.formals}:
            continue
        if any(variable.sort in alone for variable in bound_variables(word.term)):
            continue
        canonical = _named_in_turn(word, singles)
        if len(canonical.formals) > FORMALS or not _is_sayable(phrases, canonical):
            continue
        if len(canonical.formals) + len(bound_variables(canonical.term)) > SLOTS:
            continue
        known = found.get(canonical.term)
        if known is None or canonical.cost < known.cost:
            found[canonical.term] = canonical
    return tuple(found.values())


def _is_sayable(phrases: Phrases, word: Word) -> bool:
    """Whether the language has words for it."""
    try:
        phrases.say(word.term, name_variables(word.formals, ()))
    except Unsayable:
        return False
    return True


def _at_the_only(singles: Mapping[Sort, Term], term: Term) -> Term:
    """Say of the node of a single role what is said of some node or all nodes of it."""
    if isinstance(term, Quantified):
        named = {v: singles[v.sort] for v in term.variables if v.sort in singles}
        others = tuple(v for v in term.variables if v not in named)
        body = _at_the_only(singles, instantiate(term.body, named))
        return Quantified(term.kind, others, body) if others else body
    return rebuild(term, lambda child: _at_the_only(singles, child))


def _named_in_turn(word: Word, singles: Mapping[Sort, Term]) -> Word:
    """Name the variables by their order in the formula, so that equal words are equal."""
    order, term = in_turn(word.formals, _at_the_only(singles, word.term))
    renamed = tuple(Var(f"x{i}", v.sort) for i, v in enumerate(order))
    return structs.replace(word, formals=renamed, term=term)


# --- sorts and symbols --------------------------------------------------------------------------


def _of_sorts(model: Model) -> Iterator[Word]:
    """Yield what can be said of elements whatever the state."""
    for declaration in model.sorts:
        x, y = Var("x", declaration.sort), Var("y", declaration.sort)
        if declaration.atomic and declaration.sort not in model.singles:
            yield Word((x, y), Equal(x, y), 4, "equal", 0)
        match declaration:
            case OrderedSort():
                yield Word((x, y), Apply(declaration.less, (x, y)), 5, "order", -1)
                if declaration.next is not None:
                    yield Word((x, y), Apply(declaration.next, (x, y)), 9, "tie", 20)
                yield Word((x,), Equal(x, Apply(declaration.zero, ())), 6, "order", 0)
                if declaration.owner is not None:
                    node = Var("n", declaration.owner.result)
                    yield Word((x, node), Equal(Apply(declaration.owner, (x,)), node), 5, "tie")
            case SetSort():
                for row in rows(model, declaration.member.arguments):
                    formals = tuple(argument for argument in row if isinstance(argument, Var))
                    yield Word(formals, Apply(declaration.member, row), 6, "member")
            case RoleSort() | OpaqueSort() | EnumSort() | QuorumSort():
                pass
            case IntegerSort() | ListSort() | MapSort():
                pass  # see `numeric`
            case _:
                assert_never(declaration)


def _structural(model: Model) -> set[Symbol]:
    """Return the symbols that belong to sorts."""
    return {symbol for d in model.sorts for symbol in d.symbols}


def _of_symbols(model: Model) -> Iterator[Word]:
    """Yield what each symbol says of the elements at its arguments."""
    structural, lasting = _structural(model), growing(model)
    for byzantine in model.byzantine:
        node = Var("n", byzantine.role)
        correct = negation(Apply(byzantine.faulty, (node,)))
        yield Word((node,), correct, 4, "rigid", denied=_FAULTY)
        structural.add(byzantine.faulty)
    for symbol in model.symbols:
        if symbol in structural or symbol.kind == "pending":
            continue
        cost = PART + (symbol.mutable and symbol not in lasting)
        if symbol.is_history:
            yield from _of_correct(model, symbol)
        elif symbol.result == BOOL:
            yield from _of_relation(model, symbol, cost)
        else:
            for row in rows(model, symbol.arguments):
                yield from _of_function(model.sort(symbol.result.name), Apply(symbol, row))


def _of_relation(model: Model, symbol: Symbol, cost: int) -> Iterator[Word]:
    """Yield that a row is in a relation, whatever is at some of its places."""
    row = tuple(Var(f"y{i}", sort) for i, sort in enumerate(symbol.arguments))
    key = len(row) - symbol.unique
    for said in selections(len(row)):
        whole = said[:key] == tuple(range(key))
        if whole or symbol.mutable:
            for word in projected(model, [Apply(symbol, row)], [row[i] for i in said], cost):
                kind: Kind = "atom" if symbol.mutable else "rigid"
                yield Word(
                    word.formals, word.term, word.cost, kind, word.denied + EXISTS * (not whole)
                )


def _of_correct(model: Model, symbol: Symbol) -> Iterator[Word]:
    """Yield that something was sent by a node that is correct."""
    for byzantine in model.byzantine:
        for sender, *rest in (
            rows(model, symbol.arguments) if byzantine.role == symbol.arguments[0] else ()
        ):
            correct = negation(Apply(byzantine.faulty, (sender,)))
            both = conjunction((correct, Apply(symbol, (sender, *rest))))
            yield Word(variables(rest), exists(variables([sender]), both), PART + len(rest) + 2)


def _of_function(declaration: DeclaredSort, atom: Apply) -> Iterator[Word]:
    """Yield what the value of a function is, or how it lies to another one."""
    formals, value = variables(atom.arguments), Var("value", atom.sort)
    cost = PART + len(formals)

    def word(term: Term, more: int, kind: Kind, denied: int) -> Word:
        kind = kind if atom.symbol.mutable else "rigid"
        named = (*formals, value) if value in free_variables(term) else formals
        return Word(named, term, cost + more, kind, denied)

    match declaration:
        case EnumSort():
            for name in declaration.elements:
                yield word(Equal(atom, Element(name, atom.sort)), 0, "atom", 0)
        case OrderedSort():
            yield word(Equal(atom, value), 0, "value", 1)
            yield word(Apply(declaration.less, (atom, value)), 1, "below", 0)
            yield word(Apply(declaration.less, (value, atom)), 1, "above", 0)
            yield word(Equal(atom, Apply(declaration.zero, ())), 2, "whole", 0)
        case RoleSort() | OpaqueSort() | QuorumSort() | SetSort():
            yield word(Equal(atom, value), 0, "value", 1)
        case IntegerSort() | ListSort() | MapSort():
            pass  # see `numeric`
        case _:
            assert_never(declaration)


def _of_values(model: Model) -> Iterator[Word]:
    """Yield how two values lie to each other that nodes have, or that one has for two keys."""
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
            yield Word(variables(row), Apply(less, (one, other)), 14)
            if first != second:
                yield Word(variables(row), Apply(less, (other, one)), 14)
            yield Word(variables(row), Equal(one, other), 14)


def _of_entries(model: Model) -> Iterator[Word]:
    """Yield what is in a map where a variable says: `x in ring_of[n.view]`."""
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
                yield Word(variables(row), atom, 14 + len(row))


# --- what the spec itself says ------------------------------------------------------------------


def _of_the_spec(model: Model) -> Iterator[Word]:
    """Yield the conditions that the spec writes down, but those that are plain atoms."""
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
            yield from _as_words(model, part)


def _conditions(term: Term) -> Iterator[Term]:
    return (part.condition for part in subterms(term) if isinstance(part, Ite))


def _parts(formula: Term) -> Iterator[Term]:
    """Yield the atoms that have functions inside, and what is said with a quantifier."""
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
            yield _apart(formula)
    for child in children(formula):
        if child.sort == BOOL:
            yield from _parts(child)


def _is_nested(term: Term) -> bool:
    """Whether it is a value of a value, as the owner of an epoch that a node knows."""
    return isinstance(term, Apply) and any(
        isinstance(argument, Apply) and argument.arguments for argument in term.arguments
    )


def _apart(formula: Term) -> Term:
    """Speak of any node where a formula has a constant of one, inside of what is said of it.

    `m.next.place < n.place` says of two nodes how they lie, whoever is next to `m`.
    """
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


def _as_words(model: Model, part: Term) -> Iterator[Word]:
    free = sorted(free_variables(part), key=lambda v: v.name)
    if not free or len(free) > _VARIABLES or is_larger(part, _SIZE, _DEPTH):
        return
    if any(v.sort == quorum.sort for v in free for quorum in model.quorums):
        return  # that there is such a quorum is said as well
    if _counts_one_more(model, part):
        return
    used = symbols_of(part)
    rigid = not any(symbol.mutable for symbol in used)
    if rigid and (len(free) + isinstance(part, Quantified) < 2 or len(free) > _LYING):
        return
    if isinstance(part, Not):
        part = part.operand
    cost = PART + len(free) + 3 * sum(symbol.mutable for symbol in used)
    if any(successor in used for successor in model.counters.values()):
        cost += _NEXT
    orders = {symbol for d in model.sorts_of(OrderedSort) for symbol in (d.less, d.zero)}
    ways = list(rows(model, [v.sort for v in free]))
    if len(ways) > _MEMBERS:
        return
    for row in ways:
        term = instantiate(part, dict(zip(free, row, strict=True)))
        if not isinstance(term, Truth):
            said, denied = (EXISTS if asks_for(term, known) else 0 for known in (True, False))
            opposite = (4 if said or denied else 1) + denied - said
            kind: Kind = "order" if used <= orders else "rigid" if rigid else "whole"
            yield Word(variables(row), term, cost + said, kind, denied=max(1, opposite))


def _counts_one_more(model: Model, term: Term) -> bool:
    """Whether it says that a set has a quorum with the node that a step is about to add."""
    match term:
        case Implies(left=Apply(symbol=member), right=Or(operands=operands)):
            added = any(isinstance(one, Equal) and isinstance(one.left, Var) for one in operands)
            return added and any(quorum.member == member for quorum in model.quorums)
        case _:
            return any(_counts_one_more(model, child) for child in children(term))
