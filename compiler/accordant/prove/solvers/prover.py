"""Proving one obligation: the rows of a table in `attempts`, one by one, until one is a proof.

Only `unsat` is a proof. `sat` on a question with quantifiers is a hint: the state may be one in
which a function has no value, or a sum a wrong one.

Where the theory has hints, the attempts are made with the hinted hypotheses alone, and then with
all. Hints are not trusted: a proof from fewer hypotheses is a proof, and a failure with them counts
for nothing. In the same way, a large theory is first cut down to the task's `parts`.
"""

import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Final, Literal, assert_never

from accordant.deadline import Deadline
from accordant.model.term import BOOL, INT, Join, is_nonlinear, subterms
from accordant.prove.encoding import Depth, Projections
from accordant.prove.goals import Task
from accordant.prove.hypotheses import FirstOrder, Hypotheses, Parts, Selector
from accordant.prove.light import digest
from accordant.prove.obligations import Effort as Effort
from accordant.prove.obligations import Failures, has_integers, opened
from accordant.prove.obligations import Finding as Finding
from accordant.prove.obligations import Theory as Theory
from accordant.prove.solvers.attempts import HIGHEST, MEDIUM, TABLES, Attempt
from accordant.prove.solvers.engines import LONGEST, Counts, Engines, Outcome

_LOW_STEPS: Final = 100_000
_LOW_WORK: Final = 3_000
"""The largest "low" budgets, for Z3 and for model-based instantiation. Most proofs need less,
while an attempt that fails often uses all that it gets."""

_STEP_WORK: Final = 3e-7
"""About the work of one of Z3's steps."""

_WHY: Final = dict.fromkeys(("canceled", "max. resource limit exceeded"), "too many steps")
"""Z3's reasons for giving up, where they would mislead."""

_WITHOUT_MAPS: Final = "without maps, "
"""Begins the name of an attempt that had no laws of maps."""

_PRODUCTS: Final = (
    "it does not follow from what the solver knows of a product of two variables: its sign, the "
    "factors 0 and 1, and that equal factors give equal products. A division by a variable "
    "involves such a product"
)


