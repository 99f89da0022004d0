"""Model-based quantifier instantiation with blocking, which keeps candidate models small.

The solver tends to make all terms distinct. If each node needs a record and each record a node, its
models then grow without end, although a small one exists. So each Skolem witness is assumed to
equal a known element, until that assumption is in an unsat core (Baumgartner and Schmidt, Blocking
and Other Enhancements for Bottom-Up Model Generation Methods, 2006).

Why it is sound: these are solver assumptions, and `unsat` counts only if its core has none of them.
"""

from collections.abc import Sequence

import z3

from accordant.finite.domains import Row
from accordant.model.term import BOOL, Term, Var
from accordant.prove.encoding import Rule, Signature
from accordant.prove.goals import Hypothesis
from accordant.prove.solvers.ground_model import Candidate, Name
from accordant.prove.solvers.instantiation import Instantiation

_MANY = 6
"""The size of a sort above which `TightInstantiation` tries to merge elements."""


class BlockingInstantiation(Instantiation):
    """Finds small models sooner than `Instantiation`, and most proofs later."""

    def __init__(
        self,
        signature: Signature,
        formulas: Sequence[Term],
        hypotheses: Sequence[tuple[Hypothesis, int]],
        seed: int = 0,
    ) -> None:
        self._blockers: dict[str, str] = {}  # of an atom, the term that it is about
        self._blocked: set[str] = set()
        self._needed: set[str] = set()  # terms that had to be new elements
        super().__init__(signature, formulas, [(h, min(1, rank)) for h, rank in hypotheses], seed)
        self._solver.set("phase_selection", 0)  # no row without a need

    def _reads_more(self, rule: Rule, row: Row, model: Candidate) -> bool:
        return False  # few elements have few values

    def _new(self, variable: Var, depth: int) -> Name:
        new = super()._new(variable, depth)
        self._block(new)
        return new

    def _block(self, new: Name) -> None:
        if self._last is None or new.sort == BOOL or new.sort in self._signature.members:
            return
        self._blocked.add(new.text)
        names = self._last.names[new.sort].values()
        if known := [name for name in names if not name.depth or name.text in self._needed]:
            blocker = f"w{next(self._numbers)}"
            self._blockers[blocker] = new.text
            self._assume(blocker)
            cases = " ".join(f"(= {new.text} {name.text})" for name in known)
            self._text.append(f"(assert (=> {blocker} (or {cases})))")
        else:
            self._needed.add(new.text)

    def _check(self) -> int:
        while (answer := super()._check()) == z3.Z3_L_FALSE:
            unmet = [atom for atom in self._core() if atom in self._blockers]
            if not unmet:
                break
            for blocker in unmet:
                self._needed.add(self._blockers.pop(blocker))
                del self._assumed[blocker]
        return answer


class TightInstantiation(BlockingInstantiation):
    """Also blocks the values of functions, for a model that is to be inspected."""

    def _check(self) -> int:
        for names in self._last.names.values() if self._last else ():
            for name in names.values() if len(names) > _MANY else ():
                if name.arguments and name.text not in self._blocked:
                    self._block(name)
        return super()._check()
