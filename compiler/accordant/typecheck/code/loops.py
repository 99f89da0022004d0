"""Loops: all rounds of a `for` happen at once, so no round may see or undo another's work.

The order in which a set's elements come is not fixed, and in the model there is no order at
all. A body is sound if each of its writes either goes to an entry that belongs to the round
(its keys contain every name of the loop's pattern) or is of a kind that the rounds share
without conflict: all of them add to a set, or all remove from it. Integers that are only added
to and subtracted from leave the loop as sums (`loop_sums`).
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations, product
from typing import assert_never

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.typecheck.code import loop_sums
from accordant.typecheck.code.loop_records import with_named_records
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.types import INT, ListType, OptionType, RecordType, TupleType


@dataclass(frozen=True, slots=True)
class _Write:
    statement: checked.Assign
    own: bool  # to an entry of the round alone
    repeated: bool  # in a loop over a list, where equal elements share that entry

    @property
    def removes(self) -> bool:
        return self.statement.operator in ("remove", "difference")


DEEPEST = 20
"""Loops within each other; Python has no room for more."""

_REPEATED_ELEMENTS = (
    "equal elements of a list would share this entry. To count each of them, only add to the entry "
    "with `+=`, or use `sum(… for y in xs where y = x)`; a loop over `set(xs)` takes them only once"
)
_ONE_CHOICE = "handle one element per step; ahead of the loop, all iterations would share one value"
_NEW_VALUE = "name the new value with `let`, and use that"
_IN_A_LATER_LOOP = "move this statement into a second loop, after this one"
_OLD_VALUE = (
    "iterations run in parallel, so none can see what another does. If each needs that, handle "
    "one element per step; if the value from before the loop will do, "
)
_WITH_LET = "read it there with `let`"
_IN_A_GHOST = "copy it there into a ghost of its own, with `:=`"  # a `let` cannot read ghosts


def check_loops(body: tuple[checked.Statement, ...], diagnostics: Diagnostics) -> None:
    """Report what a `for` in this block can't do."""
    for statement in body:
        if isinstance(statement, checked.For):
            too_deep = _too_deep((statement,), DEEPEST)
            if too_deep is not None:
                diagnostics.error(
                    Code.TOO_LARGE,
                    f"more than {DEEPEST} nested loops",
                    too_deep.span,
                    "loop over a set of tuples instead",
                )
                continue
            _loop(statement, diagnostics)
        else:
            for block in walk.inner_blocks(statement):
                check_loops(block, diagnostics)


def resolve_loops(body: loop_sums.Block, scope: Scope, diagnostics: Diagnostics) -> loop_sums.Block:
    """Check the loops of a block like `check_loops`; return it with their sums taken out."""
    found: list[checked.Statement] = []
    for statement in body:
        if isinstance(statement, checked.If):
            branches = tuple(
                replace(branch, body=resolve_loops(branch.body, scope, diagnostics))
                for branch in statement.branches
            )
            otherwise = resolve_loops(statement.otherwise, scope, diagnostics)
            found.append(replace(statement, branches=branches, otherwise=otherwise))
        elif isinstance(statement, checked.For) and _has_conflicts((statement,)):
            found += _resolved(statement, scope, diagnostics)
        else:
            check_loops((statement,), diagnostics)
            found.append(statement)
    return tuple(found)


def _has_conflicts(body: loop_sums.Block) -> bool:
    conflicts = Diagnostics()
    check_loops(body, conflicts)
    return bool(conflicts.items)


def _resolved(loop: checked.For, scope: Scope, diagnostics: Diagnostics) -> loop_sums.Block:
    """Return the statements for a loop that fails as it stands.

    A sum costs more than an assignment, so fields, ghost maps and calls become sums only if needed.
    """
    possible = loop_sums.only_added_to(loop)
    for summed in ([one for one in possible if loop_sums.is_plain(one, loop)], possible):
        named = replace(loop, body=with_named_records(loop.body, summed, scope))
        rest = loop_sums.replaced((named,), summed, _only_reading)
        if not _has_conflicts(rest):
            break
    check_loops(rest, diagnostics)
    # `rest` lacks each `if` without effects, whose condition may still have an `ask`.
    _forbid(loop.body, diagnostics)
    if diagnostics.has_errors or not summed:
        return (named,)
    return loop_sums.extracted(named, summed, scope)


def _only_reading(statement: loop_sums.Adding) -> loop_sums.Block:
    """Return statements that read what an addition does, other than its target."""
    if isinstance(statement, checked.Perform):
        inner = walk.all_statements(statement.body)
        summed = [one.variable for one in inner if isinstance(one, checked.Assign)]
        return loop_sums.replaced(statement.body, summed, _only_reading)
    change = loop_sums.change(statement)
    assert change is not None
    parts = (*statement.keys, change.right)
    value = checked.TupleValue(TupleType(tuple(p.type for p in parts)), parts, statement.span)
    return (checked.Let(checked.IgnorePattern(value.type), value, statement.span),)


