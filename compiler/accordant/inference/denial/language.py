"""The bounded language of lemmas, and the cheapest one that excludes a state (a hitting set).

A lemma denies that one or two records have a few literals together, or says that a record has an
origin. Since the language is finite, "no lemma excludes this state" is an answer too. Such a state
satisfies every inductive invariant in the language, and so does the state after any step from it.
"""

from array import array
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from functools import cache, partial
from itertools import combinations_with_replacement

from accordant.deadline import Deadline, spend
from accordant.finite.domains import Structure
from accordant.inference.denial.frames import Frame
from accordant.inference.denial.origins import Origins
from accordant.inference.denial.records import WHOLE, Record, Records, Slice
from accordant.inference.denial.states import Row, State, numbering, state_of
from accordant.inference.language import FORMALS, Lemma
from accordant.inference.printing import FormulaPrinter
from accordant.inference.sampling import Evidence
from accordant.inference.search import CTI
from accordant.model.term import Symbol

_STATES = 150
"""The sampled states that frames start from. Others are added when they refute a guess."""

_REFUTING = 4
"""The most states that are added for one refuted guess."""

_PAIR, _KEYS, _ORIGIN = 4, 1, 10
"""The price of a second record, of each key of a stored one, and of saying that a row exists."""

_BESIDE, _UNREAD = 4, 2
"""The extra cost of a record, and of a variable, on which the step does not depend."""

_INDIRECT = 5
"""The extra cost of relating columns that no step relates."""

_OFFERS, _SLACK = 4, 3
"""The most lemmas that are offered, and how much more than the cheapest they may cost."""

_NO_LIMIT = 1 << 20


@dataclass(frozen=True, slots=True)
class _Source:
    """The `literals` of a lemma in its frame, and the `match` that it promises, if any."""

    frame: Frame
    literals: int
    origins: Origins | None = None
    match: int = 0


