"""Proof obligations in words: failed ones, undecided ones, and where their time went."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from accordant.document.proofs import SOLVER_CAUSES, Obligation, Profile, Verification
from accordant.report.text.layout import WIDTH, wrapped
from accordant.report.text.plurals import plural

_LISTED = 20
"""More undecided obligations than this are counted by claim."""


def violation(goal: Obligation) -> str:
    """Return the sentence that says that an obligation fails."""
    if goal.action is None:
        return f"{goal.name} does not hold initially"
    if goal.kind == "assertion":
        return f"{goal.name} of {goal.title or goal.action} does not hold"
    return f"{goal.title or goal.action} does not preserve {goal.name}"


def question(goal: Obligation) -> str:
    """Return an obligation as a question."""
    if goal.action is None:
        return f"does {goal.name} hold initially?"
    if goal.kind == "assertion":
        return f"does {goal.name} of {goal.title or goal.action} hold?"
    return f"does {goal.title or goal.action} preserve {goal.name}?"


def undecided(
    document: Verification, omitted: Collection[str] = (), *, details: bool = True
) -> Iterator[str]:
    """Yield the open obligations by reason, but for some claims, and what makes proofs hard."""
    reasons: dict[str, list[Obligation]] = {}
    for one in document.obligations:
        if one.reason is not None and one.name not in omitted:
            reasons.setdefault(one.reason, []).append(one)
    for reason, goals in reasons.items():
        yield from ("", f"not decided: {reason}")
        if details or len(goals) <= _LISTED:
            yield from (f"  {question(goal)}" for goal in goals)
        else:
            yield from _counted(document, goals)
    if any(goal.cause in SOLVER_CAUSES for goals in reasons.values() for goal in goals):
        yield (
            "These obligations may still hold. Split properties that make several claims, and state"
        )
        yield "the facts that the steps rely on as separate invariants."
    if document.cycles:
        yield "The proof is outside the decidable fragment (EPR), because"
        yield from document.cycles
    if any("has an exists" in line for line in document.cycles):
        yield "Avoid the `exists` if you can, for example with a variable that stores the witness."


def _counted(document: Verification, goals: Collection[Obligation]) -> Iterator[str]:
    """Yield how many of some obligations the first of the spec's own claims have."""
    own = {claim.name for claim in document.verdicts()}
    counts = Counter(goal.name for goal in goals if goal.name in own).most_common(_LISTED)
    yield from (f"  {name}: {plural(count, 'obligation')}" for name, count in counts)
    yield f"  `--details` lists all {len(goals)} obligations"


def profile_lines(profile: Profile, width: int = WIDTH) -> Iterator[str]:
    """Yield the lines on the time that a proof took."""
    yield from _stage_lines(profile)
    if not profile.slowest:
        yield "  time: no obligation was profiled"
        return
    yield f"  time: {profile.seconds:.1f} s of solving"
    titles = profile.titles
    for title, times in (("by action", profile.actions), ("by claim", profile.claims)):
        most = (f"{name} {seconds:.1f} s" for name, seconds in _titled(times, titles)[:3])
        yield from _wrapped(f"{title}: {', '.join(most)}", 4, width)
    yield "  the slowest obligations, proved again with profiling"
    for one in profile.slowest:
        verb = "asserts" if one.kind == "assertion" else "keeps"
        name = titles.get(one.name, one.name)
        goal = f"{one.title or one.action} {verb} {name}"
        yield f"    {one.seconds:5.1f} s  {goal if one.action else f'{name} holds initially'}"
        counts = (f"{name or 'itself'} {n:,.0f}" for name, n in _titled(one.applied, titles))
        if applied := ", ".join(counts):
            yield from _wrapped(f"quantifier instantiations: {applied}", 13, width)
        count = plural(one.given, "hypothesis", "hypotheses")
        needed = dict.fromkeys(titles.get(name, name) for name in one.needed)
        core = f"unsat core, {len(one.needed)} of {count}: {', '.join(needed)}"
        if one.needed == [""]:
            core = "proved without any hypothesis"
        yield from _wrapped(
            core if one.needed else "not proved again within the time limit", 13, width
        )
    if profile.advice:
        yield "  suggestions"
        yield from (line for advice in profile.advice for line in _wrapped(advice, 4, width))


def _titled(amounts: Mapping[str, float], titles: Mapping[str, str]) -> list[tuple[str, float]]:
    """Return some amounts by title, the greatest first. Those with the same title are added up."""
    sums: dict[str, float] = {}
    for name, amount in amounts.items():
        title = titles.get(name, name)
        sums[title] = sums.get(title, 0.0) + amount
    return sorted(sums.items(), key=lambda item: -item[1])


def _wrapped(text: str, margin: int, width: int) -> list[str]:
    first, rest = " " * margin, " " * (margin + 2)
    return wrapped(text, width, first, rest)


def _stage_lines(profile: Profile) -> Iterator[str]:
    """Yield the time of each stage and its parts, but for those that took next to none."""
    total = sum(stage.seconds for stage in profile.stages if len(stage.path) == 1)
    if total:
        yield f"  stages: {total:.1f} s of CPU time, {profile.proofs:.1f} s for successful proofs"
    for stage in profile.stages:
        if stage.seconds >= total / 200:
            name = "  " * len(stage.path) + stage.path[-1]
            yield f"  {name:<44} {stage.seconds:6.1f} s"
