"""`at most once` and `fifo` links, as a pass over the model.

The histories of sent messages stay as they are. Each send also adds a copy to a relation of pending
messages, and each receipt requires a copy and removes it.

Why it is sound. Take the natural numbers as positions. Finitely many copies are pending, so each
send has exactly one least position above those it competes with. By induction the rows on a fifo
link are then the messages in its queue, with positions ascending in the order of the queue, and
equal only among the sends of one run of a loop. So the head of the queue satisfies the guard of a
receipt. On `at most once` links, equal messages have different rows and any one stands for all.
"""

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cache, partial
from typing import Any, Final, get_args

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostic, Span, SpecError
from accordant.lower.claims.temporal_symbols import earlier
from accordant.lower.environment.pending import receiver_sort
from accordant.lower.environment.sends import Send, Sends
from accordant.lower.state.axioms import order_axioms
from accordant.lower.state.storage import Storage
from accordant.lower.terms.expressions import Scope
from accordant.model.formulas.forms import Names, rebuild, rename, transform
from accordant.model.formulas.pending import (
    POSITIONS,
    Row,
    View,
    earlier_position,
    in_flight,
    same_loop,
    same_row,
    sent_earlier,
)
from accordant.model.formulas.substitute import bound_variables, exists_conjunction
from accordant.model.layout import Leaf
from accordant.model.links import LinkLayout, Pending
from accordant.model.system import (
    Action,
    Assertion,
    Eventuality,
    Model,
    Possibility,
    Property,
    Received,
    Scenario,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    And,
    Apply,
    Implies,
    Not,
    Or,
    Quantified,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    forall,
    free_variables,
    implication,
    negation,
    symbols_of,
)
from accordant.typecheck.tree import checked

_TERMS: Final = get_args(Term)

_POLARITY: Final[Mapping[tuple[type, str], bool]] = {
    (Property, "formula"): True,
    (Assertion, "formula"): True,
    (Possibility, "formula"): True,
    (Eventuality, "before"): False,
    (Eventuality, "after"): True,
    (Scenario, "expectation"): True,
}
"""The formulas of claims, and whether a claim gets harder as the formula gets stronger.

A claim has to hold in every order of a loop over a set, so each `before` in it takes the harder of
its two readings (see `Query`). Other formulas have no safe reading.
"""


def with_links(storage: Storage, protocol: checked.Protocol, model: Model) -> Model:
    """Return the model with the links that the protocol declares."""
    orders = {m.name: m.order for m in protocol.messages if m.order != "any"}
    names = {action.name: _names(action) for action in model.actions if orders}
    sends = {a.name: Sends(storage, orders, a, names[a.name]) for a in model.actions if orders}
    relations = tuple(dict.fromkeys(s.pending for own in sends.values() for s in own.sends))
    links = tuple(
        LinkLayout(
            message.name,
            message.order,
            message.reliable,
            tuple(one for one in relations if one.symbol.declared == message.name),
            message.span if protocol.network is None else _declared(protocol.network, message),
        )
        for message in protocol.messages
        if message.order != "any" or message.reliable
    )
    if not orders:
        return replace(model, links=links)
    storage.shapes.sorts[POSITIONS.sort] = POSITIONS
    actions = tuple(
        _Step(storage, orders, relations, action, sends[action.name], names[action.name]).action()
        for action in model.actions
    )
    model = replace(model, actions=())
    model = _expanded(storage, relations, model, _names(model), lambda _: in_flight)
    empty = (Update(one.symbol, _row(one, Names()), FALSE) for one in relations)
    return replace(
        model,
        symbols=(*model.symbols, *POSITIONS.symbols, *(one.symbol for one in relations)),
        axioms=(*model.axioms, *order_axioms(POSITIONS)),
        initial=(*model.initial, *empty),
        actions=actions,
        links=links,
        positions=POSITIONS.sort,
    )


def _declared(network: checked.Network, message: checked.Message) -> Span:
    """Return the declaration that gives a message its links."""
    inherits = (message.order, message.reliable) == (network.order, network.reliable)
    return network.span if inherits else message.span


