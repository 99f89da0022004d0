"""What is claimed of a task, as a candidate for what outlasts it: its late calls and its outputs.

A late call has only its arguments. The caller and the other locals are quantified existentially,
together with the derived facts that tie them to the arguments.

Needed by `LATE_CALL` in tests/inference/derived/specs.py.
"""

from collections.abc import Iterable, Iterator, Sequence

from accordant.inference.derived.analysis import (
    Candidate,
    Clause,
    Flow,
    Kind,
    Path,
    TaskState,
    applications,
    canonical,
    clauses,
    entries_in,
    is_set,
    matched,
    packed_set,
    simplified,
    substituted,
    with_singles,
)
from accordant.inference.derived.carried import carried
from accordant.model.formulas.forms import transform
from accordant.model.outlines import Outline
from accordant.model.system import Model, Property
from accordant.model.term import (
    TRUE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    forall,
    implication,
    symbols_of,
)


def of_late_calls(flow: Flow, given: Iterable[Property | Candidate]) -> Iterator[Candidate]:
    """Yield the candidates for those of some claims that say where a task waits, as outlines do."""
    claims = [clause for one in given for clause in clauses(with_singles(flow.model, one.formula))]
    for task in flow.tasks:
        for path in (
            path for path in flow.paths if task.flags[1:] and path.gains.get(task.flags[1])
        ):
            said = [one for clause in claims if (one := _at(task, path, clause)) != TRUE]
            if said:
                calls = [symbol for symbol in path.gains if symbol not in task.symbols]
                yield from _of_rows(flow, task, path, said, calls, "late")


def outlines_of_call(model: Model, candidate: Candidate) -> list[Outline]:
    """Return the outlines that a candidate about a late call may restate."""
    return [
        outline
        for site in model.calls
        if candidate.subject == f"late {site.service}.{site.operation}"
        for outline in model.outlines
        if (outline.role, outline.task) == (site.role, site.task) and site.label in outline.awaits
    ]


def of_outputs(flow: Flow, outlines: Sequence[Outline]) -> Iterator[Candidate]:
    """Yield that some outlines stay true of the outputs that their tasks make.

    With `invariant Store.files[name] = some v` above `output Seen(name, v)`, the guess is that
    every `Seen` so far has the file's content. A claim that two such outputs agree needs that.

    Needed by tests/inference/derived/generations.accord.
    """
    waiting = {outline.waiting for outline in outlines}
    spans = {outline.span for outline in outlines}
    formulas = (one.formula for one in flow.model.properties if one.name in waiting)
    claims = [clause for one in formulas for clause in clauses(with_singles(flow.model, one))]
    for task in flow.tasks:
        for path in flow.paths:
            outputs = [symbol for symbol in path.updates if symbol.kind == "output"]
            if not outputs or task.instance(path) is None:
                continue
            said = [_at(task, path, clause) for clause in claims]
            said += (path.read(one.formula) for one in path.action.assertions if one.span in spans)
            if said := [formula for formula in said if formula != TRUE]:
                yield from _of_rows(flow, task, path, said, outputs, "output")


def _at(task: TaskState, path: Path, clause: Clause) -> Term:
    """Return what a clause says of the task for which a path is taken."""
    position = Apply(task.awaits, task.instance(path) or ())
    for applied in applications(clause.premises):
        if (values := matched(applied, position, clause.variables)) is not None:
            # The call of a node that has stopped can still land.
            given = [p for p in clause.premises if not _is_phase(p, applied.arguments[0])]
            body = substituted(implication(conjunction(given), clause.conclusion), values)
            return canonical(forall(clause.variables, simplified(body, path.table)))
    return TRUE


def _is_phase(premise: Term, node: Term) -> bool:
    found = applications([premise])
    return [(one.symbol.kind, one.arguments) for one in found] == [("phase", (node,))]


def _of_rows(
    flow: Flow,
    task: TaskState,
    path: Path,
    said: Sequence[Term],
    symbols: Sequence[Symbol],
    word: str,
) -> Iterator[Candidate]:
    """Yield what is `said` of a task for the rows that it adds. The `word` begins their names."""
    who = task.instance(path) or ()
    state = _Locals(task, who, flow.known(path.literals))
    known = flow.known([*path.literals, *state.rows.values()])
    links = [
        link
        for link in (state.named(literal) for literal in known)
        if task.symbols.isdisjoint(symbols_of(link)) and flow.stability.is_stable(link)
    ]
    formulas = [one for one in map(state.named, said) if task.symbols.isdisjoint(symbols_of(one))]
    for symbol in symbols:
        for write in path.gains[symbol]:
            row = Apply(symbol, tuple(map(state.named, write.row)))
            for formula in _carried(flow, row, links, formulas):
                yield Candidate(Kind.CARRIED, f"{word} {symbol.declared}", formula)


def _carried(
    flow: Flow, row: Apply, links: Sequence[Term], formulas: Sequence[Term]
) -> Iterator[Term]:
    """Carry formulas to a row. What they say of a set, they say of the argument made of it."""
    arguments = [*row.arguments]
    for position, argument in enumerate(row.arguments):
        if (tie := packed_set(argument, f"argument {position}")) is not None:
            arguments[position] = tie.value
            links = [*map(tie.in_value, links)]
            formulas = [*map(tie.in_value, formulas)]
    return carried(flow.model, Apply(row.symbol, tuple(arguments)), links, formulas)


class _Locals:
    """Variables for the locals of one task. `rows` has those of the options that are set."""

    def __init__(self, task: TaskState, who: tuple[Term, ...], known: Sequence[Term]) -> None:
        self._task, self._who = task, who
        self._arguments = [tie for tie in entries_in(known) if tie.stored.symbol in task.locals]
        self.rows: dict[Symbol, Apply] = {}
        for symbol in (symbol for symbol in task.locals if symbol.unique):
            if len(symbol.arguments) == len(who) + symbol.unique:
                row = Apply(symbol, (*who, *self._content(symbol)))
                same = (
                    one for one in known if matched(row, one, self._content(symbol)) is not None
                )
                given = next(same, row if is_set(row) in known else None)
                if isinstance(given, Apply):
                    self.rows[symbol] = given

    def _content(self, symbol: Symbol) -> tuple[Var, ...]:
        sorts = symbol.arguments[len(self._who) :]
        return tuple(Var(f"local {symbol.name} {n}", sort) for n, sort in enumerate(sorts))

    def named(self, term: Term) -> Term:
        """Return a term with variables in place of the locals."""
        for tie in self._arguments:
            term = tie.in_value(term)
        return canonical(transform(term, self._variable))

    def _variable(self, applied: Apply) -> Term:
        symbol, width = applied.symbol, len(self._who)
        is_scalar_answer = symbol in self._task.answers and len(applied.arguments) == width
        if (
            not (symbol in self._task.locals or is_scalar_answer)
            or applied.arguments[:width] != self._who
        ):
            return applied
        rest, variable = applied.arguments[width:], Var(f"local {symbol.name}", symbol.result)
        if symbol in self.rows:
            return conjunction(map(equal, rest, self.rows[symbol].arguments[width:]))
        if not rest:
            return variable
        if len(rest) == symbol.unique:
            return conjunction((variable, *map(equal, rest, self._content(symbol))))
        return applied
