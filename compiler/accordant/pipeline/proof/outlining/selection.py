"""Choosing the clauses of inferred invariants that outlines and derived lemmas can replace."""

from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass, replace
from typing import Final

from accordant.cache import RunCache
from accordant.deadline import Deadline
from accordant.diagnostics import Severity, Source, SpecError
from accordant.document.proofs import InferredOutline, OutlinedProof
from accordant.frontend import Compiled, compile_source
from accordant.inference.printing import folded
from accordant.model.claims import assertions_of
from accordant.model.system import Model
from accordant.pipeline.proof.lemmas import VerifyOptions
from accordant.pipeline.proof.outlining.awaits import (
    Outline,
    awaits_of,
    inserted,
    without_repetitions,
)
from accordant.pipeline.proof.outlining.clauses import Clause, clauses_of, declared
from accordant.pipeline.proof.outlining.restating import Topic, outlines_for, topic_of
from accordant.pipeline.proof.stages import prove_without_inference, select
from accordant.prove.lemmas import Declaration, claims, on_demand, spec_words, text_of
from accordant.prove.quorums import prove_facts, usable
from accordant.typecheck.tasks.names import numbered

_ROUNDS: Final = 6
"""How often the proposed outlines are tried, each time without those that failed."""

_LEAST: Final = 1.0
"""Seconds without which no verification begins."""


@dataclass(frozen=True, slots=True)
class Outlined:
    """A proof of a spec by further `outlines` and `invariants`."""

    outlines: tuple[Outline, ...]
    invariants: tuple[Declaration, ...]

    def described(self, source: Source) -> OutlinedProof:
        """Return the proof as a part of a document."""
        outlines = [
            InferredOutline(
                one.line,
                one.after,
                source.line(one.line).strip(),
                folded(f"invariant {one.formula}"),
            )
            for one in self.outlines
        ]
        return OutlinedProof(outlines, len(claims(self.invariants)), text_of(self.invariants))


def outlined(
    one: Compiled, invariants: Sequence[Declaration], options: VerifyOptions, seconds: float
) -> Outlined | None:
    """Restate inferred invariants that prove a spec; None if no clause can be replaced in time."""
    options = replace(options, cache=RunCache(options.cache), vacuity=False)
    return _Selection(one, invariants, options, Deadline(seconds)).run()


def with_outlines(one: Compiled, outlines: Collection[Outline], more: str = "") -> Compiled:
    """Return a spec with more outlines, and `more` declarations. Raises `SpecError`."""
    text = inserted(one.source.text, outlines)[0]
    spec = compile_source(Source(one.source.path, text + more), one.protocol.imports)
    return replace(spec, model=spec.model.with_marks)


