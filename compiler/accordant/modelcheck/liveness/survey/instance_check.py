"""The check of a liveness claim in one instance, state by state."""

from collections.abc import Collection
from dataclasses import KW_ONLY, dataclass, field
from dataclasses import replace as changed
from itertools import islice

from accordant.deadline import Deadline, working_on
from accordant.finite import SETS
from accordant.finite.domains import Structure, Value, all_sets
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, SetSort
from accordant.model.system import Eventuality, Model
from accordant.model.term import INT, Sort, Symbol
from accordant.modelcheck.instances import (
    are_all,
    starts,
    widest_constant,
)
from accordant.modelcheck.liveness.fairness import (
    FULL_LINK,
    Budget,
    Labelled,
    UsedUp,
    labelled,
    leaves_out_executions,
)
from accordant.modelcheck.liveness.graphs import (
    Instance,
)
from accordant.modelcheck.sizes import (
    Scope,
    carriers,
)
from accordant.native import TooLarge
from accordant.verdict import (
    Cause,
    Explored,
    Reachable,
    Skipped,
    Unknown,
)

_EVALUATED = 100
"""Without a C compiler, the limit of an optional instance is divided by this."""

_COMPILATION = 20_000
"""Compiling an instance for a further initial state counts as so many states."""

_GOALS = 500
"""In so many states of each instance, a goal is evaluated with further opaque values."""

_CUT = "a step leaves the range of integers"

_CUT_LISTS = f"{_CUT} or exceeds the length of lists"

type Found = Explored | Skipped | Reachable | Unknown


