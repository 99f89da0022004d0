"""Fair questions: asked infinitely often with the same arguments, they get each answer so often.

For each answer, a step says whether it `asked` the question, and whether that answer was `given`. A
question is also asked by a handler that then declines its event, so that a later one takes it or it
is ignored. The model has no record of that, so such a step counts as given every answer on which
the handler declines: a cycle can take turns with them.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import product
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.finite.steps import event_inputs, refused, same_event
from accordant.model.answers import may_decline
from accordant.model.formulas.forms import instantiate, numbered, rename
from accordant.model.system import Action, Effect, Elements, Model, Requested
from accordant.model.term import (
    Apply,
    Sort,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    free_among,
    implication,
    negation,
)
from accordant.modelcheck.liveness.fairness.links import channels, ignoring, link_of, phase_is
from accordant.modelcheck.liveness.fairness.reductions import keeps_all_executions

WITH_OPTION: Final = ", with option "
"""Follows the name of a question's event for each argument that is an option with a value."""


class Answer(NamedTuple):
    """What a step says of a `row`: a node, the arguments of a question, and an answer."""

    name: str
    row: tuple[Var, ...]
    asked: Term
    given: Term

    @property
    def columns(self) -> tuple[Sort, ...]:
        """The sorts of the row."""
        return tuple(variable.sort for variable in self.row)


@keeps_all_executions("it only adds steps")
def with_refusals(model: Model, fair: Collection[str]) -> Model:
    """Return the model with steps that ignore a message on default links after a question.

    Such a step takes its event, so an event can be awaited whatever the answers are.
    """
    refusals = (
        ignoring(model, handlers, lambda h, row: Apply(h, tuple(row[: len(h.arguments)])))
        for handlers in channels(model).values()
        if link_of(model, handlers[0]) is None
        if any(may_decline(one) or any(q.name in fair for q in one.questions) for one in handlers)
    )
    return replace(model, actions=(*model.actions, *refusals, *refused_requests(model, fair)))


def refused_requests(model: Model, fair: Collection[str]) -> Iterator[Action]:
    """Yield the steps that ignore a fair request, if that can depend on an answer."""
    firsts = {
        (action.role, action.trigger.request): action
        for action in reversed(model.actions)
        if isinstance(action.trigger, Requested) and action.trigger.request in fair
        if may_decline(action)
    }
    for (role, request), first in firsts.items():
        name, node, event = f"ignore_{request}", first.node, (first.node, *event_inputs(first))
        up = phase_is(model, node, "Up")
        idle = Action(f"{role}.{name}", role, name, node, first.trigger, (), (), event, up, (), ())
        yield refused(model.actions, idle)


def answered(actions: Sequence[Action], action: Action, fair: Collection[str]) -> Iterator[Answer]:
    """Yield what the steps of one of the `actions` say of each fair question."""
    if not fair:
        return
    handlers = [a for a in actions[: actions.index(action) + 1] if same_event(a, action)]
    events = dict[str, list[Answer]]()
    for name, handler in product(fair, handlers):
        for one in _answers(handler, action, name):
            events.setdefault(one.name, []).append(one)
    for found in events.values():
        asked, given = disjunction(o.asked for o in found), disjunction(o.given for o in found)
        yield found[0]._replace(asked=asked, given=given)


def _answers(handler: Action, action: Action, name: str) -> Iterator[Answer]:
    own = dict(
        zip(
            (handler.node, *event_inputs(handler)),
            (action.node, *event_inputs(action)),
            strict=True,
        )
    )

    def outside(body: Term) -> Term:
        """Return that a formula holds for some parameters of the handler, with this event."""
        for content in reversed(handler.contents):
            if free_among(content.variables, body):
                defined = implication(exists(content.variables, content.formula), content.formula)
                body = conjunction((defined if content.value is None else content.formula, body))
        hidden = free_among((p for p in handler.parameters if p not in own), body)
        body = exists([p for p in handler.parameters if p in hidden], body)
        return rename(body, numbered(f"asking {name}."), own)

    for question in (one for one in handler.questions if one.name == name):
        (answer,) = next(c.variables for c in handler.choices if (c.kind, c.name) == ("ask", name))
        for suffix, arguments, matches in _arguments(handler, question):
            row = (*arguments, Var(f"asked {len(arguments)}", answer.sort))
            asked = conjunction((question.condition, matches))
            given = equal(row[-1], answer)
            if handler is not action:
                # A handler that waits for a full link, or for a greater value, has not declined.
                accepts = (c for c in conjuncts(handler.guard) if c not in conjuncts(handler.above))
                asked, given = outside(asked), negation(outside(conjunction((given, *accepts))))
            event = f"{action.role}.ask {name}{suffix}"
            yield Answer(event, row, asked, conjunction((asked, given)))


def _arguments(handler: Action, question: Effect) -> Iterator[tuple[str, list[Var], Term]]:
    """Yield the events of a question: each with a suffix, a row, and when the row is asked.

    There is one for each choice of the options that have a value. Its row has these values too.
    """
    flat = (term for field in question.fields if not isinstance(field, Elements) for term in field)
    terms = (handler.node, *flat)
    others = [field for field in question.fields if isinstance(field, Elements)]
    for choice in product((False, True), repeat=len(others)):
        row = [Var(f"asked {number}", term.sort) for number, term in enumerate(terms)]
        parts = list(map(equal, row, terms))
        suffix = ""
        for number, (field, is_present) in enumerate(zip(others, choice, strict=True)):
            if is_present:
                own = [Var(f"asked {n}", v.sort) for n, v in enumerate(field.variables, len(row))]
                parts.append(
                    instantiate(field.formula, dict(zip(field.variables, own, strict=True)))
                )
                row += own
                suffix += f"{WITH_OPTION}{number}"
            else:
                parts.append(negation(exists(field.variables, field.formula)))
        yield suffix, row, conjunction(parts)