class Language:
    """Finds lemmas that all `evidence` satisfies, and all states that were supposed reachable."""

    def __init__(
        self, evidence: Evidence, deadline: Deadline, level: int, part: Slice = WHOLE
    ) -> None:
        """Each `level` allows one literal more."""
        self._evidence, self._model, self._deadline = evidence, evidence.model, deadline
        self._level = level
        self._states = [State(*one) for one in evidence.some_states(_STATES)]
        self._records = Records(self._model, self._states, part)
        self._printer = FormulaPrinter(self._model)
        subjects = self._records.subjects
        paired = combinations_with_replacement(
            [s for s in subjects if part.joins and not s.alone], 2
        )
        self._shapes: list[tuple[Record, ...]] = [*((one,) for one in subjects), *paired]
        self._frames: dict[tuple[Record, ...], Frame] = {}
        self._origins: dict[Frame, list[Origins]] = {}
        self._sources: dict[Lemma, _Source] = {}
        self._lemma = cache(self._new_lemma)
        self._true: set[Lemma] = set()
        self._avoided: set[Lemma] = set()

    def avoid(self, lemma: Lemma) -> None:
        """Never offer a lemma again."""
        self._avoided.add(lemma)

    def suppose(self, states: Collection[Structure], lemmas: Collection[Lemma]) -> list[Lemma]:
        """Assume that some states are reachable; return the `lemmas` that they refute."""
        new = [state_of(self._model, state) for state in states]
        self._states += new
        masks = {f: {m for s in new for m in self._learn(f, s)} for f in self._frames.values()}

        def is_refuted(source: _Source) -> bool:
            if source.origins is not None:
                return not source.origins.allows(source.literals, source.match)
            return any(mask & source.literals == source.literals for mask in masks[source.frame])

        return [one for one in lemmas if one in self._sources and is_refuted(self._sources[one])]

    def against(self, found: CTI, known: Collection[object] = ()) -> Iterator[Lemma]:
        """Yield lemmas that exclude the state before a step, the cheapest first.

        None of them is `known`. Raises `OutOfTime`.
        """
        state, numbers = state_of(self._model, found.state), numbering(self._model, found.state)
        core = {
            (symbol, tuple(numbers[s][x] for s, x in zip(symbol.arguments, row, strict=True)))
            for symbol, row in found.core
        }
        far = {
            (sort, numbers[sort][element])
            for sort, elements in found.state.carriers.items()
            for element in elements[found.near.get(sort, len(elements)) :]
        }
        for subject in self._records.subjects if far else ():
            sorts = [variable.sort for variable in subject.variables]
            rows = subject.rows(state)
            rows[:] = [row for row in rows if far.isdisjoint(zip(sorts, row, strict=False))]
        while offers := self._offers(state, core, {*known, *self._avoided}, found.plain):
            # More states may have been sampled since a lemma was checked.
            if self._holds(self._sources[offers[0]], again=True):
                yield offers[0]
                yield from (x for x in offers[1:] if self._holds(self._sources[x], again=True))
                return

    def _offers(
        self, state: State, core: set[tuple[Symbol, Row]], known: set[object], plain: bool
    ) -> list[Lemma]:
        relevant = {symbol for symbol, _ in core}
        keys = {row[:count] for symbol, row in core if symbol.holder for count in (1, 2, 3)}

        def price(subject: Record, row: Row) -> int:
            row, atom = row[: len(subject.variables)], subject.atom
            read = row in keys if atom is None else (atom.symbol, row) in core
            return _BESIDE * (not read) + _KEYS * subject.held * (len(row) - 1)

        prices = {s: {row: price(s, row) for row in s.rows(state)} for s in self._records.subjects}
        least = {
            shape: _price(shape) + sum(min(prices[s].values()) for s in shape)
            for shape in self._shapes
            if all(prices[subject] for subject in shape)
        }
        offers: dict[Lemma, int] = {}
        below = _NO_LIMIT
        for shape in sorted(least, key=lambda shape: (len(shape), least[shape])):
            self._deadline.check()
            if least[shape] + 4 * len(shape) >= below:
                continue
            spend(2e-3)
            frame, cheapest = self._frame(shape), dict[tuple[int, Row], int]()
            for rows, mask, terms in frame.bindings(state):
                if terms or mask not in frame.masks:
                    own = (prices[subject][row] for subject, row in zip(shape, rows, strict=True))
                    base = _price(shape) + sum(own)
                    cheapest[mask, terms] = min(base, cheapest.get((mask, terms), base))
            allowed = [o for o in self._origins[frame] if not plain or o.origin.atom is None]
            costs = frame.prices(relevant, _UNREAD)
            for (mask, terms), base in sorted(cheapest.items(), key=lambda item: item[1]):
                for origins in (None, *allowed):
                    guess = partial(self._best, frame, origins, state, mask, terms, costs)
                    if best := self._true_guess(partial(guess, below - base), known):
                        cost, lemma = best
                        offers[lemma] = min(base + cost, offers.get(lemma, _NO_LIMIT))
                        below = min(below, base + cost + _SLACK)
        return sorted((x for x in offers if offers[x] < below), key=offers.__getitem__)[:_OFFERS]

    def _true_guess(
        self, guess: Callable[[], tuple[int, _Source] | None], known: set[object]
    ) -> tuple[int, Lemma] | None:
        """Guess until no sample refutes the guess; return its price and lemma, if that is new."""
        refuted: set[Lemma] = set()
        while best := guess():
            lemma = self._lemma(best[1])
            if lemma is None or lemma in known or lemma in refuted:
                break
            if self._holds(best[1]):
                return best[0], lemma
            refuted.add(lemma)
        return None

    def _best(
        self,
        frame: Frame,
        origins: Origins | None,
        state: State,
        mask: int,
        terms: Row,
        costs: array[int],
        below: int,
    ) -> tuple[int, _Source] | None:
        """Return the cheapest guess that excludes a binding, and its price, if that is `below`."""
        if origins is None:
            numbers = (
                None if mask in frame.masks else frame.cheapest(mask, costs, below, self._level)
            )
            if numbers is None or below <= 0:
                return None
            return sum(costs[i] for i in numbers), _Source(frame, sum(1 << i for i in numbers))
        found = []
        for guards, match in origins.violated(state, mask, terms) if below > _ORIGIN - 4 else ():
            cost = _ORIGIN + sum(costs[i] for i in _bits(guards)) - min(4, match.bit_count())
            cost += 2 * (len(origins.origin.conditions) > 1) + (origins.origin.atom is None)
            cost += _INDIRECT * (origins.origin.atom is not None and not match & origins.near)
            if cost < below:
                found.append((cost, _Source(frame, guards, origins, match)))
        return min(found, key=lambda pair: pair[0], default=None)

    def _frame(self, shape: tuple[Record, ...]) -> Frame:
        if shape not in self._frames:
            frame = self._frames[shape] = Frame(self._records, shape)
            every = (
                Origins(self._records, frame, origin, self._level > 0)
                for origin in self._records.origins
            )
            self._origins[frame] = [o for o in every if o.is_useful] if len(shape) == 1 else []
            for state in self._states:
                self._learn(frame, state)
        return self._frames[shape]

    def _learn(self, frame: Frame, state: State) -> set[int]:
        masks = set()
        for _, mask, terms in frame.bindings(state):
            masks.add(mask)
            for origins in self._origins[frame]:
                origins.learn(state, mask, terms)
        frame.learn(masks)
        return masks

    def _new_lemma(self, source: _Source) -> Lemma | None:
        """Return a guess as a lemma; None if it cannot be printed or checked."""
        origin = None if source.origins is None else source.origins.formula(source.match)
        lemma = source.frame.lemma(_bits(source.literals), origin)
        if not lemma.parts or any(len(part.row) > FORMALS for part in lemma.parts):
            return None
        if not self._printer.can_express(*(part.atom.term for part in lemma.parts)):
            return None
        self._sources[lemma] = source
        return lemma

    def _holds(self, source: _Source, again: bool = False) -> bool:
        """Whether all samples satisfy a guess. If not, its frame learns from some that do not."""
        lemma = self._lemma(source)
        assert lemma is not None
        if lemma in self._true and not again:
            return True
        self._deadline.check()
        spend(2e-3)
        refuting = self._evidence.refuting(lemma, _REFUTING)
        for one in refuting:
            self._learn(source.frame, State(*one))
        (self._true.discard if refuting else self._true.add)(lemma)
        return not refuting


def _price(shape: tuple[Record, ...]) -> int:
    """Return the cost of joining some records.

    A lemma that joins an output with anything, or two nodes' states, is often short and true, but
    not inductive without lemmas about the messages.
    """
    if len(shape) == 1:
        return 0
    outputs = sum(one.atom is not None and one.atom.symbol.kind == "output" for one in shape)
    return _PAIR + _INDIRECT * (2 * outputs + all(one.held for one in shape))


def _bits(mask: int) -> list[int]:
    return [i for i in range(mask.bit_length()) if mask >> i & 1]
