"""The report of `explore` as text."""

from collections.abc import Iterator
from typing import Final

from accordant.document.runs import Exploration, Instance
from accordant.report.text.assumptions import section
from accordant.report.text.instances import SIZED, a_few, deep_text, execution_lines, runs_text
from accordant.report.text.plurals import plural

VACUOUS: Final = "no instance of these sizes has an initial state that meets the assumptions"

ENDINGS: Final = {
    "done": "",
    "broken": "",
    "time": "time limit reached",
    "memory": "memory limit reached; raise --memory",
    "disk": "no disk space left for temporary files",
    "interrupted": "interrupted",
}


def exploration_lines(document: Exploration) -> Iterator[str]:
    """Yield the report; its last line is the verdict."""
    yield f"{document.file}: {document.protocol}"
    yield from (f"  {line}" for line in (*document.notes, *_instances(document)))
    vacuous: dict[str, list[str]] = {}
    for name, needs in document.too_small_for.items():
        vacuous.setdefault(", ".join(f"{n} {sort}" for sort, n in needs.items()), []).append(name)
    for sizes, claims in vacuous.items():
        yield (
            f"  {', '.join(claims)} cannot fail in the fully explored instances: "
            f"a violation needs at least {sizes}"
        )
    if names := ", ".join(document.unsure):
        why = "violated only because a finite instance lacks further values, or at no real times"
        yield f"  {names} undecided: {why}"
    if document.execution is None:
        yield from section(document.assumptions)
    else:
        yield f"\n{document.violated} is violated by this execution ({document.searched}):"
        yield from execution_lines(document.execution, document.excluded_by)
    yield from (f"  warning: {caution}" for caution in document.cautions)
    if document.reason is not None:
        yield f"  {document.reason}"
    yield f"\n{conclusion(document)}: {document.protocol}"


def complete(document: Exploration) -> int:
    """Return the number of instances that were explored completely, and that count."""
    return len(_counted(document))


def _counted(document: Exploration) -> list[Instance]:
    """Return the complete instances with states, without those in which some handler never ran.

    If the user has chosen sizes at which one cannot run, the instances with most handlers count.
    """
    whole = [one for one in document.instances if one.complete and one.states]
    fewest = min((len(one.never_ran) for one in whole), default=0) if document.cautions else 0
    return [one for one in whole if len(one.never_ran) == fewest]


def _instances(document: Exploration) -> Iterator[str]:
    """Yield a line for each instance, one for all too small ones, and one for novelty search."""
    counted = _counted(document)
    small = [one for one in document.instances if one.never_ran and one not in counted]
    if small:
        largest = min(reversed(small), key=lambda one: len(one.never_ran))
        verb = "are" if small[1:] else "is"
        even = "even " if small[1:] else ""
        yield (
            f"{plural(len(small), 'instance')} {verb} too small to count: "
            f"{even}with {largest.description}, {a_few(largest.never_ran)} never ran"
        )
    yield from (_instance(one) for one in document.instances if one not in small)
    if document.deep is not None:
        yield f"searched in part: {deep_text(document.deep)}"
        if document.deep.runs is not None and document.violated is None:
            yield runs_text(document.deep.runs)


def _instance(instance: Instance) -> str:
    words = plural(instance.states, "state")
    if instance.distinct != instance.states:
        words += f" ({instance.distinct:,} up to symmetry)"
    words += instance.description and f" with {instance.description}"
    words += "" if instance.missing is None else f", without {instance.missing}"
    words += " (limited: steps that leave this range are not taken)" * instance.limited
    if not instance.complete:
        return f"up to {plural(instance.depth, 'step')}: {words}"
    return words if instance.missing or instance.limited else f"all {words}"


def conclusion(document: Exploration) -> str:
    """Return the verdict in a sentence."""
    if document.status == "refuted":
        return "refuted"
    if document.status == "vacuous":
        return f"vacuous: {VACUOUS}"
    text = f"nothing violated in {plural(complete(document), 'fully explored instance')}"
    if limited := sum(instance.limited for instance in _counted(document)):
        lists = " or the length of lists" * document.has_lists
        text += f", {limited} limited by the range of integers{lists}"
    if partial := sum(bool(one.missing) for one in _counted(document)):
        text += f", {partial} with values left out"
    if not complete(document):
        has_small = any(one.never_ran for one in document.instances)
        useful = " that runs all handlers" if has_small else ""
        text = f"nothing violated so far, but no instance{useful} was fully explored"
    ending = ENDINGS[document.ending] + "; continue with --resume" * document.resumable
    text += f"; not a proof for all sizes{ending and f' ({ending})'}"
    if document.status != "holds":
        return f"unknown: {text}"
    return f"{text}; {SIZED}" if document.sized else text
