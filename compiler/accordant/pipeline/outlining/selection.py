"""Choosing the clauses of inferred invariants that outlines and derived lemmas can replace."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass, replace
from typing import Final

from accordant.cache import RunCache
from accordant.deadline import Deadline
from accordant.diagnostics import Source, SpecError
from accordant.document.proofs import InferredOutline, OutlinedProof
from accordant.frontend import Compiled, compile_source
from accordant.inference.declaration import Declaration, claims, text_of
from accordant.inference.printing.declare import folded
from accordant.inference.printing.spec_names import spec_words
from accordant.model.claims import assertions_of
from accordant.model.system import Model
from accordant.pipeline.claims import VerifyOptions
from accordant.pipeline.derived import verify_with_derived
from accordant.pipeline.derived_selection import select
from accordant.pipeline.outlining.awaits import Outline, awaits_of, inserted, without_repetitions
from accordant.pipeline.outlining.clauses import Clause, clauses_of, declared
from accordant.pipeline.outlining.restating import outlines_for, speaks_of_answers
from accordant.prove.facts import prove_facts, usable
from accordant.prove.on_demand import OnDemand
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
        self._one, self._options, self._deadline = one, options, deadline
        self._clauses = {declaration: clauses_of(declaration) for declaration in invariants}
        awaits = list(awaits_of(one))
        self._derived = {c for one, own in self._clauses.items() if one.derived for c in own}
        every = dict.fromkeys(c for own in self._clauses.values() for c in own)
        self._outlines = {c: [] if c in self._derived else outlines_for(c, awaits) for c in every}
        self._of_answers = {clause for clause in every if speaks_of_answers(clause, awaits)}

    def run(self) -> Outlined | None:
        true = self._proved({one for own in self._outlines.values() for one in own})
        restated = {c: own for c, own in self._outlines.items() if own and true.issuperset(own)}
        # What is said of an answer often follows from the other invariants, by derived lemmas.
        optional = [c for c in self._outlines if c in restated or c in self._derived]
        optional += (c for c in self._outlines if c in self._of_answers and c not in optional)
        outlines = self._distinct(restated.values())
        if not optional or not (replaced := self._unneeded(optional, outlines)):
            return None
        invariants = tuple(self._remaining(replaced))
        fewer = self._distinct(own for clause, own in restated.items() if clause in replaced)
        proofs = (Outlined(some, invariants) for some in dict.fromkeys((fewer, outlines)))
        return next(filter(self._suffices, proofs), None)

    def _distinct(self, groups: Iterable[Sequence[Outline]]) -> tuple[Outline, ...]:
        outlines = (outline for group in groups for outline in group)
        return tuple(without_repetitions(self._one.source.text, outlines))

    def _compiled(self, outlines: Collection[Outline], more: Iterable[Declaration]) -> Compiled:
        return with_outlines(self._one, outlines, f"\n\n{text_of([*more])}")

    def _limited(self) -> VerifyOptions:
        return replace(self._options, timeout=max(_LEAST, self._deadline.remaining))

    def _proved(self, outlines: set[Outline]) -> Set[Outline]:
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
                failed = {one.span.line for one in error.diagnostics if one.severity == "error"}
            if failed.isdisjoint(lines):
                break
            outlines = outlines - {lines[line] for line in failed if line in lines}
        return set()

    def _unproved(self, model: Model, lines: Collection[int]) -> set[int]:
        """Return those of some lines whose claims fail; all of them if that is not decided."""
        cache, every = self._options.cache, (*model.properties, *assertions_of(model))
        assert cache is not None
        own = {c.name: c.span.line for c in every if c.span is not None and c.span.line in lines}
        facts = usable(model, prove_facts(model, cache))
        proofs = OnDemand(model, facts, (), lambda obligation: (), cache, self._options.seed)
        proofs.select([*own], self._deadline, lambda name: None)
        if proofs.failed or proofs.is_complete:
            return {own[one.name] for one in proofs.failed if one.name in own}
        return {*lines}

    def _unneeded(self, optional: Sequence[Clause], outlines: Collection[Outline]) -> set[Clause]:
        """Return the optional clauses that a proof with some outlines can do without."""
        taken = spec_words(self._one.model, self._one.source.text)
        taken = {*taken, *(declaration.name for declaration in self._clauses)}
        named: dict[str, Clause] = {}
        for clause in optional:
            named[numbered("clause", {*taken, *named})] = clause
        single = (declared(name, [clause]) for name, clause in named.items())
        try:
            spec = self._compiled(outlines, (*self._remaining({*optional}), *single))
        except SpecError:  # a clause by itself may lack the guard of a variable
            return set()
        chosen = select(spec, self._limited(), lambda done, total, text: None, None, [*named])
        needed = {claim.name for claim in chosen.spec.model.properties}
        return {c for name, c in named.items() if name not in needed} if chosen.suffice else set()

    def _remaining(self, replaced: Set[Clause]) -> Iterator[Declaration]:
        for declaration, clauses in self._clauses.items():
            if replaced.isdisjoint(clauses):
                lines = declaration.text.splitlines(keepends=True)  # a comment may name another
                yield replace(declaration, text="".join(x for x in lines if not x.startswith("#")))
            elif rest := [clause for clause in clauses if clause not in replaced]:
                yield declared(declaration.name, rest)

    def _suffices(self, proof: Outlined) -> bool:
        """Whether the spec is proved as it would be written."""
        try:
            spec = self._compiled(proof.outlines, proof.invariants)
        except SpecError:
            return False
        report = verify_with_derived(spec, self._limited())
        return all(result.status == "proved" for result in report.properties)
