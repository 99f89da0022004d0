"""Rewrites that move a case distinction between handlers and `if`."""

from itertools import takewhile

from accordant.syntax import tree
from accordant.typecheck.names.mentions import mentions, nodes
from msgspec.structs import replace

from benchmarks.rewrites.editor import (
    Editor,
    NotApplicable,
    block,
    conjunction,
    every,
    handlers_of,
    when,
)

_CHOICES = tree.Require | tree.Pick | tree.Assume
_Placed = tuple[tree.Handler, str | None]


def split_handlers(spec: Editor) -> None:
    """Replace a handler with an `if` by one handler for each outcome of its condition."""

    def split(site: tuple[tree.RoleDeclaration, tree.Handler]) -> None:
        role, handler = site
        body = handler.body
        first = len([*takewhile(lambda one: isinstance(one, tree.Let | _CHOICES), body)])
        for at, statement in enumerate(body):
            if isinstance(statement, tree.If) and not _changes(role, body[first:at], statement):
                break
        else:
            raise NotApplicable("each `if` tests what its handler has changed")
        taken, *others = statement.branches
        rest = replace(statement, branches=(*others,))
        condition = spec.text(taken.condition)
        halves = []
        for test, branch in (
            (condition, taken.body),
            (f"not ({condition})", (rest,) if others else statement.otherwise or ()),
        ):
            lines = spec.texts((*body[first:at], *branch, *body[at + 1 :]))
            start = [*spec.texts(body[:first]), f"require {test}"] if first else []
            halves.append(spec.handler(handler, [] if first else [test], *start, *lines))
        spec.put(handler, "{}\n{}", *halves)

    sites = [
        (role, handler)
        for role in spec.roles
        for handler, _ in handlers_of(role)
        if any(isinstance(statement, tree.If) for statement in handler.body)
    ]
    spec.each(sites, split, "no handler has an `if`")


def _changes(role: tree.RoleDeclaration, before: tuple[tree.Statement, ...], test: tree.If) -> bool:
    """Whether some statements may change the value of the first condition of an `if`."""
    condition = test.branches[0].condition
    read = {*mentions(condition)}
    if read & {function.name.text for function in role.functions}:
        return bool(before)
    for node in nodes(before):
        if isinstance(node, tree.Perform) or (isinstance(node, tree.Become) and "self" in read):
            return True
        if isinstance(node, tree.Assign | tree.Clear) and next(mentions(node)) in read:
            return True
        if isinstance(node, tree.Let | tree.Pick) and read & {*mentions(node.pattern)}:
            return True
    return False


def merge_handlers(spec: Editor) -> None:
    """Replace a role's handlers for an event by one, in which `if` tests their states and guards.

    Where several were enabled it takes the first, like the generated code.
    """

    def merge(group: list[_Placed]) -> None:
        event = group[0][0].event
        if any(isinstance(one, _CHOICES) for h, _ in group[:-1] for one in nodes(h.body)):
            raise NotApplicable("a handler can be disabled after its guard")
        patterns = [pattern for handler, _ in group for pattern in handler.event.patterns]
        if not all(
            isinstance(p, tree.NamePattern) and p.name.text[0] == p.name.text[0].lower()
            for p in patterns
        ):
            raise NotApplicable("a handler matches a pattern")
        fields = [spec.fresh("field") for _ in range(max(len(h.event.patterns) for h, _ in group))]
        sender, arms, tests = spec.fresh("sender"), list[str](), list[str]()
        for handler, state in group:
            names = dict(zip(spec.texts(handler.event.patterns), fields, strict=False))
            names |= {handler.event.sender.text: sender} if handler.event.sender else {}
            for use in every(tree.NameExpression, (handler.guard, handler.body)):
                if use.name.text in names.keys() - {"_"}:
                    spec.put(use, names[use.name.text])
            guards = [f"self is {state}"] * bool(state)
            guards += spec.texts([handler.guard] if handler.guard else [])
            tests.append(conjunction(guards) or "true")
            arms.append(block(f"{'elif' if arms else 'if'} {tests[-1]}", *spec.texts(handler.body)))
            spec.put(handler, "")
        head = f"on {event.kind} ".replace("message ", "") + (event.name.text if event.name else "")
        head += f"({', '.join(fields)})" if fields else ""
        head += f" from {sender}" * (event.kind == "message")
        head += f": {event.sender_role.text}" if event.sender_role else ""
        if event.kind == "request":  # `requested` records only those that a handler accepts
            head += when([" or ".join(f"({test})" for test in tests)])
        spec.add(
            block(head.strip(), *arms), next(r for r in spec.roles if group[0] in handlers_of(r))
        )

    groups: dict[tuple[str, ...], list[_Placed]] = {}
    for role in spec.roles:
        for handler, state in handlers_of(role):
            event = handler.event
            key = role.name.text, event.kind, *mentions((event.name, event.sender_role))
            groups.setdefault(key, []).append((handler, state))
    sites = [
        group
        for (_, kind, *_), group in groups.items()
        if len(group) > 1 or (kind != "request" and (group[0][0].guard or group[0][1]))
    ]
    spec.each(sites, merge, "no event has several handlers, or a guard that an `if` can replace")
