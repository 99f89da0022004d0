"""What a verification has proved, and the prover's unsat cores."""

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter

from accordant.model.claims import assertions_of_code
from accordant.model.system import Model
from accordant.verdict import FactProved, Induction, ObligationResult, Proved, Report

type Cores = Mapping[tuple[str, str | None], frozenset[str]]
"""The hypotheses that the prover used, by claim and action; no action for the initial state."""

COROLLARY = ""
"""Stands for the action in the core of a corollary."""


@dataclass(frozen=True)
class Draft:
    """What the prover says of one model."""

    cores: Cores
    omitted: tuple[str, ...]
    corollaries: tuple[str, ...] = ()


def of_report(report: Report, model: Model) -> Draft:
    """Return the draft for all that a report calls proved. `model` has the linearization points."""
    marks = [one.marks for one in report.linearizabilities if one.marks is not None]
    proved = {r.property.name for r in (*report.properties, *marks) if r.status == "proved"}
    cores = cores_of(report.obligations)
    proved |= {
        r.name for r in report.facts if r.kind == "fact" and isinstance(r.verdict, FactProved)
    }
    if any(r.proof and r.proof.found and r.status == "proved" for r in report.eventualities):
        proved |= assertions_of_code(model)
    # A report does not list all that its proofs depend on, such as the lemma of an object's marks.
    while more := {n for key, core in cores.items() if key[0] in proved for n in core} - proved:
        proved |= more
    derived = {
        name: core
        for (name, action), core in cores.items()
        if action == COROLLARY and name in proved
    }
    try:
        order = tuple(name for name in TopologicalSorter(derived).static_order() if name in derived)
    except CycleError:
        order = tuple(derived)  # the checker will say which obligation fails
    failed = (r for r in report.facts if r.kind != "fact" and not isinstance(r.verdict, FactProved))
    quorums = tuple(f"{result.name} is {result.kind}" for result in failed)
    # A quorum of a set exists if one of all nodes does.
    quorums += tuple(
        f"{q.sort} is available" for q in model.quorums if f"{q.name} is available" in quorums
    )
    return Draft(cores, (*_others(model, proved), *dict.fromkeys(quorums)), order)


def of_induction(induction: Induction, model: Model) -> Draft:
    """Return the draft for the proof of an upgrade."""
    omitted = (p.name for p in model.properties if p.name not in induction.kept)
    cores = cores_of(induction.proofs)
    used = frozenset[str]().union(*cores.values())
    unused = (f.name for f in model.facts if f.name not in used and f.span is not None)
    return Draft(cores, tuple(dict.fromkeys((*omitted, *unused))))


def cores_of(results: Iterable[ObligationResult]) -> Cores:
    """Return the cores of the proved ones."""
    found: dict[tuple[str, str | None], frozenset[str]] = {}
    for result in (one for one in results if isinstance(one.verdict, Proved)):
        name, action = result.obligation.name, result.obligation.action
        key = name, COROLLARY if result.corollary else action.name if action else None
        found[key] = found.get(key, frozenset()) | result.uses
    return found


def _others(model: Model, proved: Set[str]) -> tuple[str, ...]:
    names = [*(fact.name for fact in model.facts), *(claim.name for claim in model.properties)]
    names += (one.name for action in model.actions for one in action.assertions)
    return tuple(name for name in dict.fromkeys(names) if name not in proved)
