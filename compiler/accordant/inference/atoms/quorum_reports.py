"""Atoms for quorum reads, in which a reader takes the greatest value that nodes report."""

from collections.abc import Iterator, Sequence

from accordant.inference.atoms.quorums import of_all_nodes, some_quorum
from accordant.inference.language import EXISTS, Atom
from accordant.model.formulas.substitute import bound_variables
from accordant.model.formulas.tags import paddings
from accordant.model.sorts import RoleSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    Apply,
    Equal,
    Symbol,
    Var,
    conjunction,
    disjunction,
    exists,
    subterms,
    symbols_of,
)

_PLACES = 4
"""The most variables of a reply's atom."""


def of_reports(model: Model, atoms: Sequence[Atom]) -> Iterator[Atom]:
    """Yield that a node has reported less than a value, and what a quorum has or can."""
    for message, place, variable in dict.fromkeys(_reported(model)):
        less = model.orders.get(variable.result)
        quorums = [q for q in of_all_nodes(model) if q.of == variable.arguments[0]]
        answers = [a for a in atoms if message in symbols_of(a.term) and _is_bare(model, a)]
        if less is None or not quorums or not answers:
            continue
        answer = max(answers, key=lambda atom: _cases(model, atom))
        applied = next(
            t for t in subterms(answer.term) if isinstance(t, Apply) and t.symbol == message
        )
        node = applied.arguments[0]
        value = applied.arguments[place]
        bound = Var("bound", variable.result)
        if not (isinstance(node, Var) and isinstance(value, Var)):
            continue
        rest = (*(formal for formal in answer.formals if formal not in (node, value)), bound)
        said = exists((value,), conjunction((answer.term, Apply(less, (value, bound)))))
        behind = Apply(less, (Apply(variable, (node,)), bound))
        yield Atom((node, *rest), said, answer.cost + 4, neg_cost=0)
        for quorum in quorums:
            stale = some_quorum(quorum, node, disjunction((behind, said)))
            yield Atom(rest, stale, answer.cost + 4, neg_cost=2 * EXISTS, fading=True)
            yield Atom((bound,), some_quorum(quorum, node, behind), 13, neg_cost=2 * EXISTS)


def _cases(model: Model, atom: Atom) -> int:
    """Return how many channels, and combinations of some and none, an atom covers."""
    relations = {symbol for symbol in symbols_of(atom.term) if symbol.mutable}
    if relations.isdisjoint(symbol for symbol, _, _ in paddings(model)):
        return len(relations)
    return len(relations) << sum(v.sort == BOOL for v in bound_variables(atom.term))


def _reported(model: Model) -> Iterator[tuple[Symbol, int, Symbol]]:
    """Yield each message and column to which a step copies a variable that it does not test."""
    for action in model.actions:
        used = action.changed | symbols_of(action.guard)
        for update in (u for u in action.updates if u.symbol.kind == "sent"):
            for term in subterms(update.value):
                match term:
                    case Equal(left=Var() as field, right=Apply(symbol=variable, arguments=row)):
                        own = row == (action.node,) and variable.mutable
                        if own and field in update.formals and variable not in used:
                            yield update.symbol, update.formals.index(field), variable
                    case _:
                        pass


def _is_bare(model: Model, atom: Atom) -> bool:
    """Whether an atom has few variables, and no wildcard for a node or an ordered value."""
    named = {*model.orders, *(d.sort for d in model.sorts_of(RoleSort) if d.the is None)}
    hidden = {v.sort for v in bound_variables(atom.term)}
    return atom.kind == "atom" and len(atom.formals) <= _PLACES and not hidden & named
