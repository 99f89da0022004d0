"""The state of a symbolic execution, and how it forks and joins.

Following each path alone would take 2**n runs for n conditions in a row. So both branches of an
`if` run on copies of the state, which are then merged: after
`if b > self.promised: self.promised = b`, the slot holds the term `ite(b > promised, b, promised)`.

An exception does not fork the state. `self.log[i]` records a `Fault` under the condition that `i`
is out of range, and execution continues as if it were in range. Python that the validator does not
understand is a fault too, so it passes only where it is proved unreachable.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Literal, NoReturn

from accordant.validation.algebra import merge
from accordant.validation.logic import FALSE, TRUE, Term, all_of, any_of, both, conjuncts, negate
from accordant.validation.python.source import Unsupported
from accordant.validation.values import NONE, UNBOUND, Value, cases, choice

type FaultKind = Literal["raises", "shares", "unsupported", "foreign"]
type Run = Callable[[], Value | None]


@dataclass(frozen=True, slots=True)
class Fault:
    """Under its condition, code raises, shares a mutable object, or leaves the subset.

    Validation proves that no fault occurs, so what is computed after one does not matter. A free
    variable of the condition stands for any iteration of a loop.
    """

    condition: Term
    kind: FaultKind
    reason: str
    line: int | None


@dataclass(frozen=True, slots=True)
class Outcome:
    """The state at the end of some paths."""

    condition: Term
    variables: dict[str, Value]
    heap: dict[int, Value]
    value: Value


class PathEnded(Exception):
    """No path continues here: each has returned, or has a fault."""


class Paths:
    """All paths that reach a point of the code, as one state that holds under `condition`."""

    def __init__(self) -> None:
        self.condition = TRUE
        self.variables: dict[str, Value] = {}
        self.heap: dict[int, Value] = {}
        self.faults: list[Fault] = []
        self.line: int | None = None

    def checkpoint(self) -> Callable[[], None]:
        """Return a function that restores the present state, with the records of all subclasses."""

        def copied(state: dict[str, object]) -> dict[str, object]:
            return {k: v.copy() if isinstance(v, list | dict) else v for k, v in state.items()}

        saved = copied(vars(self))
        return lambda: vars(self).update(copied(saved))

    def fault(self, condition: Term, kind: FaultKind, reason: str) -> None:
        """Note a fault of the present paths on which a condition holds."""
        if (whole := both(self.condition, condition)) is not FALSE:
            self.faults.append(Fault(whole, kind, reason, self.line))

    def need(self, condition: Term, error: str) -> None:
        """Note that the code raises an error unless a condition holds."""
        self.fault(negate(condition), "raises", f"it raises {error}")

    def fail(self, error: str) -> NoReturn:
        """End the present paths with an error."""
        self.need(FALSE, error)
        raise PathEnded

    def since(self, earlier: Term, condition: Term) -> Term:
        """Return what a path condition adds to an earlier one."""
        known = set(conjuncts(earlier))
        return all_of(part for part in conjuncts(condition) if part not in known)

    def attempt(self, condition: Term, run: Run) -> Outcome | None:
        """Run code under a condition, on a copy of the state; None if no path gets through."""
        saved = self.condition, self.variables, self.heap
        self.condition = both(self.condition, condition)
        self.variables, self.heap = dict(self.variables), dict(self.heap)
        try:
            if self.condition is not FALSE:
                value = run() or NONE
                return Outcome(self.condition, self.variables, self.heap, value)
        except Unsupported as error:
            self.line = error.line or self.line
            self.fault(TRUE, "foreign" if error.foreign else "unsupported", error.reason)
        except PathEnded:
            pass
        finally:
            self.condition, self.variables, self.heap = saved
        return None

    def select(self, branches: Iterable[tuple[Term, Run]]) -> Value:
        """Run the branches, of whose conditions exactly one holds, and join them."""
        before, ends, whole = self.condition, [], True
        for condition, run in branches:
            start, end = both(before, condition), self.attempt(condition, run)
            whole = whole and start is (FALSE if end is None else end.condition)
            if end is not None:
                ends.append((condition, end))
        value = self.join(ends)
        if not whole:
            self.condition = both(before, any_of(self.since(before, e.condition) for _, e in ends))
        return value

    def branch(self, condition: Term, then: Run, otherwise: Run = lambda: None) -> Value:
        """Run one of two branches."""
        return self.select(((condition, then), (negate(condition), otherwise)))

    def join(self, ends: Sequence[tuple[Term, Outcome]]) -> Value:
        """Continue with the first outcome whose condition holds, or else with the last."""
        if not ends:
            raise PathEnded
        last = ends[-1][1]
        variables, heap, value = dict(last.variables), dict(last.heap), last.value
        for condition, end in reversed(ends[:-1]):
            for name in {**variables, **end.variables}:
                pair = end.variables.get(name, UNBOUND), variables.get(name, UNBOUND)
                try:
                    variables[name] = merge(condition, *pair)
                except Unsupported:  # two variables with one name, as a rule
                    variables[name] = UNBOUND
            for cell, content in end.heap.items():
                heap[cell] = merge(condition, content, heap.get(cell, content))
            value = merge(condition, end.value, value)
        self.variables, self.heap = variables, heap
        return value

    def narrowed(self, value: Value) -> Value:
        """Return a value without the alternatives that the path condition evidently excludes."""
        if len(cases(value)) == 1:
            return value
        return choice(case for case in cases(value) if both(self.condition, case[0]) is not FALSE)

    def each(self, value: Value, run: Callable[[Value], Value | None]) -> Value:
        """Run code for the alternative that a value takes."""
        found = cases(self.narrowed(value))
        if len(found) == 1:
            return run(found[0][1]) or NONE
        return self.select((test, partial(run, case)) for test, case in found)
