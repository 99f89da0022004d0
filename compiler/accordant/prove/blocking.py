"""Model-based instantiation that takes a new element only where no known one will do.

The solver likes all terms to differ. Where each node asks for a record and each record for a node,
its models grow without end, though a small one exists. So it is wished of each element which is
said to exist that it is one of the known ones, until the wish is in the way (Baumgartner and
Schmidt, Blocking and Other Enhancements for Bottom-Up Model Generation Methods, 2006).

Why it is sound: wishes are assumptions of the solver, and `unsat` counts only if it needs none.
"""

from __future__ import annotations

from collections.abc import Sequence

import z3

from accordant.finite.structure import Row
from accordant.model.term import BOOL, Term, Var
from accordant.prove.ground_model import Candidate, Name
from accordant.prove.instantiation import Instantiation
from accordant.prove.obligations import Hypothesis
from accordant.prove.rules import Rule, Signature

_MANY = 6
"""Elements of a sort beyond which `TightInstantiation` wishes for fewer."""


class BlockingInstantiation(Instantiation):
    """Finds small models sooner than a `Instantiation`, and most proofs later."""

    def __init__(
        self,
        signature: Signature,
        formulas: Sequence[Term],
        hypotheses: Sequence[tuple[Hypothesis, int]],
        seed: int = 0,
    ) -> None:
        self._wishes: dict[str, str] = {}  # of an atom, the term that it is about
        self._wished: set[str] = set()
        self._needed: set[str] = set()  # terms that had to be new elements
        super().__init__(signature, formulas, [(h, min(1, rank)) for h, rank in hypotheses], seed)
        self._solver.set("phase_selection", 0)  # no row without a need

    def _reads_more(self, rule: Rule, row: Row, model: Candidate) -> bool:
        return False  # few elements have few values

    def _new(self, variable: Var, depth: int) -> Name:
        new = super()._new(variable, depth)
        self._wish(new)
        return new

    def _wish(self, new: Name) -> None:
        if self._last is None or new.sort == BOOL or new.sort in self._signature.members:
            return
        self._wished.add(new.text)
        names = self._last.names[new.sort].values()
        if known := [name for name in names if not name.depth or name.text in self._needed]:
            wish = f"w{next(self._numbers)}"
            self._wishes[wish] = new.text
            self._assume(wish)
            cases = " ".join(f"(= {new.text} {name.text})" for name in known)
            self._text.append(f"(assert (=> {wish} (or {cases})))")
        else:
            self._needed.add(new.text)

    def _check(self) -> int:
        while (answer := super()._check()) == z3.Z3_L_FALSE:
            unmet = [atom for atom in self._core() if atom in self._wishes]
            if not unmet:
                break
            for wish in unmet:
                self._needed.add(self._wishes.pop(wish))
                del self._assumed[wish]
        return answer


class TightInstantiation(BlockingInstantiation):
    """Wishes the same of the values of functions: for a model that is to be looked at."""

    def _check(self) -> int:
        for names in self._last.names.values() if self._last else ():
            for name in names.values() if len(names) > _MANY else ():
                if name.arguments and name.text not in self._wished:
                    self._wish(name)
        return super()._check()
