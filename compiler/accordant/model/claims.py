"""What a model claims, by kind and by name."""

from collections.abc import Collection, Iterable, Iterator

from accordant.model.system import Model, Property


def names_of(model: Model) -> tuple[str, ...]:
    """Return the names that `VerifyOptions.only` may hold."""
    return (
        *(fact.name for fact in model.facts),
        *(property_.name for property_ in model.properties),
        *(possibility.name for possibility in model.possibilities),
        *(eventuality.name for eventuality in model.eventualities),
        *(name for name, _ in model.on_demand),
        *(claim.name for claim in model.linearizabilities),
        *(scenario.name for scenario in model.scenarios),
        *(action.name for action in model.actions),
        *(assertion.name for action in model.actions for assertion in action.assertions),
    )


def outline_claims(model: Model) -> dict[str, tuple[str, ...]]:
    """Return the names of each outline's claims, by the name that a summary gives the outline."""
    places = {outline.span for outline in model.outlines}
    found: dict[str, dict[str, None]] = {}
    for claim in (*assertions_of(model), *model.properties):
        if claim.span is not None and claim.span in places:
            found.setdefault(f"invariant at line {claim.span.line}", {})[claim.name] = None
    return {outline: tuple(names) for outline, names in found.items()}


def selected(model: Model, only: Iterable[str]) -> tuple[str, ...]:
    """Return the model's names for a selection, in which an outline stands for all its claims."""
    outlines, known = outline_claims(model), names_of(model)
    names = (name for given in only for name in outlines.get(given, (given,)))
    return tuple(name for name in dict.fromkeys(names) if name in known)


def selects_all(model: Model, only: Collection[str]) -> bool:
    """Whether a selection needs all safety claims: it is empty, or has a liveness proof."""
    return not only or any(one.proof and one.name in only for one in model.eventualities)


def has_claims(model: Model) -> bool:
    """Whether the spec states anything that `verify` checks."""
    declared = (model.facts, model.properties, model.possibilities, model.eventualities)
    assertions = (action.assertions for action in model.actions)
    return any((*declared, model.linearizabilities, model.scenarios, *assertions))


def assertions_of(model: Model) -> Iterator[Property]:
    """Yield the assertions of all actions, for which there is a verdict like any other."""
    for action in model.actions:
        for assertion in action.assertions:
            yield Property("assertion", assertion.name, assertion.formula, assertion.span)


def assertions_of_code(model: Model) -> set[str]:
    """Return the names of the assertions that are not outlines. Where one fails, code raises."""
    outlines = {outline.span for outline in model.outlines}
    return {one.name for one in assertions_of(model) if one.span not in outlines}


def supporting_claims(model: Model) -> set[str]:
    """Return the names of the written invariants, and of the assertions that outlines make."""
    outlines = {outline.span for outline in model.outlines}
    asserted = (one for action in model.actions for one in action.assertions)
    names = {one.name for one in asserted if one.span in outlines}
    return names | {p.name for p in model.properties if p.kind == "invariant"}
