"""A spec before or after an edit of `coverage`, with the lemmas of its proof."""

import dataclasses
from collections.abc import Mapping, Sequence, Set
from copy import copy
from dataclasses import dataclass
from functools import cached_property
from math import inf
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from accordant.deadline import meter
from accordant.diagnostics import Source
from accordant.emit.identity import spec_hash
from accordant.frontend import Compiled, abstracted, compile_source
from accordant.model.added_steps import Additions
from accordant.model.liveness.additions import extended
from accordant.model.liveness_rule import reduced
from accordant.model.system import Action, Eventuality, Model, Requested
from accordant.model.term import symbols_of
from accordant.modelcheck.bugs import NoveltySearch
from accordant.modelcheck.scenarios import decide
from accordant.pipeline.proof.lemmas import with_those_that_compile
from accordant.prove.lemmas import Declaration
from accordant.verdict import (
    Key,
    Reachable,
    Trace,
)

_WALKS: Final = 0.2
"""The work of the random executions that show most handlers to be reachable."""


@dataclass(frozen=True, slots=True)
class Proof:
    """A spec and what its proof consists of, as a worker process needs it.

    `proved` names its properties, with the `lemmas`. The `corollaries` among them follow from the
    others in one state, whatever the code does. `additions` are those of each proved `eventually`.
    `uses` has the hypotheses of each obligation's proof, and the directory `cache` the proofs.
    `abstracted_liveness` names each `eventually` that was proved with opaque payloads. `search` is
    the work of the search for a violated claim, if an edit breaks the proof.
    """

    source: Source
    imports: tuple[Source, ...]
    lemmas: tuple[Declaration, ...]
    proved: frozenset[str]
    corollaries: frozenset[str]
    additions: Mapping[str, Additions]
    uses: Mapping[Key, frozenset[str]]
    is_abstracted: bool
    abstracted_liveness: frozenset[str]
    unclaimed_outputs: frozenset[str]
    cache: Path
    search: float


