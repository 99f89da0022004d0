"""The parts of a spec's code that a check should have run: its handlers, and their branches.

A *branch* is an outcome of an `if`, or the case that a limit in a guard, like `size(s) < 5`, keeps
its handler from running. So is each outcome of any other test of integers, ordered values or
quorums, in the code or in the claim. A *sensor* for a part is an action that changes nothing, and
is enabled wherever generated code would run that part. Graphs, searches and proofs all ask about
sensors.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence, Set
from enum import Enum, auto
from typing import NamedTuple

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.finite.domains import computed_sorts, timed_parameters, timed_symbols
from accordant.finite.steps import event_fields, refused
from accordant.model.formulas.forms import numbered, rename
from accordant.model.formulas.operations import length
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import (
    Action,
    Assertion,
    Eventuality,
    Forged,
    Model,
    Possibility,
    Received,
    Started,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    And,
    Arithmetic,
    Implies,
    Not,
    Number,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    children,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    forall,
    free_variables,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.executions import handler_name
from accordant.modelcheck.exercise.comparisons import Finder, Occurrence
from accordant.modelcheck.exercise.influence import Influence, Subject, variables_in


class Outcome(Enum):
    """What happens to a condition in a branch."""

    TRUE = auto()
    FALSE = auto()
    REFUSES = auto()
    CUTS = auto()  # a slice or range leaves something out, or a number reaches its divisor


class _Test(NamedTuple):
    """A comparison in a `handler` has an outcome if `formula` holds for some `rounds`.

    `within`: the conjunct of the guard that has the comparison, if one does. The `handler` of a
    claim's comparison is None.
    """

    handler: str | None
    formula: Term
    rounds: tuple[Var, ...]
    within: Term | None = None


class Branch(NamedTuple):
    """An outcome of the condition at `span`, in any action of the `role` that has that code.

    A procedure's branch counts for each `caller` by itself. The steps of tasks have no such name,
    since they are full of copies of one `if`. Derived models lose track of comparisons, so the
    branch of one has its `tests` with it. For `part`, see `Occurrence`. It counts by itself for
    each of its `limits`, as when a function is called with 1 and with 40, and likewise for each set
    of variables that it `reads`.
    """

    span: Span
    outcome: Outcome
    role: str
    caller: str = ""
    part: int = 0
    limits: frozenset[Hashable] = frozenset()
    reads: frozenset[Symbol] = frozenset()
    tests: tuple[_Test, ...] = ()


class _Way(NamedTuple):
    """An action takes a `branch` where its `guard` holds, and its `test` for some `rounds`."""

    branch: Branch
    guard: Term
    test: Term
    rounds: tuple[Var, ...] = ()


def branches(model: Model, influence: Influence, claim: Subject = None) -> dict[str, Branch]:
    """Return the branches that may affect a claim, under names that have no line numbers."""
    written: dict[Branch, None] = {}
    found = [*_compared_by(model, claim)]
    for action in (one for one in model.actions if one.name in influence.actions):
        for way in _ways(model, action):
            if variables_in(action.unfolded(way.test)) <= influence.symbols:
                written[way.branch] = None
        found += _compared_in(model, action, influence.symbols, claim == "safety")
    compared: dict[Branch, dict[_Test, None]] = {}
    for branch, test in found:
        compared.setdefault(branch, {})[test] = None
    limits = defaultdict[Hashable, set[Hashable]](set)
    for one in compared:
        limits[one.span, one.role, one.caller].add((one.part, one.limits, one.reads))
    places = {(one.span, one.role, one.caller) for one in written}
    repeated = {place for place in places if len(limits[place]) == 1}
    others = (
        branch._replace(tests=tuple(tests))
        for branch, tests in compared.items()
        if (branch.span, branch.role, branch.caller) not in repeated
    )
    return {f"branch {n}": branch for n, branch in enumerate((*written, *others))}


def testing(claim: Eventuality | Possibility) -> Branch:
    """Return the case in which a claim can fail: its goal is due, and does not hold."""
    assert claim.span is not None
    if isinstance(claim, Possibility):
        test = _Test(None, negation(claim.formula), ())
    else:
        test = _Test(None, conjunction((claim.before, negation(claim.after))), claim.variables)
    return Branch(claim.span, Outcome.TRUE, "", tests=(test,))


def _compared_in(
    model: Model, action: Action, mattering: Set[Symbol], with_assertions: bool
) -> Iterator[tuple[Branch, _Test]]:
    """Yield the outcomes of an action's comparisons, on which some `mattering` symbols depend."""
    if action.skips or action.raises:
        return
    finder = Finder(action.compared, action.parameters)
    updates = [one for one in (*action.updates, *action.arming) if one.symbol in mattering]
    tested = [one for one in conjuncts(action.guard) if one not in conjuncts(action.assumption)]
    values = action.unfolded(action.guard, *(update.value for update in updates))[
        len(updates) + 1 :
    ]
    options = (content.formula for content in action.contents if content.value is None)
    asserted = action.assertions if with_assertions else ()
    sources = (
        *((part, finder.occurrences(part)) for part in tested),
        *((None, finder.occurrences(one.condition, one.rounds)) for one in action.branches),
        *((None, finder.occurrences(one.value, one.formals)) for one in updates),
        *((None, finder.occurrences(term)) for term in (*values, *options)),
        *((None, finder.occurrences(one.formula, claimed=True)) for one in asserted),
    )
    timed = timed_symbols(model)
    readings = timed_parameters(action, timed)
    seen: set[Term] = set()
    for within, occurrences in sources:
        for whole, one in _with_cases(occurrences):
            read = action.unfolded(one.formula)
            is_timed = any(
                symbols_of(term) & timed or free_variables(term) & readings for term in read
            )
            # The same comparison recurs in every update under it.
            key = rename(forall(one.rounds, _tested(one.formula)), numbered("~"), {})
            if not is_timed and key not in seen and variables_in(read) <= mattering:
                seen.add(key)
                limits, reads = _limits(model, read), _reads(model, action.unfolded(whole.formula))
                for outcome, test in _outcomes(model, one, bool(limits)):
                    branch = Branch(
                        one.span, outcome, *_place(model, action), one.part, limits, reads
                    )
                    yield branch, _Test(handler_name(action), test, one.rounds, within)


