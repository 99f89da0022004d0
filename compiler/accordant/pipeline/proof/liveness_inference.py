"""The usual argument about a queue as a proof that `infer` writes. Its text is verified."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from msgspec import structs

from accordant.deadline import OutOfTime, budget, limited, time_left
from accordant.describe.proofs.liveness_proof import proof_text
from accordant.diagnostics import Source, SpecError
from accordant.document.proofs import InferredProof
from accordant.frontend import Compiled, compile_source
from accordant.model.system import Eventuality
from accordant.pipeline.proof.lemmas import VerifyOptions
from accordant.pipeline.proof.stages import prove_without_inference
from accordant.prove.lemmas import Declaration, text_of
from accordant.prove.quorums import prove_facts, usable
lazy from accordant.modelcheck.liveness import decide_eventually as decide
lazy from accordant.pipeline.proof.liveness import UsualProof

_CHECK_WORK = 5.0
"""Seconds of model checking before the search, since a false claim has no proof."""


def infer_proofs(
    one: Compiled,
    invariants: Sequence[Declaration],
    options: VerifyOptions,
    progress: Callable[[str], None],
) -> Iterator[InferredProof]:
    """Yield a result for each claim. The spec is safe with the `invariants`."""
    for name in (claim.name for claim in one.model.eventualities if claim.proof):
        yield InferredProof(name, "skipped", "", "it has a written one, which `verify` checks")
    for name, _ in one.model.on_demand:
        yield InferredProof(name, "skipped", "", "it is `on demand`")
    claims = [claim for claim in one.model.eventualities if not claim.proof]
    for number, claim in enumerate(claims):
        progress(f"inferring a proof of {claim.name}")
        attempt = _Attempt(one, invariants, claim, options)
        try:
            yield limited(time_left() / (len(claims) - number), attempt.result)
        except OutOfTime:
            yield InferredProof(claim.name, "unknown", "", "the time limit was reached")


def with_proofs(one: Compiled, proofs: Sequence[InferredProof]) -> Compiled:
    """Return the spec with each proof at the end of its claim."""
    texts, lines = {proof.name: proof.text for proof in proofs}, one.source.text.split("\n")
    for claim in reversed(one.model.eventualities):
        if claim.span and (text := texts.get(claim.name)):
            lines.insert(claim.span.end_line, text.rstrip("\n"))
    return compile_source(Source(one.source.path, "\n".join(lines)), one.protocol.imports)


class _Attempt:
    def __init__(
        self,
        one: Compiled,
        invariants: Sequence[Declaration],
        claim: Eventuality,
        options: VerifyOptions,
    ) -> None:
        self._one, self._invariants, self._claim, self._options = one, invariants, claim, options

    def _spec(self, one: Compiled) -> Compiled:
        """Return a spec with the inferred invariants written in it, and only what needs proofs."""
        text = f"{one.source.text.rstrip()}\n\n{text_of(self._invariants)}"
        whole = compile_source(Source(one.source.path, text), one.protocol.imports)
        return replace(whole, model=structs.replace(whole.model, scenarios=(), possibilities=()))

    def result(self) -> InferredProof:
        model, claim, options = self._spec(self._one).model, self._claim, self._options
        with budget(time_left() / 4):
            if decide(model, claim, _CHECK_WORK, options.cache).status == "refuted":
                return InferredProof(claim.name, "refuted", "", "a fair execution violates it")
        facts = usable(model, prove_facts(model, options.cache))
        usual = UsualProof(model, claim, facts, options.search_seconds)
        argument = usual.search() if model.calls else None
        if argument is None:
            return InferredProof(claim.name, "unknown", "", "proofs are inferred only for queues")
        if not argument.is_complete:
            return InferredProof(claim.name, "unknown", "", "the usual argument for a queue fails")
        proof = InferredProof(claim.name, "proved", proof_text(model, usual.outline), None)
        if reason := self._objection(proof):
            return InferredProof(claim.name, "unknown", "", reason)
        return proof

    def _objection(self, proof: InferredProof) -> str:
        """Return why a proof does not count, or nothing if it is verified."""
        try:
            spec = self._spec(with_proofs(self._one, [proof]))
        except SpecError as error:
            message = error.diagnostics[0].message
            return f"steps were found, but do not compile at the end of the claim ({message})"
        options = replace(self._options, only=(proof.name,), instances=True)
        report = prove_without_inference(spec, replace(options, timeout=time_left() / 2))
        if [result.status for result in report.eventualities] == ["proved"]:
            return ""
        return "the prover did not confirm the steps that were found"