class Prover:
    """Proves tasks over one theory, one after the other."""

    def __init__(
        self,
        theory: Theory,
        seed: int,
        counts: Counts | None = None,
        engines: Engines | None = None,
    ) -> None:
        self._theory, self._seed, self._counts = theory, seed, counts
        self._engines = engines or Engines(theory, seed, counts)
        self._selector = Selector(theory)
        self._worked: dict[str, Attempt] = {}  # the movable row that last proved one, by name
        self._latest: tuple[Task, Prover | None] | None = None  # see `_for_parts`

    @cached_property
    def _without_maps(self) -> tuple[FirstOrder, Prover] | None:
        """What proves without the laws of maps, if maps are all that is not first-order."""
        theory, collections = self._theory, self._engines.collections
        maps = collections and not collections.has_lists
        if not maps or any(INT in (*s.arguments, s.result) for s in theory.symbols):
            return None
        part = FirstOrder(collections, theory.symbols, theory.properties)
        axioms, given = (tuple(map(part.hypothesis, h)) for h in (theory.axioms, theory.properties))
        weaker = Theory(axioms, given, part.symbols, theory.total, theory.members)
        return part, Prover(weaker, self._seed, self._counts)

    @cached_property
    def _parts(self) -> Parts:
        return Parts(self._theory)

    def _for_parts(self, task: Task) -> Prover | None:
        """Return a prover for the parts of a large theory that a task mentions, if they are few."""
        if self._latest is None or self._latest[0] is not task:
            theory = self._parts.theory_for(task, bool(self._engines.collections))
            smaller = None
            if theory is not None:
                smaller = Prover(theory, self._seed, self._counts, self._engines.restricted(theory))
            self._latest = task, smaller
        return self._latest[1]

    def table(self, task: Task) -> str:
        """Return the name of the table of attempts for a task."""
        if collections := self._engines.collections:
            return "lists" if collections.has_lists else "integers"
        integers = self._engines.integers or any(map(has_integers, task.formulas))
        return "integers" if integers else "first-order"

    def prove(
        self,
        task: Task,
        effort: Effort,
        near: Iterable[frozenset[str]],
        deadline: Deadline,
        without: frozenset[str] = frozenset(),
        failed: Failures | None = None,
    ) -> Finding:
        """Try to prove `task` until `deadline`, `without` the properties of some names.

        `near` are cores of earlier proofs of the same formulas, possibly with other hypotheses.
        Attempts that fail are added to `failed`, so that a later call continues after them.
        """
        failed = {} if failed is None else failed
        start, cores = time.process_time(), tuple(near)
        # Try weaker theories first. A proof in one of them is a proof in the whole.
        if (smaller := self._for_parts(task)) is not None:
            found = smaller.prove(task, effort, cores, deadline, without, failed)
            # Brief attempts often fail, and are not worth repeating with the whole theory.
            if found.status in ("unsat", "late") or effort == "minimal":
                return found
        if self._without_maps and (part := self._without_maps[0].task(task)):
            found = self._without_maps[1].prove(part, effort, cores, deadline, without, failed)
            if found.status == "unsat":
                return replace(found, attempt=_WITHOUT_MAPS + found.attempt)
        for left_out in dict.fromkeys((self._selector.unhinted(task), frozenset[str]())):
            found = self._prove(task, effort, cores, left_out, without, deadline, failed)
            if found.status in ("unsat", "late"):
                break
        return replace(found, seconds=time.process_time() - start)

    def repeat(self, task: Task, name: str, seconds: float) -> frozenset[str] | None:
        """Make the attempt of a name with all hypotheses, and return the core of its proof.

        A name can only select a row of the task's own table, so it is as sound as that row.
        """
        if name.startswith(_WITHOUT_MAPS):
            if not (self._without_maps and (part := self._without_maps[0].task(task))):
                return None
            return self._without_maps[1].repeat(part, name.removeprefix(_WITHOUT_MAPS), seconds)
        row = next((row for row in TABLES[self.table(task)] if row.name == name), None)
        usable = self._selector.usable(task)
        if row is None or not self._applies(row._replace(when=""), task, usable, hinted=False):
            return None
        usable = self._selector.direct(usable) if row.engine == "direct" else usable
        outcome = self._engines.run(task, usable, row, min(seconds, LONGEST))
        return outcome.core if outcome.status == "unsat" else None

    def _prove(
        self,
        task: Task,
        effort: Effort,
        cores: Sequence[frozenset[str]],
        left_out: frozenset[str],
        without: frozenset[str],
        deadline: Deadline,
        failed: Failures,
    ) -> Finding:
        """Make the attempts of the task's table in order, until one answers unsat.

        Soundness rests on one branch: the result is "unsat" only if an engine has said so. The rest
        saves time on an obligation that is false, such as agreement in a Paxos whose acceptors
        forget their promises. Once the solver has found a state that satisfies all hypotheses, a
        larger budget cannot help. Only an attempt that assumes more can, so the others are skipped.
        A wrong skip loses a proof, but never makes one.

        The properties that are `left_out` have no hint for this task, and `prove` tries again with
        them. Those in `without` must not be used at all.
        """
        usable = tuple(h for h in self._selector.usable(task, without) if h.name not in left_out)
        table, engines = self.table(task), self._engines
        sums = table != "first-order" and self._has_sums(task, usable)
        rows = [
            row
            for row in TABLES[table]
            if row.is_part_of("normal" if effort == "low" else effort)
            and self._applies(row, task, usable, bool(left_out))
        ]
        if table == "first-order":
            rows = self._reordered(rows, task)
        status: Literal["sat", "unknown"] = "unknown"
        reason, total = "the solver gave up", False  # total: all functions are so in that state
        too_few = 0  # the depth of lemmas about sums with which the solver has found a state
        made = set[object]()
        stuck_on_product = False
        is_incomplete = False
        is_cut = False  # whether an attempt had only a part of its budget, for lack of work
        for attempt, hypotheses in self._attempts(task, rows, usable, cores):
            left = min(deadline.remaining, LONGEST)
            if left <= 0:
                return Finding("late", frozenset(), "out of time", 0.0)
            model_based = attempt.is_model_based
            if stuck_on_product and attempt.efforts == HIGHEST:
                continue  # these differ in budget, and the solver did not stop for lack of it
            if status == "sat" and not (attempt.opened if total else attempt.total or model_based):
                continue  # a state was found with no less assumed
            # These lemmas about sums have already allowed a state, so wait for a row with more.
            if attempt.sums <= too_few and not (
                model_based or (attempt.total and self._theory.total)
            ):
                continue
            whole = (  # nothing is left out or weakened, so a state means something
                attempt.hypotheses in ("all", "stratified")
                and len(hypotheses) == len(usable)
                and (attempt.engine == "z3" or (model_based and table == "first-order"))
                and attempt.when != "hinted"
            )
            # Shrink a budget that is far beyond the work that remains. A failure then says nothing
            # about the obligation, so it is reported as a lack of time.
            most = max(MEDIUM, deadline.work_left / _STEP_WORK)
            if not model_based and attempt.budget > 2 * most:
                attempt = attempt._replace(budget=round(most))
                is_cut = True
            small = _LOW_WORK if model_based else _LOW_STEPS
            if effort == "low" and attempt.budget > small:
                attempt = attempt._replace(budget=small)
                is_cut = True
            # Identify an attempt by what the solver is given, not by the row that led to it.
            bare = attempt._replace(
                efforts=(), hypotheses="all", when="", movable=False, repeated=False
            )
            key = bare, whole, *(h.digest for h in hypotheses)
            if key in made:
                continue  # two selections have given the same hypotheses
            made.add(key)
            memo = digest(repr((table, self._seed, task.inductive, key)))
            if (known := failed.get(memo)) is not None:
                outcome = Outcome(known[0], why=known[1])
            else:
                outcome = engines.run(task, hypotheses, attempt, left)
            if outcome.status == "unsat":
                if attempt.movable:
                    self._worked[_action(task)] = self._worked[task.obligation.name] = attempt
                axioms = self._theory.axioms if attempt.engine == "direct" else ()
                given = frozenset(one.name for one in (*axioms, *hypotheses))
                return Finding("unsat", outcome.core, "", 0.0, attempt=attempt.name, given=given)
            # One that the clock has ended may yet succeed.
            if deadline.seconds_left > 0:
                failed[memo] = outcome.status, outcome.why
            if attempt.engine != "z3" and not model_based:
                continue  # E-matching assumes less than is known
            # The laws of lists, maps and sums are incomplete, so the solver's state may be
            # impossible: a sum in it need not equal the total of its summands.
            if outcome.status == "sat" and engines.collections:
                reason = "it does not follow from the invariants and the laws of lists and maps"
                is_incomplete = True
            elif outcome.status == "sat" and sums and not model_based and attempt.sums < max(Depth):
                too_few = max(too_few, attempt.sums * whole)
                reason = "it does not follow from what the solver knows of sums"
                is_incomplete = False
            elif outcome.status == "sat" and whole:
                status, reason = "sat", "the solver found a state in which it fails"
                total = model_based
                if attempt.total:
                    break
            elif status != "sat" and outcome.status == "unknown":
                reason = f"the solver gave up ({_WHY.get(outcome.why, outcome.why)})"
                is_incomplete = False
                if "theory arithmetic" in outcome.why and _has_product(task, hypotheses):
                    stuck_on_product = True
        if is_cut and status != "sat":
            return Finding("late", frozenset(), "out of time", 0.0)
        if stuck_on_product and status != "sat":
            reason = _PRODUCTS
            is_incomplete = False
        return Finding(status, frozenset(), reason, 0.0, is_incomplete=is_incomplete)

    def _has_sums(self, task: Task, usable: Hypotheses) -> bool:
        return self._engines.has_sums(task.formulas) or self._engines.summing(usable)

    def _applies(self, row: Attempt, task: Task, usable: Hypotheses, hinted: bool) -> bool:
        selector = self._selector
        if row.engine == "direct" and task.question is None:
            return False
        if row.projected and not Projections(usable):
            return False
        match row.when:
            case "":
                return True
            case "hinted":  # this is the pass with the hinted hypotheses alone
                return hinted
            case "probe":  # its long guard has most of what a proof needs
                return (action := task.obligation.action) is not None and action.is_probe
            case "comprehension":  # the rows before it say little of the list that one builds
                return any(isinstance(part, Join) for f in task.formulas for part in subterms(f))
            case "sums":  # otherwise, more lemmas about them change nothing
                return self._has_sums(task, usable)
            case "no sums":  # in the task itself
                return not self._engines.has_sums(task.formulas)
            case "only maps":
                return self._without_maps is not None
            case "openable":  # `opened` has constants or next values to add
                counters = not all(symbol.mutable for symbol in self._theory.total)
                return counters or opened(task.formulas) != task.formulas
            case "wide":
                return any(s.is_history and s.arguments.count(BOOL) > 1 for s in task.symbols)
            case "no projections":
                return not Projections(usable)
            case "heavy":  # not all properties are light
                return len(selector.light(task, usable)) < len(usable)
        assert_never(row.when)

    def _attempts(
        self, task: Task, rows: list[Attempt], usable: Hypotheses, cores: Sequence[frozenset[str]]
    ) -> Iterator[tuple[Attempt, Hypotheses]]:
        """Yield each row with each of its sets of hypotheses."""
        for row in rows:
            among = self._selector.direct(usable) if row.engine == "direct" else usable
            for hypotheses in self._selector.select(row.hypotheses, task, among, cores):
                yield row, hypotheses

    def _reordered(self, rows: list[Attempt], task: Task) -> list[Attempt]:
        """Permute the movable rows, so that the one that last proved something of an action leads.

        What a proof takes depends more on its action than on its property, whose row comes next.
        """
        movable = (row for row in rows if row.movable)
        worked = [self._worked.get(key) for key in (_action(task), task.obligation.name)]
        moved = iter(sorted(movable, key=lambda row: [row != one for one in worked]))
        return [next(moved) if row.movable else row for row in rows]


def _has_product(task: Task, hypotheses: Hypotheses) -> bool:
    formulas = (*task.formulas, *(hypothesis.formula for hypothesis in hypotheses))
    return any(is_nonlinear(part) for formula in formulas for part in subterms(formula))


def _action(task: Task) -> str:
    action = task.obligation.action
    return "" if action is None else action.name