@dataclass
class InstanceCheck:
    """Checks one claim in one instance at a time; a subclass says what it looks for in the states.

    `states`: the limit per instance. Only with a `claim` can an instance have a budget. `tested`:
    the instances in which the claim could have failed. `open`: those whose bounds leave it
    undecided. `check` adds to both. `ran`: the handlers that have run in each instance. `doubt`:
    the verdict in place of a pass, if `check` has seen a state that may violate the claim.
    """

    model: Model
    asked: Labelled
    deadline: Deadline
    states: int
    _: KW_ONLY
    claim: Eventuality | None = None
    tested: set[Scope] = field(default_factory=set)
    open: set[Scope] = field(default_factory=set)
    ran: dict[Scope, set[str]] = field(default_factory=dict)
    doubt: Unknown | None = None
    _large: bool = False
    _within: dict[object, Labelled] = field(default_factory=dict)
    factor = 6  # of the states of one stage to those of the last

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        """Check the states expanded so far; return a verdict, or the types that they lack."""
        raise NotImplementedError

    def prepared(self, start: Structure) -> Structure:
        """Return an initial state with the rigid symbols that `asked` adds to the model."""
        return start

    @leaves_out_executions("see `left_out.budgets`")
    def within(self, budget: Budget) -> Labelled:
        """Return what takes the place of `asked` in an instance with a budget."""
        assert self.claim is not None
        return labelled(self.model, self.claim, budget)

    @leaves_out_executions("see `left_out.budgets`")
    def asked_in(self, scope: Scope) -> Labelled:
        """Return the labelled model of an instance, with its budget."""
        if self.claim is None or not (budget := Budget(self.claim, scope)).limits:
            return self.asked
        key = frozenset(budget.limits.items())
        if key not in self._within:
            self._within[key] = self.within(budget)
        return self._within[key]

    def instance(
        self, scope: Scope, start: Structure, offered: Collection[Symbol] = ()
    ) -> Instance:
        """Return the instance of an initial state, with its budget. Raises `TooLarge`.

        The `offered` relations hold of all its values.
        """
        start = self._start(scope, start)
        rows = {s: frozenset((x,) for x in start.carriers[s.arguments[0]]) for s in offered}
        start = changed(start, relations={**start.relations, **rows})
        return Instance(self.asked_in(scope), start, self._large)

    def _start(self, scope: Scope, start: Structure) -> Structure:
        if self.claim is not None:
            start = Budget(self.claim, scope).prepared(self.model, scope, start)
        return self.prepared(start)

    def scope(
        self, scope: Scope, needed: bool, until_open: bool = False, until_cut: bool = False
    ) -> Found:
        """Check one instance; perhaps only until it is left open, or a step leaves its ranges."""
        model, sizes = self.model, scope.describe(self.model)
        working_on(f"with {sizes}")
        known = with_sets(model, scope)
        if known is None:
            return Skipped(
                sizes,
                f"there are more than {SETS} sets that a message can carry",
                cause=Cause.TOO_LARGE,
            )
        if not are_all(model, known, dict(scope.parameters), deadline=self.deadline):
            reason = "the constants have too many possible values"
            if (widest := widest_constant(model, known)) is not None:
                reason += f" (`{widest.declared or widest.name}` has the most)"
            return Skipped(sizes, reason, cause=Cause.TOO_LARGE)
        count, lacks, left, cut = 0, set[str](), self.states, False
        parameters = dict(scope.parameters)
        ran: set[str] = set()
        for start in starts(model, known, parameters, deadline=self.deadline, offsets=False):
            try:
                instance = self.instance(scope, start)
            except TooLarge as error:
                return Skipped(sizes, str(error), cause=Cause.TOO_LARGE)
            limit = self.states if needed else max(1, left)
            for _ in instance.stages(
                limit, 1 if needed else _EVALUATED, self.deadline, self.factor
            ):
                working_on(f"{count + len(instance.space.marks):,} states with {sizes}")
                if not isinstance(found := self.check(instance, scope, needed), set):
                    return found
                lacks |= found
                if until_open and scope in self.open:
                    return Skipped(sizes, "it is left open", cause=Cause.FEW_VALUES)
                if until_cut and instance.cut_states():
                    break
            self.doubt = self.doubt or self._used_up_goal(instance)
            self._large = instance.large
            count += len(instance.space.marks)
            ran |= instance.handlers_run()
            cut = cut or bool(instance.cut_states())
            if not instance.space.complete and not cut:
                slow = " (without a C compiler)" if instance.large and not instance.compiled else ""
                return Skipped(
                    sizes, f"more than {count:,} states{slow}", count, cause=Cause.STATES
                )
            left -= len(instance.space.marks) + _COMPILATION * instance.compiled
        sets = {d.sort.name for d in model.sorts_of(SetSort) if INT in leaves(d.element)}
        if cut or lacks & sets:  # nothing is known of the executions that continue from there
            return Skipped(
                sizes, _CUT_LISTS if model.sorts_of(ListSort) else _CUT, count, cause=Cause.RANGE
            )
        if model.positions is not None:
            lacks = {FULL_LINK if name == model.positions.name else name for name in lacks}
        self.ran[scope] = ran
        return Explored(sizes, count, tuple(sorted(lacks)))

    def _used_up_goal(self, instance: Instance) -> Unknown | None:
        """Return the `doubt` of `UsedUp` about the first states in which a claim's goal holds."""
        if self.claim is None:
            return None
        goal = UsedUp(self.model, self.claim.after, self.claim.variables)
        holding = (
            (state, row)
            for row in (instance.rows() if goal.sorts else ())
            for state, mark in enumerate(instance.space.marks)
            if mark.after >> instance.row_number(row) & 1
        )
        doubts = (goal.doubt(instance.state(self.model, state), *row) for state, row in holding)
        return next(filter(None, islice(doubts, _GOALS)), None)


def with_sets(model: Model, scope: Scope) -> dict[Sort, tuple[Value, ...]] | None:
    """Return the carriers of an instance, every set among them; None if these are too many."""
    found: dict[Sort, tuple[Value, ...]] = dict(carriers(model, scope))
    for declaration in model.sorts_of(SetSort):
        sets = all_sets(declaration.element, found, SETS)
        if sets is None:
            return None
        found[declaration.sort] = sets
    return found


def is_cut(found: Found) -> bool:
    """Whether an instance was skipped because a step leaves its ranges."""
    return isinstance(found, Skipped) and found.cause is Cause.RANGE
