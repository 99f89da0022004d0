"""Decide first, then act: on every path `require`, `pick` and `ask` precede the first effect.

So a handler that turns out not to be enabled, or that has to wait for the application's answer,
has changed nothing yet, and generated code never undoes anything. They precede every `assert` as
well: it is proved of steps that are taken, and the code looks at it where it stands. An outline
is no code, so only what can refuse the step has to precede it. A `pick` whose form shows that it
has a candidate in every state refuses nothing, and so may stand anywhere.

Code picks once and does not come back to it, so what is picked must not decide whether the rest
can be met: else the code would ignore steps that the model takes with another value.
"""

from typing import Final, Literal, assert_never

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.values.extremes import chooses, has_elements, is_first

_INSTEAD: Final[dict[str | None, str]] = {
    "require": "move the condition into the `where` of that `pick`",
    "assume": "the environment can't see a picked value: take the value from the event",
    "pick": "pick this one first, or both at once from a set of tuples",
}
"""Each kind of choice, with what to write where it depends on a picked value."""


def check_choices(
    guard: checked.Expression | None,
    body: tuple[checked.Statement, ...],
    diagnostics: Diagnostics,
) -> None:
    """Report choices after an effect or at odds with a `pick`, and questions asked twice."""
    _block(body, None, diagnostics)
    _refused_after_outline(body, None, diagnostics)
    _met_by_all(body, {}, None, diagnostics)
    first: dict[str, Span] = {}
    expressions = [] if guard is None else [guard]
    for statement in walk.all_statements(body):
        expressions += walk.own_expressions(statement)
    for expression in expressions:
        for part in walk.everything(expression):
            if isinstance(part, checked.AskValue):
                if first.get(part.question.name, part.span) != part.span:  # `abs` repeats a node
                    diagnostics.error(
                        Code.DUPLICATE_CHOICE,
                        f"`{part.question.name}` is asked a second time in this handler",
                        part.span,
                        f"ask once, `let answer = ask {part.question.name}(…)`, and use the answer",
                        (Label(first[part.question.name], "asked first here"),),
                    )
                first.setdefault(part.question.name, part.span)


def _block(
    body: tuple[checked.Statement, ...], effect: Span | None, diagnostics: Diagnostics
) -> Span | None:
    """Check a block; `effect` is an effect before it. Return an effect before its end."""
    for statement in body:
        if effect is None:
            effect = next(filter(None, map(chooses, walk.own_expressions(statement))), None)
        if effect is not None:
            for choice, what in _choices(statement):
                diagnostics.error(
                    Code.CHOICE_AFTER_EFFECT,
                    f"{what} comes after the handler's first effect",
                    choice,
                    _advice_after(effect),
                    (Label(effect, "the first effect is here"),),
                )
        blocks = walk.inner_blocks(statement)
        if blocks:
            after = [_block(block, effect, diagnostics) for block in blocks]
            effect = effect or next((span for span in after if span is not None), None)
        elif effect is None and _kind(statement) == "effect":
            effect = statement.span
    return effect


def _advice_after(effect: Span) -> str:
    ties = "since keys may tie: move this above it, or test the result in an `if`"
    if effect.text.startswith(("min(", "max(")):
        return f"`max(…, key=…)` and `min(…, key=…)` count as one, {ties}"
    if is_first(effect):
        return f"`first` counts as one, {ties}"
    return (
        "move the effects below it, on every path; where it or the code before it reads a variable "
        "that they change, compute the new value with `let`, and read that name instead"
    )


def _refused_after_outline(
    body: tuple[checked.Statement, ...], outline: Span | None, diagnostics: Diagnostics
) -> Span | None:
    """Report what can refuse a step after an `outline`. Return an outline before the block ends."""
    for statement in body:
        if outline is not None and (kind := _refusal(statement)) is not None:
            diagnostics.error(
                Code.CHOICE_AFTER_EFFECT,
                f"`{kind}` comes after an `invariant`",
                statement.span,
                "move the `invariant` below it: nothing is proved of a step that is refused",
                (Label(outline, "the `invariant` is here"),),
            )
        if isinstance(statement, checked.Assert) and statement.outline:
            outline = outline or statement.span
        blocks = walk.inner_blocks(statement)
        after = [_refused_after_outline(block, outline, diagnostics) for block in blocks]
        outline = outline or next(filter(None, after), None)
    return outline