def _compared_by(model: Model, claim: Subject) -> Iterator[tuple[Branch, _Test]]:
    """Yield the outcomes of the comparisons in a claim."""
    found: list[Occurrence] = []
    if isinstance(claim, Possibility):
        found += Finder(claim.compared).occurrences(claim.formula)
    elif isinstance(claim, Eventuality):
        finder = Finder(claim.compared)
        for term in (claim.before, claim.after):
            found += finder.occurrences(term, claim.variables)
    for own in model.properties if claim == "safety" else ():
        found += Finder(own.compared).occurrences(own.formula, claimed=True)
    for whole, one in _with_cases(found):
        if symbols_of(one.formula).isdisjoint(timed_symbols(model)):
            limits, reads = _limits(model, [one.formula]), _reads(model, [whole.formula])
            for outcome, test in _outcomes(model, one, bool(limits)):
                branch = Branch(one.span, outcome, "", part=one.part, limits=limits, reads=reads)
                yield branch, _Test(None, test, one.rounds)


def _with_cases(found: Iterable[Occurrence]) -> Iterator[tuple[Occurrence, Occurrence]]:
    return ((one, case) for one in found for case in one.cases())


def _limits(model: Model, terms: Sequence[Term]) -> frozenset[Hashable]:
    """Return the numbers above 1 in a comparison, and the integers there that no step changes.

    A counter's literal, a quorum and some sizes have a quantifier for each value instead.
    """
    changed = {symbol for action in model.actions for symbol in action.changed}
    parts = [part for term in terms for part in subterms(term)]
    numbers = (one.value for one in parts if isinstance(one, Number) and abs(one.value) > 1)
    fixed = (s for t in terms for s in symbols_of(t) - changed if INT in (*s.arguments, s.result))
    atom = terms[0].operand if isinstance(terms[0], Not) else terms[0]
    count = len(bound_variables(atom)) if isinstance(atom, Quantified) else 0
    return frozenset((*numbers, *fixed, *[("values", count)] * (count > 1)))


