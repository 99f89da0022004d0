"""Making one attempt: a task and some hypotheses, encoded for one engine and given to Z3.

Budgets count the solver's own steps, not seconds, so an answer does not depend on how busy the
machine is. Each attempt has a fresh solver in a fresh context. How long a solver takes, and whether
E-matching finds a proof at all, depends on the terms that its context has seen before; so nothing
is proved differently for what was proved before it. That costs little, since formulas are
translated once, and copied from context to context by the solver itself.
"""

import itertools
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Final, Literal, NamedTuple

import z3

from accordant.deadline import Deadline, OutOfTime, spend
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    disjunction,
    free_variables,
    negation,
    size_of,
)
from accordant.prove.encoding import (
    Collections,
    Depth,
    Form,
    IntegerOrder,
    Matching,
    Projections,
    Signature,
    Translator,
    abstracted,
    assume,
    noticed,
    sum_lemmas,
    with_witnesses,
)
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.hypotheses import Hypotheses
from accordant.prove.light import keep_memory
from accordant.prove.obligations import Theory, has_integers, has_sums, opened, total_digest
from accordant.prove.solvers.attempts import SMALL, Attempt, Engine
from accordant.prove.solvers.blocking import BlockingInstantiation
from accordant.prove.solvers.direct import Direct, Tactic
from accordant.prove.solvers.instantiation import Instantiation

LONGEST: Final = 1e6
"""The seconds for an attempt that has no time limit."""

_TRANSLATION_WORK = 2e-5
"""The work of translating one subterm for Z3, with its triggers."""

_INSTANCES = 120
"""The most instances of totality in one attempt."""

_ITERATIONS = 4
"""The rounds of Z3's model-based instantiation with lists or maps, per `SMALL` of budget."""

_WITNESS = 6
"""With lists or maps, the weight of an instance that has a witness. Z3 stops at 20."""

_OWN = 5_000
"""The most formulas of tasks whose translations are cached."""

_FORMS: Final[dict[Engine, Form]] = {"forward": "forward", "both ways": "both ways"}


class Outcome(NamedTuple):
    """The answer to one attempt. Only `unsat` is a proof, from the hypotheses of the `core`."""

    status: Literal["unsat", "sat", "unknown"]
    core: frozenset[str] = frozenset()
    why: str = ""


@dataclass(slots=True)
class Counts:
    """Attempts, and by the digest of each hypothesis the instances that were made of it."""

    attempts: int
    instances: Counter[str]


def _total(symbol: Symbol) -> Term:
    """Return that a function of one argument has a value for all that is noticed."""
    argument, value = (Var(name, sort) for name, sort in zip("xy", symbol.arguments, strict=True))
    known = Quantified("exists", (value,), Apply(symbol, (argument, value)))
    return Quantified("forall", (argument,), disjunction((negation(noticed(argument)), known)))


