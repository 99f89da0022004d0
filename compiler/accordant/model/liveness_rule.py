"""The proof rule for `eventually`: a claim and its written proof become a safety problem.

The prover and the proof checker both trust this file. `reduced` returns a model such that, if its
properties and assertions hold, the claim holds for any number of nodes.

Suppose that a fair execution violates `forall x: P leads to Q`. The variables `x` become constants.
After `P` has held, `Q` never does. From some state on no node crashes or starts, every node that
can is up, and a network that is to become stable is so. Call the rest a *tail*; a finite execution
stays in its last state. Each step of a proof shows something of all states or all steps of the
tail, and may shorten it first. At the end, these facts must be contradictory. For `leads to always
Q`, nothing is assumed of `Q`, and the facts must imply it.

- `inductive F` is an ordinary invariant, of the model with armed timers and pending messages.
- `meanwhile F` follows from `P`, and every step keeps it. Without one, `P` itself must last.
- `choose y where F` names values of which `F` holds in the tail's first state. It may use that
  finitely many nodes have a greatest value of a variable.
- `always F` holds in the tail's first state, and every step of the tail keeps it.
- `shrinks y where F`: no step adds to this set, which is finite by its form. So it loses elements
  finitely often, and is constant in a shorter tail.
- `never F`: `F` includes an event that fairness awaits. Every step keeps `F` for the same event,
  and none takes it or postpones it. So a tail in which `F` ever holds is unfair.

`fairness.py` says which events are awaited, and when the tail can begin with an empty network.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, product

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostic, SpecError
from accordant.model.fairness import Fairness, Step, row_of
from accordant.model.forms import instantiate, numbered, rename
from accordant.model.system import (
    Action,
    Assertion,
    Eventuality,
    Forged,
    Model,
    ProofStep,
    Property,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    And,
    Apply,
    AtMost,
    Equal,
    Join,
    Not,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    equal,
    equivalence,
    exists,
    forall,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)

EVENT = ", event"
"""Marks the actions that show of a `never` that its event is neither taken nor postponed."""


def reduced(model: Model, claim: Eventuality) -> Model:
    """Return the safety problem of a claim's proof. Raises `SpecError` if a step has a wrong form.

    Its properties begin with those of `model`. Its steps are steps of `model`, or leave the state
    of `model` as it is, so these properties need no second proof.
    """
    return _Proof(model, claim).model()


def step_name(claim: Eventuality, number: int) -> str:
    """Return the name of the obligations of a step, counted from 1. 0 is the conclusion."""
    return f"{claim.name}: " + (f"step {number}" if number else "conclusion")


class _Proof:
    def __init__(self, model: Model, claim: Eventuality) -> None:
        self._model, self._claim = model, claim
        self._constants: dict[Var, Term] = {}
        self._symbols: list[Symbol] = []
        self._fresh = numbered("bound ")
        self._fix(claim.variables)
        self._fairness = Fairness(model, claim, tuple(self._constants.values()))
        self._probes: list[Action] = []
        self._holds: list[Term] = []  # in every state of the tail
        self._kept: list[Term] = []  # those of them that do not follow after a step
        self._settled: list[tuple[tuple[Var, ...], Term]] = []  # sets that no step of it changes
        self._first: list[Term] = [self._fairness.quiet_start]  # in its first state

    def model(self) -> Model:
        model, claim, fairness = self._model, self._claim, self._fairness
        steps = [(step_name(claim, n), one) for n, one in enumerate(claim.proof, 1)]
        for _, one in steps:
            self._check(one)
        before, after = self._closed(claim.before), self._closed(claim.after)
        self._kept += () if claim.always else (negation(after),)
        self._holds += self._kept
        waiting = [(n, self._closed(s.formula)) for n, s in steps if s.kind == "meanwhile"]
        self._induct(waiting or [(f"{claim.name}: premise", before)], [before], fairness.steps)
        self._holds.append(fairness.up)
        later = (one for one in steps if one[1].kind not in ("inductive", "meanwhile"))
        for kind, group in groupby(later, lambda one: one[1].kind):
            if kind == "always":
                named = [(name, self._closed(one.formula)) for name, one in group]
                self._induct(named, self._first, fairness.tail)
                continue
            rule = {"choose": self._choose, "shrinks": self._shrinks, "never": self._never}[kind]
            for name, one in group:
                rule(name, one)
        goal = after if claim.always else implication(conjunction(self._first), FALSE)
        self._in_state(step_name(claim, 0), (), goal)
        invariants = (
            Property("invariant", name, forall(claim.variables, one.formula), one.span)
            for name, one in steps
            if one.kind == "inductive"
        )
        unset = (Update(s, row_of(s), FALSE) for s in fairness.symbols)
        return replace(
            model.without_instances,
            symbols=(*model.symbols, *fairness.symbols, *self._symbols),
            initial=(*model.initial, *unset),
            actions=(*(step.action for step in fairness.steps), *self._probes),
            properties=(*model.properties, *invariants),
            linearizabilities=(),
        )

    def _check(self, step: ProofStep) -> None:
        if self._model.clocks is not None:
            raise _wrong(
                step, "a spec with clocks cannot have a liveness proof", "remove the proof"
            )
        for part in subterms(step.formula):
            if isinstance(part, Sum | Join) and self._infinite(part.variables, ()):
                help_ = "use a quantifier, or move the formula into an `invariant`"
                raise _wrong(step, "a proof can only count or sum over nodes and enums", help_)
        if step.kind in ("inductive", "meanwhile"):
            if not symbols_of(step.formula).isdisjoint(self._fairness.lossy):
                message = f"`{step.kind}` cannot depend on a pending message that may be lost"
                raise _wrong(step, message, "use `always`, or declare the message `reliable`")
            if not free_variables(step.formula) <= {*self._claim.variables}:
                message = f"`{step.kind}` cannot depend on a value that the proof chooses"
                raise _wrong(step, message, "use `always`")

    # --- the rules ---

    def _induct(
        self, named: Sequence[tuple[str, Term]], first: Iterable[Term], steps: Sequence[Step]
    ) -> None:
        for name, formula in named:
            self._in_state(name, first, formula)
        self._holds += (formula for _, formula in named)
        for step, (name, formula) in product(steps, named):
            if step.changes(formula):
                self._in_step(name, step, step.after(formula))

    def _choose(self, name: str, one: ProofStep) -> None:
        formula = self._closed(one.formula)
        greatest = (self._greatest(symbol) for symbol in sorted(symbols_of(formula), key=str))
        self._in_state(name, (*self._first, *greatest), exists(one.variables, formula))
        self._fix(one.variables)
        self._first.append(self._closed(one.formula))

    def _shrinks(self, name: str, one: ProofStep) -> None:
        row = tuple(map(self._fresh, one.variables))
        formula = self._closed(instantiate(one.formula, dict(zip(one.variables, row, strict=True))))
        if unbounded := self._infinite(row, conjuncts(formula)):
            variable = one.variables[row.index(unbounded[0])].name
            help_ = "add a bound with `and`, such as `u <= t`; an `int` needs one on each side"
            raise _wrong(one, f"this set may have infinitely many values of `{variable}`", help_)
        for step in self._fairness.tail:
            if step.changes(formula):
                self._in_step(name, step, forall(row, implication(step.after(formula), formula)))
        self._settled.append((row, formula))
        self._first = [self._fairness.quiet_start]

    def _never(self, name: str, one: ProofStep) -> None:
        fairness, found = self._fairness, list[Term]()
        cases = list(self._cases(self._closed(one.formula)))
        for number, (row, parts) in enumerate(cases, 1):
            events = [p for p in parts if isinstance(p, Apply) and p.symbol in fairness.symbols]
            event = next((e for e in events if not fairness.why_unfair(e.symbol)), None)
            if event is None:
                reason = fairness.why_unfair(events[0].symbol) if events else ""
                help_ = "write `never armed(n.timer) and …` or `never pending M(…) and …`"
                raise _wrong(one, "`never` needs an event that must happen", reason or help_)
            formula = conjunction((*parts, fairness.awaited(event)))
            for step in fairness.tail:
                same = (equal(step.after(column), column) for column in event.arguments)
                goals = {
                    EVENT: negation(step.takes_or_postpones(event)),
                    "": conjunction((step.after(formula), *same)),
                }
                for label, goal in goals.items():
                    if goal not in (TRUE, formula):
                        label = f", case {number}" * (len(cases) > 1) + label
                        self._in_step(name, step, forall(row, implication(formula, goal)), label)
            found.append(forall(row, negation(formula)))
        self._holds += found
        self._kept += found

    # --- obligations: assertions of actions that change nothing ---

    def _in_state(self, name: str, given: Iterable[Term], goal: Term) -> None:
        guard, nobody = conjunction((*self._holds, *given)), Var("self", BOOL)
        trigger, claims = Forged("", BOOL, None, ()), (Assertion(name, goal),)
        label = f"one state ({name})"
        self._probes.append(Action(label, "", "", nobody, trigger, (), (), (), guard, (), claims))

    def _in_step(self, name: str, step: Step, goal: Term, case: str = "") -> None:
        action = step.action
        after = (step.after(formula) for formula in self._kept if step.changes(formula))
        constant = (
            forall(row, equivalence(step.after(formula), formula))
            for row, formula in self._settled
            if step.changes(formula)
        )
        probe = replace(
            action,
            name=f"{action.name} ({name}{case})",
            guard=conjunction((action.guard, *self._holds, *after, *constant)),
            updates=(),
            assertions=(Assertion(name, goal),),
        )
        self._probes.append(probe)

    # --- formulas ---

    def _fix(self, variables: Iterable[Var]) -> None:
        for variable in variables:
            symbol = Symbol(f"the {variable.name}", (), variable.sort, mutable=False)
            self._symbols.append(symbol)
            self._constants[variable] = Apply(symbol, ())

    def _closed(self, formula: Term) -> Term:
        """Put in the constants, and name bound variables so that they capture no parameter."""
        return rename(formula, self._fresh, self._constants)

    def _greatest(self, symbol: Symbol) -> Term:
        """Return that some node has the greatest value of a symbol, if that makes sense."""
        roles, less = dict(self._model.role_sorts()), self._model.orders.get(symbol.result)
        if [s in roles for s in symbol.arguments] != [True] or not (less or symbol.result == INT):
            return TRUE
        one, other = (self._fresh(Var("", symbol.arguments[0])) for _ in range(2))
        high, low = Apply(symbol, (one,)), Apply(symbol, (other,))
        above = negation(Apply(less, (high, low))) if less else at_most(low, high)
        return exists((one,), forall((other,), above))

    def _cases(self, formula: Term) -> Iterator[tuple[tuple[Var, ...], tuple[Term, ...]]]:
        """Yield a formula as a disjunction of `exists variables: conjuncts`, to expose its events.

        No variable may be bound twice in it.
        """
        match None if symbols_of(formula).isdisjoint(self._fairness.symbols) else formula:
            case Quantified(kind="exists", variables=variables, body=body):
                yield from (((*variables, *row), parts) for row, parts in self._cases(body))
            case Or(operands=operands):
                yield from (case for operand in operands for case in self._cases(operand))
            case And(operands=operands):
                for cases in product(*map(self._cases, operands)):
                    rows, parts = zip(*cases, strict=True)
                    yield sum(rows, ()), sum(parts, ())
            case _:
                yield (), (formula,)

    def _infinite(self, variables: Sequence[Var], parts: Sequence[Term]) -> list[Var]:
        """Return the variables of which a conjunction may allow infinitely many values in a state.

        A history, the pending messages and the armed timers are finite, since each step adds
        finitely many rows. An ordered value has finitely many below it, as in generated code.
        """
        fairness, orders = self._fairness, self._model.orders.values()
        left = [variable for variable in variables if not fairness.is_finite(variable.sort)]

        def is_recorded(variable: Var, part: Term) -> bool:
            match part:
                case Apply(symbol=s, arguments=row):
                    return (s.is_history or s in fairness.symbols) and variable in row
                case Quantified(kind="exists", variables=own, body=body):
                    return variable not in own and is_recorded(variable, body)
                case And(operands=operands) | Or(operands=operands):
                    join = any if isinstance(part, And) else all
                    return join(is_recorded(variable, one) for one in operands)
                case _:
                    return False

        def is_bounded(variable: Var) -> bool:
            sides = set[str]()
            for part in parts:
                match part:
                    case _ if is_recorded(variable, part):
                        return True
                    case Equal(left=low, right=high) if variable in (low, high):
                        pairs = [(low, high), (high, low)]
                    case AtMost(left=low, right=high) | Not(operand=AtMost(left=high, right=low)):
                        pairs = [(low, high)]
                    case (
                        Apply(symbol=s, arguments=(low, high))
                        | Not(operand=Apply(symbol=s, arguments=(high, low)))
                    ) if s in orders:
                        pairs = [(low, high)]
                    case _:
                        continue
                for low, high in pairs:
                    if low == variable and free_variables(high).isdisjoint(left):
                        sides.add("high")
                    if high == variable and free_variables(low).isdisjoint(left):
                        sides.add("low")
            return "high" in sides and ("low" in sides or variable.sort != INT)

        while bounded := [variable for variable in left if is_bounded(variable)]:
            left = [variable for variable in left if variable not in bounded]
        return left


def _wrong(step: ProofStep, message: str, help_: str) -> SpecError:
    return SpecError((Diagnostic(Code.BAD_PROOF, message, step.span, help_),))