class Version:
    """The `original` or an edited spec, whose `model` has the lemmas. Raises `SpecError`.

    These are the proof's, unless other `lemmas` are given.
    """

    def __init__(
        self,
        proof: Proof,
        plain: Compiled,
        original: Version | None,
        lemmas: Sequence[Declaration] | None = None,
    ) -> None:
        self._proof = proof
        self._original = original
        self._problems: dict[str, Model] = {}
        self._dropped: frozenset[str] = frozenset()
        self.plain = plain
        self.lemmas = proof.lemmas if lemmas is None else tuple(lemmas)
        model = plain.model.with_marks
        if lemmas is None and original is not None and _has_same_states(model, original.model):
            # Compiling the lemmas again would give the same terms.
            own = {claim.name for claim in model.properties}
            added = (claim for claim in original.model.properties if claim.name not in own)
            properties = (*model.properties, *added)
            model = replace(model, properties=properties, facts=original.model.facts)
        else:
            model = self._with_lemmas.model.with_marks
        self._unproved: set[str] = {one.name for one in model.properties} - proof.proved
        left_out = (original or self)._unproved
        kept = (claim for claim in model.properties if claim.name not in left_out)
        # The order is the original's, since lemmas stand elsewhere if they are compiled again.
        known = model if original is None else original.model
        order = {claim.name: position for position, claim in enumerate(known.properties)}
        ordered = sorted(kept, key=lambda claim: order.get(claim.name, len(order)))
        self.model: Model = replace(model, properties=tuple(ordered))

    def with_lemmas(self, lemmas: Sequence[Declaration]) -> Version:
        """Return the same code with all its invariants, and with other lemmas."""
        return Version(self._proof, self.plain, self._original, lemmas)

    def rewritten(self, source: Source) -> Version:
        """Return another text of the spec, with the same lemmas."""
        plain = compile_source(source, self._proof.imports)
        return Version(self._proof, plain, self._original, self.lemmas)

    def without(self, names: Set[str]) -> Version:
        """Return the same code without some invariants and lemmas."""
        other = copy(self)
        other.model = _without(self.model, names)
        other._dropped = self._dropped.union(names)
        other._problems = {}
        vars(other).pop("abstract", None)
        return other

    @property
    def spec(self) -> Compiled:
        """The spec with all its own invariants that were proved, and no other lemmas."""
        unproved = (self._original or self)._unproved
        return dataclasses.replace(
            self.plain, model=_without(self.plain.model.with_marks, unproved)
        )

    @property
    def written(self) -> Compiled:
        """The spec as it is written, except for the invariants that were dropped."""
        return dataclasses.replace(self.plain, model=_without(self.plain.model, self._dropped))

    @cached_property
    def _with_lemmas(self) -> Compiled:
        """The spec with the lemmas, except those about a variable that the edit has removed."""
        spec, _ = with_those_that_compile(self.plain, [*self.lemmas])
        return spec

    @cached_property
    def abstract(self) -> Model:
        """The model with opaque payloads, if it has any."""
        return abstracted(self._with_lemmas.protocol, self.model) or self.model

    def model_for(self, claim: Eventuality) -> Model:
        """Return the model in which a liveness claim was proved."""
        return self.abstract if claim.name in self._proof.abstracted_liveness else self.model

    def liveness_problem(self, claim: Eventuality, added: Additions) -> Model:
        """Return the model whose further properties are the steps of a claim's proof."""
        if claim.name not in self._problems:
            model = self.model_for(claim)
            own = next(one for one in model.eventualities if one.name == claim.name)
            longer = extended(model, own, added.steps, added.lemmas)
            self._problems[claim.name] = reduced(model, longer.claim)
        return self._problems[claim.name]

    @cached_property
    def scenarios(self) -> dict[str, tuple[Trace | None, float]]:
        """The execution of each scenario, and the work that it takes to find that."""
        found = {}
        for scenario in self.model.scenarios:
            before = meter().done
            verdict = decide(self.model, scenario, inf).verdict
            trace = verdict.trace if isinstance(verdict, Reachable) else None
            found[scenario.name] = trace, meter().done - before
        return found

    @cached_property
    def unseen(self) -> frozenset[str]:
        """The handlers that wait for a message or a variable, and that short walks do not take."""
        return self.unseen_besides(frozenset())

    def unseen_besides(self, known: Set[str]) -> frozenset[str]:
        """Return those of them that are not `known`, without looking for the others."""
        model = self.plain.model
        waiting = frozenset(one.name for one in model.actions if _waits(model, one)) - known
        return waiting and waiting - NoveltySearch(model).actions(waiting, _WALKS)

    @cached_property
    def stated(self) -> object:
        """What the properties say. The `formula` of one about steps is only a hidden variable."""
        return [(claim, claim.of_steps) for claim in self.plain.model.properties]

    @cached_property
    def code(self) -> str:
        """A digest of the code without its claims and ghosts."""
        return spec_hash(self.plain.protocol)

    @cached_property
    def steps(self) -> object:
        """All that the steps do, except for making outputs that no claim mentions."""
        ignored = {("output", name) for name in self._proof.unclaimed_outputs}
        return [
            (one, one.arming, [e for e in one.effects if (e.kind, e.name) not in ignored])
            for one in self.model.actions
        ]


def _waits(model: Model, action: Action) -> bool:
    """Whether an action is a handler of the spec whose guard reads more than its task's state."""
    events = {name for site in model.calls for name in site.requests}
    if not action.handler.startswith("on_") or model.resumes(action) or action.raises:
        return False
    if isinstance(action.trigger, Requested) and action.trigger.request in events:
        return False
    of_tasks = {name for task in model.tasks for name in task.variables}
    read = (symbol for term in action.unfolded(action.guard) for symbol in symbols_of(term))
    return any(symbol.mutable and symbol.declared not in {"", *of_tasks} for symbol in read)


def _without(model: Model, names: Set[str]) -> Model:
    kept = tuple(claim for claim in model.properties if claim.name not in names)
    return replace(model, properties=kept)


def _has_same_states(one: Model, other: Model) -> bool:
    return one.symbols == other.symbols and one.sorts == other.sorts