@dataclasses.dataclass(frozen=True, slots=True)
class _Receipt:
    """Where `chosen` holds, the step consumes the copy `row` of `pending`."""

    pending: Pending
    chosen: Term
    row: Row


class _Step:
    """Adds the links to one action."""

    def __init__(
        self,
        storage: Storage,
        orders: Mapping[str, str],
        relations: Sequence[Pending],
        action: Action,
        sends: Sends,
        names: Names,
    ) -> None:
        self._storage, self._orders, self._relations = storage, orders, relations
        self._action, self._names = action, names
        self._sends, self._contents, self._unique = sends.sends, sends.contents, sends.unique
        self._receipts: list[_Receipt] = []

    def action(self) -> Action:
        """Return the action."""
        action, trigger, guard = self._action, self._action.trigger, list[Term]()
        copy: tuple[Var, ...] = ()
        if isinstance(trigger, Received) and trigger.message in self._orders:
            copy, there = self._receive(trigger)
            trigger = replace(trigger, copy=copy)
            guard = [there, *self._first(trigger)]
        positions = tuple(dict.fromkeys(send.position for send in self._sends))
        above = [part for position in positions for part in self._placed(position)]
        above += self._unique
        named = (variable for content in self._contents for variable in content.variables)
        action = replace(
            action,
            trigger=trigger,
            contents=(*action.contents, *self._contents),
            parameters=(*action.parameters, *copy, *named, *positions),
            guard=conjunction((action.guard, *guard, *above)),
            updates=(*action.updates, *self._updates()),
            fresh=(*action.fresh, *positions),
            above=conjunction((action.above, *above)),
        )
        action = _expanded(self._storage, self._relations, action, self._names, self._view)
        if action.conditions == self._action.conditions:
            return action
        places = ((part, span) for term, span in action.conditions for part in conjuncts(term))
        return replace(action, conditions=tuple(places))

    # --- receiving ---------------------------------------------------------------------------

    def _receive(self, trigger: Received) -> tuple[tuple[Var, ...], Term]:
        """Find the receipts; return the parameters that identify the copy, and that it exists."""
        names, layout = self._names, self._storage.signature("message", trigger.message)
        ends = trigger.sender, self._action.node
        histories = {
            history.symbol: history
            for history in layout.histories
            if (history.sender, receiver_sort(history)) == (ends[0].sort, ends[1].sort)
        }
        sources: dict[object, list[Pending]] = {}  # by the statement, for those from loops
        for one in self._relations:
            if one.history in histories:
                statement = (one.loops[0].name, one.statement) if one.loops else None
                sources.setdefault(statement, []).append(one)
        position = names.fresh("position", POSITIONS.sort)
        flags = [names.fresh("from_loop", BOOL) for _ in range(len(sources) - 1)]
        copy, unused = [position, *flags], list[Term]()
        for number, relations in enumerate(sources.values()):
            source = conjunction(f if i == number else negation(f) for i, f in enumerate(flags, 1))
            sorts = relations[0].symbol.arguments[relations[0].position + 1 :]
            rounds = [names.fresh("round", sort) for sort in sorts]
            copy += rounds
            unused.append(disjunction((source, conjunction(map(self._unused, rounds)))))
            for one in relations:
                chosen, row, present = (
                    [source],
                    list[Term](ends),
                    iter(histories[one.history].present),
                )
                for field in trigger.fields:
                    some = True if field.present is None else next(present)
                    if field.present is not None and some is None:
                        row.append(field.present)
                    elif field.present is not None:
                        chosen.append(field.present if some else negation(field.present))
                    row += () if some is False else field.variables
                self._receipts.append(_Receipt(one, conjunction(chosen), (*row, position, *rounds)))
        cases = (conjunction((r.chosen, Apply(r.pending.symbol, r.row))) for r in self._receipts)
        return tuple(copy), conjunction((disjunction(cases), *unused))

    def _unused(self, variable: Var) -> Term:
        """Fix a parameter that does not matter, if it could otherwise have endless values."""
        declaration = self._storage.shapes.sorts.get(variable.sort)
        if declaration is not None and declaration.symmetric:
            return TRUE  # a blank would break the symmetry
        return same_row((variable,), self._storage.shapes.blanks(Leaf(variable.sort)))

    def _first(self, trigger: Received) -> Iterator[Term]:
        """Yield that it is the turn of the received copy."""
        position = trigger.copy[0]
        if self._orders[trigger.message] != "fifo":
            # Taking the last of equal copies leaves no gap among their positions.
            for receipt in self._receipts:
                at, other = receipt.pending.position, self._names.again(position)
                row = (*receipt.row[:at], other, *receipt.row[at + 1 :])
                there = conjunction((receipt.chosen, Apply(receipt.pending.symbol, row)))
                yield forall(
                    (other,), implication(there, negation(earlier_position(position, other)))
                )
            return
        for one in self._link(trigger.sender, self._action.node):
            free = _row(one, self._names)[2:]
            row, other = (trigger.sender, self._action.node, *free), free[one.position - 2]
            allowed = [earlier_position(position, other), self._removes(one, row)]
            for receipt in self._receipts:
                if same_loop(one, receipt.pending):
                    ahead = sent_earlier(one, row, receipt.pending, receipt.row)
                    tied = receipt.chosen, equal(other, position), negation(ahead)
                    allowed.append(conjunction(tied))
            yield forall(free, implication(Apply(one.symbol, row), disjunction(allowed)))

    def _link(self, sender: Term, receiver: Term) -> Iterator[Pending]:
        """Yield the relations with the copies on the fifo link between two nodes."""
        for one in self._relations:
            ends = one.symbol.arguments[:2] == (sender.sort, receiver.sort)
            if ends and self._orders[one.symbol.declared] == "fifo":
                yield one

    def _removes(self, pending: Pending, row: Row) -> Term:
        own = (receipt for receipt in self._receipts if receipt.pending == pending)
        return disjunction(conjunction((r.chosen, same_row(row, r.row))) for r in own)

    # --- sending -----------------------------------------------------------------------------

    def _placed(self, position: Var) -> Iterator[Term]:
        """Yield that a position is the least one above the copies that its sends compete with."""
        names = self._names
        last, between = names.again(position), names.again(position)
        cases = [case for case in self._competing(position, last) if not _is_absurd(case[1])]
        for free, holds in cases:
            late = negation(earlier_position(last, position))
            yield negation(exists_conjunction((*free, last), (holds, late)))
        gap = conjunction((earlier_position(last, between), earlier_position(between, position)))
        taken = disjunction(exists_conjunction(free, [holds]) for free, holds in cases)
        follows = exists_conjunction((last,), (taken, forall((between,), negation(gap))))
        least = disjunction((equal(position, Apply(POSITIONS.zero, ())), follows))
        yield rename(least, names.again, {})

    def _competing(self, position: Var, at: Var) -> Iterator[tuple[tuple[Var, ...], Term]]:
        """Yield the ways in which a copy at `at` has to lie below `position`."""
        names, node = self._names, self._action.node
        own = [send for send in self._sends if send.position == position]
        before = self._sends[: self._sends.index(own[0])]
        receiver = names.fresh("to", own[0].pending.symbol.arguments[1])
        reached: Term = TRUE
        rivals: list[tuple[Pending, Send | None]] = [(send.pending, send) for send in own]
        if own[0].fifo:
            statements = {id(send.effect): send for send in own}.values()
            reached = disjunction(send.reaches(receiver, names) for send in statements)
            rivals = [(one, None) for one in self._link(node, receiver)]
        for one, equal_to in rivals:
            free = _row(one, names)
            row = (node, receiver, *free[2 : one.position], at, *free[one.position + 1 :])
            competes = reached if equal_to is None else equal_to.message(row, names)
            stays = conjunction((Apply(one.symbol, row), negation(self._removes(one, row))))
            added = (send.adds(row, names) for send in before if send.pending == one)
            for holds in (stays, *added):
                yield (receiver, *free[2:]), conjunction((holds, competes))

    # --- the relations during and after the step ---------------------------------------------

    def _view(self, records: int) -> View:
        """Return what is pending once the handler has made so many additions to histories."""
        return partial(self._holds, [send for send in self._sends if send.records < records])

    def _holds(self, sends: Sequence[Send], pending: Pending, row: Row) -> Term:
        stays = conjunction((in_flight(pending, row), negation(self._removes(pending, row))))
        added = (send.adds(row, self._names) for send in sends if send.pending == pending)
        return disjunction((stays, *added))

    def _updates(self) -> Iterator[Update]:
        """Yield the changes. A row without its message must not count once that is sent."""
        for one in () if self._action.raises else self._relations:
            if one.history in self._action.changed:
                row = _row(one, self._names)
                yield Update(one.symbol, row, self._holds(self._sends, one, row))
            elif any(receipt.pending == one for receipt in self._receipts):
                row = _row(one, self._names)
                stays = Apply(one.symbol, row), negation(self._removes(one, row))
                yield Update(one.symbol, row, conjunction(stays))


