"""The handlers of two versions of a role, in one list.

If version 2 changes only `on Vote`, the composed role has that handler twice: the old code for
nodes that are not upgraded, and the new code for those that are. An unchanged `on Ask` is there
once, for all nodes. So the model grows only by what has changed.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from accordant.typecheck.tree import checked, terms, walk
from accordant.upgrade.pairing import Place
from accordant.upgrade.renaming import owner_of, signature_of


def canonical[T](root: T) -> T:
    """Return a tree that equals that of any other with the same meaning and structure."""
    numbers: dict[int, int] = {}

    def rule(node: Any) -> Any:
        match node:
            case checked.Binding():
                return replace(node, name="", number=numbers.setdefault(node.number, len(numbers)))
            case checked.MessageEvent():
                return replace(node, sender_named=False)
            case checked.Handler() | checked.Definition() | checked.Property():
                return replace(node, name="", doc=None)
            case _:
                return replace(node, doc=None) if getattr(node, "doc", None) else node

    def inlined(node: Any) -> Any:
        if isinstance(node, checked.Perform):
            return node.body
        return node.value if isinstance(node, checked.Call) else node

    return walk.mapped(walk.mapped(root, inlined), rule)


def without_ghosts(handler: checked.Handler, ghosts: Collection[Place]) -> checked.Handler:
    """Return a handler without its marks, ghost assertions, and assignments to some ghosts."""

    def is_gone(node: object) -> bool:
        match node:
            case checked.Assign(variable=variable) | checked.Clear(variable=variable):
                return (owner_of(variable), variable.name) in ghosts
            case checked.If() | checked.For():
                asks = any(isinstance(part, checked.AskValue) for part in checked.walk(node))
                return not asks and not any(walk.inner_blocks(node))
            case _:
                return isinstance(node, checked.Linearize) or (
                    isinstance(node, checked.Assert) and not node.executable
                )

    def rule(node: Any) -> Any:
        return (
            tuple(part for part in node if not is_gone(part)) if isinstance(node, tuple) else node
        )

    return replace(handler, body=walk.rewritten(handler.body, rule))


def merged(
    olds: Sequence[checked.Handler],
    news: Sequence[checked.Handler],
    upgraded: Callable[[checked.Handler], checked.Expression | None],
    added_ghosts: Collection[Place] | None,
) -> tuple[list[checked.Handler], dict[str, str]]:
    """Return the handlers of both versions, and the composed names of the old ones.

    A handler of both is there once, and any other is guarded by the node's version. For each event,
    the order of either version is kept. With `added_ghosts`, an old handler also counts as the new
    one if that only adds ghost code: nothing can tell the two apart. If `upgraded` gives None, the
    handler acts in all versions.
    """
    groups = defaultdict[object, tuple[list[checked.Handler], list[checked.Handler]]](
        lambda: ([], [])
    )
    for side, handlers in (1, news), (0, olds):
        for handler in handlers:
            signature = signature_of(handler.event)
            groups[type(handler.event), signature and signature.name][side].append(handler)
    taken, names, found = {handler.name for handler in news}, {}, []

    def guarded(handler: checked.Handler, new: bool = True) -> checked.Handler:
        if (test := upgraded(handler)) is None:
            return handler
        test = test if new else terms.negated(test)
        return replace(handler, guard=terms.all_of((test, handler.guard), test.span))

    for own, later in groups.values():
        waiting = [(new, list(_forms(new, added_ghosts)) if own else []) for new in later]
        for old in own:
            form = canonical(old) if waiting else None
            same = next((i for i, (_, forms) in enumerate(waiting) if form in forms), None)
            if same is None:
                names[old.name] = terms.fresh(f"{old.name}_old", taken)
                taken.add(names[old.name])
                found.append(guarded(replace(old, name=names[old.name]), new=False))
                continue
            found += (guarded(new) for new, _ in waiting[:same])
            found.append(waiting[same][0])
            names[old.name], waiting = found[-1].name, waiting[same + 1 :]
        found += (guarded(new) for new, _ in waiting)
    return found, names


def _forms(handler: checked.Handler, ghosts: Collection[Place] | None) -> Iterator[checked.Handler]:
    yield canonical(handler)
    if ghosts is not None:
        yield canonical(without_ghosts(handler, ghosts))
