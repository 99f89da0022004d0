"""The keys of answers, where several handlers of one event ask the same question.

A step tries its handlers in turn, so it can ask `q(a)` and then `q(b)`. Each needs an answer of its
own. Two questions have the same key only if their arguments are the same expressions of the event
and of the state, which no handler changes before it has accepted the event.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import combinations

from msgspec import Struct
from msgspec.structs import astuple

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, find_nodes

_Asked = tuple[checked.Handler, checked.AskValue]


def answer_keys(role: checked.Role) -> dict[str, dict[str, str]]:
    """Return, by handler and question, the keys where an event has several such questions.

    The key is the question's name if they are all the same, else `name#1`, `name#2` and so on.
    """
    if not any(node.arguments for node in find_nodes.find(checked.AskValue, role)):
        return {}
    groups = defaultdict[object, list[_Asked]](list)
    for handler in role.handlers:
        for node in checked.walk((handler.guard, handler.body)):
            if isinstance(node, checked.AskValue) and node.arguments:
                groups[_event(handler.event), node.question.name].append((handler, node))
    keys = defaultdict[str, dict[str, str]](dict)
    for group in (group for group in groups.values() if len(group) > 1):
        # A task can have copies of one question. If their arguments differ, it shares no answer.
        copies = defaultdict[str, set[int]](set)
        for (handler, _), own in zip(group, _numbered(group), strict=True):
            copies[handler.name].add(own)
        numbers = [min(copies[h.name]) if len(copies[h.name]) == 1 else h.name for h, _ in group]
        differ = any(
            first != second and (None in (one.state, other.state) or one.state == other.state)
            for ((one, _), first), ((other, _), second) in combinations(
                zip(group, numbers, strict=True), 2
            )
        )
        distinct = list(dict.fromkeys(numbers))
        for (handler, node), number in zip(group, numbers, strict=True):
            name = node.question.name
            keys[handler.name][name] = name + f"#{distinct.index(number) + 1}" * differ
    return dict(keys)


def _event(event: checked.Event) -> object:
    match event:
        case checked.MessageEvent(message=subject) | checked.RequestEvent(request=subject):
            return type(event), subject.name
        case checked.TimeoutEvent(timer=timer):
            return type(event), timer.name
        case _:
            return type(event)


def _numbered(group: Iterable[_Asked]) -> Iterator[int]:
    """Yield a number for the arguments of each question; equal numbers mean equal values."""
    known = list[object]()
    sources = dict[tuple[str, int], object]()

    def number(meaning: object) -> int:
        if meaning not in known:
            known.append(meaning)
        return known.index(meaning)

    def bind(handler: str, pattern: checked.Pattern, source: object) -> None:
        if isinstance(pattern, checked.BindPattern):
            sources[handler, pattern.binding.number] = source
        elif isinstance(pattern, checked.TuplePattern):
            for index, part in enumerate(pattern.parts):
                bind(handler, part, ("part", index, source))

    @cache
    def local(handler: str, binding: int) -> int:
        itself = (handler, binding)  # for a name without a source, such as a picked one
        return number(meaning(handler, sources.get((handler, binding), itself)))

    def meaning(handler: str, node: object) -> object:
        if isinstance(node, checked.Local):
            return local(handler, node.binding.number)
        if isinstance(node, Span):
            return None
        if isinstance(node, checked.AskValue):  # another handler may get another answer
            return number((handler, node.question.name))
        if isinstance(node, Struct):
            node = (type(node), *astuple(node))
        if isinstance(node, tuple):
            return number([meaning(handler, part) for part in node])
        return (node,)

    for handler, question in group:
        for index, pattern in enumerate(getattr(handler.event, "patterns", ())):
            bind(handler.name, pattern, ("field", index))
        if isinstance(handler.event, checked.MessageEvent):
            sources[handler.name, handler.event.sender.number] = ("sender",)
        for node in checked.walk((handler.guard, handler.body)):
            if isinstance(node, checked.Let):
                bind(handler.name, node.pattern, node.value)
            elif isinstance(node, checked.Match):
                bind(handler.name, node.pattern, ("content", node.subject))
        yield number(meaning(handler.name, question.arguments))
