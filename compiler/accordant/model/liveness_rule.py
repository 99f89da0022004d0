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
  finitely many nodes have a greatest value of a variable, and a maximal one in any strict order.
- `always F` holds in the tail's first state, and every step of the tail keeps it.
- `shrinks y where F`: no step adds to this set, which is finite by its form. So it loses elements
  finitely often, and is constant in a shorter tail. Its values are *fixed* there.
- `never F`: `F` includes an event that fairness awaits. Every step keeps `F` for the same event,
  and none takes it or postpones it. So a tail in which `F` ever holds is unfair.
- `by c(y)`: the premise of the earlier claim `c` holds in the tail's first state, and `c` assumes
  no more than this one. So its goal holds in the first state of a shorter tail, or throughout one.
  Whoever uses the result must have proved `c` as well: see `Eventuality.uses`.
- `every M shrinks y where F` is about an instant with infinitely many steps on a stable network. In
  a tail of it, all steps are of `Fairness.endless` kinds. None of these adds to this finite set,
  and one for `M` takes from it if it causes another event. So in a shorter tail the set is constant
  and `M` causes nothing. Once no kind is endless, there is no such instant, and time passes.
  If the last two variables are the ends of an interval, a step for `M` may replace an element by
  ones with narrower intervals. An interval can narrow only finitely often, so each change lowers
  the set in the multiset order, which is well-founded. An `every` that precedes another for `M`
  only shows that its set is constant in a shorter tail.

`fairness.py` says which events are awaited, and when the tail can begin with an empty network.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby, pairwise, product

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostic, SpecError
from accordant.model.fairness import Fairness, Rows, Step, contents_of, row_of
from accordant.model.forms import instantiate, numbered, rename, transform
from accordant.model.layout import Stored, StoredMap, StoredProduct, StoredSet, leaves
from accordant.model.sorts import SetSort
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
    disjunction,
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
"""Marks the actions that show of a `never` that its event is neither taken nor postponed.

Of an `every`, they show that its set loses an element."""

