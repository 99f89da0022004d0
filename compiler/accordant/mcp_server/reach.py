"""How far a verdict reaches: what a document establishes, and what it does not."""

from collections.abc import Iterable, Iterator

from accordant.document import proofs, runs
from accordant.document.common import Document
from accordant.document.coverage import Coverage
from accordant.report.text.failure import claim_name
from accordant.report.text.plurals import plural


def reach(document: Document) -> str:
    """Return a few sentences, for a reader who might take any pass for a proof."""
    is_about_claims = isinstance(document, proofs.Verification) and not document.has_no_execution
    if document.status == "vacuous" and not is_about_claims:
        return "The spec's assumptions allow no execution, so nothing is established."
    match document:
        case proofs.Verification():
            sentences = _of_verification(document)
        case proofs.Inference():
            sentences = _of_inference(document)
        case Coverage():
            sentences = _of_coverage(document)
        case runs.Exploration():
            sentences = _of_exploration(document)
        case runs.Simulation():
            sentences = _of_simulation(document)
        case _:
            return "The spec compiles. None of its claims was checked."
    limit = "This is about the spec and its failure models, not about a system that it describes."
    return " ".join((*sentences, limit))


def _listed(title: str, items: Iterable[str], separator: str = ", ") -> list[str]:
    text = separator.join(dict.fromkeys(items))
    return [f"{title}: {text}."] if text else []


def _of_verification(document: proofs.Verification) -> Iterator[str]:
    verdicts = [
        one
        for one in document.verdicts()
        if not isinstance(one, proofs.Fact) or one.kind == "fact" or one.status != "proved"
    ]

    def named(*statuses: str) -> list[str]:
        found = (one for one in verdicts if one.status in statuses)
        return [one.title if isinstance(one, proofs.ModelChecked) else one.name for one in found]

    if document.status == "nothing claimed":
        yield "The spec has no claims, so nothing is established."
    yield from _listed("Only these were selected", document.selected)
    yield from _listed("Assumed to hold before the step, and not proved", document.given)
    yield from _listed("Refuted by a counterexample", named("refuted"))
    yield from _listed("True of any code, so these establish nothing", named("vacuous"))
    yield from _listed("Scenarios that cannot happen", named("does not happen"))
    yield from _listed("Neither proved nor refuted", named("unknown"))
    if (failure := document.failure) is not None:
        failing = [claim_name(step.claim) for step in document.failing_steps]
        kind = "provisional failing step" if failure.provisional else "failing step"
        yield from _listed(f"With a {kind}", failing)
        undecided = (one.claim for one in failure.undecided if one.claim not in failing)
        yield from _listed("Only undecided, and not known to fail", undecided)
    yield from _listed("Not tried, since `quick` was set", document.not_tried)
    if document.status == "not inductive":
        yield "A counterexample to induction may be unreachable, so it does not show a bug."
    title = "Proved for any size that the spec's roles and parameters allow"
    yield from _listed(title, named("proved"))
    for one in verdicts:
        if isinstance(one, proofs.ModelChecked) and one.status == "holds":
            title = f"{one.title} is not proved, and holds only as far as these instances show"
            yield from _listed(title, (i.sizes or "the only one" for i in one.instances), "; ")
    unmet = (one.name for one in document.properties if one.warnings)
    yield from _listed("These have a premise that never holds", unmet)
    yield from _listed("No claim mentions these outputs", document.unclaimed_outputs)
    yield from _listed("Scenarios that can happen", named("happens"))
    if document.upgrade is not None:
        modes = document.upgrade.modes.items()
        yield from _listed("Upgrades", (f"{name} is {mode.status}" for name, mode in modes))
    yield from assumed(document)
    open_ = (f for f in document.findings if f.severity == "error" or f.undecided)
    yield from _listed("The spec does not pass", (finding.message for finding in open_), "; ")
    yield from _listed("Not checked", (one.name for one in document.on_demand))


def assumed(document: proofs.Verification) -> list[str]:
    """Return a sentence with what the verdicts assume, if there is anything."""
    texts = [one.meaning or one.text for one in document.assumptions]
    texts += (one.text for one in document.environment)
    checked = (one for one in document.verdicts() if isinstance(one, proofs.ModelChecked))
    texts += (text for one in checked for text in one.assumes)
    texts += () if document.upgrade is None else document.upgrade.assumptions
    return _listed("Assumed", texts, "; ")


def _of_inference(document: proofs.Inference) -> Iterator[str]:
    if document.complete:
        yield "With the report's text, safety is proved for any size that the spec allows."
    else:
        yield "Safety is not proved. A step that breaks a claim may be unreachable."
    unproved = (one.name for one in document.proofs if one.status != "proved")
    yield from _listed("Liveness claims without a proof", unproved)
    yield "The file is unchanged. `verify` lists the assumptions, and checks the other claims."


def _of_coverage(document: Coverage) -> Iterator[str]:
    if document.open_edits("unclaimed") or document.open_outputs:
        yield "The claims are proved, but they would also be proved of other code."
    if document.open_edits("lemma only"):
        yield "An edit that breaks only a lemma may still violate a claim in a longer execution."
    if hidden := sum(mark.undecided for mark in document.marks):
        yield f"Marks hide {plural(hidden, 'undecided edit')}, which may violate a claim."
    if open_ := document.open_edits("undecided", "not tried"):
        yield f"Nothing is known about {plural(len(open_), 'edit')}."
    yield "Only small edits were tried. That the claims notice them does not make them complete."


def _of_exploration(document: runs.Exploration) -> Iterator[str]:
    if document.violated is not None:
        yield f"{document.violated} is refuted by an execution. Other claims are not decided."
        return
    if document.status != "holds":
        yield f"Undecided: {document.reason or 'the search did not finish'}."
    yield "No violation was found. This is no proof: nothing is known about other sizes."
    instances = {True: list[str](), False: list[str]()}
    for one in document.instances:
        whole = one.complete and not one.limited and not one.missing
        if whole or one.depth:
            instances[whole].append(one.description or "the only instance")
    yield from _listed("All reachable states were checked with", instances[True], "; ")
    yield from _listed("Only some were checked with", instances[False], "; ")
    yield from _listed("Could not have failed in these", document.too_small_for)
    yield from _listed("Assumed", document.assumptions, "; ")
    yield "Liveness and scenarios were not checked."


def _of_simulation(document: runs.Simulation) -> Iterator[str]:
    if document.violation is not None:
        yield f"A run of the generated code fails: {document.violation}."
        return
    runs_ = f"{plural(document.seeds, 'random run')} with {plural(document.steps, 'step')} in all"
    yield f"No violation occurred in {runs_}. This is no proof: other runs may fail."
    yield from _listed("Could not have failed", document.unchecked)
    yield from _listed("Never ran", document.never_ran)
    yield from _listed("Not checked", (one.name for one in document.on_demand))
