"""What to say of obligations that the solver has not decided, and where to look then."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from accordant.model.system import Axiom, Model
from accordant.verdict import Obligation, ObligationResult, Unknown


def undecided(model: Model, results: Sequence[ObligationResult]) -> Iterator[str]:
    """Tell which obligations are open, by reason, and what makes such proofs hard."""
    reasons: dict[str, list[Obligation]] = {}
    for result in results:
        if isinstance(result.verdict, Unknown):
            reasons.setdefault(result.verdict.reason, []).append(result.obligation)
    for reason, obligations in reasons.items():
        yield ""
        yield f"not decided: {reason}"
        yield from (f"  {question(obligation)}" for obligation in obligations)
    if any("solver" in reason for reason in reasons):
        yield from _advice(model)


def violation(obligation: Obligation) -> str:
    """Return the sentence that says that an obligation fails."""
    if obligation.action is None:
        return f"{obligation.name} does not hold initially"
    if obligation.kind == "assertion":
        return f"{obligation.name} of {obligation.action.name} does not hold"
    return f"{obligation.action.name} does not preserve {obligation.name}"


def question(obligation: Obligation) -> str:
    """Return an obligation as a question."""
    if obligation.action is None:
        return f"does {obligation.name} hold initially?"
    if obligation.kind == "assertion":
        return f"does {obligation.name} of {obligation.action.name} hold?"
    return f"does {obligation.action.name} preserve {obligation.name}?"


def _advice(model: Model) -> Iterator[str]:
    yield ("These obligations may still hold. Split properties that make several claims, and state")
    yield "the facts that the steps rely on as separate invariants."
    causes = list(cycles(model))
    if causes:
        yield "The proof is outside the decidable fragment (EPR), because"
        yield from causes
        yield "Avoid the `exists` if you can, for example with a variable that stores the witness."


def cycles(model: Model) -> Iterator[str]:
    """Yield what takes the proof out of the decidable fragment, as a list; nothing if it is in."""
    from accordant.prove.fragment import fragment
    from accordant.prove.obligations import obligations
    from accordant.prove.relational import relationalise

    facts = [Axiom(f.name, f.formula, "fact", f.span) for f in model.facts if f.formula is not None]
    for cycle in fragment(obligations(model, relationalise(model), facts)).cycles:
        for position, edge in enumerate(cycle):
            place = "" if edge.span is None else f" ({edge.span})"
            yield f"  {'-' if position == 0 else ' '} {edge}{place}"
