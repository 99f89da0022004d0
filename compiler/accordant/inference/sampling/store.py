"""The samples of one model, which all sources of lemmas share.

Each source draws the batches that suit it, and guesses lemmas from these alone, since states that
were chosen for another source easily mislead it. Before it uses a lemma, it tests it on the whole
store. So a state that any source has reached refutes the lemmas of all.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, field

from accordant.deadline import spend
from accordant.finite.domains import Structure
from accordant.finite.steps import machine
from accordant.inference.sampling.columns import Columns
from accordant.inference.sampling.samples import States
from accordant.inference.sampling.table import Table
from accordant.inference.sampling.walks import Walks
from accordant.model.system import Model
from accordant.model.term import INT, Term, subterms, symbols_of

_ASKING = 3e-3
"""The work of evaluating a formula in one batch."""


@dataclass(eq=False)
class Batch(ABC):
    """States of a `model`, which may have histories that the others lack."""

    model: Model
    owner: object

    @abstractmethod
    def holds(self, formula: Term) -> bool:
        """Whether a closed formula over the model's symbols holds in all states."""


@dataclass(eq=False)
class _Walked(Batch):
    states: Sequence[Structure]

    def holds(self, formula: Term) -> bool:
        return all(map(machine(self.model).compile(formula), self.states))


@dataclass
class Known:
    """Some states, and the truth table of their owner's atoms."""

    states: States
    table: Table


@dataclass(eq=False)
class Pool(Batch):
    """States of one instance, up to a `limit`. The `rare` ones have refuted a lemma."""

    first: States
    common: Known
    limit: int
    rare: Known | None = None

    @property
    def known(self) -> tuple[Known, ...]:
        """All states that are kept."""
        return (self.common,) if self.rare is None else (self.common, self.rare)

    def holds(self, formula: Term) -> bool:
        """See `Batch`. An instance has no integers, so it refutes nothing that counts."""
        if any(term.sort == INT for term in subterms(formula)):
            return True
        samples = (known.states.sample(symbols_of(formula)) for known in self.known)
        return all(Columns(self.model, one).formula(formula)() == one.all for one in samples)


@dataclass
class Store:
    """All `batches`. `broken` are the claims of the spec that some execution has violated."""

    batches: list[Batch] = field(default_factory=list)
    broken: set[str] = field(default_factory=set)

    def add(self, owner: object, walks: Walks, states: Sequence[Structure]) -> None:
        """Keep some states that the evaluator has reached."""
        self.broken |= walks.broken
        self.batches.append(_Walked(walks.model, owner, states))

    def pools(self, owner: object) -> list[Pool]:
        """Return the instances that a source has sampled."""
        return [one for one in self.batches if isinstance(one, Pool) and one.owner is owner]

    def allows(self, formula: Term, tested: object = None) -> bool:
        """Whether a closed formula holds in all states, except those of the owner `tested`."""
        symbols = symbols_of(formula)
        for batch in [one for one in self.batches if one.owner is not tested]:
            if symbols.issubset(batch.model.symbols):
                spend(_ASKING)
                if not batch.holds(formula):
                    return False
        return True
