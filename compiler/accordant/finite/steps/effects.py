"""The effects of one step, evaluated: each message, output and timer operation, with repeats."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from accordant.finite.domains import Row, Structure, Value
from accordant.finite.fast import Indexes, Plan, Program, propagated
from accordant.model.system import Effect, Elements
from accordant.model.term import FALSE, Sort, Term, Var


def plan_query(
    program: Plan,
    given: tuple[Var, ...],
    variables: tuple[Var, ...],
    condition: Term,
    rows: Sequence[Sequence[Term]],
    leaf: Callable[[Sequence[Var], Sequence[Sequence[Term]]], list[str]],
) -> None:
    """Write a program that runs `leaf` with each solution of a condition, and some rows there."""
    normalizer = program.normalizer
    names = {variable: normalizer.fresh(variable) for variable in variables}
    fresh = tuple(names.values())
    values = [[normalizer.term(term, names) for term in row] for row in rows]
    condition = propagated(normalizer.formula(normalizer.term(condition, names)))
    if condition != FALSE:
        program.collect(fresh, [condition], given, lambda: leaf(fresh, values))


class Query:
    """Maps each solution of `condition` for `variables` to the values of some rows of terms."""

    def __init__(
        self,
        program: Program,
        given: tuple[Var, ...],
        variables: tuple[Var, ...],
        condition: Term,
        rows: Sequence[Sequence[Term]] = (),
    ) -> None:
        def row_of(terms: Sequence[Term]) -> str:
            return "(" + "".join(f"{program.expression(term)}, " for term in terms) + ")"

        def leaf(solution: Sequence[Var], values: Sequence[Sequence[Term]]) -> list[str]:
            return [f"found[{row_of(solution)}] = [{', '.join(map(row_of, values))}]"]

        program.lines.append("found = {}")
        plan_query(program, given, variables, condition, rows, leaf)
        program.lines.append("return found")
        _, self.run = program.build()


class Occurrences:
    """An effect, compiled. Call it with the state before a step and the action's arguments."""

    def __init__(
        self,
        effect: Effect,
        parameters: tuple[Var, ...],
        indexes: Indexes,
        sizes: Mapping[Sort, int],
    ) -> None:
        self.effect = effect
        to = effect.receiver
        self._everyone = to if isinstance(to, Sort) else None
        rows = [() if isinstance(field, Elements) else field for field in effect.fields]
        rows.append(() if to is None or isinstance(to, Sort) else (to,))
        program = Program(parameters, indexes, sizes)
        self._rounds = Query(program, parameters, effect.rounds, effect.condition, rows)
        given = (*parameters, *effect.rounds)
        self._sets = [
            (index, Query(Program(given, indexes, sizes), given, field.variables, field.formula))
            for index, field in enumerate(effect.fields)
            if isinstance(field, Elements)
        ]

    def __call__(self, structure: Structure, values: Row) -> Iterator[tuple[Row, Value]]:
        """Yield the fields and the receiver (or None) of each occurrence.

        A flat field is a row; a set or an option is a frozen set of rows.
        """
        for round_, fields in self._rounds.run(structure, *values).items():
            receivers = fields.pop() or (None,)
            if self._everyone is not None:
                receivers = structure.carriers[self._everyone]
            for index, query in self._sets:
                fields[index] = frozenset(query.run(structure, *values, *round_))
            content = tuple(fields)
            for receiver in receivers:
                yield content, receiver
