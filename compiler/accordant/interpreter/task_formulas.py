"""Formulas about tasks and calls: `n.T.awaits`, `n.T.x`, `T.used` and `delayed(S.f(a))`.

A name that a task binds in several places is undecided while one of them is in scope.
"""

from collections.abc import Callable, Iterator
from typing import Any

from accordant.interpreter.scope import Code, Scope, constant, packed, undecided
from accordant.interpreter.spec import Async, Site, Spec, awaited, called, named, numbered, walk
from accordant.interpreter.state import SHARED, TASKS, Frame, Task
from accordant.interpreter.unknowns import WILDCARD
from accordant.interpreter.values import (
    ANY,
    BOOL,
    NONE,
    Map,
    Type,
    Undecided,
    Value,
    default,
    join,
    option_of,
    set_of,
    tuple_of,
)
from accordant.syntax import tree

type _Member = tuple[Type, Callable[[Task], Value]]
"""The type of a part of a task, and how to read it. That gives None where the task lacks it."""


def awaits_type(spec: Spec) -> Type:
    """Return the type of `awaits`, which all tasks share."""
    if "awaits type" not in spec.compiled:
        labels = dict.fromkeys(["none", *(one for sites in spec.sites.values() for one in sites)])
        spec.compiled["awaits type"] = Type(
            "union", "", tuple(Type("tuple", one) for one in labels)
        )
    found: Type = spec.compiled["awaits type"]
    return found


def label(text: str, spec: Spec, expected: Type) -> Code | None:
    """Return a value of `awaits`, if the text is one."""
    type_ = awaits_type(spec)
    number = None if expected != type_ and spec.unions_with(text) else type_.case(text)
    return constant(type_, (number,)) if number else None


def field(node: tree.FieldExpression, scope: Scope, expected: Type) -> Code | None:
    """Return what a field means, if it is about tasks."""
    spec, subject, name = scope.spec, node.subject, node.field.text
    if isinstance(subject, tree.NameExpression) and subject.name.text not in scope.names:
        owner = subject.name.text
        if name == "used" and owner in spec.drawn:
            scope.uses.add("formula")
            return Code(set_of(spec.named(owner)), lambda f: f.state.get(SHARED, f"{owner}.used"))
        awaited_ = bool(spec.tasks) and expected == awaits_type(spec)
        if owner in spec.roles and (awaited_ or not named(spec.roles[owner].variables, name)):
            return label(f"{owner}.{name}", spec, expected)
    if not isinstance(subject, tree.FieldExpression):
        return None
    if not any(subject.field.text in tasks for tasks in spec.tasks.values()):
        return None
    who = scope.value(subject.subject)
    if (task := spec.tasks.get(who.type.name, {}).get(subject.field.text)) is None:
        return None
    scope.uses.add("formula")
    wanted = expected.parts[1] if task.keys and expected.kind == "map" else expected
    return of_task(spec, who, task, name, _is_option(wanted))


def _is_option(type_: Type) -> bool:
    return type_ != ANY and join(type_, option_of(ANY)) is not None


def of_task(spec: Spec, who: Code, task: Async, name: str, optional: bool = False) -> Code:
    """Return a part of the task of a node; with `by`, the map of these parts.

    `optional`: as an option, even if its type has a default.
    """
    found = list(_members(spec, who.type.name, task, name))
    if len({type_ for type_, _ in found}) != 1:
        return undecided(f"it is unclear what `{task.name}.{name}` stands for")
    type_, read = found[0]
    optional = optional and not _is_option(type_) and name != "awaits"
    wraps = optional or default(type_) is None
    type_ = option_of(type_) if wraps else type_
    otherwise = NONE if wraps else default(type_)

    def value(running: Task | None) -> Value:
        if running is None or all(one(running) is None for _, one in found):
            return otherwise
        if found[1:]:
            raise Undecided(f"{task.name} binds `{name}` in several places")
        return (1, read(running)) if wraps else read(running)

    def run(frame: Frame) -> Value:
        running = frame.state.get(who.run(frame), TASKS)
        if not task.keys:
            return value(running.get((task.name, ())))
        own = ((keys, one) for (other, keys), one in running.items() if other == task.name)
        return Map(((keys if keys[1:] else keys[0], value(one)) for keys, one in own), otherwise)

    return Code(Type("map", "", (tuple_of(task.keys), type_)) if task.keys else type_, run)


def _members(spec: Spec, role: str, task: Async, name: str) -> Iterator[_Member]:
    """Yield all that has a name in a task."""
    sites = {text: site for text, site in spec.sites[role].items() if site.task is task}
    if name == "awaits":
        yield awaits_type(spec), lambda t: (awaits_type(spec).case(t.label),)
    if name in ("answered", "delayed"):
        yield BOOL, lambda t: t.status == name
    for text, site in sites.items():
        yield from _of_call(spec, text, site, name)
    awaits = {id(one): one for site in sites.values() for one in site.awaits}
    if not awaits.keys() <= spec.compiled.keys():  # the formula stands in the task, or before it
        return
    keys = {k: t for a in awaits for k, t in spec.compiled[a].items() if k.split()[0] == name}
    if not keys:
        return
    calls = [call.function.text for service, call in map(awaited, awaits.values()) if not service]
    code = [task.handler, *(p for p in spec.roles[role].procedures if p.name.text in calls)]
    binders: Any = (tree.NamePattern, tree.Parameter)
    written = [one.name.text for one in walk(code, binders)]
    written += [task.handler.event.sender.text] if task.handler.event.sender else []
    places = written.count(name) + sum(" of " in key for key in keys)
    types = {t for a in awaits for k, t in spec.compiled[a].items() if k in keys}
    for type_ in [*types] * min(places, 2):
        yield type_, lambda t: next((t.visible[key] for key in keys if key in t.visible), None)


def _of_call(spec: Spec, text: str, site: Site, name: str) -> Iterator[_Member]:
    """Yield the answer of a call, such as `put_answer`, or an argument, such as `put_key`."""
    if (operation := site.operation) is None:
        return
    if operation.result is not None and name == f"{text.partition('.')[2]}_answer":
        yield spec.type(operation.result), lambda t: t.result if t.label == text else None
    names = [f"{operation.name.text}_{one.name.text}" for one in operation.parameters]
    types = spec.group(site.service) + [spec.type(one.type) for one in operation.parameters]
    if spec.group(site.service):
        names.insert(0, numbered(f"{operation.name.text}_group", names))
    if name in names:
        index = names.index(name)
        yield types[index], lambda t: t.arguments[index] if t.label == text else None


def delayed(node: tree.CallExpression, scope: Scope) -> Code:
    """Return whether a call with some arguments, and perhaps some identity, can still land."""
    call, *identity = node.arguments
    assert isinstance(call, tree.CallExpression)
    assert call.node is not None
    spec, service = scope.spec, called(call.node)
    operation = named(spec.roles[service].operations, call.function.text)
    first = scope.value(identity[0]) if identity else constant(ANY, WILDCARD)
    row = packed(
        ANY,
        [
            first,
            *scope.group(call.node),
            *scope.arguments(operation.parameters, call.arguments, "event"),
        ],
    ).run
    name = f"{service}.{call.function.text}"
    scope.uses.add("formula")
    return scope.defined(Code(BOOL, lambda f: any(row(f) == r for r in f.state.get(SHARED, name))))