def _met_by_all(
    body: tuple[checked.Statement, ...],
    picked: dict[int, Span],
    reason: Span | None,
    diagnostics: Diagnostics,
) -> None:
    """Report each condition that some picked value may meet and others not.

    `picked` says of the names that depend on a `pick` on which; `reason` is a `pick` that decides
    whether this block is run at all.
    """
    for statement in body:
        if isinstance(statement, checked.If):
            inner = reason
            for branch in statement.branches:
                inner = inner or _source(branch.condition, picked)
                _met_by_all(branch.body, picked, inner, diagnostics)
            _met_by_all(statement.otherwise, picked, inner, diagnostics)
            continue
        sources = (_source(part, picked) for part in walk.own_expressions(statement))
        source = reason or next(filter(None, sources), None)
        # A value above others can always be picked.
        kind = None if isinstance(statement, checked.PickAbove) else _kind(statement)
        if source is not None and kind in _INSTEAD:
            diagnostics.error(
                Code.NOT_EXECUTABLE,
                f"whether this `{kind}` can be satisfied depends on the picked value, and `pick` "
                "does not backtrack",
                statement.span,
                _INSTEAD[kind],
                (Label(source, "picked here"),),
            )
        if isinstance(statement, checked.PickFrom | checked.PickAbove):
            picked[statement.binding.number] = statement.span
            if isinstance(statement, checked.PickFrom) and statement.parts is not None:
                picked |= {b.number: statement.span for b in walk.bindings(statement.parts)}
        elif isinstance(statement, checked.Let) and source is not None:
            picked |= {binding.number: source for binding in walk.bindings(statement.pattern)}


def _kind(statement: checked.Statement) -> Literal["require", "assume", "pick", "effect"] | None:
    """Return the choice that a statement is, or that it is an effect; None if it is neither."""
    match statement:
        case checked.Require():
            return "require"
        case checked.Assume():
            return "assume"
        case checked.PickFrom() | checked.PickAbove():
            return "pick"
        case checked.Assert(outline=True):
            return None
        case (
            checked.Assign()
            | checked.Clear()
            | checked.Send()
            | checked.Broadcast()
            | checked.Become()
            | checked.Emit()
            | checked.Arm()
            | checked.Disarm()
            | checked.Assert()
            | checked.Linearize()
        ):
            return "effect"
        case checked.Perform() | checked.If() | checked.Let() | checked.For() | checked.Control():
            return None
        case _:
            assert_never(statement)


def _refusal(statement: checked.Statement) -> str | None:
    """Return the word of a statement that can refuse the step."""
    match statement:
        case checked.PickAbove():  # an ordered type has no greatest value, for any owner
            return None
        case checked.PickFrom(domain=domain, condition=None) if has_elements(domain):
            return None
        case _:
            return kind if (kind := _kind(statement)) in _INSTEAD else None


def _source(node: checked.Expression, picked: dict[int, Span]) -> Span | None:
    """Return a `pick` that a value depends on; an answer depends on the application alone."""
    match node:
        case checked.AskValue():
            return None
        case checked.Local(binding=binding):
            return picked.get(binding.number)
        case _:
            return next(filter(None, (_source(part, picked) for part in walk.parts(node))), None)


def _choices(statement: checked.Statement) -> list[tuple[Span, str]]:
    """Return the choices that a statement makes itself, and what they are."""
    kind = _refusal(statement)
    found = [] if kind is None else [(statement.span, f"`{kind}`")]
    for expression in walk.own_expressions(statement):
        for part in walk.everything(expression):
            if isinstance(part, checked.AskValue):
                found.append((part.span, "`ask`"))
    return found
