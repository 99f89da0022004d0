"""Houdini on demand: proving some claims with those candidate lemmas that their proofs need.

An obligation is tried with ever more of the candidates. Those in its unsat core become claims too.
A candidate with an obligation that fails is dropped, and the proofs that used it are made again.

The result is no verdict. The proofs go into the cache, where the verification of the model with the
needed candidates finds them.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence, Set

from accordant.cache import Cache
from accordant.deadline import Deadline, meter
from accordant.model.system import Axiom, Model
from accordant.prove.assumed import generator_of
from accordant.prove.cache_keys import Seals
from accordant.prove.obligations import Task, total_digest
from accordant.prove.prover import Prover
from accordant.prove.solve import closure
from accordant.prove.theory import Effort, Theory
from accordant.verdict import Obligation

Offers = Callable[[Obligation], Iterable[Set[str]]]
"""Gives the candidates for an obligation, in groups: the most reliable ones first."""

_MANY = 100
"""Among more candidates than this, no others are tried in place of those in a core."""

_AFTER_FAILURE = 4.0
"""Once a required claim has failed, as much work is left as was done, and at least this."""


class OnDemand:
    """The selection among the `candidates`, which are properties of one model. Of several that
    would do, the one nearest to the obligation is taken, and then the earliest.

    `failed` are the obligations of other claims that no candidates help to prove.
    """

    def __init__(
        self,
        model: Model,
        facts: Sequence[Axiom],
        candidates: Sequence[str],
        offers: Offers,
        cache: Cache,
        seed: int,
    ) -> None:
        self._generate = generator_of(model, facts, counted=True)
        self._work = self._generate(())
        theory = Theory.of(self._work)
        self._prover, self._seal = Prover(theory, seed), Seals(theory).of
        self._candidates = {name: position for position, name in enumerate(candidates, 1)}
        self._offers, self._cache = offers, cache
        self._hypotheses = {hypothesis.name: hypothesis for hypothesis in theory.properties}
        self._named: dict[str, set[str]] = {}
        for hypothesis in theory.properties:
            self._named.setdefault(hypothesis.digest, set()).add(hypothesis.name)
        self._always = {*(a.digest for a in theory.axioms), *map(total_digest, theory.total)}
        self._digests: set[str] | None = None
        self._tasks: dict[str, list[Task]] = {}
        for task in self._work.tasks:
            self._tasks.setdefault(task.obligation.name, []).append(task)
        self._uses: dict[str, dict[int, frozenset[str]]] = {}
        """What each proof of a claim depends on, by the position of its task."""
        self._used: dict[str, dict[str, None]] = {}
        """What all proofs of a claim depend on, in the order in which they were made."""
        self._agenda: tuple[deque[str], set[str]] | None = None
        """The claims that may have open tasks, and all needed ones; None if they have changed."""
        self._ended = False
        self.dropped: set[str] = set()
        self.failed: list[Obligation] = []

    def select(
        self, roots: Sequence[str], deadline: Deadline, progress: Callable[[str], None]
    ) -> set[str]:
        """Prove some claims as far as possible; return the needed candidates that are proved."""
        start = meter().done
        self._agenda = None
        while deadline.remaining > 0 and (found := self._next(roots)) is not None:
            name, position, needed = found
            task = self._tasks[name][position]
            progress("selecting the derived lemmas that the proof needs")
            uses = self._prove(task, needed, deadline)
            if uses is None and name in self._candidates:
                self._drop(name)
                continue
            if uses is None:
                deadline = deadline.after_work(max(_AFTER_FAILURE, meter().done - start))
                self.failed.append(task.obligation)
            self._uses.setdefault(name, {})[position] = uses or frozenset()
            used = self._used.setdefault(name, {})
            if uses and not used.keys() >= uses:
                used.update(dict.fromkeys(sorted(uses)))
                self._agenda = None
        return self._proved(roots)

    def require(self, names: Set[str]) -> None:
        """Treat some dropped candidates as claims that have to be proved, and that may be used."""
        self.dropped -= names
        self._digests = None
        self._candidates = {n: at for n, at in self._candidates.items() if n not in names}

    @property
    def is_complete(self) -> bool:
        """Whether nothing has failed, and all claims that were begun are proved or dropped."""
        return not self.failed and self._ended

    def _next(self, roots: Sequence[str]) -> tuple[str, int, Collection[str]] | None:
        """Return an open task and all needed claims. Candidates come first, since they may fail."""
        if self._agenda is None:
            self._agenda = self._needed(roots)
        waiting, needed = self._agenda
        while waiting:
            done = self._uses.get(waiting[0], {})
            if len(done) < len(tasks := self._tasks_of(waiting[0])):
                self._ended = False
                return waiting[0], next(n for n in range(len(tasks)) if n not in done), needed
            waiting.popleft()
        self._ended = True
        return None

    def _needed(self, roots: Sequence[str]) -> tuple[deque[str], set[str]]:
        """Return the claims that the roots depend on: in the order to prove them, and as a set."""
        order = [*roots]
        needed = {*roots}
        for name in order:
            for used in self._used.get(name, ()):
                if used not in needed:
                    needed.add(used)
                    order.append(used)
        lemmas = (name for name in reversed(order) if name in self._candidates)
        return deque((*lemmas, *(name for name in order if name not in self._candidates))), needed

    def _tasks_of(self, name: str) -> list[Task]:
        if name not in self._tasks:
            tasks = self._generate((name,)).tasks
            self._tasks[name] = [task for task in tasks if task.obligation.name == name]
        return self._tasks[name]

    def _drop(self, name: str) -> None:
        self.dropped.add(name)
        self._digests = None
        self._agenda = None
        for user in [user for user, used in self._used.items() if name in used]:
            kept = {n: uses for n, uses in self._uses[user].items() if name not in uses}
            self._uses[user] = kept
            self._used[user] = dict.fromkeys(n for uses in kept.values() for n in sorted(uses))

    def _proved(self, roots: Sequence[str]) -> set[str]:
        """Return the candidates that the roots use, and whose proofs use no unproved candidate."""
        depends = {name: set[str]().union(*own.values()) for name, own in self._uses.items()}
        needed = closure({*roots}, depends) & self._candidates.keys()
        open_ = {n for n in needed if len(self._uses.get(n, ())) < len(self._tasks_of(n))}
        among = {name: depends.get(name, set()) & needed for name in needed}
        return {name for name in needed if open_.isdisjoint(closure({name}, among))}

    def _prove(
        self, task: Task, needed: Collection[str], deadline: Deadline
    ) -> frozenset[str] | None:
        """Return the names of the claims that a proof of a task uses; None if there is none."""
        given = self._candidates.keys() & needed
        digests = self._usable() if task.inductive else self._always
        core = self._cache.find(task.digest, digests, self._seal(task))
        for offered, effort in self._attempts(task, given) if core is None else ():
            if (core := self._attempt(task, given | offered, effort, deadline)) is not None:
                core = self._shrunk(task, core, given, offered, deadline)
                self._cache.store(task.digest, core, self._seal(task))
                break
        return None if core is None else frozenset((*self._names(core, given), *task.given))

    def _usable(self) -> Set[str]:
        """Return the digests of the axioms, and of the properties that are not dropped."""
        if self._digests is None:
            names = self._hypotheses.keys() - self.dropped
            self._digests = self._always.union(self._hypotheses[name].digest for name in names)
        return self._digests

    def _attempts(self, task: Task, given: Set[str]) -> Iterator[tuple[set[str], Effort]]:
        """Yield ever more candidates besides the `given` ones, each time with an effort."""
        offered: set[str] = set()
        yield offered, "alone"
        yield offered, "brief"
        others = self._candidates.keys() - given - self.dropped if task.inductive else set()
        for group in self._offers(task.obligation):
            if near := {n for n in (others & group) - offered if self._distance(task, n) <= 1}:
                offered = offered | near
                yield offered, "brief"
        yield others, "quick"

    def _distance(self, task: Task, name: str) -> int:
        """Return how many variables a property reads that a task does not."""
        return sum(symbol.mutable for symbol in self._hypotheses[name].symbols - task.symbols)

    def _attempt(
        self, task: Task, given: Set[str], effort: Effort, deadline: Deadline
    ) -> frozenset[str] | None:
        without = frozenset(self._candidates.keys() - given)
        finding = self._prover.prove(task, effort, (), deadline, without)
        return finding.core if finding.status == "unsat" else None

    def _shrunk(
        self, task: Task, core: frozenset[str], given: Set[str], offered: Set[str], end: Deadline
    ) -> frozenset[str]:
        """Return a core in which each new candidate is replaced by cheaper ones, if it can be."""
        kept = {*given}
        prices = {name: (self._distance(task, name), self._candidates[name]) for name in offered}
        while new := (self._names(core, kept) & offered) - kept:
            last = max(new, key=prices.__getitem__)
            earlier = {name for name in offered if prices[name] < prices[last]}
            if len(offered) > _MANY:
                earlier &= new
            if not earlier or not (found := self._attempt(task, kept | earlier, "brief", end)):
                kept.add(last)
            else:
                core = found
        return core

    def _names(self, core: Set[str], given: Set[str]) -> set[str]:
        """Return the properties of a core. Of equal ones, one that is needed anyway is taken."""

        def price(name: str) -> int:
            return 0 if name in given else self._candidates.get(name, -1)

        same = (self._named.get(digest, set()) - self.dropped for digest in core)
        return {min(sorted(names), key=price) for names in same if names}
