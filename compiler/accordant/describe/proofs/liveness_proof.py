"""The written proof of an `eventually` as a part of a document."""

from collections.abc import Iterator, Sequence
from itertools import islice

from accordant.describe.common import place
from accordant.describe.counterexamples.calls import title
from accordant.document import proofs as doc
from accordant.model.added_steps import Addition
from accordant.model.system import Action, Eventuality, Model, ProofStep, Ticked
from accordant.model.term import Apply, Symbol, symbols_of
from accordant.verdict import Counterexample, LivenessProof, OutlineStep, Refuted
lazy from accordant.describe.counterexamples.executions import describe_step
lazy from accordant.describe.counterexamples.states import Painter, stated
lazy from accordant.finite.reference import evaluate
lazy from accordant.inference.printing import folded
lazy from accordant.model.fairness import pending_symbol
lazy from accordant.model.liveness.additions import extended
lazy from accordant.model.liveness.names import as_written
lazy from accordant.model.liveness_rule import EVENT, HELD_UP, reduced, step_name

_CLAIMS = {
    "inductive": ("does not hold initially", "is broken by {}"),
    "meanwhile": ("does not follow from the premise", "is broken by {}"),
    "choose": ("may have no such values", ""),
    "always": ("does not follow from the steps before it", "is broken by {}"),
    "shrinks": ("", "gains an element in {}"),
    "never": ("", "can become false in {}; if that happens finitely often, add a `shrinks`"),
    "every": ("", "gains an element in {}"),
    "by": ("needs the premise of that claim, which does not follow from the steps before it", ""),
}
"""For each kind of step: what a failure in one state means, and what one in an action does."""

_ANSWER_ADVICE = (
    "If that can happen, the spec has a bug or this step of the proof is wrong. "
    "If not, add a proof step, such as `always`, on the state before the call, "
    "or an `invariant` after the `await`"
)


def liveness_proof(model: Model, claim: Eventuality, proof: LivenessProof) -> doc.LivenessProof:
    """Return how many obligations are proved, or why the proof does not count."""
    if proof.failed is None:
        count = len(proof.obligations)
        return doc.LivenessProof(count, proof.reason or None, None, None, [*proof.waits_for])
    written = claim.proof
    claim, origins = extended(model, claim, proof.additions.steps, proof.additions.lemmas)
    obligation, verdict = proof.failed.obligation, proof.failed.verdict
    steps = {step_name(claim, number): one for number, one in enumerate(claim.proof, 1)}
    step, action = steps.get(obligation.name), obligation.action
    handler = f"{action.role}.{action.handler.split()[0]}" if action and action.role else ""
    handler = title(model, action) or handler
    added = {step_name(claim, n): one for n, one in enumerate(origins, 1)}.get(obligation.name)
    if isinstance(added, Addition):
        served = written[added.step - 1]
        subject = f"`{served.kind}` in line {served.span.line}"
        words = _of_an_answer(model, added, handler, refuted=isinstance(verdict, Refuted))
    elif step is not None and added is None:
        subject = "a derived lemma"
        words = f"is broken by {handler}" if handler else "does not hold initially"
    elif step is not None:
        subject = f"`{step.kind}` in line {step.span.line}"
        words = _CLAIMS[step.kind][bool(handler)].format(handler)
        if action and action.name.endswith(f"{HELD_UP})"):
            words = "needs time to pass, but an `assume` can hold up a message"
        elif action and action.name.endswith(f"{EVENT})") and step.kind == "every":
            words = f"need not lose an element when {handler} causes another event"
        elif action and action.name.endswith(f"{EVENT})"):
            timers = (update.symbol for update in action.restarts)
            restarts = "restarts, or " * (not symbols_of(step.formula).isdisjoint(timers))
            words = f"has an event that {handler} {restarts}takes without a contradiction"
            if isinstance(verdict, Refuted) and _has_copy(model, step, verdict.counterexample):
                words += "; a second copy is pending, which `not repeated(pending …)` excludes"
            with_fields = (
                pending_symbol(h) for m in model.messages if m.fields for h in m.histories
            )
            if not (claim.stable or symbols_of(step.formula).isdisjoint(with_fields)):
                words += "; a lossy message is pending only with the values of the claim's "
                words += "variables, or of an earlier `shrinks`"
    elif handler:
        subject, words = "the premise", f"is broken by {handler}; say what lasts, with `meanwhile`"
    else:
        subject = "the conclusion"
        words = "does not follow: " + (
            "the goal may still be false" if claim.always else "the steps allow an endless wait"
        )
    where = place(step.span if step else claim.span)
    if isinstance(verdict, Refuted):
        state = "\n".join(_lines(model, claim, verdict.counterexample))
        return doc.LivenessProof(0, f"{subject} {words}", where, state)
    place_in_code = handler and f" for {handler}"
    if proof.reason:
        words = f"{proof.reason} at {subject}{place_in_code}"
        return doc.LivenessProof(0, words, where, None, is_late=True)
    if isinstance(added, Addition):
        return doc.LivenessProof(0, f"{subject} {words}", where, None)
    words = f"{subject} is not proved{place_in_code}"
    words += ": the solver gave up, and no small counterexample was found"
    if step is None and handler:
        words += ". Say what lasts until the goal with `meanwhile`, or add an `invariant` that "
        words += "shows that the goal holds by then"
    return doc.LivenessProof(0, words, where, None)