class _Selection:
    def __init__(
        self,
        one: Compiled,
        invariants: Sequence[Declaration],
        options: VerifyOptions,
        deadline: Deadline,
    ) -> None:
        self._one = one
        self._options = options
        self._deadline = deadline
        self._clauses = {declaration: clauses_of(declaration) for declaration in invariants}
        self._awaits = list(awaits_of(one))
        ordered = sorted(invariants, key=lambda declaration: not declaration.derived)
        self._every = [*dict.fromkeys(c for one in ordered for c in self._clauses[one])]

    def run(self) -> Outlined | None:
        """Restate one topic after the other, since an outline often covers the later ones too."""
        topics = {clause: topic_of(clause, self._awaits) for clause in self._every}
        outlines: tuple[Outline, ...] = ()
        needed = self._needed(self._every, [], outlines)
        if needed is None:
            needed = self._every
        required = [clause for clause in needed if topics[clause] is None]
        for topic in Topic:
            own = {c: outlines_for(c, self._awaits) for c in needed if topics[c] is topic}
            if not own:
                continue
            true = self._proved({outline for group in own.values() for outline in group})
            restated = {c: group for c, group in own.items() if group and true.issuperset(group)}
            # Lemmas about answers are derived only from required claims.
            required += (clause for clause in own if clause not in restated)
            optional = [c for c in self._every if topics[c] is not None and c not in required]
            more = self._distinct([outlines, *restated.values()])
            if (rest := self._needed(optional, required, more)) is not None:
                outlines = more
                needed = [*required, *rest]
        # Lemmas about the answers of two tasks are derived only where a proof fails without them.
        without_answers = [clause for clause in needed if topics[clause] is not Topic.ANSWER]
        for kept in dict.fromkeys((frozenset(without_answers), frozenset(needed))):
            proof = Outlined(outlines, tuple(self._declarations(kept)))
            if (outlines or len(kept) < len(self._every)) and self._suffices(proof):
                return proof
        return None

    def _distinct(self, groups: Iterable[Sequence[Outline]]) -> tuple[Outline, ...]:
        outlines = (outline for group in groups for outline in group)
        return tuple(without_repetitions(self._one.source.text, outlines))

    def _compiled(self, outlines: Collection[Outline], more: Iterable[Declaration]) -> Compiled:
        return with_outlines(self._one, outlines, f"\n\n{text_of([*more])}")

    def _limited(self) -> VerifyOptions:
        return replace(self._options, timeout=max(_LEAST, self._deadline.remaining))

    def _proved(self, outlines: set[Outline]) -> set[Outline]:
        """Return those of some outlines that compile, and are proved with all the invariants."""
        for _ in range(_ROUNDS):
            if not outlines or self._deadline.remaining < _LEAST:
                break
            lines = inserted(self._one.source.text, outlines)[1]
            try:
                failed = self._unproved(self._compiled(outlines, self._clauses).model, lines)
                if not failed:
                    return outlines
            except SpecError as error:
                errors = (one for one in error.diagnostics if one.severity is Severity.ERROR)
                failed = {one.span.line for one in errors}
            if failed.isdisjoint(lines):
                break
            outlines = outlines - {lines[line] for line in failed if line in lines}
        return set()

    def _unproved(self, model: Model, lines: Collection[int]) -> set[int]:
        """Return those of some lines whose claims fail; all of them if that is not decided."""
        cache, every = self._options.cache, (*model.properties, *assertions_of(model))
        assert cache is not None
        path = self._one.source.path  # an imported service has claims in another file
        own = {
            c.name: c.span.line
            for c in every
            if c.span is not None and c.span.source.path == path and c.span.line in lines
        }
        facts = usable(model, prove_facts(model, cache))
        proofs = on_demand(model, facts, (), lambda obligation: (), self._options)
        proofs.select([*own], self._deadline)
        if proofs.failed or proofs.is_complete:
            return {own[one.name] for one in proofs.failed if one.name in own}
        return {*lines}

    def _needed(
        self, optional: Sequence[Clause], required: Collection[Clause], outlines: Sequence[Outline]
    ) -> list[Clause] | None:
        """Return the optional clauses that a proof uses; None if no proof is found."""
        if self._deadline.remaining < _LEAST:
            return None
        words = spec_words(self._one.model, self._one.source.text)
        taken = {*words, *(declaration.name for declaration in self._clauses)}
        named: dict[str, Clause] = {}
        for clause in optional:
            named[numbered("clause", {*taken, *named})] = clause
        single = (declared(name, [clause]) for name, clause in named.items())
        try:
            spec = self._compiled(outlines, (*self._declarations({*required}), *single))
        except SpecError:  # a clause by itself may lack the guard of a variable
            return None
        # A cached proof would use the clauses, also where a derived lemma will do.
        options = replace(self._limited(), cache=RunCache(None))
        chosen = select(spec, options, optional=[*named])
        used = {claim.name for claim in chosen.spec.model.properties}
        return [c for name, c in named.items() if name in used] if chosen.suffice else None

    def _declarations(self, kept: Set[Clause]) -> Iterator[Declaration]:
        """Yield the inferred declarations, with only some of their clauses."""
        for declaration, clauses in self._clauses.items():
            if kept >= {*clauses}:
                lines = declaration.text.splitlines(keepends=True)  # a comment may name another
                yield replace(declaration, text="".join(x for x in lines if not x.startswith("#")))
            elif rest := [clause for clause in clauses if clause in kept]:
                yield declared(declaration.name, rest)

    def _suffices(self, proof: Outlined) -> bool:
        """Whether the spec is proved as it would be written."""
        try:
            spec = self._compiled(proof.outlines, proof.invariants)
        except SpecError:
            return False
        report = prove_without_inference(spec, self._limited())
        return all(result.status == "proved" for result in report.properties)
