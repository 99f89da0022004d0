"""One function for each step of a proof, with the reason why it is sound.

Each takes the state of the proof, the `name` of its obligations and the `written` step. It returns
the state with further obligations, and with what is known if they hold.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise, product
from typing import NamedTuple

from accordant.model.formulas.forms import instantiate, rename, transform
from accordant.model.liveness.proof import EVENT, HELD_UP, Proof, constants_for, wrong_form
from accordant.model.liveness.step import Step
from accordant.model.liveness.symbols import Rows
from accordant.model.system import Eventuality, ProofStep
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    And,
    Apply,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)

# --- `meanwhile` and `always` ---


def induction(
    proof: Proof, named: Sequence[tuple[str, Term]], first: Sequence[Term], steps: Sequence[Step]
) -> Proof:
    """Show that some formulas follow from `first`, and that together these steps keep them."""
    for name, formula in named:
        proof = proof.show_in_state(name, first, formula)
    proof = proof.knowing(*(formula for _, formula in named))
    for step, (name, formula) in product(steps, named):
        if step.changes(formula):
            proof = proof.show_in_step(name, step, step.after(formula))
    return proof


# --- `choose` ---


def choose(proof: Proof, name: str, written: ProofStep) -> Proof:
    """`choose y where F` names values of which `F` holds in the tail's first state.

    That there are some may follow from there being finitely many nodes.
    """
    formula = proof.closed(written.formula)
    greatest = [_has_greatest(proof, symbol) for symbol in sorted(symbols_of(formula), key=str)]
    given = *proof.first, *greatest, _has_maximal(proof, written.variables, formula)
    proof = proof.show_in_state(name, given, exists(written.variables, formula))
    proof = replace(proof, constants={**proof.constants, **constants_for(written.variables)})
    return replace(proof, first=(*proof.first, proof.closed(written.formula)))


def _has_greatest(proof: Proof, symbol: Symbol) -> Term:
    """Return that some node has the greatest value of a symbol, if that makes sense."""
    roles = dict(proof.model.role_sorts())
    less = proof.model.orders.get(symbol.result)
    is_of_a_node = len(symbol.arguments) == 1 and symbol.arguments[0] in roles
    if not is_of_a_node or (less is None and symbol.result != INT):
        return TRUE
    one = proof.new_variable(Var("", symbol.arguments[0]))
    other = proof.new_variable(one)
    high = Apply(symbol, (one,))
    low = Apply(symbol, (other,))
    is_greatest = negation(Apply(less, (high, low))) if less else at_most(low, high)
    return exists((one,), forall((other,), is_greatest))


def _has_maximal(proof: Proof, variables: Sequence[Var], formula: Term) -> Term:
    """Return that some `x` has `forall y: not R(x, y)`, if `R` is a finite strict order."""
    if not isinstance(formula, Quantified) or formula.kind != "forall":
        return TRUE
    pair = (*variables, *formula.variables)
    if len(pair) != 2 or pair[0].sort != pair[1].sort:
        return TRUE
    if not proof.fairness.context.is_finite(pair[0].sort):
        return TRUE
    body = formula.body

    def below(low: Var, high: Var) -> Term:
        return negation(rename(body, proof.new_variable, {pair[0]: low, pair[1]: high}))

    x, y, z = (proof.new_variable(pair[0]) for _ in range(3))
    transitive = implication(conjunction((below(x, y), below(y, z))), below(x, z))
    is_order = forall((x, y, z), conjunction((negation(below(x, x)), transitive)))
    return implication(is_order, exists((x,), forall((y,), negation(below(x, y)))))


# --- `shrinks` ---


def shrinks(proof: Proof, name: str, written: ProofStep) -> Proof:
    """`shrinks y where F`: no step adds to this set, which is finite by its form.

    So it loses elements finitely often, and is constant in a shorter tail. Its values are *fixed*
    there.
    """
    row, formula = _finite_set(proof, written)
    for step in proof.tail:
        if step.changes(formula):
            proof = proof.show_in_step(name, step, _adds_nothing(step, row, formula))
    proof = replace(proof.shortened(), settled=(*proof.settled, (row, formula)))
    if proof.uses_recurs:
        proof = replace(proof, tail=proof.fairness.tail_with(proof.settled))
    return proof


def _finite_set(proof: Proof, written: ProofStep) -> Rows:
    """Return the set of a step. Raises `SpecError` if its form does not show that it is finite."""
    row = tuple(map(proof.new_variable, written.variables))
    renamed = instantiate(written.formula, dict(zip(written.variables, row, strict=True)))
    formula = proof.closed(renamed)
    if unbounded := proof.finite_sets.unbounded(row, conjuncts(formula)):
        owners = [name for name, columns in written.names for _ in range(columns)]
        column = row.index(unbounded[0])
        variable = owners[column] if owners else written.variables[column].name
        message = f"this set may have infinitely many values of `{variable}`"
        raise wrong_form(written, message, _how_to_bound(proof, variable, unbounded[0].sort))
    return row, formula


def _how_to_bound(proof: Proof, name: str, sort: Sort) -> str:
    stored = f"`and {name} in s`, where `s` is a set or a table that begins empty"
    if sort == INT:
        return f"add a bound on each side, as in `and 0 <= {name} and {name} <= 10`, or {stored}"
    if sort in proof.model.orders:
        return f"add a bound from above, as in `and {name} <= t`, or {stored}"
    return f"add {stored}"


def _adds_nothing(step: Step, row: tuple[Var, ...], formula: Term) -> Term:
    return forall(row, implication(step.after(formula), formula))


def _loses_one(step: Step, row: tuple[Var, ...], formula: Term) -> Term:
    return exists(row, conjunction((formula, negation(step.after(formula)))))


# --- `every` ---


def every(proof: Proof, name: str, written: ProofStep) -> Proof:
    """`every M shrinks y where F` is about an instant with infinitely many steps.

    In a tail of that instant, all steps have `StableTime.endless` causes, or are calls of public
    operations. None of these adds to this finite set, and one for `M` takes from it if it causes
    another event. So in a shorter tail the set is constant and `M` causes nothing. Once no cause is
    endless, there is no such instant, and time passes.

    An `every` that precedes another for `M` only shows that its set is constant in a shorter tail.
    """
    fairness = proof.fairness
    time = fairness.time
    endless = time.endless(fairness.tail, proof.ended) if proof.claim.stable else {}
    named = {written.name, *(site.call for site in proof.model.calls if site.task == written.name)}
    # A needless `every` is sound. With `fresh` it is accepted, because stored certificates are of
    # specs that have one, and fit only their exact text.
    is_a_cause = any(time.cause_of(step.action) in named for step in proof.tail)
    may_be_needless = proof.claim.stable and proof.model.draws and is_a_cause
    if not may_be_needless and not any(endless.get(cause) for cause in named):
        help_ = "with `when stable`, name a message, timer or task that can lead to itself"
        raise wrong_form(written, f"`{written.name}` cannot keep time from passing", help_)
    steps = [
        step
        for step in proof.tail
        if time.cause_of(step.action) in endless or proof.model.is_public_call(step.action)
    ]
    row, formula = _finite_set(proof, written)
    for step in steps:
        if step.changes(formula):
            proof = _show_no_growth(proof, name, written, step, (row, formula))
    if not _is_last(proof.claim, written):
        return replace(proof, drained=(*proof.drained, (row, formula)))
    for step in steps:
        causes = _causes_an_event(proof, step)
        if time.cause_of(step.action) in named and causes != FALSE:
            goal = implication(causes, _loses_one(step, row, formula))
            proof = proof.show_in_step(name, step, goal, EVENT, proof.drained)
    proof = replace(proof, drained=(*proof.drained, (row, formula)), ended=proof.ended | named)
    if fairness.stall(proof.ended):
        return proof
    return _time_passes(proof, name).shortened()


def _show_no_growth(proof: Proof, name: str, written: ProofStep, step: Step, rows: Rows) -> Proof:
    """Show that a step adds nothing to the set of an `every`, or only narrower intervals.

    If the last two variables are the ends of an interval, a step for `M` may replace an element by
    ones with narrower intervals. An interval can narrow only finitely often, so each change lowers
    the set in the multiset order, which is well-founded.
    """
    row, formula = rows
    goal = _adds_nothing(step, row, formula)
    is_own = proof.fairness.time.cause_of(step.action) == written.name
    if is_own and (narrows := _narrows(proof, step, row, formula)) is not None:
        proof = proof.show_in_step(name, step, narrows, ", intervals", proof.drained)
        if _is_last(proof.claim, written):
            replaces = _causes_an_event(proof, step)  # `every` shows that it then loses one
        else:
            replaces = _loses_one(step, row, formula)
        goal = disjunction((goal, replaces))
    return proof.show_in_step(name, step, goal, "", proof.drained)


def _narrows(proof: Proof, step: Step, row: tuple[Var, ...], formula: Term) -> Term | None:
    """Return that all intervals which a step adds to a set lie strictly inside all that it takes.

    Return None if the elements are no intervals.
    """
    if len(row) < 2 or row[-2].sort != row[-1].sort or row[-1].sort not in proof.model.orders:
        return None
    less = proof.model.orders[row[-1].sort]
    old = tuple(map(proof.new_variable, row))
    has_old = rename(formula, proof.new_variable, dict(zip(row, old, strict=True)))
    takes_old = conjunction((has_old, negation(step.after(has_old))))
    adds_new = conjunction((step.after(formula), negation(formula)))
    ends = old[-2], row[-2], row[-1], old[-1]
    inside = conjunction(negation(Apply(less, (high, low))) for low, high in pairwise(ends))
    strictly = disjunction((Apply(less, ends[:2]), Apply(less, ends[2:])))
    replaces = conjunction((takes_old, adds_new))
    return forall((*old, *row), implication(replaces, conjunction((inside, strictly))))


def _is_last(claim: Eventuality, written: ProofStep) -> bool:
    """Whether the next step is not an `every` for the same cause."""
    for one, following in pairwise(claim.proof):
        if one is written:
            return following.kind != "every" or following.name != written.name
    return True


def _causes_an_event(proof: Proof, step: Step) -> Term:
    return disjunction(when for _, when in proof.fairness.time.caused_by(step.action))


def _time_passes(proof: Proof, name: str) -> Proof:
    """Show that time passes on a stable network. The caller has checked `Fairness.stall`."""
    time = proof.fairness.time
    is_known = proof.restart != TRUE
    if not is_known and time.unblocked != TRUE:
        proof = proof.show_in_state(name, (), time.unblocked, HELD_UP)
        proof = proof.knowing(time.unblocked)
    return replace(proof, restart=time.instant_over)


# --- `by` ---


def by(proof: Proof, name: str, written: ProofStep) -> Proof:
    """`by c(y)`: the premise of an earlier claim that assumes no more holds in the first state.

    So its goal holds in the first state of a shorter tail, or throughout one. Whoever uses the
    result must have proved `c` as well: see `Eventuality.uses`.
    """
    used = next((one for one in proof.model.eventualities if one.name == written.name), None)
    if used is None:
        help_ = "make this claim `on demand` too"
        raise wrong_form(written, f"`{written.name}` is `on demand`", help_)
    if _assumes_more(used, proof.claim):
        help_ = "compare their `when stable`, `with fair` and `without`"
        raise wrong_form(written, f"`{used.name}` assumes more than this claim", help_)
    if proof.claim.stable and not used.stable:  # a stable execution is fair only if time passes
        if reason := proof.fairness.stall(proof.ended):
            raise wrong_form(written, f"`{used.name}` assumes that time passes", reason)
        proof = _time_passes(proof, name)
    values = (proof.constants[variable] for variable in written.variables)
    arguments = dict(zip(used.variables, values, strict=True))
    premise = rename(used.before, proof.new_variable, arguments)
    goal = rename(used.after, proof.new_variable, arguments)
    proof = proof.show_in_state(name, proof.first, premise)
    if used.always:
        return proof.shortened().knowing_also_after(goal)
    return replace(proof, first=(goal,))


def _assumes_more(used: Eventuality, claim: Eventuality) -> bool:
    if used.stable and not claim.stable:
        return True
    return not (set(used.fair) <= set(claim.fair) and set(used.without) >= set(claim.without))


# --- `never` ---


class _Case(NamedTuple):
    """An alternative of a `never`: for some `row` all `parts` hold, of which one is the `event`."""

    row: tuple[Var, ...]
    parts: tuple[Term, ...]
    event: Apply


def never(proof: Proof, name: str, written: ProofStep) -> Proof:
    """`never F`: each alternative of `F` includes an event that fairness awaits.

    Every step keeps the alternative for the same event, and none takes the event or postpones it.
    So a tail in which it ever holds is unfair.
    """
    cases = _cases(proof, written)
    if any(proof.fairness.events.needs_time(case.event.symbol) for case in cases):
        proof = _time_passes(proof, name)
    excluded = []
    for number, case in enumerate(cases, 1):
        label = f", case {number}" if len(cases) > 1 else ""
        waiting = _waiting(proof, case)
        proof = _show_endless_wait(proof, name, label, case, waiting)
        excluded.append(forall(case.row, negation(waiting)))
    return proof.knowing_also_after(*excluded)


def _waiting(proof: Proof, case: _Case) -> Term:
    """Return that an alternative holds and its event is awaited. A request is always owed."""
    events = proof.fairness.events
    formula = conjunction((*case.parts, events.awaited(case.event)))
    return transform(formula, lambda a: TRUE if a.symbol in events.requests.symbols else a)


def _show_endless_wait(proof: Proof, name: str, label: str, case: _Case, waiting: Term) -> Proof:
    """Show that no step takes or postpones an event while `waiting`, and that each keeps that."""
    events = proof.fairness.events
    row, parts, event = case
    # Of a call with no other condition on the state, the first goal rules out any answer at all.
    others = (*event.arguments, *(part for part in parts if events.event_of(part) != event))
    is_unconditional = not any(s.mutable for other in others for s in symbols_of(other))
    for step in proof.tail:
        given = waiting
        if is_unconditional:
            given = conjunction((waiting, events.calls.never_unknown(step, event, proof.settled)))
        same_event = (equal(step.after(column), column) for column in event.arguments)
        not_taken = negation(step.takes_or_postpones(event))
        still_waiting = conjunction((step.after(waiting), *same_event))
        for suffix, goal in ((EVENT, not_taken), ("", still_waiting)):
            if goal not in (TRUE, waiting):
                claimed = forall(row, implication(given, goal))
                proof = proof.show_in_step(name, step, claimed, label + suffix)
    return proof


def _cases(proof: Proof, written: ProofStep) -> list[_Case]:
    """Return the alternatives of a `never`, each with a fair event. Raises `SpecError`.

    Any choice of events is sound. Armed timers and pending messages are preferred.
    """
    fairness = proof.fairness
    formula = proof.closed(written.formula)

    def ghost_of(part: Term) -> Apply | None:
        return part if isinstance(part, Apply) and part.symbol in fairness.symbols else None

    reason = ""
    for event_of in (ghost_of, fairness.events.event_of):
        found = []
        for row, parts in alternatives(formula, event_of):
            events = [event for event in map(event_of, parts) if event is not None]
            unfair = {event: fairness.why_unfair(event.symbol, proof.ended) for event in events}
            fair = [event for event in events if not unfair[event]]
            if not fair:
                reason = unfair[events[0]] if events else ""
                break
            found.append(_without_unread_columns(proof, _Case(row, parts, fair[0])))
        else:
            return found
    help_ = "write `never armed(n.timer) and …` or `never pending M(…) and …`"
    if proof.model.calls:
        help_ += "; a call is an event too, as in `never n.every.awaits = S.f and …`"
    if proof.model.clocks:
        help_ += "; so is a deadline, as in `never n.now <= t`"
    raise wrong_form(written, "`never` needs an event that must happen", reason or help_)


def _without_unread_columns(proof: Proof, case: _Case) -> _Case:
    """Return an equivalent case in which each lookup itself binds the columns that nothing reads.

    Every step must keep a case for the same `row`, but the other fields of a record may change.
    """
    row = case.row
    parts = list(case.parts)
    for number, part in enumerate(case.parts):
        is_event = proof.fairness.events.event_of(part) is not None
        if is_event or not (isinstance(part, Apply) and part.symbol.unique):
            continue
        others = case.event, *case.parts[:number], *case.parts[number + 1 :]
        read = {variable for other in others for variable in free_variables(other)}
        columns = part.arguments[-part.symbol.unique :]
        unread = [one for one in row if one in columns and one not in read]
        parts[number] = exists(unread, part)
        row = tuple(one for one in row if one not in unread)
    return _Case(row, tuple(parts), case.event)


def alternatives(
    formula: Term, event_of: Callable[[Term], Apply | None]
) -> Iterator[tuple[tuple[Var, ...], tuple[Term, ...]]]:
    """Yield a formula as a disjunction of `exists variables: conjuncts`, to expose its events.

    No variable may be bound twice in it.
    """
    if not any(map(event_of, subterms(formula))):
        yield (), (formula,)
        return
    match formula:
        case Quantified(kind="exists", variables=variables, body=body):
            for row, parts in alternatives(body, event_of):
                yield (*variables, *row), parts
        case Or(operands=operands):
            for operand in operands:
                yield from alternatives(operand, event_of)
        case And(operands=operands):
            for chosen in product(*(alternatives(one, event_of) for one in operands)):
                variables = tuple(variable for row, _ in chosen for variable in row)
                yield variables, tuple(part for _, parts in chosen for part in parts)
        case _:
            yield (), (formula,)
