"""The inductive invariant of a spec's proof: its claims, and all lemmas that the proof has."""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from accordant.deadline import budget, reporting
from accordant.frontend import Compiled
from accordant.model.system import Model
from accordant.options.settings import VerifySettings
from accordant.pipeline import run_stages
from accordant.pipeline.proof import infer_seconds, options_of
from accordant.prove.obligations import Observer, Progress
from accordant.verdict import Status


@dataclass(frozen=True, slots=True)
class Invariant:
    """The properties of `model`. They are inductive if the `status` is `proved`.

    `lemmas` has the text of each one that nobody wrote, which is empty if the language cannot state
    it. Without a proof there are none.
    """

    model: Model
    status: Status
    lemmas: Mapping[str, str]


def whole_invariant(one: Compiled, settings: VerifySettings, progress: Progress) -> Invariant:
    """Prove the safety claims of a spec, or find their proof in the cache."""
    options = replace(
        options_of(settings, None, search=False), searches_if_unproved=True, instances=False
    )
    with budget(settings.timeout), reporting(progress) as advance:
        report = run_stages(one, options, Observer(advance), infer_seconds(settings))
    if report.status != "proved":
        return Invariant(one.model, report.status, {})
    texts = dict(report.inferred.lemmas)
    lemmas = {name: _formula(name, texts.get(name, "")) for name in report.inferred.names}
    return Invariant(report.model, report.status, lemmas)


def _formula(name: str, declaration: str) -> str:
    return " ".join(declaration.partition(f"invariant {name}:")[2].split())
