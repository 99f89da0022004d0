"""The first try at a small spec, which compiles no C: Houdini on its provenance lemmas.

Many small protocols need no other lemmas. A few states from the evaluator are enough to guess
these, and the whole try costs less than compiling the sampler.

Needed by benchmarks/edits/election.accord.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress

from accordant.deadline import Deadline, allowance, meter
from accordant.finite.domains.integers import has_computed_values
from accordant.inference.atoms.atom import Atom
from accordant.inference.atoms.vocabulary import vocabulary
from accordant.inference.counterexample_sources import General
from accordant.inference.printing.formulas import Inexpressible
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.sampling.samples import NoInitialState, initial_states
from accordant.inference.sampling.store import Pool
from accordant.inference.sampling.table import Tables
from accordant.inference.source import Found, Options, Problem
from accordant.model.system import Model
from accordant.modelcheck.instances.scope import Scope

_ACTIONS, _ATOMS = 8, 48
"""The most actions and atoms of a spec that counts as small."""

_WORK = 1.0
"""The most work of the whole try."""

_SAMPLING, _STATES = 0.1, 300
"""The most work for sampling an instance, and the most states."""

_BATCH, _STEPS = 30, 40
"""The states that are sampled between two looks at the work, and the length of an execution."""


def first_try(model: Model, options: Options, progress: Callable[[str], None]) -> Found | None:
    """Return the invariants of a small model, if its provenance lemmas suffice."""
    model, start = model.without_instances, meter().done
    if len(model.actions) > _ACTIONS or model.tasks or has_computed_values(model):
        return None
    if (scope := sizes.first(model)) is None:
        return None
    source = _Provenance(Problem(model, scope, options, allowance(_WORK), progress))
    source.run()
    if not source.reason:
        with suppress(Inexpressible):
            return Found(source.proof(), True, work=meter().done - start)
    return None


class _Provenance(General):
    """The general search as far as it gets without generalizing a counterexample to induction."""

    def _search(self) -> str:
        problem = self.problem
        self.atoms = vocabulary(self.model)
        if len(self.atoms) > _ATOMS:
            return "the spec is not small"
        free = sizes.with_free_quorums(self.model, problem.scope)
        problem.progress(f"sampling states with {problem.scope.describe(self.model)}")
        evidence = _FewStates(self.model, self.atoms, self.options.seed, self.deadline)
        evidence.gather([free])
        if self._is_safe(evidence) and self._begin(free, evidence).run_houdini():
            return ""
        return "the provenance lemmas do not suffice"


class _FewStates(Evidence):
    """Samples from the evaluator, in tables that need no C."""

    def __init__(self, model: Model, atoms: Sequence[Atom], seed: int, deadline: Deadline) -> None:
        super().__init__(model, atoms, seed, native=False)
        self.tabulate = Tables(model, self.atoms, compiled=False)
        self._deadline = deadline

    def gather(self, scopes: Sequence[Scope]) -> None:
        """See `Evidence`."""
        for scope in scopes:
            end = self._deadline.after_work(_SAMPLING)
            try:
                first = states = initial_states(self.model, scope, self._seed, native=False)
            except NoInitialState:
                continue
            while states.count < first.count + _STATES and end.remaining > 0:
                states = states.joined(first.roam(_STEPS, 1, _BATCH, self._seed))
            self._deadline.check()
            self.store.batches.append(Pool(self.model, self, first, self._known(states), _STATES))
