"""`setting lease: 100 to 60000 default 500`: a number that the operator gives to each node.

A setting is rewritten to a question that the driver answers. Each step that reads it asks first,
and limits the answer to the range. So the model has every value of the range, on each node and in
each step. That includes all real runs, in which the value changes only when a process starts. It
also holds for a role whose restarts are only pauses, and so happen between any two steps.

While a handler is checked, a setting is a `Read` of a stand-in variable, which can stand wherever a
variable can. `with_questions` replaces these reads once tasks have been cut into steps.
"""

from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, find_nodes, walk
from accordant.typecheck.tree.types import INT
from accordant.typecheck.values import integers


def declared(node: tree.SignatureDeclaration, diagnostics: Diagnostics) -> checked.Setting | None:
    """Return the range and default of a declaration; None if it is an ordinary question."""
    if node.setting is None:
        return None
    low, high, default = node.setting.low, node.setting.high, node.setting.default
    if low > high:
        message = f"`{low} to {high}` is not a range"
        help_ = f"the least value comes first: `{high} to {low}`"
        diagnostics.error(Code.BAD_SETTING, message, node.span, help_)
    elif not low <= default <= high:
        message = f"the default of `{node.name.text}` is outside its range"
        help_ = f"write a default from {low} to {high}, or widen the range"
        diagnostics.error(Code.BAD_SETTING, message, node.span, help_)
    return checked.Setting(low, high, default)


def read(place: Context, declaration: tree.SignatureDeclaration, span: Span) -> checked.Expression:
    """Return the stand-in for a setting's value."""
    name = declaration.name.text
    variable = checked.Variable(None, name, INT, "volatile", None, None, declaration.span)
    found = checked.Read(None, variable, span)
    check_place(place, found, span)
    return found


def check_place(place: Context, value: checked.Expression, span: Span) -> None:
    """Report a value that reads a setting where no node's code runs."""
    if place.mode is Mode.CODE and not place.symbols.earlier:
        return
    for one in _reads(value):
        name = one.variable.name
        if place.mode is Mode.FORMULA:
            where = "a formula"
            help_ = (
                "a claim must hold for all values, so use an end of the range. To speak of the "
                f"value that a step has used, keep it in a variable, or write `let value = {name}`"
            )
        else:
            where = "a migration" if place.mode is Mode.CODE else "a constant or initial value"
            help_ = f"read `{name}` in a handler, such as `on start` or `on recover`"
        _report(place.diagnostics, where, one, span, help_)
        return


def check_shared(role: checked.Role, diagnostics: Diagnostics) -> None:
    """Report the settings that a service or an object reads: it has no operator of its own."""
    if not any(map(name_of, find_nodes.find(checked.Read, role))):
        return
    reads = {one.span: one for handler in role.handlers for one in _reads(handler.body)}
    for span, one in reads.items():
        name = one.variable.name
        if role.service:
            help_ = (
                "each node has its own value: give the operation a parameter, and pass the "
                f"setting, as in `await {role.type}.OPERATION({name})`"
            )
            _report(diagnostics, "a service", one, span, help_)
        else:
            _report(diagnostics, "an object", one, span, "make it a field of the request")


def _report(
    diagnostics: Diagnostics, where: str, one: checked.Read, span: Span, help_: str
) -> None:
    message = f"{where} can't read the setting `{one.variable.name}`"
    label = Label(one.variable.span, "declared here")
    diagnostics.error(Code.BAD_SETTING, message, span, help_, (label,))


def name_of(node: object) -> str | None:
    """Return the name of the setting that an expression is, if it is one."""
    if isinstance(node, checked.Read) and node.variable.role is None:
        return node.variable.name if node.variable.kind == "volatile" else None
    return None


def _reads(node: object) -> Iterator[checked.Read]:
    return (one for one in checked.walk(node) if isinstance(one, checked.Read) and name_of(one))


# --- delays ------------------------------------------------------------------------------------


def delay(symbols: Symbols, ends: tree.Delay) -> tuple[tuple[int, int], checked.Tuned | None]:
    """Return the range of a written delay for all values of the settings in it, and its ends."""
    values = {end: _end_of_delay(symbols, end) for end in dict.fromkeys(ends)}
    low, high = values[ends[0]], values[ends[1]]
    return ((0, 0), None) if low is None or high is None else widest(symbols, (low, high))


