"""The proof rule for `eventually`: a claim and its written proof become a safety problem.

The prover and the proof checker both trust this file, `fairness.py` and the modules in `liveness/`.
`reduced` returns a model such that, if its properties and assertions hold, the claim holds for any
number of nodes.

Suppose that a fair execution violates `forall x: P leads to Q`. The variables `x` become constants.
After `P` has held, `Q` never does. From some state on no node crashes or starts, every node that
can is up, and a network that is to become stable is so. Call the rest a *tail*; a finite execution
stays in its last state. Each step of a proof shows something of all states or all steps of the
tail, and may shorten it first. At the end, these facts must be contradictory. For `leads to always
Q`, nothing is assumed of `Q`, and the facts must imply it.

- `inductive F` is an ordinary invariant, of the model with armed timers and pending messages.
- `meanwhile F` follows from `P`, and every step keeps it. Without one, `P` itself must last.
- `always F` holds in the tail's first state, and every step of the tail keeps it.
- `choose`, `shrinks`, `every`, `by` and `never` are explained in `liveness/rules.py`.

For example, a client sends `Hello` at each timeout until a `Welcome` makes it `joined`:

    forall c: Client: true leads to c.joined
    proof:
        inductive c is up and not c is new and not c.joined implies armed(c.retry)
        never pending Welcome to c
        never pending Hello from c
        never armed(c.retry)

In the tail, `c` never joins. By fairness, a `Welcome` that is pending again and again would arrive
and make it join, so from some state on none is pending. Then no `Hello` is either, since it would
be answered. Then the timer is not armed, since it would send one. That contradicts the invariant.
Each of these arguments is about a single step, which is why a safety prover can check it.

`liveness/proof.py` has the state that these rules pass on. `fairness.py` says which events are
awaited, and when the tail can begin with an empty network.
"""

from collections.abc import Sequence
from itertools import groupby

from msgspec.structs import replace

from accordant.model.fairness import Fairness
from accordant.model.formulas.forms import numbered
from accordant.model.liveness import rules
from accordant.model.liveness.finite_sets import FiniteSets
from accordant.model.liveness.names import as_written
from accordant.model.liveness.proof import EVENT as EVENT
from accordant.model.liveness.proof import HELD_UP as HELD_UP
from accordant.model.liveness.proof import Proof, constants_for, wrong_form
from accordant.model.liveness.symbols import row_of
from accordant.model.system import Eventuality, Model, ProofStep, Property, Update
from accordant.model.term import (
    FALSE,
    Join,
    Sum,
    Term,
    conjunction,
    forall,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)

type _Named = Sequence[tuple[str, ProofStep]]
"""Written steps, each with the name of its obligations."""

_RULES = {
    "choose": rules.choose,
    "shrinks": rules.shrinks,
    "every": rules.every,
    "by": rules.by,
    "never": rules.never,
}
_BEFORE_THE_TAIL = ("inductive", "meanwhile")


def reduced(model: Model, claim: Eventuality) -> Model:
    """Return the safety problem of a claim's proof. Raises `SpecError` if a step has a wrong form.

    Its properties begin with those of `model`. Its steps are steps of `model`, or leave the state
    of `model` as it is, so these properties need no second proof.
    """
    steps = [(step_name(claim, number), one) for number, one in enumerate(claim.proof, 1)]
    proof = _begin(model, claim)
    for written in claim.proof:
        _check_form(proof, written)
    premise = proof.closed(claim.before)
    goal = proof.closed(claim.after)
    if not claim.always:
        proof = proof.knowing_also_after(negation(goal))
    proof = _until_the_tail(proof, premise, steps)
    proof = proof.knowing(proof.fairness.up)
    proof = _in_the_tail(proof, steps)
    conclusion = goal if claim.always else implication(conjunction(proof.first), FALSE)
    proof = proof.show_in_state(step_name(claim, 0), (), conclusion)
    return _safety_problem(proof, steps)


def step_name(claim: Eventuality, number: int) -> str:
    """Return the name of the obligations of a step, counted from 1. 0 is the conclusion."""
    return f"{claim.name}: " + (f"step {number}" if number else "conclusion")


