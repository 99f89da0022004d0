"""Validates a module, part by part.

For each event of each role, the code is run from any state. The first of the model's handlers whose
guard can be satisfied must describe the result; if there is none, the event must be ignored. A goal
that is not proved is a difference only if running the code on a concrete input confirms it.

Events and answers are assumed to have their types, and a message that no step can send is not
examined. This must hold of each part of a step:

- variables: Each has the model's value, and no other attribute changes.
- durable writes: `Persist` comes first, and takes each stored place from its old value to its new
  one. A write is `initial` only if its value is. A redundant write is allowed.
- messages: The same multiset. On `fifo` links, the same sequence.
- outputs, timers: The same sequence of outputs, and of operations on each timer, with the spec's
  delays. A loop over a set may take any order.
- `pick`: The code's choice is one that the model allows. Another valid choice passes too.
- `ask`: The question has the spec's arguments, its own key and no answer yet. It is the only
  effect, and nothing has changed.
- errors: The code raises only where an assertion or index obligation of the model fails, which the
  spec's proof excludes.
- searches: The step is right both if the code scans and for every answer that an index may give.
  Each earlier write of the operation has been passed to the index.
- indexes: An index has entries only for stored rows, and an entry changes only with the writes that
  `_INDEXES` lists for it.
- recovery: From any store with one write per place, in any order, the constructor gives the state
  that a crash leaves in the model.
"""

import ast
import itertools
import sys
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from types import CodeType, ModuleType
from typing import Final

from accordant.lower.protocol import lower
from accordant.model.system import Model
from accordant.typecheck.tree import checked
from accordant.validation import algebra, logic
from accordant.validation.actions import Handler
from accordant.validation.differences.concrete import load
from accordant.validation.differences.confirm import Confirmation
from accordant.validation.differences.witness import SIZES, Input, small_inputs
from accordant.validation.durability import Durability
from accordant.validation.events import Event, Vocabulary
from accordant.validation.indexing.index_upkeep import Upkeep
from accordant.validation.indexing.indexes import Index
from accordant.validation.logic import FALSE, INT, TRUE, ZERO, Term, all_of, both, either, negate
from accordant.validation.obligations import Goal, Obligations
from accordant.validation.python.interpreter import Interpreter
from accordant.validation.python.library import Stored
from accordant.validation.python.nodes import Node, Run
from accordant.validation.python.source import Class, Source, Unsupported
from accordant.validation.result import INDEXES, Check, Difference, Validation
from accordant.validation.schema import Schema, Undecidable
from accordant.validation.semantics import Semantics
from accordant.validation.solver import Effort, Query
from accordant.validation.types import Type, UnionType
from accordant.validation.typings import Typings
from accordant.validation.upgrade_code import UpgradeCode, as_module
from accordant.validation.world import World, unknown

_EFFORTS: Final = (Effort(1_000_000), Effort(2_000_000, 2, instances=True), Effort(3_000_000, 4))
_SEARCHED: Final = 4
"""For how many open goals of one part a concrete difference is sought."""
INTERNAL: Final = "the validator has an internal error"
_STACK: Final = 20_000


def validate(
    source: str,
    protocol: checked.Protocol,
    model: Model,
    *,
    upgrades: Sequence[UpgradeCode] = (),
    seconds: float | None = None,
    progress: Callable[[Check], None] | None = None,
) -> Validation:
    """Validate the text of a module against the model of its spec, and its code for `upgrades`.

    After `seconds`, the remaining parts are undecided. Without that limit the result depends on
    the arguments alone. `progress` gets each verdict as it is reached.
    """
    checks: dict[str, Check] = {}
    clock, limit = _Clock(seconds), sys.getrecursionlimit()
    with logic.session():
        algebra.HANDLES.clear()
        sys.setrecursionlimit(max(limit, _STACK))
        try:
            run = partial(_module, source, protocol, model, upgrades, clock)
            for check in _checked("", "module", run):
                known = checks.get(check.title, check)
                worse = Validation((known, check)).status != known.status
                checks[check.title] = check if worse else known
                if progress is not None:
                    progress(check)
        finally:
            sys.setrecursionlimit(limit)
            algebra.HANDLES.clear()
    return Validation(tuple(checks.values()))


