"""That the code's messages, outputs and timer operations are those of the model.

Messages on links without an order are compared as multisets. Everything else is compared as
sequences: the messages on FIFO links, the outputs, and the operations on each timer. The order
between these groups means nothing to a driver.
"""

from collections.abc import Callable, Hashable, Iterator
from dataclasses import replace
from functools import partial

from accordant.validation import algebra, logic
from accordant.validation.events import Vocabulary
from accordant.validation.logic import FALSE, ONE, ZERO, Term, both, implies
from accordant.validation.python.source import Class
from accordant.validation.types import ANY_NODE, ProductType
from accordant.validation.values import (
    Item,
    Items,
    Loop,
    Product,
    Value,
    any_item,
    cases,
    flattened,
    guarded,
    opened,
)


def alternatives(value: Value) -> Iterator[tuple[Term, Value]]:
    """Yield the alternatives of an effect, so that the class of each of its fields is known."""
    for condition, case in cases(value):
        parts = case.parts if isinstance(case, Product) else ()
        for index, part in enumerate(parts[:2]):
            if isinstance(case, Product) and len(cases(part)) != 1 and _is_envelope(case):
                for own, one in cases(part):
                    split = replace(case, parts=(*parts[:index], one, *parts[index + 1 :]))
                    yield from ((both(condition, own, c), v) for c, v in alternatives(split))
                break
        else:
            yield condition, case


def _is_envelope(value: Product) -> bool:
    return value.class_ is not None and value.class_.name != "Ask"


def selected(items: Items, wanted: Callable[[Value], bool]) -> Items:
    """Return the items with some values, and the loops around them."""
    found: list[Item | Loop] = []
    for item in items:
        if isinstance(item, Loop):
            inner = selected(item.items, wanted)
            found += [replace(item, items=inner)] if inner else []
        else:
            own = (Item(c, value) for c, value in alternatives(item.value) if wanted(value))
            found += guarded(item.condition, tuple(own))
    return tuple(found)


def group_of(vocabulary: Vocabulary, effect: str, content: Class | None) -> tuple[str, Hashable]:
    """Return the group of an effect, given its class and that of what it carries."""
    if effect == "Send":
        return ("ordered", "messages") if content in vocabulary.fifo else ("unordered", content)
    if effect in ("Arm", "Disarm"):
        return "ordered", content
    return {"Tell": ("ordered", "outputs"), "Persist": ("writes", None)}.get(effect, ("none", None))


def _group(vocabulary: Vocabulary, value: Value) -> tuple[str, Hashable]:
    if not isinstance(value, Product) or value.class_ not in vocabulary.classes.values():
        return "none", None
    assert value.class_ is not None
    content = value.parts[value.class_.name == "Send"] if value.parts else None
    return group_of(vocabulary, value.class_.name, getattr(content, "class_", None))


def _is_in(vocabulary: Vocabulary, group: tuple[str, Hashable], value: Value) -> bool:
    return _group(vocabulary, value) == group


def same_effects(vocabulary: Vocabulary, code: Items, model: Items) -> Iterator[tuple[str, Term]]:
    """Yield what has to hold, each with its subject in words. A free variable means any value."""
    groups = dict.fromkeys(
        _group(vocabulary, value)
        for _, _, effect in flattened((*code, *model))
        for _, value in alternatives(effect)
    )
    messages = {type_.class_: type_ for type_ in vocabulary.messages.values()}
    for group in groups:
        own, due = (selected(side, partial(_is_in, vocabulary, group)) for side in (code, model))
        kind, subject = group
        if kind == "ordered":
            name = subject if isinstance(subject, str) else f"operations on `{subject}`"
            yield f"the {name}", same_sequence(own, due)
        elif kind == "unordered" and subject in messages:
            send = ProductType((ANY_NODE, messages[subject]), vocabulary.classes["Send"])
            yield f"the messages `{subject}`", _same_multiset(send, own, due)
        elif kind != "writes":
            yield "the classes of the effects", logic.negate(any_item(own))


def _same_multiset(type_: ProductType, code: Items, model: Items) -> Term:
    _, probe, _ = algebra.generic(type_)

    def count(items: Items) -> Term:
        return logic.plus(
            *(
                logic.total(row, both(condition, algebra.equal(value, probe, exact=True)))
                for row, condition, value in flattened(items)
            )
        )

    invalid = any_item(code, lambda value: logic.negate(algebra.within(value, type_)))
    return both(logic.negate(invalid), logic.equal(count(code), count(model)))


def same_sequence(code: Items, model: Items) -> Term:
    """Return a sufficient condition for items to be the same: they and their loops pair off."""
    own, due = _ranked(code), _ranked(model)
    same = [logic.equal(own[1], due[1])]
    for there, rank, item in own[0]:
        for also, position, other in due[0]:
            if (meet := both(there, also, logic.equal(rank, position))) is not FALSE:
                same.append(implies(meet, _same_item(item, other)))
    return logic.all_of(same)


def _ranked(items: Items) -> tuple[list[tuple[Term, Term, Item | Loop]], Term]:
    """Return when each item yields anything and how many have before it, and their number."""
    found, count = [], ZERO
    for item in items:
        there = any_item((item,))
        found.append((there, count, item))
        count = logic.plus(count, logic.ite(there, ONE, ZERO))
    return found, count


def _same_item(code: Item | Loop, model: Item | Loop) -> Term:
    if isinstance(code, Item) and isinstance(model, Item):
        return algebra.equal(code.value, model.value, exact=True)
    if isinstance(code, Item) or isinstance(model, Item) or model.ordered > code.ordered:
        return FALSE
    if [v.sort for v in code.variables] != [v.sort for v in model.variables]:
        return FALSE
    code = opened(code)
    model = opened(model, code.variables)
    bodies = (guarded(loop.condition, loop.items) for loop in (code, model))
    return logic.forall(code.variables, same_sequence(*bodies))