def _reads(model: Model, terms: Sequence[Term]) -> frozenset[Symbol]:
    """Return the variables in some terms. Those of tasks differ among the copies of one line."""
    own = {(task.role, name) for task in model.tasks for name in task.variables}
    own |= {("", name) for task in model.tasks for name in task.mailbox}
    return frozenset(one for one in variables_in(terms) if (one.holder, one.declared) not in own)


def _tested(term: Term) -> Term:
    """Return a comparison; for a slice or a division, that it `CUTS`."""
    if term.sort == BOOL:
        return term
    if isinstance(term, Arithmetic):
        return at_most(term.right, term.left)
    kept, whole = length(term), length(children(term)[0])
    return conjunction((at_most(ONE, kept), negation(at_most(whole, kept))))


def _outcomes(model: Model, one: Occurrence, has_limits: bool) -> Iterator[tuple[Outcome, Term]]:
    """Yield the outcomes that a check has to see.

    No check that passes sees a safety claim's conclusion fail. But one that counts may hold only
    because the instance is too small for it. So it has to fail where its premises do not hold, or
    else be proved.
    """
    computed = computed_sorts(model)
    if one.formula.sort != BOOL:
        if (cutting := one._replace(formula=_tested(one.formula)).test(True, computed)) is not None:
            yield Outcome.CUTS, cutting
        return
    for outcome in (True, False):
        test = one.test(outcome, computed)
        if one.claimed is not None:
            counts = has_limits or any(part.sort == INT for part in subterms(one.formula))
            # Where only the premises read the state, the conclusion alone always can fail.
            alone = one._replace(reached=TRUE) if variables_in([one.formula]) else one
            is_due = counts and outcome != one.claimed
            test = (alone.test(outcome, computed) or test) if is_due else None
        elif test is None and has_limits and not outcome:  # it is the end of a range
            beyond = one.first_excluded()
            if beyond and (cutting := beyond.test(True, computed)) is not None:
                yield Outcome.CUTS, cutting
        if test is not None:
            yield Outcome.TRUE if outcome else Outcome.FALSE, test


def sensors(
    model: Model,
    actions: Sequence[Action],
    names: Collection[str],
    known: Mapping[str, Branch],
) -> Iterator[Action]:
    """Yield sensors among some actions for the `names` of handlers, and of `known` branches.

    A sensor has that name as its `handler`. It ignores what a branch tests of clocks, which each
    derived model represents in its own way, so it may be enabled more often.
    """
    wanted = {known[name]: name for name in names if name in known}
    timed = timed_symbols(model)
    symbols = set(model.symbols) - timed
    if node := next((action.node for action in actions if action.node in action.parameters), None):
        blank = Action("", node.sort.name, "", node, Started(), (), (), (node,), TRUE, (), ())
        of_claim = ((n, t) for b, n in wanted.items() for t in b.tests if t.handler is None)
        for index, (name, one) in enumerate(of_claim):
            guard = exists(one.rounds, _weakened(one.formula, {*one.rounds}, symbols))
            yield _sensor(replace(blank, guard=guard), f"claim sensor {index}", name)
    for number, action in enumerate(actions):
        if action.skips or action.raises:
            continue
        guards = [(handler_name(action), action.guard)]
        ways = (*_ways(model, action), *_ways_of_tests(action, wanted))
        for way in (way for way in ways if way.branch in wanted):
            given = {*action.parameters, *way.rounds} - timed_parameters(action, timed)
            test = _weakened(way.test, given, symbols)
            guard = conjunction((way.guard, exists(way.rounds, test)))
            guards.append((wanted[way.branch], guard))
        for index, (name, guard) in enumerate(guards):
            if name in names:
                first = refused(actions[:number], replace(action, guard=guard), asking=False)
                yield _sensor(first, f"{action.name} sensor {index}", name)


def parts_run(handlers: Iterable[str], known: Collection[str]) -> set[str]:
    """Return the parts for the `handler_name`s of some steps. A sensor's ends in its branch."""
    return {branch if (branch := name.partition(".")[2]) in known else name for name in handlers}


