"""Compare the three checks of liveness on tiny random specs with every construct of the language:

    python -m tests.fuzz.constructs FIRST COUNT

The specs are those of `construct_specs` and, for links, clocks and services, `gated_specs`. A
finding is a claim that is proved and refuted, a simulated run that is stuck although the claim is
proved or holds, a step of the code that the model lacks, or an exception. The exit code is 1 if
there is one.

The model checker sees every spec. The prover is left out if an answer can disable a handler, of
which it proves little, and the simulator's stable phase if the claim is refuted. Every tenth seed
gets all three. About a third of the seeds also get one of `companions`, which have imports,
scenarios, `possible`, safety properties, objects and upgrades.
"""

import dataclasses
import traceback
from collections import Counter
from contextlib import suppress
from unittest.mock import patch

from accordant.conformance import Monitor
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.model.answers import may_decline
from accordant.model.liveness_rule import reduced
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.liveness.graphs import labelled
from accordant.modelcheck.liveness.graphs.state_graph import CompiledGraph
from accordant.native.build import NoCompiler
from accordant.pipeline.files.modules import module_of
from accordant.testing.campaign import Plan, simulate_seed, stable_runs
from msgspec.structs import replace

from tests.end_to_end.many import limited
from tests.fuzz.cases import compiled
from tests.fuzz.command import as_command, reported, seed_parser
from tests.fuzz.companions import STATES
from tests.fuzz.construct_specs import ConstructSpec
from tests.fuzz.gated_specs import GatedSpec
from tests.fuzz.liveness import drafted, holds_inductively, hurried, proof_from, written
from tests.fuzz.opinions import Outcome

_STEPS, _RUNS = 12, 3

_LONGEST = 3
"""Seconds of processor time after which a spec is given up."""

_FAMILIES = {4: "links", 6: "clocks", 7: "services"}
"""By the seed modulo 11."""


def spec_of(seed: int) -> ConstructSpec:
    family = _FAMILIES.get(seed % 11)
    return GatedSpec(seed, family) if family else ConstructSpec(seed)


def _simulated(spec: Compiled, sizes: dict[str, int], stable: bool, outcome: Outcome) -> str:
    """Return whether some run is stuck with the last claim; other violations are findings."""
    with patch("accordant.emit.module.spec_hash", lambda _: "0" * 64):  # a third of the time
        module, endings = module_of(spec.protocol), set[str | None]()
    plan = Plan(
        "", sizes | {p.name: 0 for p in spec.protocol.parameters}, steps=_STEPS, model=spec.model
    )
    for seed in range(_RUNS if stable else 1):
        monitor = Monitor(spec.model)
        faulty = simulate_seed(plan, module, seed, monitor, record=True)
        claims = [spec.model.eventualities[-1].name] * (stable and not monitor.violations)
        for run in stable_runs(plan, module, seed, monitor, faulty.schedule, claims):
            endings.add("stuck" if run.stuck else "recovers" if run.recovery else None)
        # A node cannot put off its start until an `assume` holds, and the simulator says so.
        violations = (str(one) for one in monitor.violations)
        outcome.findings += (text for text in violations if "violates an `assume`" not in text)
        if "stuck" in endings:
            return "stuck"
    return "recovers" if "recovers" in endings else "no evidence" if stable else "not run"


def _others(spec: ConstructSpec, built: Compiled, proved: str, outcome: Outcome) -> tuple[str, str]:
    """Return the results of the model checker and the simulator on the last claim."""
    claims = tuple(replace(claim, proof=()) for claim in built.model.eventualities[-1:])
    built = dataclasses.replace(built, model=replace(built.model, eventualities=claims))
    with outcome.timed("model checker"):
        status = decide(built.model, *claims, 600.0, None, STATES, spec.sizes).status
    if proved == "proved" and status == "refuted":
        outcome.findings.append("proved and refuted")
    with outcome.timed("simulator"):
        runs = _simulated(built, spec.sizes, outcome.seed % 10 == 0 or status != "refuted", outcome)
    if runs == "stuck" and (proved == "proved" or status == "holds"):
        outcome.findings.append("stuck in the simulator")
    return status, runs


def _is_proved(built: Compiled) -> bool:
    with hurried():
        return holds_inductively(reduced(built.model, built.model.eventualities[-1]))


def _compare(spec: ConstructSpec, outcome: Outcome) -> None:
    candidates, proved = spec.candidates, "not run"
    outcome.text = spec.text + written(candidates)
    with outcome.timed("compiler"):
        built = drafted(outcome.text)
    outcome.text = spec.text
    if outcome.seed % 10 == 0 or not any(map(may_decline, built.model.actions)):
        with outcome.timed("prover"):
            proof = proof_from(built.model, candidates)
            proved = "no proof"
            if proof and _is_proved(compiled(text := spec.text + written(proof))):
                outcome.text, proved = text, "proved"
    status, runs = _others(spec, built, proved, outcome)
    outcome.kind = f"model checker: {status}; prover: {proved}; simulator: {runs}"
    for family in spec.families:
        outcome.counts[f"with {family}"] += 1
        outcome.counts[f"with {family}, proved: {status}, {runs}"] += proved == "proved"
    if proved == "proved" and (sequel := spec.sequel()):
        with suppress(SpecError), outcome.timed("sequels"):  # it may assume too little
            if _is_proved(built := compiled(outcome.text + sequel)):
                outcome.text += sequel
                results = _others(spec, built, proved, outcome)
                outcome.counts[f"proved with `by`: {', '.join(results)}"] += 1
    if spec.companion is not None:
        with outcome.timed("companions"):
            spec.companion.examine(status, outcome)


def texts_of(seed: int) -> list[str]:
    """Return the spec of a seed with all candidates for its proof, and its companion's files."""
    spec = spec_of(seed)
    files = spec.companion.files() if spec.companion else {}
    return [spec.text + written(spec.candidates) + spec.sequel(), *files.values()]


class _OnlyZones(CompiledGraph):
    """C is slow to start, so it is used only for what the Python engine cannot search."""

    def __init__(self, layout, labels, renewals, most) -> None:
        if layout.zones is None:
            raise NoCompiler("slow to start")
        super().__init__(layout, labels, renewals, most)


def examine(seed: int) -> Outcome:
    """Return the outcome of a seed. Its `kind` has the three results."""
    outcome = Outcome(seed, "failed")
    try:
        with patch.object(labelled, "CompiledGraph", _OnlyZones):
            _compare(spec_of(seed), outcome)
    except Exception as error:
        if isinstance(error, TimeoutError) or "TimeoutError" in str(error):  # also while loading
            outcome.kind = "given up"  # with the findings so far
        else:
            outcome.findings.append(f"internal error: {traceback.format_exc()}")
    return outcome


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    given, counts = seed_parser(__doc__).parse_args(arguments), Counter[str]()
    for done, seed in enumerate(range(given.first, given.first + given.count), 1):
        outcome = Outcome(seed, "given up")
        with suppress(TimeoutError), limited(_LONGEST):
            outcome = examine(seed)
        counts.update({**+outcome.counts, outcome.kind: 1, "findings": len(outcome.findings)})
        if outcome.findings:
            print(f"seed {seed}", outcome.text, outcome.kind, *outcome.findings, sep="\n")
        elif outcome.kind == "given up":
            print(f"seed {seed} is given up")
        if done % 250 == 0:
            print(f"{done:,} specs, {counts['findings']:,} findings", flush=True)
    return reported(counts)


if __name__ == "__main__":
    as_command(main)
