"""The loss of messages in a full stop, as a pass over a composed model.

The composition keeps the history of a message across a stop, and so still delivers it. That is
sound, and invariants such as "a vote was sent" stay true. But a real stop loses what is on lossy
links. A history that only receipts read may therefore be emptied by the stop, which is sound as
well. A counterexample must never deliver such a message.
"""

from collections.abc import Iterable, Iterator, Set

from msgspec.structs import replace

from accordant.model.formulas.forms import transform
from accordant.model.system import Action, Model, Received, Update
from accordant.model.term import (
    FALSE,
    And,
    Apply,
    Implies,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    conjunction,
    conjuncts,
    symbols_of,
)


def lossy(model: Model) -> frozenset[Symbol]:
    """Return the histories of the messages on default links."""
    linked = {link.message for link in model.links if link.reliable or link.order != "any"}
    return frozenset(h.symbol for m in model.messages if m.name not in linked for h in m.histories)


def observed(model: Model) -> frozenset[Symbol]:
    """Return the symbols that safety properties or actions read, except to receive or record."""
    found = {s for p in model.properties if p.kind == "safety" for s in symbols_of(p.formula)}
    for action in model.actions:
        own = action.trigger.message if isinstance(action.trigger, Received) else None
        found |= {s for s in symbols_of(action.guard) if s.declared != own}
        formulas = [a.formula for a in action.assertions] + [c.formula for c in action.contents]
        found.update(*map(symbols_of, (action.assumption, *formulas)))
        found.update(*(symbols_of(u.value) - {u.symbol} for u in action.updates))
    return frozenset(found)


def needed(formulas: Iterable[Term]) -> frozenset[Symbol]:
    """Return the relations whose emptying could make one of the formulas false."""

    def positive(term: Term, sign: bool) -> Iterator[Symbol]:
        if isinstance(term, Not | Implies):
            yield from positive(term.operand if isinstance(term, Not) else term.left, not sign)
            yield from positive(term.right, sign) if isinstance(term, Implies) else ()
        elif isinstance(term, And | Or):
            yield from (symbol for part in term.operands for symbol in positive(part, sign))
        elif isinstance(term, Quantified):
            yield from positive(term.body, sign)
        elif sign or not isinstance(term, Apply):
            yield from symbols_of(term)

    return frozenset(symbol for formula in formulas for symbol in positive(formula, True))


def forgetting(model: Model, stops: Set[str], histories: Set[Symbol]) -> Model:
    """Return the model in which the actions `stops` empty some relations."""
    emptied = tuple(
        Update(one.symbol, one.formals, FALSE) for one in model.initial if one.symbol in histories
    )
    actions = (
        replace(a, updates=(*a.updates, *emptied)) if a.name in stops else a for a in model.actions
    )
    return replace(model, actions=tuple(actions))


def exact(model: Model, stops: Set[str], added: Set[str] = frozenset()) -> Model:
    """Return the model that delivers nothing from before a stop on lossy links.

    A history that has to stay gets a twin, which receipts read and the stop empties. The `added`
    messages are reliable only in the last version, so a stop loses them too.
    """
    if not stops:
        return model
    links = tuple(link for link in model.links if link.order != "any" or link.message not in added)
    lost = lossy(replace(model, links=links))
    kept = lost & observed(model)
    twins = {
        s: replace(s, name=f"in flight {s.name}", kind="other") for s in model.symbols if s in kept
    }

    def twinned(term: Term) -> Term:
        return transform(term, lambda a: Apply(twins.get(a.symbol, a.symbol), a.arguments))

    def with_twins(updates: tuple[Update, ...]) -> tuple[Update, ...]:
        more = (
            Update(twins[u.symbol], u.formals, twinned(u.value))
            for u in updates
            if u.symbol in kept
        )
        return (*updates, *more)

    def receiving(action: Action) -> Action:
        parts = conjuncts(action.guard)
        if isinstance(action.trigger, Received):
            assumed = conjuncts(action.assumption)
            parts = tuple(part if part in assumed else twinned(part) for part in parts)
        return replace(action, guard=conjunction(parts), updates=with_twins(action.updates))

    doubled = replace(
        model,
        symbols=(*model.symbols, *twins.values()),
        initial=with_twins(model.initial),
        actions=tuple(map(receiving, model.actions)),
    )
    return forgetting(doubled, stops, (lost - kept) | {*twins.values()})
