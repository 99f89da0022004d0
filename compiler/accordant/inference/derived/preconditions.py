"""The weakest preconditions of claims, at the steps in which a task continues.

While an answer is under way, the task can no longer prevent what it will do with it. So whatever
that step must keep has to hold already, in terms of the answer.

Needed by `ANSWER` in tests/inference/derived/specs.py.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence, Set

from accordant.inference.derived.analysis import (
    Candidate,
    Flow,
    Kind,
    Path,
    canonical,
    cases,
    clauses,
    is_contradictory,
    literals_of,
    rule,
    same_contents,
    simplified,
    solved,
    substituted,
    table_of,
    threats,
    with_singles,
    without_values,
)
from accordant.model.formulas.forms import lift_conditionals
from accordant.model.term import (
    INT,
    TRUE,
    Apply,
    Equal,
    Implies,
    Ite,
    Or,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)

_SPLITS = 6
"""The most equations or disjunctions on which one clause is split."""


def preconditions(flow: Flow, carried: Iterable[Candidate]) -> Iterator[Candidate]:
    """Yield those of the model's assertions and properties, and of some candidates."""
    model = flow.model
    goals: list[tuple[str | Candidate, Term]] = [(p.name, p.formula) for p in model.properties]
    goals += ((candidate, candidate.formula) for candidate in carried)
    return _preconditions(flow, goals, of_claims=True)


def of_guesses(flow: Flow, guesses: Iterable[Candidate]) -> list[Candidate]:
    """Return those of some candidates alone."""
    return [*dict.fromkeys(_preconditions(flow, [(one, one.formula) for one in guesses]))]


def of_preconditions(flow: Flow, failed: Iterable[Candidate]) -> Iterator[Candidate]:
    """Yield those of some preconditions, for where another task continues first.

    So it is when two tasks seem to have won a compare-and-swap, and both answers are under way.

    Needed by tests/inference/derived/generations.accord.
    """
    return _preconditions(flow, [(one, one.formula) for one in failed], again=True)


def _preconditions(
    flow: Flow,
    goals: Sequence[tuple[str | Candidate, Term]],
    *,
    again: bool = False,
    of_claims: bool = False,
) -> Iterator[Candidate]:
    """Yield those of some goals. If these are preconditions `again`, only shared state counts."""
    model = flow.model
    ignored = {symbol for task in flow.tasks for symbol in task.symbols} if again else set()
    split = [(goal, [*clauses(with_singles(model, formula))]) for goal, formula in goals]
    read_after: dict[str | Candidate, Set[Symbol]] = {
        claim.name: symbols_of(claim.of_steps) for claim in model.properties if claim.of_steps
    }
    for path in flow.paths if goals or of_claims else ():
        if model.resumes(path.action) is None:
            continue
        flow.deadline.check()
        assertions = path.action.assertions if of_claims else ()
        found: list[tuple[str | Candidate, Term]] = [
            (assertion.name, path.read(assertion.formula)) for assertion in assertions
        ]
        for goal, own in split:
            # Every step evaluates a step property, even if it changes nothing that this reads.
            if goal in read_after and read_after[goal].isdisjoint(path.updates):
                continue
            for clause in own:
                moves = (one for one in threats(clause.body) if one[0].symbol not in ignored)
                if any(flow.stability.can_move(path, a.symbol, move) for a, move in moves):
                    before = simplified(canonical(clause.body), path.table)
                    changed = _changed(path, clause.variables, before, path.after(clause.body))
                    found += ((goal, body) for body in changed)
        for goal, body in found:
            for formula in _before(path, body):
                name = path.action.name
                yield Candidate(Kind.PRECONDITION, f"before {name}", formula, goal, name)


def _changed(
    path: Path, variables: Collection[Var], before: Term, after: Term, splits: int = _SPLITS
) -> Iterator[Term]:
    """Yield the instances of a clause that a step changes, as they are `after` it."""
    if after in (before, TRUE):
        return
    old, free = {*subterms(before)}, free_variables(after)
    for test in (part for part in subterms(after) if isinstance(part, Equal) and part not in old):
        for variable, value in (children(test), children(test)[::-1]):
            is_row = isinstance(variable, Var) and variable in variables
            if splits and is_row and free_variables(value) <= free.difference([variable]):
                assert isinstance(variable, Var)
                same = (substituted(term, {variable: value}) for term in (before, after))
                known = (simplified(term, path.table) for term in same)
                yield from _changed(path, variables, next(known), next(known), splits - 1)
                other = simplified(after, table_of([negation(test)]))
                for body in _changed(path, variables, before, other, splits - 1):
                    yield implication(negation(test), body)
                return
    yield after


def _before(path: Path, body: Term) -> Iterator[Term]:
    """Yield that a formula holds wherever a path is enabled."""
    assumed = {*map(path.read, conjuncts(path.action.above))}
    for clause in clauses(canonical(lift_conditionals(body))):
        # Naming an option's content assumes that it has one. So only the clauses that read it do,
        # or nothing would remain of the first half of `id in rows and rows[id].status = Done`.
        guard = [*path.literals, *path.contents_for([clause.body])]
        guard = [one for one in guard if one not in assumed or not children(one)[1:]]
        variables = (*clause.variables, *path.action.parameters[::-1])
        for values, premises in _guarded(variables, (*guard, *clause.premises)):
            conclusion = simplified(substituted(clause.conclusion, values), table_of(premises))
            if conclusion != TRUE and not is_contradictory({*premises}):
                yield rule(*without_values(premises, conclusion))


def _guarded(
    variables: Sequence[Var], premises: Sequence[Term], splits: int = _SPLITS
) -> Iterator[tuple[dict[Var, Term], tuple[Term, ...]]]:
    """Yield the cases of some premises, solved. They are split where only cases define a value.

    So it is with the minimum of a set that has a default, and with an option in an answer on which
    the code does not branch.
    """
    given = [*literals_of(conjunction(premises))]
    values, rest = solved(variables, (*given, *same_contents(given)))
    stored = set[Var]().union(*(free_variables(one) for one in rest if isinstance(one, Apply)))
    loose = {v for v in variables if v.sort == INT} - stored
    for premise in rest if splits else ():
        if (tag := _tag(premise)) is not None and tag in variables:
            alternatives = [(*rest, tag), (*rest, negation(tag))]
        elif isinstance(premise, Or | Implies) and not loose.isdisjoint(free_variables(premise)):
            others = [one for one in rest if one != premise]
            alternatives = [(*others, *case) for case in cases(premise)]
        else:
            continue
        for alternative in alternatives:
            for more, own in _guarded(variables, alternative, splits - 1):
                yield {v: substituted(t, more) for v, t in values.items()} | more, own
        return
    yield values, rest


def _tag(premise: Term) -> Var | None:
    """Return the variable of a premise which says that an option has a content if that is true."""
    match premise:
        case Ite(condition=Var() as tag, then=Apply() as row) if row.symbol.unique:
            return tag
        case _:
            return None