def proof_text(model: Model, steps: Sequence[OutlineStep]) -> str:
    """Return some steps as the `proof:` of a claim, with a comment on each that fails."""
    lines = ["    proof:"]
    for step in steps:
        if (action := step.broken_by) is not None:
            lines.append(f"        # The next step fails for {name_of(model, action)}.")
        elif not step.holds:
            lines.append("        # The next step is not proved.")
        lines.append(folded(f"        {step.text}"))
    return "".join(f"{line}\n" for line in lines)


def name_of(model: Model, action: Action) -> str:
    """Return what to call the action for which a step fails."""
    if isinstance(action.trigger, Ticked):
        return "the passing of time"
    if not action.role:
        return "some state"
    return title(model, action) or f"{action.role}.{action.handler.split()[0]}"


def _of_an_answer(model: Model, added: Addition, handler: str, *, refuted: bool) -> str:
    """Return what the failure of an added step means. It fails in a `handler`, or else at first."""
    actions = {action.name: action for action in model.actions}
    code = title(model, actions[added.answers[0]])
    if not handler:
        when = "if its call has already run"
    elif refuted:
        when = "if that runs after the step that is shown"
    else:
        when = f"if that runs after {handler}"
    verb = "can be broken by" if refuted else "is not proved for"
    gave_up = "" if refuted else ". The solver gave up on it, so smaller steps may help too"
    return f"{verb} {code}, {when}. {_ANSWER_ADVICE}{gave_up}"


def _has_copy(model: Model, step: ProofStep, found: Counterexample) -> bool:
    """Whether a message that a step mentions is pending twice on an ordered link."""
    mentioned = symbols_of(step.formula)
    return any(
        len({row[: one.position] for row in rows}) < len(rows)
        for link in model.links
        for one in link.pending
        if one.symbol in mentioned
        for rows in [found.before.relations[one.symbol]]
    )


def _lines(model: Model, claim: Eventuality, found: Counterexample) -> Iterator[str]:
    """Yield a counterexample, with the proof's constants, armed timers and pending messages."""
    problem, state = reduced(model, claim), found.before
    painter = Painter(problem, state)
    name, picture = painter.naming, painter.picture(state)
    constants = {symbol.name: symbol for symbol in problem.symbols[len(model.symbols) :]}
    used = set[Symbol]()
    if found.step is not None:
        action = found.step.action
        used.update(symbols_of(action.guard), *(symbols_of(a.formula) for a in action.assertions))
    yield "where"
    yield from (f"  {line}" for line in painter.elements(state))
    binders: list[Eventuality | ProofStep] = [claim]
    binders += (step for step in claim.proof if step.kind == "choose")
    for binder in binders:
        columns = (constants[f"the {variable.name}"] for variable in binder.variables)
        for written, count in binder.names:
            own = [*islice(columns, count)]
            if binder is claim or not used.isdisjoint(own):
                text = ", ".join(name(s.result, evaluate(Apply(s, ()), state, {})) for s in own)
                yield f"  {written} = {text if count == 1 else f'({text})'}"
    yield "state"
    declared = Painter(problem, state, plain=True).picture(state).places
    formulas = []
    for variable, value in picture.places.items():
        # The ghosts of calls and of `fresh` are not in the spec's text, and seldom matter.
        if variable in declared or value != painter.initial.places.get(variable):
            formulas.append(stated(variable, value))
    yield from (f"  {line}" for line in painter.in_words(formulas))
    yield from (f"  {line}" for line in (*picture.records, *picture.pending))
    kinds = [(timer.armed, timer.name, 1) for timer in model.timers]
    kinds += [(pending_symbol(h), one.name, 2) for one in model.messages for h in one.histories]
    for symbol, label, ends in kinds:
        for row in sorted(state.relations.get(symbol, ()), key=str):
            texts = list(map(name, symbol.arguments, row))
            event = label + f"({', '.join(texts[ends:])})" * bool(texts[ends:])
            if ends == 1:
                yield f"  armed({texts[0]}.{event})"
            else:
                yield f"  pending {event} from {texts[0]} to {texts[1]}"
    shown = {*model.symbols, *(symbol for symbol, _, _ in kinds)}
    for symbol in (one for one in problem.symbols if one.mutable and one not in shown):
        for row in sorted(state.relations.get(symbol, ()), key=str):
            yield f"  {as_written(model, symbol, [*map(name, symbol.arguments, row)])}"
    if found.step is not None and found.step.action.role:
        yield from ("step", f"  {describe_step(painter, found.step, state)}")
