"""Evidence for the liveness proofs in a certificate of format version 1, or of a spec with `fresh`.

Its hints may have been found for the obligations of an earlier proof rule. Most of them still fit.
Where one does not, new hints are searched for, starting from the hypotheses that the old one names.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from accordant.model.system import Model
from accordant.proofcheck.certificate import Evidence, Proof
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.obligations import Obligation
lazy from accordant.certify.drafts import Draft
lazy from accordant.certify.evidence import Finder


@dataclass(frozen=True)
class Renewed:
    """The source that offers what a certificate lists, and then what a search finds."""

    model: Model
    proof: Proof
    solver: str

    def __call__(
        self, obligation: Obligation, encoder: Encoder, until: float
    ) -> Iterator[Evidence]:
        """Yield evidence until the checker is content."""
        if (listed := self.proof.obligations.get(obligation.name)) is not None:
            yield listed
        uses = listed.uses if listed else tuple(obligation.hypotheses)
        finder = Finder(self.model, Draft({}, self.proof.omitted), None, self.solver, uses)
        yield from finder(obligation, encoder, until)