class Engines:
    """Makes attempts at the tasks of one theory. It adds to `counts`, if there are any."""

    def __init__(self, theory: Theory, seed: int, counts: Counts | None = None) -> None:
        keep_memory()
        self._theory, self._seed, self._counts = theory, seed, counts
        self._singles = tuple(s for s in theory.symbols if s.kind == "the")
        roles = {s.result for s in self._singles}.union(
            s.arguments[0] for s in theory.total if s.mutable
        )
        self.owners = tuple(
            s
            for s in theory.symbols
            if not s.mutable and len(s.arguments) == 1 and s.result in roles
        )
        self.collections = Collections(theory.sorts, theory.members)
        orders = frozenset(s for s in theory.symbols if s.kind == "less")
        weight = _WITNESS if self.collections else 1
        self._matching = Matching(Translator(theory.members), theory.members, orders, weight)
        hypotheses = (*theory.axioms, *theory.properties)
        self.integers = (
            bool(self.collections)
            or any(INT in (*s.arguments, s.result) for s in theory.symbols)
            or any(has_integers(h.formula) for h in hypotheses)
        )
        self._seen: set[str] = set()
        self._summing: set[str] = set()  # of the digests that were seen
        self._task: Task | None = None
        self._lemmas: dict[tuple[object, ...], tuple[Term, ...]] = {}  # for that task
        self._translated: dict[tuple[str, Form | None], Any] = {}
        self._own: dict[tuple[Term, int, Form | None], Any] = {}
        """Formulas of tasks by their place there, as Z3 has them: those of an action share many."""

    def restricted(self, theory: Theory) -> Engines:
        """Return engines for a part of the theory. They share the translations of formulas."""
        part = copy(self)
        part._theory = theory
        part._task = None
        part._lemmas = {}
        for derived in ("_signature", "_order"):
            vars(part).pop(derived, None)
        return part

    @cached_property
    def _signature(self) -> Signature:
        return Signature(self._theory.symbols, self._theory.total, self._theory.members)

    @cached_property
    def _order(self) -> IntegerOrder:
        return IntegerOrder(self._theory.symbols, self._theory.total, self._theory.members)

    @cached_property
    def direct(self) -> Direct:
        """The engine for the direct encoding."""
        return Direct(self._theory.sorts, self._theory.members)

    def has_sums(self, formulas: Iterable[Term]) -> bool:
        """Whether there is a sum, which the size of a map is as well."""
        encode = self.collections.formula
        return any(has_sums(f) or (self.collections and has_sums(encode(f))) for f in formulas)

    def summing(self, hypotheses: Hypotheses) -> bool:
        """Whether one of some hypotheses has a sum. It is noted which do."""
        new = [h for h in hypotheses if h.digest not in self._seen]
        self._summing.update(h.digest for h in new if self.has_sums([h.formula]))
        self._seen.update(h.digest for h in new)
        return any(h.digest in self._summing for h in hypotheses)

    def run(self, task: Task, hypotheses: Hypotheses, attempt: Attempt, seconds: float) -> Outcome:
        """Make one attempt with these hypotheses."""
        if task is not self._task:
            self._task = task
            self._lemmas.clear()
            if len(self._own) > _OWN:
                self._own.clear()
        if attempt.engine == "direct":
            return self._directly(task, hypotheses, attempt, seconds)
        if attempt.projected:
            return self._projected(task, hypotheses, attempt, seconds)
        if self._counts is not None:
            self._counts.attempts += 1
        formulas = opened(task.formulas) if attempt.opened else task.formulas
        self.summing(hypotheses)
        if self.collections:
            formulas, hypotheses = self.collections.question(
                formulas, hypotheses, attempt.laws, attempt.engine in _FORMS
            )
            laws = [h for h in hypotheses if h.digest not in self._seen]  # encoded already
            self._summing.update(h.digest for h in laws if has_sums(h.formula))
            self._seen.update(h.digest for h in laws)
        if attempt.is_model_based:
            outcome = self._instantiate(task, formulas, hypotheses, attempt, seconds)
        else:
            try:
                outcome = self._check(task, formulas, hypotheses, attempt, seconds)
            except OutOfTime:
                return Outcome("unknown", why="timeout")
        return outcome._replace(core=outcome.core - self.collections.law_digests)

    def _projected(
        self, task: Task, hypotheses: Hypotheses, attempt: Attempt, seconds: float
    ) -> Outcome:
        """Make an attempt with `projections`. Its core has the digests of the given hypotheses."""
        projections = Projections(hypotheses)
        weaker = {projections.hypothesis(one): one.digest for one in hypotheses}
        laws = [*projections.laws()]
        task = replace(task, formulas=tuple(map(projections.formula, task.formulas)))
        outcome = self.run(task, (*weaker, *laws), attempt._replace(projected=False), seconds)
        given = {one.digest: digest for one, digest in weaker.items()}
        used = outcome.core.difference(law.digest for law in laws)
        return outcome._replace(core=frozenset(given.get(digest, digest) for digest in used))

    def _directly(
        self, task: Task, properties: Hypotheses, attempt: Attempt, seconds: float
    ) -> Outcome:
        assert task.question is not None
        given = {h.digest: h.source or h.formula for h in (*self._theory.axioms, *properties)}
        tactic = Tactic(attempt.budget, attempt.reach, self._seed + attempt.seed, attempt.split)
        core = self.direct.prove(task.question, given, tactic, seconds)
        if core is None:
            return Outcome("unknown")
        return Outcome("unsat", core.union(map(total_digest, self._theory.total)))

    def _check(
        self,
        task: Task,
        formulas: tuple[Term, ...],
        hypotheses: Hypotheses,
        attempt: Attempt,
        seconds: float,
    ) -> Outcome:
        """Give the quantified formulas to Z3; raise `OutOfTime` if they take too long to encode."""
        form = _FORMS.get(attempt.engine)
        deadline = Deadline(seconds)
        translator = self._matching.translator
        solver = z3.SimpleSolver(ctx=z3.Context())
        solver.set("timeout", max(1, int(seconds * 1000)))
        solver.set("rlimit", attempt.budget)
        solver.set("random_seed", self._seed + attempt.seed)
        solver.set("mbqi", form is None)
        solver.set("arith.nl.nra", False)  # on products of variables it runs past the budget
        if self.collections:
            solver.set("mbqi.max_iterations", _ITERATIONS * attempt.budget // SMALL)
        if self.integers and attempt.seed in (0, 1, 3, 5):
            solver.set("arith.solver", 2)  # simplex alone: mostly quicker, and it counts its steps
        if any(map(has_sums, formulas)) or any(h.digest in self._summing for h in hypotheses):
            formulas = self._without_sums(formulas, hypotheses, attempt.sums)
        for number, formula in enumerate(formulas):
            key = (formula, number, form)
            if key not in self._own:
                self._own[key] = self._formula(formula, form, str(number), deadline)
            assume(solver, self._own[key])
        if form is not None:
            for fact in self._notice(formulas):
                assume(solver, fact)
        for hypothesis in hypotheses:
            digest = hypothesis.digest
            known = self._translated.get((digest, form))
            if known is None:
                formula = hypothesis.formula
                if digest in self._summing:
                    formula = abstracted(with_witnesses(formula))
                known = self._formula(formula, form, digest, deadline)
                self._translated[digest, form] = known
            assume(solver, known, digest)
        if attempt.total:
            used = task.symbols.union(*(h.symbols for h in hypotheses))
            functions = [
                f for f in self._theory.total if f in used and (f.mutable or attempt.opened)
            ]
            for symbol, rows in self._totality(formulas, functions, attempt.owners):
                total = [translator.term(row) for row in rows]
                if form is not None:
                    total += [translator.term(noticed(row.arguments[-1])) for row in rows]
                if attempt.opened and symbol.mutable and len(symbol.arguments) == 2:
                    total.append(
                        self._formula(_total(symbol), form, total_digest(symbol), deadline)
                    )
                assume(solver, z3.And(total), total_digest(symbol))
        answer = self._ask(solver)
        spend(0.01 + 2.5e-7 * solver.statistics().get_key_value("rlimit count"))
        if answer == z3.unsat:
            core = frozenset(str(literal) for literal in solver.unsat_core())
            return Outcome("unsat", core)
        return (
            Outcome("sat") if answer == z3.sat else Outcome("unknown", why=solver.reason_unknown())
        )

    def _without_sums(
        self, formulas: tuple[Term, ...], hypotheses: Iterable[Hypothesis], depth: Depth
    ) -> tuple[Term, ...]:
        """Return the formulas of a task and the lemmas about its sums, abstracted."""
        summing = tuple(h.formula for h in hypotheses if h.digest in self._summing)
        key = (formulas, summing, depth)
        if key not in self._lemmas:
            own, given = ([*map(with_witnesses, some)] for some in (formulas, summing))
            lemmas = sum_lemmas(own, given, self._theory.members, depth)
            self._lemmas[key] = tuple(map(abstracted, (*own, *lemmas)))
        return self._lemmas[key]

    def _instantiate(
        self,
        task: Task,
        formulas: Sequence[Term],
        hypotheses: Sequence[Hypothesis],
        attempt: Attempt,
        seconds: float,
    ) -> Outcome:
        """Give Z3 the instances that its models break. With integers the question is weakened."""
        weakened = self.integers or any(map(has_integers, formulas))
        if weakened:
            signature, formulas, hypotheses = self._order.question(formulas, hypotheses)
        else:
            signature = self._signature
        laws = self.collections.law_digests
        ranked = [
            (h, int(h.name != task.obligation.name and h.digest not in laws)) for h in hypotheses
        ]
        kind = BlockingInstantiation if attempt.engine == "blocking" else Instantiation
        search = kind(signature, formulas, ranked, self._seed + attempt.seed)
        search.elements = attempt.elements
        result = search.run(time.monotonic() + seconds, attempt.horizon, attempt.budget)
        if self._counts is not None:
            self._counts.instances += search.instances
        if result.status == "unsat":
            return Outcome("unsat", self._order.core(result.core) if weakened else result.core)
        return Outcome("sat" if result.status == "sat" else "unknown", why="too many instances")

    def _ask(self, solver: Any) -> Any:
        if (counts := self._counts) is None:
            return solver.check()

        def count(reason: Any, *_: object) -> None:
            if reason is not None and reason.decl().name() == "inst":
                counts.instances[reason.arg(0).qid()] += 1

        listening = z3.OnClause(solver, count)
        answer = solver.check()
        del listening
        return answer

    def _formula(self, formula: Term, form: Form | None, label: str, deadline: Deadline) -> Any:
        spend(_TRANSLATION_WORK * size_of(formula))
        if self._counts is not None:
            self._matching.translator.label = label
        if form is None:
            return self._matching.translator.term(formula)
        return self._matching.formula(formula, form, label, deadline)

    def _notice(self, formulas: Iterable[Term]) -> Iterator[Any]:
        """Yield that the constants are noticed."""
        free = frozenset().union(*map(free_variables, formulas))
        for variable in sorted(free, key=lambda v: v.name):
            fact = self._matching.constant(variable)
            if fact is not None:
                yield fact
        for symbol in self._theory.symbols:
            least = not symbol.arguments and not symbol.mutable and symbol.result != BOOL
            if least and symbol.result not in self._theory.members:
                yield self._matching.translator.term(noticed(Apply(symbol, ())))

    def _totality(
        self, formulas: Iterable[Term], functions: Iterable[Symbol], owners: bool
    ) -> Iterator[tuple[Symbol, list[Apply]]]:
        """Yield for each function the rows `f(c, v)` for constants `c` of a task's formulas.

        `owners`: and for the nodes that belong to these, as the owner of a ballot does.
        """
        constants: dict[Sort, list[Term]] = {}
        free = frozenset().union(*map(free_variables, formulas))
        for variable in sorted(free, key=lambda v: (len(v.name), v.name)):
            constants.setdefault(variable.sort, []).append(variable)
        for node in self._singles:  # a handler of another role has no constant for it
            constants.setdefault(node.result, [Apply(node, ())])
        if owners:
            given = {sort: tuple(terms) for sort, terms in constants.items()}
            for owner in self.owners:
                found = [Apply(owner, (term,)) for term in given.get(owner.arguments[0], ())]
                constants.setdefault(owner.result, []).extend(found)
        count = 0
        for symbol in functions:
            rows: list[Apply] = []
            *arguments, result = symbol.arguments
            for columns in itertools.product(*(constants.get(sort, []) for sort in arguments)):
                count += 1
                if count > _INSTANCES:
                    break
                rows.append(Apply(symbol, (*columns, Var(f"t{count}", result))))
            if rows:
                yield symbol, rows