class _Clock:
    def __init__(self, seconds: float | None) -> None:
        self._end = None if seconds is None else time.monotonic() + seconds

    def left(self) -> float | None:
        """Return the seconds that are left; raise `Undecidable` if there are none."""
        if self._end is not None and time.monotonic() >= self._end:
            raise Undecidable("the time limit was reached")
        return None if self._end is None else self._end - time.monotonic()


def _checked(role: str, name: str, run: Callable[[], Iterator[Check]]) -> Iterator[Check]:
    """Yield the verdicts of a part, and one for what ends it early."""
    try:
        yield from run()
    except Unsupported as error:
        yield Check(role, name, "unsupported", error.reason, error.line)
    except Undecidable as error:
        yield Check(role, name, "undecided", str(error))
    except RecursionError:
        yield Check(role, name, "undecided", "it is too large")
    except Exception as error:  # no text of a module may end a build with a traceback
        yield Check(role, name, "undecided", f"{INTERNAL}: {error!r}")


def _module(
    text: str,
    protocol: checked.Protocol,
    model: Model,
    upgrades: Sequence[UpgradeCode],
    clock: _Clock,
) -> Iterator[Check]:
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(text)
        code = _compiled(tree)
    except (SyntaxError, ValueError, MemoryError) as error:
        line = getattr(error, "lineno", None)
        yield Check("", "module", "unsupported", f"it is not valid Python: {error}", line)
        return
    source = Source(tree)
    schema = Schema(source, protocol, model)
    module = _imported(source, code)
    for role in protocol.roles:
        yield from _checked(role.type.name, "dispatch", partial(_role, schema, role, module, clock))
    for upgrade in upgrades:
        for check in _checked("", "module", partial(_upgrade_code, source, upgrade, clock)):
            yield replace(check, name=f"{check.name} ({upgrade.title})")


def _upgrade_code(outer: Source, upgrade: UpgradeCode, clock: _Clock) -> Iterator[Check]:
    clock.left()
    tree = as_module(outer, upgrade)
    source = Source(tree)
    schema = Schema(source, upgrade.protocol, lower(upgrade.protocol))
    module = _imported(source, _compiled(tree))

    def checks(role: checked.Role) -> Iterator[Check]:
        validator = _Role(schema, role, module, clock)
        return validator.old_version() if upgrade.key == "old" else validator.migrations()

    for role in upgrade.protocol.roles:
        if upgrade.key == "old" or role.handlers:  # the runtime creates no node of the others
            yield from _checked(role.type.name, "dispatch", partial(checks, role))


def _compiled(tree: ast.Module) -> CodeType:
    with warnings.catch_warnings(action="ignore"):
        return compile(tree, "<module under validation>", "exec", dont_inherit=True)


def _imported(source: Source, code: CodeType) -> ModuleType:
    interpreter = Interpreter(source)
    for call in source.calls:
        interpreter.line = call.lineno
        interpreter.attempt(TRUE, partial(interpreter.constant, call))
    for fault in interpreter.faults[:1]:
        error = Unsupported(f"at its import, {fault.reason}")
        error.line = fault.line
        raise error
    return load(code, source)


def _role(schema: Schema, role: checked.Role, module: ModuleType, clock: _Clock) -> Iterator[Check]:
    return _Role(schema, role, module, clock).checks()


@dataclass(frozen=True, slots=True)
class _Claim:
    """Under the `premise` and the `Typings`, all the goals of one of the `attempts` hold."""

    name: str
    premise: Term
    attempts: Sequence[Callable[[], list[Goal]]]
    confirm: Callable[[Input], Difference | None]
    line: int | None


