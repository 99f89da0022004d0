"""Compares what the engines say of one case."""

import tempfile
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from accordant.cache import Cache
from accordant.certify.drafts import of_induction
from accordant.certify.evidence import Finder
from accordant.certify.writing import certify
from accordant.finite.reference.evaluator import evaluate
from accordant.frontend import Compiled
from accordant.interpreter import Machine, search
from accordant.interpreter.upgrades import Upgrade
from accordant.interpreter.values import Undecided
from accordant.model.system import Model, Requested
from accordant.modelcheck.executions.replaying import broken_assertions
from accordant.pipeline.checks.interpreted import replay_upgrade, spec_of
from accordant.proofcheck import certificate
from accordant.proofcheck.certificate import Evidence
from accordant.proofcheck.check import Options, Status, Task, Verdict, check
from accordant.proofcheck.obligations import Obligation, Subject
from accordant.proofcheck.solvers import installed
from accordant.proofcheck.subjects import of_upgrade
from accordant.prove.obligations.request import Resources, Strategy
from accordant.prove.solving.scheduling import solve
from accordant.upgrade import Composed
from accordant.upgrade.losses import exact
from accordant.verdict import Proved, Reachable

from tests.fuzz.cases import FAMILY, Crash, case, family
from tests.fuzz.lockstep import Disagreement, Lockstep
from tests.fuzz.proofs import Quick, QuickUpgrade, hasty, key_of, opaque_model
from tests.fuzz.walks import Evaluated, Key, evaluated, walks
from tests.fuzz.wrong_hints import wrong_hints

_SOLVER = installed()

_WORK = 1500
"""The interpreter's work on its own random executions of a spec."""


@dataclass
class Outcome:
    """What came of one seed. Each of the `findings` is a bug in some engine."""

    seed: int
    kind: str = ""
    text: str = ""
    counts: Counter[str] = field(default_factory=Counter)
    findings: list[str] = field(default_factory=list)
    undecided: list[str] = field(default_factory=list)  # obligations, by the checker

    @contextmanager
    def timed(self, part: str) -> Iterator[None]:
        start = time.process_time()
        yield
        self.counts[f"ms {part}"] += round(1000 * (time.process_time() - start))


