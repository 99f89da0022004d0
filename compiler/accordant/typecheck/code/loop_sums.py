"""`+=` and `-=` of integers in a loop, which become sums before the loop.

`for l in ls: m[l.k] += l.n` means `for k in {l.k for l in ls}: m[k] += sum(l.n for l in ls where
l.k = k)`. This is sound if the loop neither reads the variable otherwise nor assigns it: additions
commute. The integer can also be a field of a record, whose other fields the loop may read.
"""

from collections.abc import Callable, Collection, Iterator, Mapping

from msgspec.structs import replace

from accordant.typecheck.context import all_of
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.types import (
    INT,
    ListType,
    MapType,
    OptionType,
    RecordType,
    SetType,
    TupleType,
)

type Block = tuple[checked.Statement, ...]
type Adding = checked.Assign | checked.Perform
"""An addition, or a call of a procedure that only adds."""
type _Path = tuple[checked.Range | checked.Expression, ...]
"""The loops and conditions around a statement, outermost first."""
type _Names = dict[int, checked.Expression]


type _Fields = tuple[int, ...]
"""The indexes that lead from a record to one of its fields, or to a field of that."""


def change(statement: checked.Assign) -> checked.Arithmetic | None:
    """Return the new integer, if an assignment only adds to or subtracts from one."""
    found = _addition(statement)
    return None if found is None else found[1]


def _addition(statement: checked.Assign) -> tuple[_Fields, checked.Arithmetic] | None:
    if statement.operator != "set":
        return None
    return _addition_to(terms.target_of(statement), statement.value)


def _addition_to(
    old: checked.Expression, new: checked.Expression
) -> tuple[_Fields, checked.Arithmetic] | None:
    """Return the one integer in which two values differ, if something is added or subtracted."""
    if isinstance(new, checked.Arithmetic) and new.operator in ("+", "-") and new.left == old:
        return (), new
    if isinstance(new, checked.SomeValue) and isinstance(new.content, checked.RecordValue):
        return _addition_to(checked.Content(new.content.type, old, old.span), new.content)
    if not isinstance(new, checked.RecordValue) or new.type != old.type:
        return None
    pairs = list(zip(terms.parts_of(old), new.parts, strict=False))
    changed = [index for index, (before, after) in enumerate(pairs) if before != after]
    if len(changed) != 1 or (inner := _addition_to(*pairs[changed[0]])) is None:
        return None
    return (changed[0], *inner[0]), inner[1]


def only_added_to(loop: checked.For) -> list[checked.Variable]:
    """Return the variables to whose integers a loop adds, without reading or assigning them."""
    statements = list(walk.all_statements(loop.body))
    added: dict[checked.Variable, set[_Fields]] = {}
    others: set[checked.Variable] = set()
    read: list[checked.Expression] = []
    for statement in statements:
        found = _addition(statement) if isinstance(statement, checked.Assign) else None
        if isinstance(statement, checked.Assign) and found is not None:
            added.setdefault(statement.variable, set()).add(found[0])
            read += (*statement.keys, found[1].right)
            # The keys of a ghost become the domain of a loop, where an index is an obligation.
            if statement.ghost and statement.written_keys and _has_index(loop):
                others.add(statement.variable)
        else:
            others.update(_assigned(statement) if isinstance(statement, checked.Assign) else ())
            read += walk.own_expressions(statement)
    for expression in read:
        others.update(_changed_reads(expression, added))
    # The code of a procedure is shared with other callers, so a call becomes sums as a whole.
    calls = [statement for statement in statements if isinstance(statement, checked.Perform)]
    while kept := [call for call in calls if not _only_adds(call, others)]:
        calls = [call for call in calls if call not in kept]
        others.update(*map(_assigned, kept))
    return [variable for variable in added if variable not in others]


