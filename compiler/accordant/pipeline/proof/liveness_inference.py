"""Inferring the proof of an `eventually`. The search is not trusted: its text is verified.

Needed by `HIGHEST` in tests/features/liveness_proofs/test_inference.py, for `infer`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import product

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, budget, limited, time_left
from accordant.describe.proofs.liveness_proof import proof_text
from accordant.diagnostics import Source, SpecError
from accordant.document.proofs import InferredProof
from accordant.finite.domains.integers import has_computed_values
from accordant.frontend import Compiled, compile_source
from accordant.model.system import Axiom, Eventuality, Model, Property
from accordant.model.term import symbols_of
from accordant.pipeline.proof.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.prove.lemmas.declaration import Declaration, text_of
from accordant.prove.quorums.facts import prove_facts, usable

_CHECK_WORK = 5.0
"""Seconds of model checking before the search, since a false claim has no proof."""

_LEMMA_WORK = 10.0
"""The most work for deriving and proving the lemmas from which the search starts."""

_WIDTH = 100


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
        from accordant.inference.liveness.proof_search import BOUNDS, Search
        from accordant.modelcheck.liveness.eventually import decide
        from accordant.pipeline.proof.usual_proof import UsualProof

        model, claim, options = self._spec(self._one).model, self._claim, self._options
        with budget(time_left() / 4):
            if decide(model, claim, _CHECK_WORK, options.cache).status == "refuted":
                return InferredProof(claim.name, "refuted", "", "a fair execution violates it")
        facts = usable(model, prove_facts(model, options.cache))
        usual = UsualProof(model, claim, facts, options.search_seconds)
        argument = usual.search() if model.calls else None
        if argument is not None and argument.is_complete:
            proof = InferredProof(claim.name, "proved", proof_text(model, usual.outline), None)
            if not self._objection(proof):
                return proof
        if reason := _unsupported(model, claim):
            if argument is not None:
                reason = f"the usual argument about a queue fails, and other {reason}"
            return InferredProof(claim.name, "unknown", "", reason)
        reason = "the search found none"
        model = _with_derived(model, facts)
        attempts = [*product(enumerate(BOUNDS), _searched(model, claim))]
        for count, ((number, bounds), searched) in enumerate(attempts, 1):
            try:
                with budget(time_left() / (1 + (count < len(attempts)))):
                    steps = Search(searched, claim, facts, bounds, options.seed + number).steps()
            except OutOfTime:
                reason = "the time limit was reached"
                continue
            if steps is not None:
                text = "".join(f"{line}\n" for line in ("    proof:", *_wrapped(steps)))
                proof = InferredProof(claim.name, "proved", text, None)
                if not (reason := self._objection(proof)):
                    return proof
        reason += "; inference does not use `with fair`" * bool(claim.fair)
        return InferredProof(claim.name, "unknown", "", reason)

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
        return "the prover did not confirm the steps that were found in a small instance"


def _with_derived(model: Model, facts: Sequence[Axiom]) -> Model:
    """Return the model with those derived lemmas that are proved; a proof need not state them."""
    from accordant.inference.derived.seeds import seeds
    from accordant.inference.search.induction import Proofs

    deadline = Deadline(time_left() / 4).after_work(_LEMMA_WORK)
    proofs = Proofs(structs.replace(model, axioms=(*model.axioms, *facts)), deadline)
    try:
        lemmas = seeds(model, deadline)
    except OutOfTime:
        return model
    proved = proofs.among(lemmas, {})
    numbered = enumerate(lemma for lemma in lemmas if lemma in proved)
    more = (Property("invariant", f"derived {n}", lemma.formula) for n, lemma in numbered)
    return structs.replace(model, properties=(*model.properties, *more))


def _searched(model: Model, claim: Eventuality) -> Iterator[Model]:
    """Yield the models to search in. The search awaits messages only on unordered links.

    What it finds there often holds on ordered links too, and the prover judges that.
    """
    from accordant.modelcheck.liveness.links import collapsed

    if (unordered := collapsed(model, claim)) is not None:
        gone = {*model.symbols} - {*unordered.symbols}
        known = tuple(p for p in model.properties if gone.isdisjoint(symbols_of(p.formula)))
        yield structs.replace(unordered, properties=known)
    yield model


def _unsupported(model: Model, claim: Eventuality) -> str:
    """Return why no proof is looked for, if that is so."""
    if model.clocks is not None:
        return "proofs are not inferred for specs with clocks"
    if has_computed_values(model):
        return "proofs are not inferred for specs with integers, lists or map values"
    if any(columns != 1 for _, columns in claim.names):
        return "proofs are not inferred if a variable of the claim is a tuple, record or union"
    return ""


def _wrapped(steps: Sequence[str]) -> Iterator[str]:
    """Yield the lines of steps. Long ones are broken before a connective."""
    for step in steps:
        line = " " * 7
        for part in re.split(r" (?=(?:implies|and|or) )", step):
            if line.strip() and len(f"{line} {part}") > _WIDTH:
                yield line
                line = " " * 11
            line += f" {part}"
        yield line