def asserting(sensor: Action) -> Action:
    """Return a sensor with the claim, under the name of its part, that it is never enabled."""
    return replace(sensor, assertions=(Assertion(sensor.handler, FALSE),))


def _weakened(test: Term, variables: Set[Var], symbols: Set[Symbol], holds: bool = True) -> Term:
    """Return what follows about some variables and symbols if a test `holds`, or does not."""
    if free_variables(test) <= variables and symbols_of(test) <= symbols:
        return test if holds else negation(test)
    match test:
        case Not():
            return _weakened(test.operand, variables, symbols, not holds)
        case Implies():
            return _weakened(Or((Not(test.left), test.right)), variables, symbols, holds)
        case And() | Or():
            join = conjunction if isinstance(test, And) == holds else disjunction
            return join(_weakened(part, variables, symbols, holds) for part in test.operands)
        case _:
            return TRUE


def _ways(model: Model, action: Action) -> Iterator[_Way]:
    if action.skips or action.raises:
        return
    place = _place(model, action)
    for one in action.branches:
        branch = Branch(one.span, Outcome.TRUE if one.outcome else Outcome.FALSE, *place)
        yield _Way(branch, action.guard, one.condition, one.rounds)
    parts = conjuncts(action.guard)
    choices = (choice for choice in action.choices if choice.name not in dict(model.settings))
    chosen = {variable for choice in choices for variable in choice.variables}
    for part, span in action.conditions:
        terms = action.unfolded(part)
        if (
            part in parts
            and part not in conjuncts(action.assumption)
            and all(chosen.isdisjoint(free_variables(term)) for term in terms)
            and any(_may_count(one) for term in terms for one in subterms(term))
            and span != action.span  # that is the deadline of its timer
        ):
            branch = Branch(span, Outcome.REFUSES, *place)
            yield _Way(branch, _guard_before(action, part), negation(part))
    for choice in (one for one in action.choices if one.kind == "pick"):
        own = [part for part in parts if not free_variables(part).isdisjoint(choice.variables)]
        is_plain = action.unfolded(*own) == (*own,) and any(v.sort == INT for v in choice.variables)
        spans = [span for part, span in action.conditions if part in own]
        if is_plain and spans:  # a range of integers can be used up
            candidate = rename(exists(choice.variables, conjunction(own)), numbered("picked "), {})
            others = conjunction(part for part in parts if part not in own)
            yield _Way(Branch(spans[-1], Outcome.REFUSES, *place), others, negation(candidate))


def _may_count(term: Term) -> bool:
    return term.sort == INT or isinstance(term, Quantified)


def _ways_of_tests(action: Action, wanted: Iterable[Branch]) -> Iterator[_Way]:
    for branch in wanted:
        for test in (one for one in branch.tests if one.handler == handler_name(action)):
            yield _Way(branch, _guard_before(action, test.within), test.formula, test.rounds)


def _place(model: Model, action: Action) -> tuple[str, str]:
    """Return the `role` and the `caller` of an action's branches."""
    has_calls = action.role in (*model.services, *(task.role for task in model.tasks))
    return action.role, "" if has_calls else handler_name(action)


def _guard_before(action: Action, conjunct: Term | None) -> Term:
    """Return when code gets to one of its conditions; for any other term, the whole guard."""
    written = [part for part, _ in action.conditions]
    later = written[written.index(conjunct) :] if conjunct in written else []
    return conjunction(part for part in conjuncts(action.guard) if part not in later)


def _sensor(action: Action, name: str, part: str) -> Action:
    """Return an action without its effects. No handler has priority over a forged step."""
    # The fields of a message come from its history, and the others need a range.
    fields = () if isinstance(action.trigger, Received) else event_fields(action)
    assumed = (one for one in conjuncts(action.assumption) if one in conjuncts(action.guard))
    return Action(
        name=name,
        role=action.role,
        handler=part,
        node=action.node,
        trigger=Forged("", Sort(action.role), None, fields),
        choices=action.choices,
        contents=action.contents,
        parameters=action.parameters,
        guard=action.guard,
        updates=(),
        assertions=(),
        assumption=conjunction(assumed),
    )