def _row(pending: Pending, names: Names) -> tuple[Var, ...]:
    return tuple(names.fresh(sort.name[0].lower(), sort) for sort in pending.symbol.arguments)


def _is_absurd(formula: Term) -> bool:
    """Whether a conjunction is plainly false, as it is of two sends in different branches."""
    parts = set(conjuncts(formula))
    return FALSE in parts or any(parts.issuperset(conjuncts(negation(part))) for part in parts)


# --- placeholders ------------------------------------------------------------------------------


def _mapped[Node](
    node: Node, change: Callable[[Term, bool | None], Term], positive: bool | None = None
) -> Node:
    """Return any part of a model with a change made to each term, given its `_POLARITY`."""
    found: Any = node
    if isinstance(found, _TERMS):
        found = change(found, positive)
    elif isinstance(found, tuple):
        found = tuple(_mapped(part, change) for part in found)
    elif isinstance(found, Struct):
        fields = {
            name: _mapped(getattr(found, name), change, _POLARITY.get((type(found), name)))
            for name in found.__struct_fields__
        }
        found = replace(found, **fields)
    result: Node = found
    return result


def _names(node: Action | Model) -> Names:
    """Return a supply of names that are not in use."""
    names = Names()

    def note(term: Term, _: bool | None) -> Term:
        names.avoid(free_variables(term) | bound_variables(term))
        return term

    _mapped(node, note)
    return names