class _Role:
    """Validates the class of one role."""

    def __init__(
        self, schema: Schema, role: checked.Role, module: ModuleType, clock: _Clock
    ) -> None:
        self._name, self._clock = role.type.name, clock
        self._world = world = World(schema, role)
        self._semantics = semantics = Semantics(world)
        self._vocabulary = vocabulary = Vocabulary(world)
        self._durability = Durability(semantics, vocabulary)
        self._node = Node(semantics, vocabulary)
        self._obligations = Obligations(semantics, vocabulary, self._durability)
        self._confirm = Confirmation(module, semantics, vocabulary, self._durability, self._node)
        self._typings = Typings(world.typings)
        typings = set(world.typings)
        self._facts = all_of(fact for fact in world.facts if fact not in typings)
        self._assume()

    def _assume(self) -> None:
        """Add what the spec assumes of constants, and check that thresholds are monotone."""
        world, model = self._world, self._world.schema.model
        for axiom in model.axioms:
            if axiom.origin == "assumption":
                self._facts = both(self._facts, self._semantics.assumption(axiom.formula, {}))
        for quorum in model.quorums:
            small, large, total = (logic.fresh(INT) for _ in range(3))
            totals = {} if quorum.base is None else {quorum.of.name: total}
            of_nodes = quorum.met is None and quorum.base is None
            most = world.size(quorum.of.name) if of_nodes else total
            sizes = both(*map(logic.at_most, (ZERO, small, large), (small, large, most)))
            holds = partial(world.holds, quorum.threshold, totals=totals)
            monotone = logic.implies(both(sizes, holds(small)), holds(large))
            if not self._proves(both(self._facts, self._typings.all, negate(monotone))):
                raise Undecidable(f"a superset of a quorum `{quorum.name}` may be no quorum")

    def checks(self) -> Iterator[Check]:
        """Yield the verdicts."""
        yield from self._constructors()
        for event in self._vocabulary.events():
            yield from self._handlers(event)

    def _constructors(self) -> Iterator[Check]:
        """Yield the verdicts on the constructors of the role and of values, and on the indexes."""
        for name, stored in ("initial state", False), ("recovery", True):
            yield from _checked(self._name, name, partial(self._constructor, name, stored))
        yield from _checked(self._name, "dispatch", self._records)
        for index in self._node.service.indexes:
            yield from _checked(self._name, INDEXES, partial(self._index, index))

    def old_version(self) -> Iterator[Check]:
        """Yield the verdicts on a role without handlers, and on the constructors of its events."""
        yield from self._constructors()
        known = self._vocabulary
        for types in known.messages, known.requests, known.outputs, known.timers:
            for type_ in types.values():
                if type_.class_ is not None and "__post_init__" in type_.class_.methods:
                    yield self._keeps(type_, type_.class_)

    def migrations(self) -> Iterator[Check]:
        """Yield the verdicts on a role of a migration, which takes only requests."""
        yield from self._constructors()
        for event in self._vocabulary.events():
            if event.method == "request":
                yield from self._handlers(event, direct=True)

    def _handlers(self, event: Event, direct: bool = False) -> Iterator[Check]:
        names = [action.handler for action in event.actions if not action.raises]
        for check in _checked(self._name, "", partial(self._event, event, direct)):
            yield from (
                replace(check, name=n)
                for n in ([check.name] if check.name else names or ["dispatch"])
            )

    def _constructor(self, name: str, recovers: bool) -> Iterator[Check]:
        stored, present = Stored(()), dict[str, Term]()
        expected = {**self._semantics.before, **self._semantics.initial}
        if recovers:
            stored, expected, present = self._durability.store()
        run = self._node.construct(stored)
        goals = partial(self._obligations.state, run, expected)
        confirm = partial(self._confirm.constructor, expected, present)
        yield self._decide(_Claim(name, self._facts, [goals], confirm, self._line("__init__")))

    def _records(self) -> Iterator[Check]:
        """Check that the constructors of records and cases keep values of their types."""
        schema = self._world.schema
        for class_ in schema.source.classes.values():
            whole = class_.type
            for type_ in whole.cases if isinstance(whole, UnionType) else (whole,):
                if "__post_init__" in class_.methods and getattr(type_, "class_", None) is class_:
                    yield self._keeps(type_, class_)

    def _keeps(self, type_: Type, class_: Class) -> Check:
        value, valid = unknown(type_)
        goals = partial(self._obligations.kept, self._node.rebuilt(value), value)
        premise, line = both(self._facts, valid), class_.methods["__post_init__"].lineno
        return self._decide(_Claim("dispatch", premise, [goals], lambda _: None, line))

    def _index(self, index: Index) -> Iterator[Check]:
        """Check that the runtime can keep an index up to date, on which the searches rely."""
        goals = Upkeep(self._node, index).goals
        yield self._decide(
            _Claim(INDEXES, self._facts, [goals], lambda _: None, self._line(index.entry))
        )

    def _line(self, *methods: str) -> int | None:
        found = (self._node.class_.methods.get(name) for name in methods)
        return next((method.lineno for method in found if method is not None), None)

    def _event(self, event: Event, direct: bool = False, indexed: bool = False) -> Iterator[Check]:
        self._clock.left()
        run = self._node.step(event, direct, indexed)
        every = [Handler(self._semantics, self._vocabulary, a, event) for a in event.actions]
        handlers = [handler for handler in every if not handler.action.raises]
        raises = (logic.exists(h.parameters, h.step.guard) for h in every if h.action.raises)
        facts = both(self._facts, *event.facts, *map(negate, raises))
        confirm = partial(self._confirm.step, event, every, direct, indexed=indexed)
        premise, name, line = facts, "dispatch", self._line(event.method)
        for handler in handlers:
            name, line = handler.action.handler, self._line(handler.action.handler, event.method)
            guesses = handler.guesses(run.choices)
            enabled = logic.exists(handler.parameters, handler.step.guard)
            if guesses != [{}]:  # the solver need not find the pick again
                enabled = either(enabled, handler.instance(guesses[0]).guard)
            attempts = [partial(self._taken, run, handler, picks) for picks in guesses]
            yield self._decide(_Claim(name, both(premise, enabled), attempts, confirm, line))
            premise = both(premise, negate(enabled))
        ignored = partial(self._obligations.ignored, run)
        yield self._decide(_Claim(name, premise, [ignored], confirm, line))
        asked = partial(self._obligations.asked, run, event, handlers)
        yield self._decide(_Claim(name, facts, [asked], confirm, line))
        if not run.direct:
            yield from self._event(event, direct=True, indexed=indexed)
        if run.reads_index and not indexed:
            yield from self._event(event, direct, indexed=True)

    def _taken(self, run: Run, handler: Handler, picks: logic.Substitution) -> list[Goal]:
        return self._obligations.taken(run, handler.instance(picks))

    def _proves(self, negation: Term, efforts: Sequence[Effort] = _EFFORTS) -> bool:
        return negation is FALSE or any(
            Query(negation, effort).check(self._clock.left()) == "unsat" for effort in efforts
        )

    def _decide(self, claim: _Claim) -> Check:
        verdict = partial(Check, self._name, claim.name, line=claim.line)
        if self._typings.added_to(claim.premise) is FALSE:
            return verdict("validated")
        open_ = claim.attempts[0]()
        negation = both(claim.premise, negate(_all(open_)))
        if self._proves(self._typings.added_to(negation), _EFFORTS[:1]):
            return verdict("validated")
        claim = replace(claim, premise=both(claim.premise, self._typings.all))

        def proves(goals: Sequence[Goal], efforts: Sequence[Effort] = _EFFORTS[:1]) -> bool:
            return self._proves(both(claim.premise, negate(_all(goals))), efforts)

        open_ = [goal for goal in open_ if not proves((goal,))]
        for fault in (goal.fault for goal in open_):
            if fault is not None and fault.kind == "foreign":
                return verdict("unsupported", fault.reason, line=fault.line)
        if (found := self._refute(claim, open_, SIZES[:1])) is not None:
            return found
        if not open_ or any(proves(attempt()) for attempt in claim.attempts[1:]):
            return verdict("validated")
        open_ = list(itertools.dropwhile(lambda goal: proves((goal,), _EFFORTS[1:]), open_))
        if not open_:
            return verdict("validated")
        if (found := self._refute(claim, open_, SIZES[1:])) is not None:
            return found
        subject, fault = open_[0].subject, open_[0].fault
        if fault is not None and fault.kind != "raises":
            return verdict("unsupported", subject, line=fault.line or claim.line)
        return verdict(
            "undecided", f"the solver did not decide {'whether ' * bool(fault)}{subject}"
        )

    def _refute(
        self, claim: _Claim, goals: Sequence[Goal], sizes: Sequence[tuple[int, int, int]]
    ) -> Check | None:
        """Return a difference that running the code confirms, on inputs that may violate goals."""
        for goal in goals[:_SEARCHED]:
            negation = both(claim.premise, negate(goal.formula))
            for given in small_inputs(self._world, negation, self._clock.left, sizes):
                if (difference := claim.confirm(given)) is not None:
                    line = (goal.fault and goal.fault.line) or claim.line
                    return Check(self._name, claim.name, "differs", _reason(goal), line, difference)
        return None


def _reason(goal: Goal) -> str:
    if goal.fault is None:
        return f"code and model disagree on {goal.subject}"
    return "code and model disagree" if goal.fault.kind == "unsupported" else goal.fault.reason


def _all(goals: Sequence[Goal]) -> Term:
    return all_of(goal.formula for goal in goals)