def _instead_of(statement: checked.Assign) -> str:
    """Return what to write instead of an assignment that the iterations would share."""
    name, type_ = statement.variable.name, statement.value.type
    if isinstance(type_, ListType):
        return "build the list once, with `[e for x in xs where c]`"
    adds = loop_sums.change(statement) is not None
    if type_ == INT and not adds:
        return "add to it with `+=`, or assign it once, outside the loop"
    content = type_.content if isinstance(type_, OptionType) else type_
    is_record = isinstance(content, RecordType) and not adds
    if statement.written_keys and (is_record or (type_ == INT and statement.ghost)):
        return (
            "loop over the set of keys, `for k in {KEY for x in s}:`, and change each entry once, "
            "for example by `sum(e for x in s where KEY = k)`"
        )
    if adds:
        return (
            f"`+=` and `-=` add up if the loop uses `{name}` in no other way, and in no procedure "
            f"that does more than add; `let previous = {name}` ahead of the loop gives each "
            "iteration the old value, not a running total"
        )
    return "assign the entry of a map whose key contains the loop variables, or add to a set"


def _too_deep(body: tuple[checked.Statement, ...], levels: int) -> checked.For | None:
    """Return a loop that has so many loops around it, if there is one in this block."""
    for statement in body:
        loops = isinstance(statement, checked.For)
        if isinstance(statement, checked.For) and levels == 0:
            return statement
        for block in walk.inner_blocks(statement):
            found = _too_deep(block, levels - loops)
            if found is not None:
                return found
    return None


def _loop(loop: checked.For, diagnostics: Diagnostics) -> None:
    names = _names(loop)
    _forbid(loop.body, diagnostics)
    writes = _writes(loop.body, names, _is_over_list(loop), diagnostics)
    by_variable: dict[tuple[object, str], list[_Write]] = {}
    for write in writes:
        variable = write.statement.variable
        by_variable.setdefault((variable.role, variable.name), []).append(write)
    for group in by_variable.values():
        _writes_agree(group, diagnostics)
    _no_history(loop, diagnostics)
    _no_results(loop, diagnostics)
    reads: list[tuple[checked.Expression, Span]] = []
    for statement in walk.all_statements(loop.body):
        for expression in walk.own_expressions(statement):
            reads += _reads(expression)
    # The target of `x += e` is reported as a write.
    shared = (loop_sums.change(write.statement) for write in writes if not write.own)
    targets = [change.left for change in shared if change is not None]
    reads = [(read, span) for read, span in reads if not any(read is one for one in targets)]
    for read, span in reads:
        _read_is_own(read, span, by_variable, diagnostics)
    _reads_come_first(
        loop.body, [write.statement for write in writes if write.own], {}, diagnostics
    )


def _no_history(loop: checked.For, diagnostics: Diagnostics) -> None:
    """Report formulas about the history of what the loop itself sends."""
    sent = {
        statement.output.name if isinstance(statement, checked.Emit) else statement.message.name
        for statement in walk.all_statements(loop.body)
        if isinstance(statement, checked.Send | checked.Broadcast | checked.Emit)
    }
    timers = [
        statement.timer
        for statement in walk.all_statements(loop.body)
        if isinstance(statement, checked.Arm | checked.Disarm)
    ]
    for statement in walk.all_statements(loop.body):
        for expression in walk.own_expressions(statement):
            for part in walk.everything(expression):
                if isinstance(part, checked.Sent) and part.subject.name in sent:
                    _report(
                        diagnostics,
                        f"the iterations of this loop send `{part.subject.name}` themselves",
                        part.span,
                        _OLD_VALUE + _IN_A_GHOST,
                    )
                if isinstance(part, checked.Deadline) and part.timer in timers:
                    _report(
                        diagnostics,
                        f"the iterations of this loop change `{part.timer.name}` themselves",
                        part.span,
                        _OLD_VALUE + _WITH_LET,
                    )


def _no_results(loop: checked.For, diagnostics: Diagnostics) -> None:
    """Report `linearized` in a loop whose own marks change it. Marks of reads keep `invoked`."""
    statements = walk.all_statements(loop.body)
    marked = {one.claim for one in statements if isinstance(one, checked.Linearize)}
    if not marked:
        return
    for part in checked.walk(loop.body):
        if not isinstance(part, checked.Operation) or part.claim not in marked:
            continue
        if isinstance(part.subject, checked.Output):
            _report(
                diagnostics,
                "the marks of this loop change what is `linearized`",
                part.span,
                "a read can be marked repeatedly, so mark it without this test",
            )


