"""The key under which a proof may be reused: all of the prover's input that the proof can reach.

A prover sees a `Theory` and a `Task`, and nothing else. Both are digested whole, so a new field
counts without an edit here. Three things are left out, so that an edit repeats few proofs:

- Hypotheses outside the core. Formulas that contradict each other still do with others beside them.
- The sorts that nothing in the task and the core leads to, through any field of any symbol or
  declaration. Their laws have a model whatever the other sorts are, so they refute nothing. A
  symbol that occurs is digested where it occurs.
- Hints, and the names of obligations and hypotheses, which are for reports.
"""

from dataclasses import replace
from functools import partial

from accordant.cache import Seal
from accordant.cache.keys import Keys
from accordant.model.term import Sort
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.obligations.theory import Theory
from accordant.verdict import Obligation

_UNNAMED = Obligation("assertion", "", None)


class Seals:
    """The seals of the proofs in one theory."""

    def __init__(self, theory: Theory) -> None:
        self._keys = Keys(noted=Sort)
        self._hypotheses: dict[str, list[Hypothesis]] = {}
        for hypothesis in (*theory.axioms, *theory.properties):
            self._hypotheses.setdefault(hypothesis.digest, []).append(replace(hypothesis, name=""))
        self._total = frozenset(theory.total)
        self._declared: dict[object, list[object]] = {}
        for declared in theory.sorts:
            self._declared.setdefault(declared.sort, []).append(declared)
        for sort, members in theory.members.items():
            self._declared.setdefault(sort, []).append(members)
        self._rest = replace(
            theory, axioms=(), properties=(), symbols=(), total=(), members={}, sorts=(), hints=()
        )

    def of(self, task: Task) -> Seal:
        """Return what gives the seal of a task's proof from a core."""
        return partial(self._seal, task)

    def _seal(self, task: Task, core: frozenset[str]) -> str:
        keys = self._keys
        used = [h for digest in core for h in self._hypotheses.get(digest, ())]
        parts = self._reached(task, used)
        return keys.of(*sorted(set(map(keys.of, parts))))

    def sorts(self, task: Task) -> set[object]:
        """Return the sorts that a task and all hypotheses lead to."""
        used = [one for equal in self._hypotheses.values() for one in equal]
        return self._keys.noted_in(*self._reached(task, used))

    def _reached(self, task: Task, used: list[Hypothesis]) -> list[object]:
        symbols = task.symbols.union(*(h.symbols for h in used))
        parts: list[object] = [replace(task, obligation=_UNNAMED, given=()), self._rest, *used]
        parts += symbols & self._total
        reached = set[object]()
        while new := self._keys.noted_in(*parts) - reached:
            reached |= new
            parts += (declared for sort in new for declared in self._declared.get(sort, ()))
        return parts
