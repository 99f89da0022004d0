"""When a task has a local or an answer, as a formula over `awaits` and `answered`.

A variable whose type has a default keeps no mark of that. With this formula it can be read as an
option all the same, so a claim that says `some x` does not depend on the type of `x`.
"""

from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.tasks.names import ANSWERED, AWAITS
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.types import EnumType, OptionType


def in_scope(place: Context, node: tree.Expression) -> checked.Expression | None:
    """Return that a task has a local or answer now; None unless `node` is one that is no option."""
    symbols, span = place.symbols, node.span
    if not (symbols.tasks and isinstance(node, tree.FieldExpression | tree.IndexExpression)):
        return None
    value = place.glance(node)
    read, keys = walk.lookups(value)
    if not isinstance(read, checked.Read) or isinstance(value.type, OptionType):
        return None
    role, name = read.variable.role, read.variable.name
    for task in (one for one in symbols.tasks if role is None or one.role == role.name):
        labels = dict(task.scopes).get(name)
        if labels is None or len(keys) != (role is None) + (task.keys > 0):
            continue
        who, *own = keys if read.node is None else (read.node, *keys)
        awaits = symbols.variables[task.role][f"{task.name}.{AWAITS}"]
        site = terms.looked_up(checked.Read(who, awaits, span, read.old), own)
        assert isinstance(site.type, EnumType)
        if role is None:
            # A task that awaits no call has no answer, but a proof also starts from such states.
            labels += tuple(one for one in site.type.members if "." not in one)
        sites = [terms.equals(site, checked.EnumValue(site.type, one, span)) for one in labels]
        tests = [terms.any_of(sites, span)]
        if role is None:
            answered = symbols.ghosts[f"{task.role}.{task.name}.{ANSWERED}"]
            tests.append(terms.looked_up(checked.Read(None, answered, span, read.old), keys))
        return terms.all_of(tests, span)
    return None
