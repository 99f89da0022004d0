"""Acknowledgements: messages that count towards a quorum, and formulas about their senders.

They are read off the handlers. A message is an acknowledgement if its receiver notes the sender in
a variable on which a quorum test depends. A *certificate* says that a quorum has sent it. The
certificate is still *possible* if each member of a quorum has sent it or has not yet left its epoch
(term, ballot, view).
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from accordant.inference.atoms import of_all_nodes, some_quorum
from accordant.model.system import Action, Model, QuorumLayout, Received, Update
from accordant.model.term import (
    BOOL,
    Apply,
    Equal,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    negation,
    subterms,
    symbols_of,
)


@dataclass(frozen=True)
class Acknowledgement:
    """A `message`, with a variable for each of the `columns` in which a quorum agrees.

    `certified`, `possible` and `current` are formulas over these variables. The last says that a
    quorum has not left the epoch. It is None for a message without an epoch; `possible` also for
    one that says nothing else. `epoch` is the sender's variable.
    """

    message: Symbol
    columns: dict[int, Var]
    certified: Term
    possible: Term | None
    current: Term | None
    epoch: Symbol | None = None


def terms_of(action: Action) -> tuple[Term, ...]:
    """Return the guard of an action, the values of its updates, and their shared subterms."""
    return action.unfolded(action.guard, *(update.value for update in action.updates))


def received(action: Action) -> Iterator[Apply]:
    """Yield the row of the message that an action handles; several if its fields are optional."""
    if isinstance(action.trigger, Received):
        for term in dict.fromkeys(subterms(action.guard)):
            sent = isinstance(term, Apply) and term.symbol.kind == "sent"
            if sent and isinstance(term, Apply) and term.symbol.declared == action.trigger.message:
                yield term


def comparisons(terms: Sequence[Term]) -> Iterator[tuple[Term, Term, bool]]:
    """Yield the sides of each comparison in some terms, both ways, and whether it is an order."""
    for part in dict.fromkeys(part for term in terms for part in subterms(term)):
        match part:
            case Equal(left=left, right=right):
                yield from ((left, right, False), (right, left, False))
            case Apply(symbol=Symbol(kind="less"), arguments=(left, right)):
                yield from ((left, right, True), (right, left, True))
            case _:
                pass


def acknowledgements(
    model: Model, bounded: Callable[[Symbol, int, Symbol], bool]
) -> list[Acknowledgement]:
    """Return the acknowledgements of a model.

    `bounded`: whether a column of a message seems never to exceed a variable of its sender.
    """
    found = []
    for quorum in of_all_nodes(model):
        tests = [*_tests(model, quorum)]
        counting = _tallies(model, quorum, tests)
        columns: dict[Symbol, dict[int, bool]] = {}
        noted: dict[Symbol, set[Symbol]] = {}
        for action in model.actions:
            for row in (row for row in received(action) if row.arguments[0].sort == quorum.of):
                notes = [u for u in action.updates if u.symbol in counting]
                if notes := [u for u in notes if _notes(action, u, row.arguments[0])]:
                    known = columns.setdefault(row.symbol, {})
                    for column, upwards in _agreed(model, action, row, notes):
                        known[column] = known.get(column, False) or upwards
                    noted.setdefault(row.symbol, set()).update(u.symbol for u in notes)
        for message, agreed in columns.items():
            epoch = next((one for one in _epochs(model, message) if bounded(message, *one)), None)
            if epoch is not None:
                agreed[epoch[0]] = False
            own = _counts_itself(model, noted[message], tests)
            found.append(_acknowledgement(model, quorum, message, agreed, epoch, own))
    return found


def tallies(model: Model, quorums: Sequence[QuorumLayout] = ()) -> set[Symbol]:
    """Return the variables in which nodes count the members of some quorums, or of any."""
    return {
        s for q in quorums or of_all_nodes(model) for s in _tallies(model, q, [*_tests(model, q)])
    }


def _tests(model: Model, quorum: QuorumLayout) -> Iterator[tuple[Action, Quantified]]:
    for action in model.actions:
        for term in dict.fromkeys(part for whole in terms_of(action) for part in subterms(whole)):
            if isinstance(term, Quantified) and any(v.sort == quorum.sort for v in term.variables):
                yield action, term


def _tallies(
    model: Model, quorum: QuorumLayout, tests: Sequence[tuple[Action, Quantified]]
) -> set[Symbol]:
    """Return the variables with an entry per member that quorum tests read, and their sources."""

    def read(action: Action, term: Term) -> set[Symbol]:
        symbols = (symbol for part in action.unfolded(term) for symbol in symbols_of(part))
        return {s for s in symbols if s.holder and s.mutable and quorum.of in s.arguments[1:]}

    direct = set[Symbol]().union(*(read(action, test) for action, test in tests))
    sources = (read(a, u.value) for a in model.actions for u in a.updates if u.symbol in direct)
    return direct.union(*sources)


def _notes(action: Action, update: Update, node: Term) -> bool:
    """Whether an update changes the entry of a node."""
    pairs = comparisons(action.unfolded(update.value))
    return any(left in update.formals[1:] and right == node for left, right, _ in pairs)


def _counts_itself(
    model: Model, noted: set[Symbol], tests: Sequence[tuple[Action, Quantified]]
) -> bool:
    """Whether the node that collects acknowledgements may count itself without a message."""
    for action in model.actions:
        if any(u.symbol in noted and _notes(action, u, action.node) for u in action.updates):
            return True
    return any(
        left == action.node and isinstance(right, Var) and right not in action.parameters
        for action, test in tests
        if not noted.isdisjoint(symbols_of(test))
        for left, right, _ in comparisons([test])
    )


def _agreed(
    model: Model, action: Action, row: Apply, notes: Sequence[Update]
) -> Iterator[tuple[int, bool]]:
    """Yield the columns in which counted messages agree, and whether a greater value counts too."""
    pairs = [*comparisons(action.unfolded(action.guard, *(update.value for update in notes)))]
    keys = {formal for update in notes for formal in update.formals}
    stored = {(u.symbol.result, part) for u in notes for part in subterms(u.value)}
    for column, field in enumerate(row.arguments[1:], 1):
        others = [(right, ordered) for left, right, ordered in pairs if left == field]
        fixed = field == action.node or field.sort == BOOL or field.sort in model.enums
        if fixed or any(not ordered for _, ordered in others):
            yield column, False
        elif (field.sort, field) in stored or any(other in keys for other, _ in others):
            yield column, field.sort in model.orders


def _epochs(model: Model, message: Symbol) -> Iterator[tuple[int, Symbol]]:
    """Yield each ordered column with the sender's variables that decide whether it is sent."""
    for action in model.actions:
        for update in (u for u in action.updates if u.symbol == message):
            conditions = action.unfolded(*conjuncts(action.guard), update.value)
            for left, right, _ in comparisons(conditions):
                own = isinstance(left, Apply) and left.arguments == (action.node,)
                if own and isinstance(left, Apply) and right in action.parameters:
                    for column, sort in enumerate(message.arguments):
                        if sort == left.sort and sort in model.orders and left.symbol.mutable:
                            yield column, left.symbol