def _begin(model: Model, claim: Eventuality) -> Proof:
    """Return the state of a proof before its first step."""
    constants = constants_for(claim.variables)
    fairness = Fairness(model, claim, tuple(constants.values()))
    quiet = fairness.quiet_start
    shrinking = (v for one in claim.proof if one.kind == "shrinks" for v in one.variables)
    fixes_values = any(not fairness.context.is_finite(variable.sort) for variable in shrinking)
    uses_recurs = fixes_values and bool(fairness.events.messages.recurs)
    return Proof(
        model=model,
        claim=claim,
        fairness=fairness,
        finite_sets=FiniteSets(fairness.context, fairness.symbols),
        new_variable=numbered("bound "),
        uses_recurs=uses_recurs,
        constants=constants,
        tail=fairness.tail_with(()) if uses_recurs else fairness.tail,
        first=(quiet,),
        restart=quiet,
    )


def _check_form(proof: Proof, written: ProofStep) -> None:
    """Raise `SpecError` if a step speaks of something that has no meaning where it has to hold."""
    model = proof.model
    fairness = proof.fairness
    if model.clocks is not None and model.clocks.bounded:
        raise wrong_form(written, "a proof cannot be used with a bound on time", "remove the proof")
    mentioned = symbols_of(written.formula)
    known = {*model.symbols, *fairness.symbols, *fairness.of_tail}
    if written.kind == "never":
        known.update(fairness.events.requests.symbols)
    if unknown := mentioned - known:
        help_ = (
            "`due_before` needs `when stable`, and a first timer with the shorter delay. "
            "`owed` needs `with fair`, fields without options or sets, and for a request a "
            "`never` step. No condition may follow an `ask` of that question"
        )
        symbol = min(unknown, key=str)
        roles = dict(model.role_sorts())
        arguments = [sort.name if sort in roles else "_" for sort in symbol.arguments]
        message = f"nothing is known about `{as_written(model, symbol, arguments)}`"
        raise wrong_form(written, message, help_)
    for part in subterms(written.formula):
        if isinstance(part, Sum | Join) and proof.finite_sets.unbounded(part.variables, ()):
            help_ = "use a quantifier, or move the formula into an `invariant`"
            raise wrong_form(written, "a proof can only count or sum over nodes and enums", help_)
    if written.kind not in _BEFORE_THE_TAIL:
        return
    if not mentioned.isdisjoint(fairness.lossy):
        message = f"`{written.kind}` cannot depend on a pending message that may be lost"
        raise wrong_form(written, message, "use `always`, or declare the message `reliable`")
    if not mentioned.isdisjoint(fairness.of_tail):
        message = f"`{written.kind}` cannot depend on `due_before` or `owed`"
        raise wrong_form(written, message, "use `always`")
    if not free_variables(written.formula) <= set(proof.claim.variables):
        message = f"`{written.kind}` cannot depend on a value that the proof chooses"
        raise wrong_form(written, message, "use `always`")


def _until_the_tail(proof: Proof, premise: Term, steps: _Named) -> Proof:
    """Show what holds from the premise on. Any step may come before the tail, also a crash."""
    lasting = [(name, proof.closed(one.formula)) for name, one in steps if one.kind == "meanwhile"]
    if not lasting:
        lasting = [(f"{proof.claim.name}: premise", premise)]
    return rules.induction(proof, lasting, [premise], proof.fairness.steps)


def _in_the_tail(proof: Proof, steps: _Named) -> Proof:
    """Apply the other steps in their order. Consecutive `always` steps are one induction."""
    later = [(name, one) for name, one in steps if one.kind not in _BEFORE_THE_TAIL]
    for kind, group in groupby(later, lambda pair: pair[1].kind):
        if kind == "always":
            named = [(name, proof.closed(one.formula)) for name, one in group]
            proof = rules.induction(proof, named, proof.first, proof.tail)
        else:
            for name, one in group:
                proof = _RULES[kind](proof, name, one)
    return proof


def _safety_problem(proof: Proof, steps: _Named) -> Model:
    """Return the model with the ghosts, the obligations, and the invariants of `inductive`."""
    model = proof.model
    fairness = proof.fairness
    invariants = (
        Property("invariant", name, forall(proof.claim.variables, one.formula), one.span)
        for name, one in steps
        if one.kind == "inductive"
    )
    ghosts = *fairness.symbols, *fairness.of_tail
    recurs = fairness.events.messages.recurs.values() if proof.uses_recurs else ()
    constants = (constant.symbol for constant in proof.constants.values())
    return replace(
        model.without_instances,
        symbols=(*model.symbols, *ghosts, *recurs, *constants),
        initial=(*model.initial, *(Update(ghost, row_of(ghost), FALSE) for ghost in ghosts)),
        actions=(*(step.action for step in fairness.steps), *proof.obligations),
        properties=(*model.properties, *invariants),
        linearizabilities=(),
    )