def is_plain(variable: checked.Variable, loop: checked.For) -> bool:
    """Whether a variable holds bare integers, is no ghost map, and no call in a loop assigns it."""
    keys, entry = terms.entries(variable.type)
    is_map = len(keys) > (1 if variable.grouped else 0)
    if entry != INT or (is_map and variable.kind == "ghost"):
        return False
    calls = (one for one in walk.all_statements(loop.body) if isinstance(one, checked.Perform))
    return not any(variable in _assigned(call) for call in calls)


def _assigned(statement: checked.Statement) -> set[checked.Variable]:
    inner = walk.all_statements((statement,))
    return {one.variable for one in inner if isinstance(one, checked.Assign)}


def _only_adds(call: checked.Perform, others: set[checked.Variable]) -> bool:
    kinds = checked.Assign | checked.If | checked.Let | checked.For | checked.Perform
    only_assigns = all(isinstance(one, kinds) for one in walk.all_statements(call.body))
    return only_assigns and others.isdisjoint(_assigned(call))


def _has_index(loop: checked.For) -> bool:
    inner = walk.all_statements(loop.body)
    return any(undefined.is_possible(part) for one in inner for part in walk.own_expressions(one))


def _changed_reads(
    node: checked.Expression, added: Mapping[checked.Variable, set[_Fields]]
) -> Iterator[checked.Variable]:
    """Yield the variables whose additions an expression sees.

    It does not see them in another field of a record, or in whether an option has a value.
    """
    tested = _tested(node)
    entry, fields = tested or node, list[int]()
    while isinstance(entry, checked.FieldOf | checked.Content):
        if isinstance(entry, checked.FieldOf):
            fields.insert(0, entry.index)
        entry = entry.subject
    whole, keys = walk.lookups(entry)
    if isinstance(whole, checked.Read):
        changed = added.get(whole.variable, ())
        if tested is None and any(list(one[: len(fields)]) == fields for one in changed):
            yield whole.variable
        inner = (*walk.parts(whole), *keys)
    elif isinstance(node, checked.CallDefinition):
        inner = (*node.arguments, node.definition.body)
    else:
        inner = walk.parts(node)
    for part in inner:
        yield from _changed_reads(part, added)


def _tested(node: checked.Expression) -> checked.Expression | None:
    """Return the option of which a condition only asks whether it has a value."""
    if isinstance(node, checked.Compare) and isinstance(node.right, checked.NoneValue):
        return node.left
    return node.subject if isinstance(node, checked.IsSome) else None


def replaced(
    body: Block, summed: Collection[checked.Variable], by: Callable[[Adding], Block]
) -> Block:
    """Return a block with other statements for the assignments to `summed`, less what is empty."""
    found: list[checked.Statement] = []
    for statement in body:
        if isinstance(statement, checked.Assign) and statement.variable in summed:
            found += by(statement)
            continue
        if isinstance(statement, checked.Perform) and not _assigned(statement).isdisjoint(summed):
            found += by(statement)
            continue
        if isinstance(statement, checked.For):
            statement = replace(statement, body=replaced(statement.body, summed, by))
        elif isinstance(statement, checked.If):
            branches = (replace(b, body=replaced(b.body, summed, by)) for b in statement.branches)
            otherwise = replaced(statement.otherwise, summed, by)
            statement = replace(statement, branches=tuple(branches), otherwise=otherwise)
        if not isinstance(statement, checked.For | checked.If) or any(walk.inner_blocks(statement)):
            found.append(statement)
    return tuple(found)