def _acknowledgement(
    model: Model,
    quorum: QuorumLayout,
    message: Symbol,
    agreed: dict[int, bool],
    epoch: tuple[int, Symbol] | None,
    own: bool,
) -> Acknowledgement:
    member = Var("member", quorum.of)
    columns = {i: Var(f"agreed{i}", message.arguments[i]) for i in sorted(agreed)}
    open_ = {
        i: Var(f"field{i}", sort)
        for i, sort in enumerate(message.arguments)
        if i and agreed.get(i, True)
    }
    row = (member, *(open_.get(i) or columns[i] for i in range(1, len(message.arguments))))
    above = [i for i in open_ if i in agreed]
    bounds = (negation(Apply(model.orders[row[i].sort], (row[i], columns[i]))) for i in above)
    sent = exists((v for i, v in open_.items() if i not in agreed), Apply(message, row))
    sent = exists((open_[i] for i in above), conjunction((sent, *bounds)))
    if own and 1 in columns and columns[1].sort == member.sort:
        sent = disjunction((Equal(member, columns[1]), sent))
    certified = some_quorum(quorum, member, sent)
    if epoch is None:
        return Acknowledgement(message, columns, certified, None, None)
    value, variable = columns[epoch[0]], Apply(epoch[1], (member,))
    behind = negation(Apply(model.orders[value.sort], (value, variable)))
    possible = some_quorum(quorum, member, disjunction((behind, sent)))
    current = some_quorum(quorum, member, behind)
    about = [v for v in columns.values() if v != value and v.sort not in (BOOL, member.sort)]
    return Acknowledgement(
        message, columns, certified, possible if about else None, current, epoch[1]
    )