def _expanded[Node](
    storage: Storage,
    relations: Sequence[Pending],
    node: Node,
    names: Names,
    views: Callable[[int], View],
) -> Node:
    """Return a part of the model without the placeholders of `pending`."""
    scope = Scope(storage, names)

    def old(pending: Pending, row: Row) -> Term:
        return in_flight(earlier(scope, pending, True), row)

    @cache  # a conjunct of the guard must stay equal to itself in the other fields of an action
    def answer(atom: Apply, positive: bool | None = None) -> Term:
        placeholder = storage.placeholders.get(atom.symbol)
        if placeholder is None:
            return atom
        query = placeholder.query
        if query.is_open(relations):
            if positive is None:
                raise _open_order(placeholder.span)
            query = dataclasses.replace(query, certainly=positive)
        names.avoid(query.variables)
        found = query.term(relations, names, old if placeholder.old else views(placeholder.records))
        given = dict(zip(query.variables, atom.arguments, strict=True))
        return change(rename(found, names.again, given))

    def change(term: Term, positive: bool | None = None) -> Term:
        if symbols_of(term).isdisjoint(storage.placeholders):
            return term
        match term if positive is not None else None:
            case Not(operand=operand):
                return negation(change(operand, not positive))
            case Implies(left=left, right=right):
                return implication(change(left, not positive), change(right, positive))
            case And() | Or() | Quantified():
                return rebuild(term, partial(change, positive=positive))
            case Apply(symbol=symbol, arguments=arguments):
                return answer(Apply(symbol, tuple(map(change, arguments))), positive)
            case _:
                return transform(term, answer)

    return _mapped(node, change) if storage.placeholders else node


def _open_order(span: Span) -> SpecError:
    message = "a loop over a set sends these messages, so their order is unspecified"
    help_ = (
        "loop over a list; or use this `before` only in a property or an `assert`, outside `iff`, "
        "conditional expressions and aggregates"
    )
    return SpecError((Diagnostic(Code.BAD_LINKS, message, span, help_),))
