"""All values of the constants that satisfy a spec's assumptions in an instance.

Few may do: of 20,000 ways to link three nodes with each other and give them numbers, some forty
make a ring. So a solver enumerates them, with a blocking clause for each solution.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random

from accordant.deadline import Deadline, time_left
from accordant.finite.domains import Row, Value, constants, has_computed_values
from accordant.model.formulas.substitute import bound_variables
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort, Symbol, symbols_of
from accordant.modelcheck.circuits import TRUE_LITERAL, Clause, Grounder, Literal, Solver
from accordant.modelcheck.sizes import Scope, is_sized
lazy from accordant.modelcheck.small_instance import initial_states

Meaning = Mapping[Row, Value] | frozenset[Row]
"""The values of a constant function, or the rows of a constant relation."""


def _without_idle_sets(
    model: Model, carriers: Mapping[Sort, Sequence[Value]]
) -> dict[Sort, Sequence[Value]]:
    """Keep one set of each sort that no axiom or constant mentions.

    The solver would have to fill hundreds of sets of integers so that they all differ.
    """
    symbols = {*constants(model)}.union(*(symbols_of(axiom.formula) for axiom in model.axioms))
    used = {sort for symbol in symbols for sort in (*symbol.arguments, symbol.result)}
    used |= {v.sort for axiom in model.axioms for v in bound_variables(axiom.formula)}
    idle = {declaration.sort for declaration in model.sorts_of(SetSort)} - used
    return {sort: values[:1] if sort in idle else values for sort, values in carriers.items()}


def assumed_constants(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    deadline: Deadline | None = None,
) -> Iterator[dict[Symbol, Meaning]]:
    """Yield all meanings of the roles' constants that meet the assumptions, unlike ones first.

    `carriers`: of all sorts but quorums. Who owns ordered values is left open: where an assumption
    is about that, the caller has to check again. Raises `OutOfTime` at the `deadline`, or at that
    of an enclosing `deadline.budget`.
    """
    deadline = (deadline or Deadline(None)).within(time_left())
    symbolic = has_computed_values(model)
    if symbolic:
        carriers = _without_idle_sets(model, carriers)
    sizes = tuple((d.sort.name, len(carriers[d.sort])) for d in model.sorts if is_sized(d))
    scope = Scope(sizes, tuple(parameters.items()))
    if symbolic:
        for state in initial_states(model, scope, deadline, carriers):
            yield {
                s: frozenset(state.relations[s]) if s.result == BOOL else state.functions[s]
                for s in constants(model)
            }
        return
    ground = Grounder(model, scope)
    clauses: list[Clause] = list(ground.rigid_constraints)
    clauses += [[ground.closed(axiom.formula)] for axiom in model.axioms]
    roots = [literal for clause in clauses for literal in clause]
    solver = Solver()
    solver.add([[TRUE_LITERAL], *clauses, *ground.circuit.definitions(roots, set())])
    symbols = constants(model)
    rng, wanted = Random(0), list[Literal]()
    while solver.solve(wanted, deadline) or solver.solve((), deadline):
        true = solver.model
        found: dict[Symbol, Meaning] = {}
        chosen: list[int] = []  # the literals that tell this solution from others

        def element(sort: Sort, place: int) -> Value:
            return bool(place) if sort == BOOL else carriers[sort][place]

        def row(symbol: Symbol, places: Sequence[int]) -> Row:
            return tuple(element(s, p) for s, p in zip(symbol.arguments, places, strict=True))

        for symbol in symbols:
            if symbol.result == BOOL:
                table = ground.relations[symbol]
                rows = (row(symbol, at) for at, literal in table.items() if literal in true)
                found[symbol] = frozenset(rows)
                chosen += [literal if literal in true else -literal for literal in table.values()]
                continue
            values: dict[Row, Value] = {}
            for at, choice in ground.functions[symbol].items():
                if isinstance(choice, int):
                    values[row(symbol, at)] = element(symbol.result, choice)
                    continue
                place, literal = next(pair for pair in choice if pair[1] in true)
                values[row(symbol, at)] = element(symbol.result, place)
                chosen.append(literal)
            found[symbol] = values
        yield found
        if not chosen:
            return
        solver.add([[-literal for literal in chosen]])
        wanted = [-literal for literal in rng.sample(chosen, min(2, len(chosen)))]
