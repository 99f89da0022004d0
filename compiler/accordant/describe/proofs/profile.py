"""`verify --profile`: where the time of a proof went, and what would make it less."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from accordant.describe.counterexamples.calls import title
from accordant.document import proofs as doc
from accordant.model.claims import assertions_of
from accordant.stopwatch import Times
from accordant.verdict import ObligationResult, Profile, Report

_SHARE = 0.3
"""A handler with so much of the time should be split."""

_MATTERS = 1.0
"""Seconds of an obligation below which nothing need be split."""

_OFTEN = 1000
"""How often a hypothesis is applied at least, where that costs time."""


def profile_of(report: Report, profile: Profile) -> doc.Profile:
    """Return the profile of a proof."""
    titles = _titles(report, profile)
    return doc.Profile(
        seconds=round(profile.seconds, 3),
        actions=_rounded(_times(report, _action)),
        claims=_rounded(_times(report, _claim)),
        slowest=[
            doc.SlowObligation(
                kind=one.obligation.kind,
                name=one.obligation.name,
                action=None if one.obligation.action is None else one.obligation.action.name,
                seconds=round(one.seconds, 3),
                attempts=one.attempts,
                applied=dict(one.instances),
                needed=list(one.uses),
                given=one.given,
                title=title(report.model, one.obligation.action),
            )
            for one in profile.slowest
        ],
        advice=list(dict.fromkeys(_advice(report, profile, titles))),
        titles=titles,
    )


def _titles(report: Report, profile: Profile) -> dict[str, str]:
    """Return words for the steps of tasks, and for the formulas that nobody wrote."""
    model = report.model
    titles = {action.name: words for action in model.actions if (words := title(model, action))}
    known = {"", *(claim.name for claim in (*model.properties, *assertions_of(model)))}
    known.update(fact.name for fact in model.facts)
    known.update(axiom.name for axiom in model.axioms if axiom.origin == "assumption")
    names = [result.obligation.name for result in report.obligations]
    for one in profile.slowest:
        names += (*one.uses, *(name for name, _ in one.instances))
    for name in names:
        if name in report.inferred.derived:
            titles[name] = "a derived lemma"
        elif name not in known:
            titles[name] = "a law of the encoding"
    return titles


def with_stages(profile: doc.Profile | None, times: Times) -> doc.Profile:
    """Return a profile with the times of the stages, each part after the one around it."""
    positions = {path: position for position, path in enumerate(times.by_part)}

    def place(path: tuple[str, ...]) -> list[int]:
        return [positions[path[:length]] for length in range(1, len(path) + 1)]

    paths = sorted(positions, key=place)
    stages = [doc.StageTime([*map(str, path)], round(times.by_part[path], 3)) for path in paths]
    profile = profile or doc.Profile(0.0, {}, {}, [], [])
    return replace(profile, stages=stages, proofs=round(times.proofs, 3))


def _advice(report: Report, profile: Profile, titles: Mapping[str, str]) -> Iterator[str]:
    """Yield what to split or to narrow, if it is worth it."""
    slow = [one for one in profile.slowest if one.seconds >= _MATTERS]
    if not slow:
        return
    action, seconds = _times(report, _action)[0]
    if seconds > _SHARE * profile.seconds and action != "initial state":
        yield (
            f"{titles.get(action, action)} takes {seconds / profile.seconds:.0%} of the time: "
            "split it into one handler per case, or add an `assert` that its proofs can use as a "
            "lemma"
        )
    for one in (one for one in slow if one.obligation.name not in titles):
        name = one.obligation.name
        if one.claims > 1:
            yield f"{name} makes {one.claims} claims, joined by `and`: split it into invariants"
        often = (name for name, times in one.instances if name and times >= _OFTEN)
        most = next(often, None)
        own = {property_.name for property_ in report.model.properties}
        if one.uses and most in own - titles.keys() and most not in one.uses:
            yield (
                f"{most} is instantiated most often in the proof of {name}, which does not need "
                "it: strengthen its premise"
            )


def _action(result: ObligationResult) -> str:
    action = result.obligation.action
    return "initial state" if action is None else action.name


def _claim(result: ObligationResult) -> str:
    return result.obligation.name


def _times(report: Report, name: Callable[[ObligationResult], str]) -> list[tuple[str, float]]:
    """Return the seconds by name, the most first."""
    times: dict[str, float] = {}
    for result in report.obligations:
        if result.seconds > 0:
            times[name(result)] = times.get(name(result), 0.0) + result.seconds
    return sorted(times.items(), key=lambda item: -item[1])


def _rounded(times: Sequence[tuple[str, float]]) -> dict[str, float]:
    return {name: round(seconds, 3) for name, seconds in times}
