"""Proves an obligation again from its hint: the hypotheses and the attempt that worked before.

The query depends only on the obligation and the hint. It has a solver and a context of its own, and
no declaration that its formulas do not lead to. So it has the same answer after an edit elsewhere,
in any order of queries, and with any `--seed`.

A hint is not trusted. It can only select among the hypotheses that the goal may use, and among
attempts that `light` and `prover` make anyway.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Final, NamedTuple

from msgspec import Struct

from accordant.cache import Cache
from accordant.cache.hints import Hints, Key
from accordant.deadline import Deadline
from accordant.model.stable_names import by_formula, by_position
from accordant.model.term import BOOL, INT, TRUE
from accordant.prove.goals import Goal
from accordant.prove.light import Tactic
from accordant.prove.obligations import Obligations, Seals, Theory
from accordant.verdict import Obligation
lazy from accordant.prove.solvers import Prover

LIGHT: Final = {
    "light": Tactic(200_000, is_model_based=False),
    "light, model-based": Tactic(400_000, is_model_based=True),
}
"""The attempts in the light encoding. The names of the prover's are those of its rows."""

IN_PARTS: Final = "parts"
"""Stands for the attempt of an obligation that `splitting` has proved."""


class Hint(Struct, frozen=True, omit_defaults=True):
    """An attempt, the hypotheses that its proof `uses`, and those that it `also` gets."""

    by: str
    uses: tuple[str, ...] = ()
    also: tuple[str, ...] = ()


class Replayed(NamedTuple):
    """A proof from the hypotheses with the names in its `core`.

    One by the prover has their `digests`. One in the light encoding took so many `steps`.
    """

    core: frozenset[str]
    digests: frozenset[str] | None = None
    steps: int = 0


def key_for(work: Obligations, obligation: Obligation) -> Key:
    """Return an obligation's place in the proof file. The lines of an action stand together."""
    name, action = obligation.name, obligation.action
    if action is not None and obligation.kind == "assertion":
        return action.name, by_position(one.name for one in action.assertions).get(name, name)
    where = "initially" if obligation.kind == "initial" else "in any state"
    claim = by_formula(name, work.source.properties.get(name, TRUE))
    return where if action is None else action.name, claim


class Replays:
    """The hints for some `work`. The `cache` knows which of them have worked, or failed."""

    def __init__(self, work: Obligations, hints: Hints, cache: Cache) -> None:
        self.work = work
        self.hints = hints
        self.cache = cache

    @cached_property
    def _stable(self) -> dict[str, str]:
        """The name in the file of each hypothesis."""
        formulas = self.work.source.properties
        names = {name: by_formula(name, formulas[name]) for name in self.work.names}
        return names | {one.name: one.name for one in self.work.axioms}

    @cached_property
    def _own(self) -> dict[str, str]:
        return {stable: name for name, stable in self._stable.items()}

    def hint(self, goal: Goal) -> Hint | None:
        """Return the file's hint for a goal, with the names of those hypotheses that it may use."""
        if (found := self.hints.get(key_for(self.work, goal.obligation), Hint)) is None:
            return None
        uses, also = (filter(None, map(self._own.get, some)) for some in (found.uses, found.also))
        return self.made(found.by, uses, also)

    def made(self, by: str, uses: Iterable[str], given: Iterable[str] = ()) -> Hint:
        """Return a hint whose hypotheses are in the order of the file."""
        used = {*uses}
        return Hint(by, self._sorted(used), self._sorted({*given} - used))

    def _sorted(self, names: Iterable[str]) -> tuple[str, ...]:
        return tuple(sorted(names, key=self._stable.__getitem__))

    def put(self, goal: Goal, hint: Hint) -> None:
        """Give the file a hint."""
        uses, also = (tuple(map(self._stable.__getitem__, some)) for some in (hint.uses, hint.also))
        self.hints.put(key_for(self.work, goal.obligation), Hint(hint.by, uses, also))

    def label(self, goal: Goal, hint: Hint) -> str:
        """Return under what the cache notes how a replay has ended. That is only a hint too."""
        return f"replay by {hint.by} of {self.work.light.label(goal, self._given(hint))}"

    def has_worked(self, goal: Goal, hint: Hint) -> bool:
        """Whether this very query is known to give a proof."""
        return self.cache.find(self.label(goal, hint), frozenset()) is not None

    def once(self, goal: Goal, hint: Hint, deadline: Deadline) -> Replayed | None:
        """Replay a hint, unless that has failed in this run."""
        label = self.label(goal, hint)
        if failed := self.cache.failures(label):
            return None
        if (found := self.replay(goal, hint, deadline)) is not None:
            self.cache.store(label, ())
        elif deadline.seconds_left > 0:
            failed[hint.by] = "unknown"
        return found

    def replay(self, goal: Goal, hint: Hint, deadline: Deadline, seed: int = 0) -> Replayed | None:
        """Make the query of a hint. Another `seed` only tests whether its proof was luck."""
        given = self._given(hint)
        if deadline.seconds_left <= 0 or hint.by == IN_PARTS:
            return None
        if (tactic := LIGHT.get(hint.by)) is not None:
            found = self.work.light.alone(goal, given, tactic, seed, deadline)
            return None if found is None else Replayed(found[0], steps=found[1])
        theory = self.theory(goal, given)
        digests = Prover(theory, seed).repeat(goal.task, hint.by, deadline.seconds_left)
        if digests is None:
            return None
        names = {one.digest: one.name for one in (*theory.properties, *theory.axioms)}
        return Replayed(frozenset(names[one] for one in digests if one in names), digests)

    def _given(self, hint: Hint) -> tuple[str, ...]:
        return self._sorted((*hint.uses, *hint.also))

    def theory(self, goal: Goal, names: Sequence[str]) -> Theory:
        """Return the named hypotheses, with only the declarations that they and a goal lead to.

        A sort's laws and a function's totality are assumptions, so a proof without them is a proof.
        """
        task, whole = goal.task, Theory.of(self.work.assuming(names))
        axioms = sorted((one for one in whole.axioms if one.name in names), key=lambda a: a.name)
        properties = sorted(whole.properties, key=lambda one: self._stable[one.name])
        theory = replace(whole, axioms=tuple(axioms), properties=tuple(properties), hints=())
        sorts = Seals(theory).sorts(task) | {BOOL}
        mentioned = task.symbols.union(*(one.symbols for one in (*axioms, *properties)))
        # An engine makes terms of a sort's zero, successor, order and owner.
        symbols = [
            one
            for one in whole.symbols
            if one in mentioned
            or (
                (not (one.mutable or one.declared) and one.result != INT)
                and (one.arguments or one.result != BOOL)
                and sorts.issuperset((*one.arguments, one.result))
            )
        ]
        symbols.sort(key=lambda one: one.name)
        return replace(
            theory,
            symbols=tuple(symbols),
            total=tuple(one for one in whole.total if one in symbols),
            members={sort: own for sort, own in whole.members.items() if sort in sorts},
            sorts=tuple(one for one in whole.sorts if one.sort in sorts),
        )