def _end_of_delay(symbols: Symbols, end: int | tree.Name) -> int | str | None:
    """Return a number of milliseconds, or the name of a setting; None after an error."""
    if isinstance(end, int):
        return end
    symbols.declarations.note(end)
    question = symbols.questions.get(end.text)
    if question is not None and question.setting is not None:
        return end.text
    declared = symbols.declarations.names.get(end.text)
    if isinstance(declared, tree.FunctionDeclaration) and declared.kind == "const":
        constant = symbols.routine(declared, None, end.span)
        if not isinstance(constant, checked.Function):
            return None
        if (number := integers.constant(constant.body)) is not None:
            return number
    message = f"`{end.text}` is not a setting, nor a constant number"
    help_ = "a delay is a number of milliseconds, a `const NAME = …` with one, or a `setting`"
    symbols.diagnostics.error(Code.BAD_DELAY, message, end.span, help_)
    return None


def widest(symbols: Symbols, ends: checked.Tuned) -> tuple[tuple[int, int], checked.Tuned | None]:
    """Return what `delay` does, for ends that are numbers or the names of settings.

    An upper end that is set below the lower one counts as equal to it.
    """
    if isinstance(ends[0], int) and isinstance(ends[1], int):
        return (ends[0], ends[1]), None

    def bounds(end: int | str) -> tuple[int, int]:
        if isinstance(end, int):
            return end, end
        setting = symbols.questions[end].setting
        assert setting is not None
        return setting.low, setting.high

    first, second = map(bounds, ends)
    return (first[0], max(first[1], second[1])), ends


# --- the rewrite -------------------------------------------------------------------------------


def with_questions(symbols: Symbols, role: checked.Role) -> checked.Role:
    """Return a role whose handlers ask for the settings that they read."""
    if not any(question.setting for question in symbols.questions.values()):
        return role
    if role.service:
        check_shared(role, symbols.diagnostics)
        return role
    return replace(role, handlers=tuple(_asking(symbols, one) for one in role.handlers))


def _asking(symbols: Symbols, handler: checked.Handler) -> checked.Handler:
    bindings: dict[str, checked.Binding] = {}
    lets: list[checked.Statement] = []

    def in_guard(node: Any) -> object:
        name = name_of(node)
        return node if name is None else _limited(_answer(symbols, name, node.span), symbols, name)

    def in_body(node: Any) -> object:
        name = name_of(node)
        if name is None:
            return node
        span = node.span
        if name not in bindings:
            given = checked.Binding(f"given_{name}", INT, next(symbols.numbers), span)
            bindings[name] = checked.Binding(name, INT, next(symbols.numbers), span)
            value = _limited(checked.Local(given, span), symbols, name)
            lets.append(checked.Let(checked.BindPattern(given), _answer(symbols, name, span), span))
            lets.append(checked.Let(checked.BindPattern(bindings[name]), value, span))
        return checked.Local(bindings[name], span)

    guard = walk.rewritten(walk.rewritten(handler.guard, _inlined), in_guard)
    body = walk.rewritten(walk.rewritten(handler.body, _inlined), in_body)
    return replace(handler, guard=guard, body=(*lets, *body))


def _inlined(node: Any) -> object:
    """Expand the calls of functions and procedures that read a setting, since none can ask."""
    if isinstance(node, checked.Call) and node.function and any(_reads(node.function.body)):
        return node.value
    if not isinstance(node, tuple):
        return node
    block: list[object] = []
    for part in node:
        if isinstance(part, checked.Perform) and any(_reads(part.procedure.body)):
            block.extend(part.body)
        else:
            block.append(part)
    return tuple(block)


def _answer(symbols: Symbols, name: str, span: Span) -> checked.Expression:
    return checked.AskValue(INT, symbols.questions[name], (), span)


def _limited(value: checked.Expression, symbols: Symbols, name: str) -> checked.Expression:
    """Return the number in a setting's range that is nearest to a value."""
    setting, span = symbols.questions[name].setting, value.span
    assert setting is not None
    low, high = checked.IntValue(setting.low, span), checked.IntValue(setting.high, span)
    capped = checked.Conditional(INT, checked.Compare(">", value, high, span), high, value, span)
    return checked.Conditional(INT, checked.Compare("<", value, low, span), low, capped, span)