def check_timers(body: tuple[checked.Statement, ...], diagnostics: Diagnostics) -> None:
    """Report loops in which one iteration may arm a timer that another disarms.

    The result depends on their order, and with clocks a proof relies on it.
    """
    for loop in walk.all_statements(body):
        if not isinstance(loop, checked.For):
            continue
        names, inner = _names(loop), tuple(walk.all_statements(loop.body))
        arms = (statement for statement in inner if isinstance(statement, checked.Arm))
        disarms = (statement for statement in inner if isinstance(statement, checked.Disarm))
        for arm, disarm in product(arms, disarms):
            if arm.timer != disarm.timer:
                continue
            pairs = zip(arm.arguments, disarm.arguments, strict=False)
            if names is None or not names <= _key_names(tuple(a for a, b in pairs if a == b)):
                _report(
                    diagnostics,
                    f"one iteration of this loop may arm the `{arm.timer.name}` that another "
                    "disarms",
                    arm.span,
                    "iterations run in parallel: disarm in one loop and arm in the next, or make "
                    "the loop variables the timer's fields",
                    Label(disarm.span, "disarmed here"),
                )
                return


def _names(loop: checked.For) -> frozenset[int] | None:
    """Return the numbers of the loop's names; None if a part of the element has no name."""
    found: list[int] = []

    def collect(pattern: checked.Pattern) -> bool:
        match pattern:
            case checked.BindPattern(binding=binding):
                found.append(binding.number)
                return True
            case checked.IgnorePattern():
                return False
            case checked.TuplePattern(parts=parts):
                return False not in [collect(part) for part in parts]

    return frozenset(found) if collect(loop.pattern) else None


def _union(left: frozenset[int] | None, right: frozenset[int] | None) -> frozenset[int] | None:
    return None if left is None or right is None else left | right


def _for_all(keyword: str) -> str:
    return f"state it of all elements ahead of the loop: `{keyword} forall x in s: …`"


def _forbid(body: tuple[checked.Statement, ...], diagnostics: Diagnostics) -> None:
    for statement in walk.all_statements(body):
        what = None
        help_ = "move it out"
        match statement:
            case checked.Become():
                what = "`become`"
            case checked.Clear(variable=variable):
                what = "`clear`"
                help_ = f"move it out: `clear {variable.name}[k] where k in s` is for a set of keys"
            case checked.Require():
                what = "`require`"
                help_ = _for_all("require")
            case checked.Assert(ends=True):
                what = "`end invariant`"
            case checked.Assert():
                what = f"`{statement.keyword}`"
                help_ = _for_all("invariant" if statement.outline else "assert")
            case checked.Assume():
                what = "`assume`"
                help_ = _for_all("assume")
            case checked.Linearize(in_loop=False):  # in the passes that a task skips
                what = "`linearize`"
                help_ = "iterations run in parallel, and points need an order: mark one per step"
            case checked.PickFrom() | checked.PickAbove():
                what = "`pick`"
                help_ = _ONE_CHOICE
            case (
                checked.Perform()
                | checked.Assign()
                | checked.If()
                | checked.Let()
                | checked.For()
                | checked.Send()
                | checked.Broadcast()
                | checked.Emit()
                | checked.Arm()
                | checked.Disarm()
                | checked.Linearize()
                | checked.Control()  # reported where it was checked
            ):
                pass
            case _:
                assert_never(statement)
        if what is not None:
            _report(diagnostics, f"{what} is not allowed in a loop", statement.span, help_)
        for expression in walk.own_expressions(statement):
            for part in walk.everything(expression):
                if isinstance(part, checked.AskValue):
                    _report(diagnostics, "`ask` is not allowed in a loop", part.span, _ONE_CHOICE)


def _is_over_list(loop: checked.For) -> bool:
    return isinstance(loop.domain.type, ListType)


def _writes(
    body: tuple[checked.Statement, ...],
    names: frozenset[int] | None,
    repeated: bool,
    diagnostics: Diagnostics,
) -> list[_Write]:
    """Return the assignments in a loop's body.

    `names` are those of the loops around them, and `repeated` says whether one is over a list.
    """
    found: list[_Write] = []
    for statement in body:
        match statement:
            case checked.Assign(keys=keys):
                own = names is not None and names <= _key_names(keys)
                found.append(_Write(statement, own, repeated))
                if statement.operator == "set" and not own:
                    _report(
                        diagnostics,
                        "the iterations of this loop would overwrite each other's value",
                        statement.span,
                        f"iterations run in parallel: {_instead_of(statement)}",
                    )
            case checked.For(body=inner):
                all_names = _union(names, _names(statement))
                in_list = repeated or _is_over_list(statement)
                found += _writes(inner, all_names, in_list, diagnostics)
            case _:
                for block in walk.inner_blocks(statement):
                    found += _writes(block, names, repeated, diagnostics)
    return found