def extracted(loop: checked.For, summed: Collection[checked.Variable], scope: Scope) -> Block:
    """Return the sums for the variables `summed`, followed by the rest of the loop."""
    found: list[checked.Statement] = []
    if any(
        isinstance(part, checked.Best)
        or (isinstance(part, checked.Read) and part.variable in summed)
        for part in walk.everything(loop.domain)
    ):  # the domain must be evaluated only once
        domain = scope.anonymous("elements", loop.domain.type, loop.domain.span)
        found.append(checked.Let(checked.BindPattern(domain), loop.domain, loop.span))
        loop = replace(loop, domain=checked.Local(domain, loop.domain.span))
    updates: list[checked.Statement] = []
    for path, statement in _assignments((loop,), (), {}, scope):
        if statement.variable in summed:
            *lets, update = _summed(path, statement, scope)
            found += lets
            updates.append(update)
    rest = replaced((loop,), summed, lambda _: ())
    idle = checked.For | checked.If | checked.Let
    if all(isinstance(statement, idle) for statement in walk.all_statements(rest)):
        rest = ()
    return (*found, *updates, *rest)


def _assignments(
    body: Block, path: _Path, names: _Names, scope: Scope
) -> Iterator[tuple[_Path, checked.Assign]]:
    """Yield the assignments of a block in terms of its loop variables alone."""
    names = dict(names)
    for statement in body:
        if isinstance(statement, checked.Assign):
            yield path, walk.substituted(statement, names)
        elif isinstance(statement, checked.Perform):
            yield from _assignments(statement.body, path, names, scope)
        elif isinstance(statement, checked.Let):
            bind(statement.pattern, walk.substituted(statement.value, names), names)
        elif isinstance(statement, checked.For):
            pattern, domain = statement.pattern, walk.substituted(statement.domain, names)
            if isinstance(pattern, checked.BindPattern):
                each = pattern.binding
            else:
                each = scope.anonymous("element", pattern.type, statement.span)
                bind(pattern, checked.Local(each, statement.span), names)
            inner = (*path, checked.Range(each, None, domain))
            yield from _assignments(statement.body, inner, names, scope)
        elif isinstance(statement, checked.If):
            rest = path
            for branch in statement.branches:
                condition = without_binders(branch.condition, names)
                yield from _assignments(branch.body, (*rest, condition), names, scope)
                rest = (*rest, checked.Not(condition, condition.span))
            yield from _assignments(statement.otherwise, rest, names, scope)


def bind(pattern: checked.Pattern, value: checked.Expression, names: _Names) -> None:
    """Add to `names` the part of a value that each name of a pattern stands for."""
    if isinstance(pattern, checked.BindPattern):
        names[pattern.binding.number] = value
    elif isinstance(pattern, checked.TuplePattern):
        for index, (name, part) in enumerate(terms.fields_of(pattern.type)):
            bind(pattern.parts[index], checked.FieldOf(part, value, name, index, value.span), names)


def without_binders(condition: checked.Expression, names: _Names) -> checked.Expression:
    """Return the condition of an `if` without binders; what these bind is added to `names`."""
    if isinstance(condition, checked.Logical) and condition.operator == "and":
        left = without_binders(condition.left, names)
        return replace(condition, left=left, right=without_binders(condition.right, names))
    if isinstance(condition, checked.Match):
        option, pattern = walk.substituted(condition.subject, names), condition.pattern
        type_ = pattern.binding.type if isinstance(pattern, checked.BindPattern) else pattern.type
        bind(pattern, checked.Content(type_, option, condition.span), names)
        return checked.IsSome(option, condition.span)
    return walk.substituted(condition, names)


def _generator(path: _Path) -> tuple[tuple[checked.Range, ...], list[checked.Expression]]:
    """Return the ranges and conditions of a path. A domain is evaluated only where it was."""
    ranges: list[checked.Range] = []
    conditions: list[checked.Expression] = []
    for step in path:
        if not isinstance(step, checked.Range):
            conditions.append(step)
            continue
        domain = step.domain
        assert domain is not None
        has_content = any(isinstance(part, checked.Content) for part in walk.everything(domain))
        if conditions and (has_content or undefined.is_possible(domain)):
            type_, span = domain.type, domain.span
            empty: checked.Expression
            if isinstance(type_, ListType):
                empty = checked.ListValue(type_, (), span)
            else:
                empty = checked.SetValue(SetType(step.binding.type), (), span)
            domain = checked.Conditional(type_, all_of(conditions), domain, empty, span)
        ranges.append(replace(step, domain=domain))
    return tuple(ranges), conditions


