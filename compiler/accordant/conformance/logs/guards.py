"""The conditions in the spec that keep a handler from having an effect."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from accordant.conformance.logs.events import Event
from accordant.conformance.logs.handlers import Handler
from accordant.conformance.logs.system import System
from accordant.model.formulas.substitute import substitute
from accordant.model.system import Branch
from accordant.model.term import Element, Equal, Term, Var, conjuncts, exists, free_variables


class Guard(NamedTuple):
    """A remark on the condition at a place in the spec."""

    remark: str
    place: str


def _is_false(system: System, handler: Handler, term: Term, known: Mapping[Var, Any]) -> bool:
    """Whether a formula is false now, and needs no other parameters than the `known` ones."""
    for variable, value in reversed(handler.action.definitions.items()):
        term = term if variable in known else substitute(term, {variable: value})
    if not free_variables(term) <= known.keys():
        return False
    return not system.machine.compile(term, tuple(known))(system.state.structure, *known.values())


def _quoted(text: str) -> str:
    return f"`{' '.join(text.split()):.200}`"


def disabling(system: System, handler: Handler, known: Mapping[Var, Any]) -> Iterator[Guard]:
    """Yield the parts of a handler's guard that are false now."""
    local = conjuncts(handler.action.guard)
    for term, span in handler.action.conditions:
        if set(conjuncts(term)) <= set(local) and _is_false(system, handler, term, known):
            if span != handler.action.span:
                yield Guard(f"{_quoted(span.text)} is false", str(span))
            elif isinstance(term, Equal) and isinstance(term.right, Element):
                yield Guard(f"the handler needs the state {term.right.name}", str(span))


def _around(handler: Handler, event: Event) -> Iterator[list[Branch]]:
    """Yield the branches around each statement that has an effect, the outermost first."""
    for effect in handler.action.effects:
        if (effect.kind, effect.name) == (event.kind, event.name):
            path = set(conjuncts(effect.condition))
            inside = (b for b in handler.action.branches if set(conjuncts(b.condition)) <= path)
            yield [branch for branch in inside if conjuncts(branch.condition)]


def bypassing(
    system: System, handler: Handler, arguments: Mapping[Var, Any], event: Event
) -> Iterator[Guard]:
    """Yield the conditions that lead a step past the statements which have an effect."""
    for branches in _around(handler, event):
        for one in branches:
            if _is_false(system, handler, exists(one.rounds, one.condition), arguments):
                yield Guard(
                    f"{_quoted(one.span.text)} is {str(not one.outcome).lower()}", str(one.span)
                )
                break


def required(handler: Handler, trigger: Event, event: Event) -> Iterator[Guard]:
    """Yield what a handler needs for an effect: its trigger, and the innermost condition."""
    for branches in _around(handler, event):
        if branches:
            span, outcome = branches[-1].span, str(branches[-1].outcome).lower()
            yield Guard(
                f"it needs a `{trigger}` for which {_quoted(span.text)} is {outcome}", str(span)
            )
        elif handler.action.span is not None:
            yield Guard(f"it needs a `{trigger}`", str(handler.action.span))
