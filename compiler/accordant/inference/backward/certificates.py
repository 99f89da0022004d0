"""Candidate cubes which say that a quorum has sent the messages on which a variable was assigned.

No pre-image has such a witness. With it, two quorums meet in one node, and pre-images go on from
the messages of that node.
"""

from collections.abc import Iterator, Sequence
from itertools import islice, product

from accordant.inference.backward.formulas import Preimages, definitions, is_row
from accordant.inference.numeric import difference, written
from accordant.model.formulas.forms import branches, instantiate, replace
from accordant.model.sorts import QuorumSort
from accordant.model.system import Model, Received
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Element,
    Equal,
    Not,
    Symbol,
    Term,
    Var,
    conjuncts,
    exists,
    forall,
    free_variables,
    implication,
    symbols_of,
)

_MOST = 8
"""The most candidates for one assignment."""


def certificates(model: Model, preimages: Preimages) -> Iterator[list[list[Term]]]:
    """Yield for each assignment the literals of its candidates, the most specific first."""
    members = [d.member for d in model.sorts_of(QuorumSort) if d.base is None]
    initial = {update.symbol: update.value for update in model.initial}
    for action in model.actions:
        if not isinstance(action.trigger, Received):
            continue
        names = preimages.parameters(action)
        guard, sender = instantiate(action.enabling, names), names[action.trigger.sender]
        sent = [row for row in conjuncts(guard) if is_row(row) and row.symbol.kind == "sent"]
        for message, member, update in product(sent, members, action.updates):
            if update.symbol.kind != "variable" or not update.symbol.holder:
                continue
            cell = Apply(update.symbol, (names[action.node], *update.formals[1:]))
            value = instantiate(update.value, names | {update.formals[0]: names[action.node]})
            read = symbols_of(value) | symbols_of(guard)
            if member.arguments[0] != sender.sort or member not in read:
                continue
            for condition, new in branches(value, guard):
                keys = {v: x for one in conjuncts(condition) for v, x in definitions(one)}
                own = instantiate(cell, {v: keys[v] for v in update.formals if v in keys})
                if new != cell and isinstance(sender, Var):
                    changed = own if own.sort == BOOL else Not(Equal(own, initial[update.symbol]))
                    given: Term = Equal(own, new) if isinstance(new, Element) else changed
                    rows = islice(_rows(message, sender, own, new, keys), _MOST)
                    yield [[given, Not(_of_quorum(member, sender, row, own))] for row in rows]


def _rows(
    message: Apply, sender: Var, cell: Term, new: Term, equal: dict[Var, Term]
) -> Iterator[Apply]:
    """Yield a message with its fields in terms of the state in which a cell has its `new` value."""
    known = {*free_variables(cell), sender}

    def values(field: Term) -> Sequence[Term]:
        if not isinstance(field, Var) or field in known:
            return [field]
        found = [equal[field]] if field in equal else []
        stored = replace(new, dict.fromkeys(found, field))
        if stored == field:
            found.append(cell)
        elif cell.sort == INT and (form := difference(cell, stored)).pop(field, 0) == -1:
            found.append(written(form))
        return [*(value for value in found if free_variables(value) <= known), field]

    return (Apply(message.symbol, row) for row in product(*map(values, message.arguments)))


def _of_quorum(member: Symbol, sender: Var, row: Apply, cell: Term) -> Term:
    """Return that each member of some quorum has sent a message; other fields are free."""
    quorum, known = Var("quorum", member.arguments[1]), {*free_variables(cell), sender}
    sent = exists((x for x in row.arguments if isinstance(x, Var) and x not in known), row)
    return exists([quorum], forall([sender], implication(Apply(member, (sender, quorum)), sent)))
