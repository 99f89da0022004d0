"""The results of the dataflow analysis as lemmas, without those that follow from others.

Needed by `GUARD` in tests/inference/derived/specs.py.
"""

from collections.abc import Iterable, Iterator, Sequence

from accordant.inference.derived.analysis import (
    Bound,
    Candidate,
    Facts,
    Flow,
    Gaps,
    Holder,
    Kind,
    TaskState,
    canonical,
    closed,
    is_contradictory,
    is_instance,
    rank,
    rule,
)
from accordant.model.formulas.forms import replace
from accordant.model.term import (
    FALSE,
    TRUE,
    Apply,
    Equal,
    Term,
    children,
    conjunction,
    disjunction,
    free_variables,
    negation,
    subterms,
)

_CASES, _LITERALS = 6, 10
"""The most cases in one lemma, and the most literals in each."""


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield the facts of all holders. One that a task has at several awaits is stated once."""
    for task in flow.tasks:
        yield from _of_mailbox(task)
    labels: dict[tuple[TaskState, str, tuple[Term, ...], Term], list[str]] = {}
    general = {holder.parent for holder in flow.holders if holder.is_case}
    for holder in flow.holders:
        if holder in flow.always:
            for fact in _essential(flow, flow.always[holder], ()):
                yield Candidate(Kind.FACT, holder.name, rule((), fact))
        if holder in general or (holder.parent is not None and holder.parent not in flow.facts):
            continue
        for fact in _own(flow, holder):
            if holder.task is None:
                yield Candidate(Kind.FACT, holder.name, rule(holder.premise, fact))
            else:
                key = holder.task, holder.name, _premise_for(holder, fact), fact
                labels.setdefault(key, []).append(holder.label)
        if not holder.is_joint and (either := _cases(flow, holder)) != TRUE:
            yield Candidate(Kind.CASES, holder.name, rule(holder.premise, either))
    for (task, name, premise, fact), some in labels.items():
        yield Candidate(Kind.FACT, name, rule((task.at(some), *premise), fact))


def _premise_for(holder: Holder, fact: Term) -> tuple[Term, ...]:
    """Return the premise of a task's holder without its label, and without contents of no use."""
    if not holder.is_joint or holder.parent is None:
        return holder.premise[1:]
    used = free_variables(fact).difference(holder.parent.variables)
    *contents, last = holder.premise[len(holder.parent.premise) :]
    needed = (row for row in contents if not used.isdisjoint(free_variables(row)))
    return (*holder.parent.premise[1:], *needed, last)


def _of_mailbox(task: TaskState) -> Iterator[Candidate]:
    """Yield where a task can have an answer or a delayed call, and that it never has both."""
    name = f"{task.task.role}.{task.task.name} mailbox"
    flags = [Apply(flag, task.who) for flag in task.flags]
    late = [label for label, site in task.sites.items() if site.delayed]
    for flag, labels in zip(flags, ([*task.sites], late), strict=False):
        yield Candidate(Kind.FACT, name, rule([flag], task.at(labels)))
    if len(flags) > 1:
        yield Candidate(Kind.FACT, name, rule(flags[:1], negation(flags[1])))


def _own(flow: Flow, holder: Holder) -> list[Term]:
    if holder not in flow.facts:
        known = [*_context(flow, holder, Facts((), {})), *holder.premise]
        is_absent = any(is_instance(row, negation(holder.premise[-1])) for row in known)
        return [] if is_absent or is_contradictory(known) else [FALSE]
    facts = flow.facts[holder]
    return _essential(flow, facts, _context(flow, holder, facts))


def _context(flow: Flow, holder: Holder, facts: Facts) -> list[Term]:
    """Return what is known of a holder from its parent and from the variables that it mentions."""
    parent = holder.parent.parent if holder.parent and holder.is_case else holder.parent
    inherited = flow.facts.get(parent) if parent else None
    known = [] if inherited is None else inherited.formulas(flow.orders)
    known += flow.known(holder.premise, without=holder) if holder.is_joint else holder.premise
    return [*known, *flow.always_of([*facts.literals, *(t for pair in facts.gaps for t in pair)])]


def _cases(flow: Flow, holder: Holder) -> Term:
    """Return that one of a holder's creations has happened, by what only that one has shown."""
    if holder not in flow.facts:
        return TRUE
    common = flow.facts[holder].formulas(flow.orders)
    distinct = dict.fromkeys(
        tuple(_essential(flow, case, [*common, *_context(flow, holder, case)]))
        for case in flow.cases[holder]
    )
    weakest = [one for one in distinct if not any({*other} < {*one} for other in distinct)]
    singles = {one[0] for one in weakest if len(one) == 1}
    if len(weakest) > _CASES or not singles.isdisjoint(map(negation, singles)):
        return TRUE
    return disjunction(conjunction(one[:_LITERALS]) for one in weakest)


def _essential(flow: Flow, facts: Facts, context: Sequence[Term]) -> list[Term]:
    """Return as few of some facts as say the same, where those of a `context` hold."""
    names = _representatives([*context, *facts.literals])
    every = {*context, *facts.literals}

    def is_implied(literal: Term) -> bool:
        if isinstance(literal, Equal):
            return not any(
                names.get(a) == b for a, b in (children(literal), children(literal)[::-1])
            )
        plainer = canonical(replace(literal, names))
        if plainer != literal and (plainer == TRUE or plainer in every):
            return True
        return any(is_instance(other, literal) for other in every if other != literal)

    literals = [one for one in facts.literals if one not in context and not is_implied(one)]
    given = [bound for one in (*context, *facts.literals) for bound in flow.orders.bounds(one)]
    return [*literals, *map(flow.orders.formula, _irredundant(facts.gaps, given))]


def _representatives(literals: Iterable[Term]) -> dict[Term, Term]:
    """Return for each term the least one that some literals say is equal to it."""
    found: dict[Term, Term] = {}
    for literal in literals:
        if isinstance(literal, Equal):
            least, other = sorted(children(literal), key=rank)
            if least not in subterms(other):
                found[other] = min(least, found.get(other, least), key=rank)
    return found


def _irredundant(gaps: Gaps, given: Sequence[Bound]) -> list[Bound]:
    """Return the bounds that do not follow from the `given` ones, or from two others."""
    known = closed(given)
    kept = {pair: gap for pair, gap in gaps.items() if known.get(pair, gap - 1) < gap}
    terms = {term for pair in (*gaps, *known) for term in pair}
    for low, high in sorted(kept, key=lambda pair: (rank(pair[0]), rank(pair[1])), reverse=True):
        gap, others = kept.pop((low, high)), known | kept
        ways = (((low, middle), (middle, high)) for middle in terms)
        if not any(a in others and b in others and others[a] + others[b] >= gap for a, b in ways):
            kept[low, high] = gap
    return [Bound(low, high, gap) for (low, high), gap in kept.items()]