def _key_names(keys: tuple[checked.Expression, ...]) -> frozenset[int]:
    """Return the names that are keys, or parts of tuple keys, as they are."""
    found: set[int] = set()
    for key in keys:
        match key:
            case checked.Local(binding=binding):
                found.add(binding.number)
            case checked.TupleValue(parts=parts) | checked.RecordValue(parts=parts):
                found |= _key_names(parts)
            case _:
                pass
    return frozenset(found)


def _writes_agree(writes: list[_Write], diagnostics: Diagnostics) -> None:
    """Report writes of one variable that rounds can't make at once."""
    for first, write in combinations(writes, 2):
        if write.own and first.own and write.statement.keys == first.statement.keys:
            continue
        if (
            write.statement.operator != "set"
            and first.statement.operator != "set"
            and write.removes == first.removes
        ):
            continue
        _report(
            diagnostics,
            "the iterations of this loop would undo each other's work on "
            f"`{write.statement.variable.name}`",
            write.statement.span,
            "iterations run in parallel: within a loop, change a variable in one way only",
            Label(first.statement.span, "also written here"),
        )
        return


def _reads(expression: checked.Expression) -> list[tuple[checked.Expression, Span]]:
    """Return the outermost reads and lookups of variables in an expression, and where they are.

    What a definition reads is read where the definition is used.
    """
    match expression:
        case checked.Read():
            return [(expression, expression.span)]
        case checked.Lookup(map=map_, key=key):
            inner = _reads(key)
            root: checked.Expression = map_
            while isinstance(root, checked.Lookup):
                inner += _reads(root.key)
                root = root.map
            here: list[tuple[checked.Expression, Span]] = [(expression, expression.span)]
            return (here if isinstance(root, checked.Read) else _reads(root)) + inner
        case checked.Call(value=value):
            return [(read, expression.span) for read, _ in _reads(value)]
        case checked.CallDefinition(definition=definition, arguments=arguments):
            inner = [read for argument in arguments for read in _reads(argument)]
            return inner + [(read, expression.span) for read, _ in _reads(definition.body)]
        case _:
            return [read for part in walk.parts(expression) for read in _reads(part)]


def _read_is_own(
    read: checked.Expression,
    span: Span,
    writes: dict[tuple[object, str], list[_Write]],
    diagnostics: Diagnostics,
) -> None:
    """Report a read of what another round writes."""
    entry = _entry(read)
    if entry is None:
        return
    role, name, keys = entry
    for write in writes.get((role, name), ()):
        own = write.own and write.statement.keys == keys
        if own and not write.repeated:
            continue
        keeping = _IN_A_GHOST if write.statement.variable.kind == "ghost" else _WITH_LET
        _report(
            diagnostics,
            f"an iteration of this loop would read `{name}` while another writes it",
            span,
            _REPEATED_ELEMENTS if own else _OLD_VALUE + keeping,
            Label(write.statement.span, "written here"),
        )
        return


type _Entry = tuple[object, str, tuple[checked.Expression, ...]]


def _reads_come_first(
    body: tuple[checked.Statement, ...],
    own: Sequence[checked.Assign],
    written: dict[_Entry, Span],
    diagnostics: Diagnostics,
) -> dict[_Entry, Span]:
    """Report reads of what the same round has written; return what it has written at the end.

    In the model no round sees a write, not even its own; in the code it would. `own`: the writes
    that other rounds have no part in. Reads of what others write are reported anyway.
    """
    written = dict(written)
    for statement in body:
        for expression in walk.own_expressions(statement):
            for read, span in _reads(expression):
                entry = _entry(read)
                if entry in written:
                    is_ghost = any(
                        one.span == written[entry] and one.variable.kind == "ghost" for one in own
                    )
                    _report(
                        diagnostics,
                        f"this would read `{entry[1]}` after the same iteration has written it",
                        span,
                        "iterations run in parallel and see the state before the loop: "
                        + (_IN_A_LATER_LOOP if is_ghost else _NEW_VALUE),
                        Label(written[entry], "written here"),
                    )
        after = [
            _reads_come_first(block, own, written, diagnostics)
            for block in walk.inner_blocks(statement)
        ]
        for block in after:
            written |= block
        if isinstance(statement, checked.Assign) and statement in own:
            variable = statement.variable
            written[variable.role, variable.name, statement.keys] = statement.span
    return written


def _entry(read: checked.Expression) -> _Entry | None:
    """Return the variable and the keys that an expression reads."""
    read, keys = walk.lookups(read)
    if not isinstance(read, checked.Read):
        return None
    return read.variable.role, read.variable.name, keys


def _report(
    diagnostics: Diagnostics, message: str, span: Span, help_: str, label: Label | None = None
) -> None:
    diagnostics.error(Code.LOOP_DEPENDENCE, message, span, help_, () if label is None else (label,))