HELD_UP = ", no message is held up"
"""Marks the obligation by which the first step that needs time to pass shows `unblocked`."""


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
        self._settled: list[Rows] = []  # sets that no step of it changes
        self._first: list[Term] = [self._fairness.quiet_start]  # in its first state
        self._quiet = self._fairness.quiet_start  # what a shorter tail can begin with
        self._ended: set[str] = set()  # kinds that cause nothing late in an endless instant
        self._drained: list[Rows] = []  # sets that are constant there
        sorts = (v.sort for one in claim.proof if one.kind == "shrinks" for v in one.variables)
        self._fixes = bool(self._fairness.recurs) and not all(map(self._fairness.is_finite, sorts))
        self._tail = self._fairness.tail_with(()) if self._fixes else self._fairness.tail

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
        rules = {"choose": self._choose, "shrinks": self._shrinks, "never": self._never}
        rules |= {"by": self._by, "every": self._every}
        for kind, group in groupby(later, lambda one: one[1].kind):
            if kind == "always":
                named = [(name, self._closed(one.formula)) for name, one in group]
                self._induct(named, self._first, self._tail)
                continue
            for name, one in group:
                rules[kind](name, one)
        goal = after if claim.always else implication(conjunction(self._first), FALSE)
        self._in_state(step_name(claim, 0), (), goal)
        invariants = (
            Property("invariant", name, forall(claim.variables, one.formula), one.span)
            for name, one in steps
            if one.kind == "inductive"
        )
        ghosts = *fairness.symbols, *fairness.of_tail
        unset = (Update(s, row_of(s), FALSE) for s in ghosts)
        recurs = fairness.recurs.values() if self._fixes else ()
        return replace(
            model.without_instances,
            symbols=(*model.symbols, *ghosts, *recurs, *self._symbols),
            initial=(*model.initial, *unset),
            actions=(*(step.action for step in fairness.steps), *self._probes),
            properties=(*model.properties, *invariants),
            linearizabilities=(),
        )

    def _check(self, step: ProofStep) -> None:
        model, fairness = self._model, self._fairness
        if model.clocks is not None and model.clocks.bounded:
            raise _wrong(step, "a proof cannot be used with a bound on time", "remove the proof")
        known = {*model.symbols, *fairness.symbols, *fairness.of_tail}
        known |= fairness.requests if step.kind == "never" else set()
        for symbol in sorted(symbols_of(step.formula) - known, key=str):
            help_ = (
                "`due_before` needs `when stable`, and a first timer with the shorter delay. "
                "`owed` needs `with fair`, fields without options or sets, and for a request a "
                "`never` step. No condition may follow an `ask` of that question"
            )
            raise _wrong(step, f"nothing is known about `{symbol}`", help_)
        for part in subterms(step.formula):
            if isinstance(part, Sum | Join) and self._infinite(part.variables, ()):
                help_ = "use a quantifier, or move the formula into an `invariant`"
                raise _wrong(step, "a proof can only count or sum over nodes and enums", help_)
        if step.kind in ("inductive", "meanwhile"):
            if not symbols_of(step.formula).isdisjoint(self._fairness.lossy):
                message = f"`{step.kind}` cannot depend on a pending message that may be lost"
                raise _wrong(step, message, "use `always`, or declare the message `reliable`")
            if not symbols_of(step.formula).isdisjoint(fairness.of_tail):
                message = f"`{step.kind}` cannot depend on `due_before` or `owed`"
                raise _wrong(step, message, "use `always`")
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
        given = *self._first, *greatest, self._maximal(one.variables, formula)
        self._in_state(name, given, exists(one.variables, formula))
        self._fix(one.variables)
        self._first.append(self._closed(one.formula))

    def _shrinks(self, name: str, one: ProofStep) -> None:
        self._settled.append(self._not_growing(name, one, self._tail))
        self._first = [self._quiet]
        if self._fixes:
            self._tail = self._fairness.tail_with(self._settled)

    def _not_growing(
        self, name: str, one: ProofStep, steps: Sequence[Step], constant: Sequence[Rows] = ()
    ) -> Rows:
        """Return the set of a step, which must be finite, and to which these steps must not add."""
        row = tuple(map(self._fresh, one.variables))
        formula = self._closed(instantiate(one.formula, dict(zip(one.variables, row, strict=True))))
        if unbounded := self._infinite(row, conjuncts(formula)):
            variable = one.variables[row.index(unbounded[0])].name
            help_ = "add a bound with `and`, such as `u <= t`; an `int` needs one on each side"
            raise _wrong(one, f"this set may have infinitely many values of `{variable}`", help_)
        for step in (step for step in steps if step.changes(formula)):
            goal = forall(row, implication(step.after(formula), formula))
            own = one.kind == "every" and self._fairness.kind(step.action) == one.name
            if own and (narrower := self._narrower(step, row, formula)) is not None:
                self._in_step(name, step, narrower, ", intervals", constant)
                takes = self._causes(step) if self._is_last(one) else _loses(step, row, formula)
                goal = disjunction((goal, takes))  # `_every` shows that whatever causes also takes
            self._in_step(name, step, goal, "", constant)
        return row, formula

    def _narrower(self, step: Step, row: tuple[Var, ...], formula: Term) -> Term | None:
        """Return that all intervals which a step adds to a set lie inside all that it takes."""
        if len(row) < 2 or row[-2].sort != row[-1].sort or row[-1].sort not in self._model.orders:
            return None
        old, less = tuple(map(self._fresh, row)), self._model.orders[row[-1].sort]
        was = rename(formula, self._fresh, dict(zip(row, old, strict=True)))
        swapped = was, negation(step.after(was)), step.after(formula), negation(formula)
        ends = old[-2], row[-2], row[-1], old[-1]
        inside = (negation(Apply(less, (high, low))) for low, high in pairwise(ends))
        strictly = disjunction((Apply(less, ends[:2]), Apply(less, ends[2:])))
        return forall(
            (*old, *row), implication(conjunction(swapped), conjunction((*inside, strictly)))
        )

    def _every(self, name: str, one: ProofStep) -> None:
        fairness = self._fairness
        endless = fairness.endless(self._ended) if self._claim.stable else {}
        named = {one.name, *(site.call for site in self._model.calls if site.task == one.name)}
        if not any(endless.get(kind) for kind in named):
            help_ = "with `when stable`, name a message, timer or task that can lead to itself"
            raise _wrong(one, f"`{one.name}` cannot keep time from passing", help_)
        steps = [step for step in self._tail if fairness.kind(step.action) in endless]
        row, formula = self._not_growing(name, one, steps, self._drained)
        if not self._is_last(one):
            self._drained.append((row, formula))
            return
        for step in (step for step in steps if fairness.kind(step.action) in named):
            if (causes := self._causes(step)) != FALSE:
                goal = implication(causes, _loses(step, row, formula))
                self._in_step(name, step, goal, EVENT, self._drained)
        self._drained.append((row, formula))
        self._ended |= named
        if not fairness.stall(self._ended):
            self._time_passes(name)
            self._first = [self._quiet]

    def _is_last(self, every: ProofStep) -> bool:
        """Whether the next step is not an `every` for the same kind."""
        later = (two for one, two in pairwise(self._claim.proof) if one is every)
        return all((two.kind, two.name) != ("every", every.name) for two in later)

    def _causes(self, step: Step) -> Term:
        return disjunction(when for _, when in self._fairness.causes(step.action))

    def _time_passes(self, name: str) -> None:
        """Show that time passes on a stable network, given that no instant is endless."""
        if self._quiet == TRUE and (unblocked := self._fairness.unblocked) != TRUE:
            self._in_state(name, (), unblocked, HELD_UP)
            self._holds.append(unblocked)
        self._quiet = self._fairness.instant_over

    def _by(self, name: str, one: ProofStep) -> None:
        claim, claims = self._claim, {other.name: other for other in self._model.eventualities}
        if (used := claims.get(one.name)) is None:
            raise _wrong(one, f"`{one.name}` is `on demand`", "make this claim `on demand` too")
        if used.stable > claim.stable or not (
            {*used.fair} <= {*claim.fair} and {*used.without} >= {*claim.without}
        ):
            help_ = "compare their `when stable`, `with fair` and `without`"
            raise _wrong(one, f"`{used.name}` assumes more than this claim", help_)
        if claim.stable and not used.stable:  # a stable execution is fair only if time passes
            if reason := self._fairness.stall(self._ended):
                raise _wrong(one, f"`{used.name}` assumes that time passes", reason)
            self._time_passes(name)
        given = {
            v: self._constants[own] for v, own in zip(used.variables, one.variables, strict=True)
        }
        before, after = (rename(f, self._fresh, given) for f in (used.before, used.after))
        self._in_state(name, self._first, before)
        self._first = [self._quiet if used.always else after]
        self._holds += [after] * used.always
        self._kept += [after] * used.always

    def _never(self, name: str, one: ProofStep) -> None:
        fairness, found = self._fairness, list[Term]()
        cases = self._events(one)
        if any(fairness.needs_time(event.symbol) for _, _, event in cases):
            self._time_passes(name)
        for number, (row, parts, event) in enumerate(cases, 1):
            formula = conjunction((*parts, fairness.awaited(event)))
            formula = transform(formula, lambda a: TRUE if a.symbol in fairness.requests else a)
            # Of a call with no other condition on the state, the first goal rules out any answer.
            others = (*event.arguments, *(p for p in parts if fairness.event_of(p) != event))
            rigid = not any(symbol.mutable for other in others for symbol in symbols_of(other))
            for step in self._tail:
                same = (equal(step.after(column), column) for column in event.arguments)
                known = fairness.never_unknown(step, event, self._settled) if rigid else TRUE
                goals = {
                    EVENT: negation(step.takes_or_postpones(event)),
                    "": conjunction((step.after(formula), *same)),
                }
                for label, goal in goals.items():
                    if goal not in (TRUE, formula):
                        label = f", case {number}" * (len(cases) > 1) + label
                        given = conjunction((formula, known))
                        self._in_step(name, step, forall(row, implication(given, goal)), label)
            found.append(forall(row, negation(formula)))
        self._holds += found
        self._kept += found

    def _events(self, one: ProofStep) -> list[tuple[tuple[Var, ...], tuple[Term, ...], Apply]]:
        """Return the cases of a `never`, each with its event. Ghosts are preferred as events."""
        fairness, formula, reason = self._fairness, self._closed(one.formula), ""

        def ghost(part: Term) -> Apply | None:
            return part if isinstance(part, Apply) and part.symbol in fairness.symbols else None

        for event_of in (ghost, fairness.event_of):
            found = []
            for row, parts in self._cases(formula, event_of):
                why = {
                    e: fairness.why_unfair(e.symbol, self._ended)
                    for p in parts
                    if (e := event_of(p))
                }
                if (event := next((e for e in why if not why[e]), None)) is None:
                    reason = next(iter(why.values()), "")
                    break
                found.append((row, parts, event))
            else:
                return found
        help_ = "write `never armed(n.timer) and …` or `never pending M(…) and …`"
        raise _wrong(one, "`never` needs an event that must happen", reason or help_)

    # --- obligations: assertions of actions that change nothing ---

    def _in_state(self, name: str, given: Iterable[Term], goal: Term, case: str = "") -> None:
        guard, nobody = conjunction((*self._holds, *given)), Var("self", BOOL)
        trigger, claims = Forged("", BOOL, None, ()), (Assertion(name, goal),)
        label = f"one state ({name}{case})"
        probe = Action(label, "", "", nobody, trigger, (), (), (), guard, (), claims, is_probe=True)
        self._probes.append(probe)

    def _in_step(
        self, name: str, step: Step, goal: Term, case: str = "", constant: Sequence[Rows] = ()
    ) -> None:
        action = step.action
        after = (step.after(formula) for formula in self._kept if step.changes(formula))
        same = (
            forall(row, equivalence(step.after(formula), formula))
            for row, formula in (*self._settled, *constant)
            if step.changes(formula)
        )
        probe = replace(
            action,
            name=f"{action.name} ({name}{case})",
            contents=(),
            guard=conjunction((action.guard, *contents_of(action), *self._holds, *after, *same)),
            updates=(),
            assertions=(Assertion(name, goal),),
            is_probe=True,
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

    def _maximal(self, variables: Sequence[Var], formula: Term) -> Term:
        """Return that some node `x` has `forall y: not R(x, y)`, if `R` is a strict order."""
        if not isinstance(formula, Quantified) or formula.kind != "forall":
            return TRUE
        pair, body = (*variables, *formula.variables), formula.body
        if (
            len(pair) != 2
            or pair[0].sort != pair[1].sort
            or not self._fairness.is_finite(pair[0].sort)
        ):
            return TRUE

        def below(low: Var, high: Var) -> Term:
            return negation(rename(body, self._fresh, {pair[0]: low, pair[1]: high}))

        x, y, z = (self._fresh(pair[0]) for _ in range(3))
        transitive = implication(conjunction((below(x, y), below(y, z))), below(x, z))
        is_order = forall((x, y, z), conjunction((negation(below(x, x)), transitive)))
        return implication(is_order, exists((x,), forall((y,), negation(below(x, y)))))

    def _cases(
        self, formula: Term, event_of: Callable[[Term], Apply | None]
    ) -> Iterator[tuple[tuple[Var, ...], tuple[Term, ...]]]:
        """Yield a formula as a disjunction of `exists variables: conjuncts`, to expose its events.

        No variable may be bound twice in it.
        """
        match formula if any(map(event_of, subterms(formula))) else None:
            case Quantified(kind="exists", variables=variables, body=body):
                yield from (
                    ((*variables, *row), parts) for row, parts in self._cases(body, event_of)
                )
            case Or(operands=operands):
                yield from (case for operand in operands for case in self._cases(operand, event_of))
            case And(operands=operands):
                for cases in product(*(self._cases(one, event_of) for one in operands)):
                    rows, parts = zip(*cases, strict=True)
                    yield sum(rows, ()), sum(parts, ())
            case _:
                yield (), (formula,)

    def _infinite(self, variables: Sequence[Var], parts: Sequence[Term]) -> list[Var]:
        """Return the variables of which a conjunction may allow infinitely many values in a state.

        A history, the pending messages and the armed timers are finite, since each step adds
        finitely many rows. An ordered value has finitely many below it, as in generated code.
        An option has one content, and the sets of code and the values of a set type are finite.
        """
        fairness, orders = self._fairness, self._model.orders.values()
        left = [variable for variable in variables if not fairness.is_finite(variable.sort)]

        variables_of_code = (
            v for role in self._model.roles for v in role.variables if v.kind != "ghost"
        )
        sets = {s: n for variable in variables_of_code for s, n in _sets(variable.stored)}
        members = {declaration.member for declaration in self._model.sorts_of(SetSort)}

        def is_recorded(variable: Var, part: Term, hidden: tuple[Var, ...] = ()) -> bool:
            match part:
                case Apply(symbol=s, arguments=row) if s.is_history or s in fairness.symbols:
                    return variable in row
                case Apply(symbol=s, arguments=row):
                    cut = len(row) - (s.unique or sets.get(s, 0))
                    keys, values = (row[-1:], row[:-1]) if s in members else (row[:cut], row[cut:])
                    return variable in values and all(
                        free_variables(k).isdisjoint((*left, *hidden)) for k in keys
                    )
                case Quantified(kind="exists", variables=own, body=body):
                    more = (one for one in own if not fairness.is_finite(one.sort))
                    return variable not in own and is_recorded(variable, body, (*hidden, *more))
                case And(operands=operands) | Or(operands=operands):
                    join = any if isinstance(part, And) else all
                    return join(is_recorded(variable, one, hidden) for one in operands)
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


def _loses(step: Step, row: tuple[Var, ...], formula: Term) -> Term:
    return exists(row, conjunction((formula, negation(step.after(formula)))))


def _sets(stored: Stored) -> Iterator[tuple[Symbol, int]]:
    """Yield the sets in a variable, each with the number of columns of an element."""
    if isinstance(stored, StoredSet):
        yield stored.symbol, len([*leaves(stored.element)])
    elif isinstance(stored, StoredMap | StoredProduct):
        for part in (stored.value,) if isinstance(stored, StoredMap) else stored.parts:
            yield from _sets(part)


def _wrong(step: ProofStep, message: str, help_: str) -> SpecError:
    return SpecError((Diagnostic(Code.BAD_PROOF, message, step.span, help_),))
