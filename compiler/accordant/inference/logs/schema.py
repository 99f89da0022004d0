"""Template-based candidates about a replicated log in maps, filtered by the samples.

The templates are in `basics` and `meanings`. Each is a `Family` with optional guards, and gives the
lemmas with the fewest guards that no sample refutes. They count only once they are proved.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cache, cached_property, partial
from itertools import combinations

from accordant.deadline import Deadline
from accordant.finite.domains import Normalizer, Structure
from accordant.finite.fast import Indexes, Program
from accordant.inference.denial import clause
from accordant.inference.language import FORMALS, Lemma, positive
from accordant.inference.logs.basics import basics, recorded
from accordant.inference.logs.formulas import Family, Formulas
from accordant.inference.logs.histories import Histories
from accordant.inference.logs.maps import MapLog
from accordant.inference.logs.meanings import Meanings
from accordant.inference.logs.slices import slices
from accordant.inference.logs.subjects import Subject, subjects
from accordant.inference.printing import FormulaPrinter
from accordant.inference.sampling import Evidence
from accordant.inference.search import CTI
from accordant.model.term import Equal, Not, Term

_GUARDS = 2
"""The most optional premises of one lemma."""


class Schema:
    """`slices`: the parts of the bounded language that supply the rest, the smallest first."""

    def __init__(
        self, evidence: Evidence, log: MapLog, histories: Histories, deadline: Deadline
    ) -> None:
        self._evidence, self._model, self._deadline = evidence, histories.model, deadline
        self.histories = histories
        self._printer = FormulaPrinter(self._model)
        self._formulas = Formulas(log, histories)
        self.slices = slices(self._model, log, histories)
        self._compiled = cache(_compiled)
        self._found: dict[Family, list[Lemma]] = {}
        self._avoided: set[Lemma] = set()
        self._offered: dict[Lemma, tuple[Subject | None, Family]] = {}

    def restart(self) -> None:
        """Offer all lemmas that the evidence allows, also those that have failed before."""
        for known in (self._found, self._avoided, self._offered):
            known.clear()
        for family in basics(self._formulas):
            self._offer(None, family)
        for subject in subjects(self._formulas):
            self._read(subject)

    @property
    def lemmas(self) -> list[Lemma]:
        """The lemmas that have not failed."""
        return [*self._offered]

    def is_basic(self, lemma: Lemma) -> bool:
        """Whether a lemma is about the log and its history alone."""
        return lemma in self._offered and self._offered[lemma][0] is None

    @cached_property
    def implied(self) -> dict[Lemma, str]:
        """The lemmas that come with the declaration of a history, and its name."""
        pairs = zip(recorded(self._formulas), self.histories.bodies, strict=True)
        return {clause(one.premises, one.conclusion): symbol.name for one, symbol in pairs}

    def avoid(self, lemma: Lemma) -> None:
        """Offer the next weaker lemmas in place of one that has failed."""
        if lemma in self._offered:
            subject, family = self._offered.pop(lemma)
            self._avoided.add(lemma)
            self._found.pop(family, None)
            if subject is None:
                self._offer(None, family)
            else:
                self._read(subject)

    def suppose(self, states: Collection[Structure], lemmas: Collection[Lemma]) -> list[Lemma]:
        """Return those of some lemmas that exclude one of some states, and avoid them."""
        own = (lemma for lemma in lemmas if lemma in self._offered)
        refuted = [lemma for lemma in own if not all(map(self._compiled(lemma), states))]
        for lemma in refuted:
            self.avoid(lemma)
        return refuted

    def against(self, found: CTI, known: Collection[object]) -> Iterator[Lemma]:
        """Yield the lemmas that exclude the state before a step, except `known` ones."""
        seen, state = {*known}, found.state
        while waiting := [lemma for lemma in self._offered if lemma not in seen]:
            seen.update(waiting)
            for lemma in (lemma for lemma in waiting if not self._compiled(lemma)(state)):
                if self._evidence.allows(lemma):
                    yield lemma
                else:
                    self.avoid(lemma)

    def _read(self, subject: Subject) -> None:
        offer = partial(self._offer, subject)
        Meanings(
            self._formulas, subject, lambda family: bool(self._strongest(family)), offer
        ).offer()

    def _offer(self, subject: Subject | None, family: Family) -> bool:
        lemmas = self._strongest(family)
        for lemma in lemmas:
            self._offered.setdefault(lemma, (subject, family))
        return bool(lemmas)

    def _strongest(self, family: Family) -> list[Lemma]:
        if family in self._found:
            return self._found[family]
        self._deadline.check()
        found = self._found[family] = []
        enough: list[tuple[Term, ...]] = []
        for count in range(_GUARDS + 1):
            for guards in combinations(family.guards, count):
                if count > len({*map(_tested, guards)}) or any(_imply(guards, g) for g in enough):
                    continue
                premises = (*family.premises, *guards)
                lemma = clause(premises, family.conclusion)
                if lemma in self._avoided or any(len(p.row) > FORMALS for p in lemma.parts):
                    continue
                if self._evidence.allows(lemma):
                    enough.append(guards)
                    is_vacuous = bool(guards) and self._evidence.allows(clause(premises))
                    terms = (part.atom.term for part in lemma.parts)
                    found += [lemma] * (not is_vacuous and self._printer.can_express(*terms))
        return found


def _compiled(lemma: Lemma) -> Callable[[Structure], object]:
    program = Program((), Indexes(), {})
    program.normalizer = Normalizer()  # of quorums no more is known here than the facts
    result = program.expression(program.normalizer.term(lemma.formula))
    program.lines.append(f"return {result}")
    return program.build()[1]


def _tested(guard: Term) -> Term:
    """Return the value that a guard tests."""
    test = positive(guard)
    return test.left if isinstance(test, Equal) else test


def _imply(guards: Sequence[Term], others: Sequence[Term]) -> bool:
    """Whether each of the other guards is among some, or excludes another member of an enum."""
    fixed = {_tested(one) for one in guards if isinstance(one, Equal)}
    return all(
        other in guards
        or (isinstance(other, Not) and _tested(other) in fixed and other.operand not in guards)
        for other in others
    )
