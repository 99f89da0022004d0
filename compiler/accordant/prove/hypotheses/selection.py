"""Premise selection: the hypotheses for each attempt. A proof from some is a proof from all."""

from collections.abc import Iterator, Sequence
from itertools import chain, combinations, islice
from typing import Final, Literal, assert_never

from accordant.model.term import Quantified, Term, subterms, symbols_of
from accordant.prove.encoding import adds_no_cycle, alternations, functions
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.obligations import Theory

type Hypotheses = tuple[Hypothesis, ...]

type Selection = Literal[
    "all",
    "cached",  # each core of an earlier proof of the same formulas
    "stratified",  # those that add no cycle to the alternation graph, nearest first
    "near",  # those that read one variable at most that the task does not
    # A witness is an `exists` inside a `forall`. Such hypotheses feed each other without end, and a
    # proof needs few of them. The task's own property counts as universal.
    "universal or own",  # also the other invariants of the same liveness proof
    "near universal",
    "one witness",  # all hypotheses, if none has a witness
    "few witnesses",
    "one of many witnesses",
    # For the direct encoding:
    "light",  # the task's own property, and those without any `exists`
]

_SINGLES, _GROUPS = 8, 24
"""How many choices of one hypothesis with a witness are tried, and how many of a few."""

_MANY: Final = 12
"""With at least this many properties with witnesses, this many are tried one at a time."""


class Selector:
    """Selects among the hypotheses of one theory."""

    def __init__(self, theory: Theory) -> None:
        self._theory = theory
        hypotheses = (*theory.axioms, *theory.properties)
        self._alternations = {h.digest: alternations(h.formula) for h in hypotheses}
        self._functions = functions(theory.symbols, theory.members)
        self._axioms = {axiom.digest for axiom in theory.axioms}
        graphs = {symbol for symbol in theory.total if symbol.mutable}
        own = [h for h in theory.properties if h.source or graphs.isdisjoint(h.symbols)]
        self._direct = {h.digest for h in own}
        self._heavy = {h.digest for h in own if _has_exists(h)}

    def usable(self, task: Task, without: frozenset[str] = frozenset()) -> Hypotheses:
        """Return all that a task may use but some properties, formulas that say the same once."""
        theory = self._theory
        properties = (h for h in theory.properties if h.name not in without)
        usable = (*theory.axioms, *properties) if task.inductive else theory.axioms
        return tuple({hypothesis.digest: hypothesis for hypothesis in usable}.values())

    def unhinted(self, task: Task) -> frozenset[str]:
        """Return the names of the properties that have hints, but none at this task."""
        obligation, hints = task.obligation, self._theory.hints
        use = obligation.name, obligation.action.name if obligation.action else ""
        if not task.inductive or (not use[1] and all(use not in uses for _, uses in hints)):
            return frozenset()
        return frozenset(name for name, uses in hints if use not in uses) - {obligation.name}

    def direct(self, usable: Hypotheses) -> Hypotheses:
        """Return the properties that can be stated in the direct encoding."""
        return tuple(h for h in usable if h.digest in self._direct)

    def light(self, task: Task, usable: Hypotheses) -> Hypotheses:
        """Return the task's own property, and those without any `exists`."""
        name = task.obligation.name
        return tuple(h for h in usable if h.digest not in self._heavy or h.name == name)

    def select(
        self,
        selection: Selection,
        task: Task,
        usable: Hypotheses,
        cores: Sequence[frozenset[str]],
    ) -> Iterator[Hypotheses]:
        """Yield each set of hypotheses that a selection stands for."""
        name = task.obligation.name
        universal = tuple(h for h in usable if h.name == name or not self._alternations[h.digest])
        match selection:
            case "all":
                yield usable
            case "cached":
                yield from (tuple(h for h in usable if h.digest in core) for core in cores)
            case "stratified":
                yield self.stratified(task, usable)
            case "near" | "near universal":
                yield tuple(
                    h
                    for h in (usable if selection == "near" else universal)
                    if h.digest in self._axioms
                    or h.name == name
                    or sum(symbol.mutable for symbol in h.symbols - task.symbols) <= 1
                )
            case "universal or own":
                claim = name.partition(": ")[0] + ": "
                yield tuple(
                    h
                    for h in usable
                    if h.name.startswith(claim) or not self._alternations[h.digest]
                )
            case "one witness" | "few witnesses":
                rest = [h for h in usable if h not in universal]
                if not rest and selection == "one witness":
                    yield universal
                rest.sort(key=lambda h: -len(h.symbols & task.symbols))
                sizes, most = (
                    ((1,), _SINGLES) if selection == "one witness" else ((1, 2, 3), _GROUPS)
                )
                groups = chain.from_iterable(combinations(rest, size) for size in sizes)
                yield from ((*universal, *some) for some in islice(groups, most))
            case "one of many witnesses":
                yield from self._one_of_many(task, usable)
            case "light":
                yield self.light(task, usable)
            case _:
                assert_never(selection)

    def stratified(self, task: Task, usable: Hypotheses) -> Hypotheses:
        """Return the hypotheses that close no further cycle, in their own order."""
        edges = set(self._functions)
        for formula in task.formulas:
            edges |= alternations(formula)
        for axiom in self._theory.axioms:
            edges |= self._alternations[axiom.digest]
        if not task.inductive:
            return usable
        near = frozenset(symbol for symbol in task.symbols if symbol.mutable)

        def distance(hypothesis: Hypothesis) -> tuple[bool, int, int]:
            mentioned = frozenset(symbol for symbol in hypothesis.symbols if symbol.mutable)
            own = hypothesis.name == task.obligation.name
            return (not own, -len(mentioned & near), len(mentioned - near))

        chosen = set(self._theory.axioms)
        given = (h for h in self._theory.properties if h in usable)
        for hypothesis in sorted(given, key=distance):
            new = self._alternations[hypothesis.digest]
            own = hypothesis.name == task.obligation.name
            if own or adds_no_cycle(new, edges):
                edges |= new
                chosen.add(hypothesis)
        return tuple(h for h in usable if h in chosen)

    def _one_of_many(self, task: Task, usable: Hypotheses) -> Iterator[Hypotheses]:
        given = (h for h in self._theory.properties if h in usable)
        rest = [h for h in given if self._alternations[h.digest]]
        if not task.inductive or len(rest) < _MANY:
            return
        universal = tuple(h for h in usable if h not in rest)
        goal = symbols_of(task.formulas[-1]) if task.formulas else frozenset()

        def distance(h: Hypothesis) -> tuple[bool, float]:
            mentioned = [(s in goal) + (s in task.symbols) for s in h.symbols if s.mutable]
            return h.name != task.obligation.name, -sum(mentioned) / max(1, len(mentioned))

        yield from ((*universal, one) for one in sorted(rest, key=distance)[:_MANY])


def is_close(hypothesis: Term, goal: Term) -> bool:
    """Whether a hypothesis mentions no messages or tallies other than those of a goal."""
    others = symbols_of(hypothesis) - symbols_of(goal)
    return not any(s.is_history or (s.holder and len(s.arguments) > 1) for s in others)


def _has_exists(hypothesis: Hypothesis) -> bool:
    parts = subterms(hypothesis.formula)
    return any(isinstance(part, Quantified) and part.kind == "exists" for part in parts)