def _summed(path: _Path, statement: checked.Assign, scope: Scope) -> Block:
    """Return the update for one addition, after the `let`s that it needs."""
    addition, keys, span = _addition(statement), statement.written_keys, statement.span
    group = statement.keys[:1] if statement.variable.grouped else ()  # the same in all iterations
    assert addition is not None
    fields, value = addition
    ranges, conditions = _generator(path)
    where = all_of(conditions) if conditions else None

    def adding(own: tuple[checked.Expression, ...], amount: checked.Expression) -> checked.Assign:
        moved = replace(statement, keys=(*group, *own))
        return replace(moved, value=_added(terms.target_of(moved), fields, value, amount))

    if not keys:
        update: checked.Statement = adding((), checked.Sum(ranges, where, value.right, span))
        if any(isinstance(part, checked.Content) for part in walk.everything(value.left)):
            # The test that the option has a value may be one of the conditions.
            once = checked.Sum(ranges, where, checked.IntValue(1, span), span)
            is_reached = checked.Compare(">", once, checked.IntValue(0, span), span)
            update = checked.If((checked.Branch(is_reached, (update,), span),), (), span)
        return (update,)
    bound = [scope.anonymous("key", key.type, span) for key in keys]
    own = tuple(checked.Local(binding, span) for binding in bound)
    same = (checked.Compare("=", key, one, span) for key, one in zip(keys, own, strict=True))
    total = checked.Sum(ranges, all_of((*conditions, *same)), value.right, span)
    pattern: checked.Pattern = checked.BindPattern(bound[0])
    element = keys[0]
    if len(keys) > 1:
        type_ = TupleType(tuple(key.type for key in keys))
        pattern = checked.TuplePattern(type_, tuple(map(checked.BindPattern, bound)))
        element = checked.TupleValue(type_, keys, span)
    touched = checked.SetOf(SetType(element.type), ranges, where, element, span)
    read = (part.variable for part in walk.everything(total) if isinstance(part, checked.Read))
    if statement.variable not in read:
        return (checked.For(pattern, touched, (adding(own, total),), span),)
    # The sums read other entries, which an iteration may not. So they are computed first.
    domain = checked.Local(scope.anonymous("keys", touched.type, span), span)
    each = checked.Local(scope.anonymous("key", element.type, span), span)
    amount = walk.substituted(total, dict(terms.bound(pattern, each)))
    amounts = checked.MapOf(
        MapType(element.type, INT), checked.Range(each.binding, None, domain), None, amount, span
    )
    name = checked.Local(scope.anonymous("amounts", amounts.type, span), span)
    key = checked.TupleValue(type_, own, span) if len(keys) > 1 else own[0]
    return (
        checked.Let(checked.BindPattern(domain.binding), touched, span),
        checked.Let(checked.BindPattern(name.binding), amounts, span),
        checked.For(pattern, domain, (adding(own, terms.looked_up(name, [key])),), span),
    )


def _added(
    old: checked.Expression, fields: _Fields, sum_: checked.Arithmetic, amount: checked.Expression
) -> checked.Expression:
    """Return a value with an amount added to one of its integers, or subtracted, as in `sum_`."""
    if isinstance(old.type, OptionType):
        content = checked.Content(old.type.content, old, old.span, implicit=True)
        return checked.SomeValue(old.type, _added(content, fields, sum_, amount), old.span)
    if not isinstance(old.type, RecordType):
        return replace(sum_, left=old, right=amount)
    parts = terms.parts_of(old)
    parts[fields[0]] = _added(parts[fields[0]], fields[1:], sum_, amount)
    return checked.RecordValue(old.type, tuple(parts), old.span)