def examine(seed: int) -> Outcome:
    """Return all opinions on the case of a seed. An exception is a finding too."""
    outcome = Outcome(seed)
    try:
        with outcome.timed("generating"):
            found = case(seed)
        outcome.kind, outcome.text = found.kind, found.text
        comparison = Comparison(outcome)
        if seed % FAMILY == 0:  # the draft has more formulas than the family's specs use
            draft = family(seed // FAMILY).candidates
            with outcome.timed("interpreter"):
                outcome.text = draft.source.text
                comparison.executions(draft, evaluated(draft.model, walks(draft.model, seed, 2)))
            if outcome.findings:
                return outcome
            outcome.text = found.text
        if found.kind == "single":
            comparison.spec(found.specs[0])
        elif found.kind == "edit":
            comparison.edit(*found.specs)
        else:
            comparison.upgrade(found.composed)
    except Exception as error:
        if "TimeoutError" in repr(error):  # ctypes turns it into another error
            outcome.counts["given up"] += 1
            return outcome
        if isinstance(error, Crash):
            outcome.text = error.args[0]
        outcome.findings.append(f"internal error: {traceback.format_exc()}")
    return outcome


class Comparison:
    def __init__(self, outcome: Outcome) -> None:
        self.seed, self.timed = outcome.seed, outcome.timed
        self.counts, self.find = outcome.counts, outcome.findings.append
        self.undecided = outcome.undecided

    def spec(self, spec: Compiled, cache: Cache | None = None) -> Quick:
        model = spec.model
        with self.timed("evaluator"):
            # The family's executions are in the instance that its near misses were seen in.
            seen = evaluated(model, walks(model, self.seed // FAMILY, 4))
        with self.timed("opaque payloads"), hasty(self.seed, seen.refuted):
            opaquely = self._opaquely(spec, seen)
        with self.timed("prover"), hasty(self.seed, seen.refuted):
            proof = Quick(model, cache, seen.refuted)
            report = proof.report()
        proved = {p.property.name for p in report.properties if p.status == "proved"}
        inductive = {a.obligation.name for a in proof.answers if a.obligation.name in a.core}
        false = {name for name, _ in seen.refuted}
        self.counts.update(
            {
                "claims proved": len(proved),
                "claims proved by induction": len(proved & inductive),
                "claims not proved": len(report.properties) - len(proved),
                "claims violated": len(false),
                "facts proved": len(proof.axioms),
                "facts not proved": len(model.facts) - len(proof.axioms),
            }
        )
        self._against_evaluator(proof, proved, seen)
        with self.timed("wrong hints"):
            self._with_wrong_hints(proof, seen)
        with self.timed("interpreter"):
            machine = self.executions(spec, seen)
            kinds = {p.property.kind for p in report.properties if p.status != "proved"}
            self._search(machine, proved | opaquely, "assertion" not in kinds)
        with self.timed("checker"):
            if proved or proof.axioms:
                self._tally(certify(spec, report, _options())[1].having)
        with self.timed("checker on false obligations"):
            for key in list(seen.refuted)[:1]:
                self._against_checker(proof, seen, key)
        return proof

    def _with_wrong_hints(self, proof: Quick, seen: Evaluated) -> None:
        """Replay a random proof file at the obligations that have a counterexample."""
        false = tuple(goal for goal in proof.work.goals if key_of(goal.obligation) in seen.refuted)
        work = replace(proof.work, goals=false[:4])
        resources = Resources(hints=wrong_hints(proof.work, self.seed))
        for answer in solve(work, resources=resources, strategy=Strategy(effort="none")):
            self.counts["wrong hints"] += 1
            key = key_of(answer.obligation)
            is_wrong = (
                isinstance(answer.outcome, Proved) and not answer.depends_on & seen.refuted[key]
            )
            if is_wrong and seen.is_real(proof.model, key):
                self.find(f"false proof: with a hint, the evaluator violates {key}")

    def _opaquely(self, spec: Compiled, seen: Evaluated) -> set[str]:
        """Return the claims that are proved with opaque payloads; the executions are real."""
        model = opaque_model(spec)
        if model is None:
            return set()
        proof = Quick(model, None, seen.refuted)
        proved = {p.property.name for p in proof.report().properties if p.status == "proved"}
        self.counts["abstractions"] += 1
        self.counts["claims proved with opaque payloads"] += len(proved)
        self.counts["claims violated with opaque payloads"] += bool(seen.refuted)
        self._against_obligations(proof, proved, spec.model, seen)
        return proved

    def _search(self, machine: Machine, claims: set[str] | None, assertions: bool) -> None:
        work = _WORK if claims is not None else 5 * _WORK
        found = search(machine, claims, assertions=assertions, work=work, seed=self.seed)
        self.counts["proved claims that the interpreter decides"] += len(found.decided)
        if found.violation is not None:
            claim, execution = found.violation.claim, found.violation.execution
            self.find(f"false proof: the interpreter violates {claim}\n{execution}")

    def _tally(self, having: Callable[[Status], Iterable[tuple[str, Verdict]]]) -> None:
        for status in ("confirmed", "undecided", "rejected"):
            for _, verdict in having(status):
                self.counts[f"obligations {status}"] += 1
                if status == "rejected":
                    self.find(f"the checker rejects {verdict.name}: {verdict.reason}")
                elif status == "undecided":
                    self.counts[f"obligations undecided: {verdict.reason}"] += 1
                    self.undecided.append(verdict.name)

    def _against_checker(self, proof: Quick, seen: Evaluated, key: Key) -> None:
        """Offer all that holds in a counterexample as the evidence for its obligation."""
        model, (claim, action) = proof.model, key
        name = f"{claim} in {action}" if action else f"{claim} initially"
        facts = {fact.name for fact in model.facts} - {axiom.name for axiom in proof.axioms}
        false = tuple(facts | seen.refuted[key])

        def source(obligation: Obligation, *_: object) -> list[Evidence]:
            return [Evidence(tuple(obligation.hypotheses))] * (obligation.name == name)

        verdicts = check(Task(Subject(model), false, (), source, _options(0.3)))
        statuses = {verdict.status for verdict in verdicts if verdict.name == name}
        self.counts["false obligations given to the checker"] += 1
        if statuses <= {"confirmed"} and seen.is_real(model, key):
            self.find(f"the checker confirms or omits {name}, which has a counterexample")

    def executions(self, spec: Compiled, seen: Evaluated) -> Machine:
        """Compare the interpreter with the evaluator."""
        machine = Machine(spec_of(spec))
        lockstep = Lockstep(machine, spec.model, self.counts)
        for trace, false in zip(seen.traces, seen.false, strict=True):
            try:
                lockstep.compare(trace, false)
            except Undecided:
                self.counts["executions undecided"] += 1
            except Disagreement as error:
                steps = (f"{s.action.name}{tuple(s.arguments.values())}" for s in trace.steps)
                self.find(f"disagreement: in the interpreter {error}\n{', '.join(steps)}")
                break
        return machine

    def _against_obligations(
        self, proof: Quick, proved: set[str], real: Model, seen: Evaluated
    ) -> None:
        leaning = {key_of(obligation): frozenset[str]() for obligation in proof.work.untouched}
        for answer in proof.answers:
            if isinstance(answer.outcome, Proved):
                leaning[key_of(answer.obligation)] = answer.depends_on
        for key, excuses in seen.refuted.items():
            self.counts["obligations with a counterexample"] += 1
            wrong = key[0] in proved or (key in leaning and not leaning[key] & excuses)
            if wrong and seen.is_real(real, key):
                self.find(f"false proof: the evaluator violates {key}")

    def _against_evaluator(self, proof: Quick, proved: set[str], seen: Evaluated) -> None:
        self._against_obligations(proof, proved, proof.model, seen)
        for fact in proof.axioms:
            if not all(evaluate(fact.formula, trace.states[0], {}) for trace in seen.traces):
                self.find(f"false proof: the evaluator violates the fact {fact.name}")

    def edit(self, first: Compiled, second: Compiled) -> None:
        """Verify a spec with the cache that another has left, and prove again what that answers."""
        with tempfile.TemporaryDirectory() as directory:
            cache = Cache(Path(directory))
            # What depends on the number of an enum's members takes the prover's later attempts.
            counts = first.model.enums != second.model.enums and "size(" in first.source.text
            with self.timed("prover"), nullcontext() if counts else hasty(self.seed):
                Quick(first.model, cache).report()
            warm = self.spec(second, cache)
        reused = [a.goal for a in warm.answers if a.outcome == Proved("cache")]
        self.counts["obligations from the cache"] += len(reused)
        with self.timed("prover"):
            cold = solve(replace(warm.work, goals=tuple(reused)), strategy=Strategy(light=False))
        for answer in cold:
            if not isinstance(answer.outcome, Proved):
                self.find(f"stale cache: only a warm one proves {key_of(answer.obligation)}")

    def replays(self, machine: Upgrade, composed: Composed, model: Model, seen: Evaluated) -> None:
        """Replay the evaluator's executions and counterexamples of an upgrade."""
        real = [(key[0], t) for key, t in seen.witnesses.items() if seen.is_real(model, key)]
        whole = (t for t in seen.traces if not any(map(broken_assertions, t.states, t.steps)))
        for name, trace in (*real, *(("", trace) for trace in whole)):
            answer = replay_upgrade(machine, composed, Reachable(name, trace))
            self.counts[f"replays of upgrades {answer.status}"] += 1
            if answer.status == "contradicted":
                self.find(f"disagreement on the upgrade, {name}: {answer.reason}")

    def upgrade(self, composed: Composed) -> None:
        with self.timed("upgrades"):
            stops = {
                action.name
                for action in composed.model.actions
                if isinstance(action.trigger, Requested)
                and action.trigger.request == composed.steps[-1].stop
            }
            model = exact(composed.model, stops)
            seen = evaluated(model, walks(model, self.seed, 4, 10))
            with hasty(self.seed, seen.refuted):
                attempt = QuickUpgrade(composed).decide(0)
        self.counts[f"upgrades {'proved' if attempt.proved else 'not proved'}"] += 1
        self.counts["upgrades violated"] += bool(seen.refuted)
        old, new = (version.compiled for version in composed.versions)
        found, mode = attempt.induction, composed.steps[-1].mode
        with self.timed("interpreter"), suppress(Undecided):
            self.replays(Upgrade(spec_of(old), spec_of(new), mode), composed, model, seen)
        if not attempt.proved:
            return
        for key in seen.refuted:
            if seen.is_real(model, key):
                self.find(f"false proof: the evaluator violates {key} in the upgrade")
        with self.timed("interpreter"), suppress(Undecided):
            self._search(Upgrade(spec_of(old), spec_of(new), mode), None, True)
        with self.timed("checker"):
            told = found.lemmas, found.declarations, found.lost
            entry = certificate.Upgrade(mode, certificate.Proof({}), (), *told)
            subject, _ = of_upgrade([old], new, entry, found.abstracted)
            draft, options = of_induction(found, subject.model), _options()
            finder = Finder(subject.model, draft, None, options.solver[0])
            verdicts = check(Task(subject, draft.omitted, (), finder, options))
            self._tally(lambda status: (("", v) for v in verdicts if v.status == status))


def _options(seconds: float = 3.0) -> Options:
    """Return the checker's options. At the time limit it leaves obligations undecided."""
    return Options(time.monotonic() + seconds, solver=_SOLVER)
