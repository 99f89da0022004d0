"""What the application owes after `with fair`: requests, and answers to questions."""

from collections.abc import Collection

from accordant.model.answers import may_decline
from accordant.model.liveness.context import Context
from accordant.model.liveness.kind import EventKind
from accordant.model.liveness.step import Step
from accordant.model.liveness.symbols import fields_of, owed_symbol, row_of
from accordant.model.system import Action, Choice, Elements, Requested, Update
from accordant.model.term import (
    TRUE,
    Apply,
    Symbol,
    Term,
    conjunction,
    conjuncts,
    disjunction,
    equal,
)


class Requests(EventKind):
    """A fair request is awaited while the node would accept it. It needs no ghost."""

    needs_a_handler = True

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.symbols = {event.symbol for a in context.actions for event in self.taken_by(a)}

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the fair request that an action takes, unless a field is an option."""
        trigger = action.trigger
        if not isinstance(trigger, Requested) or trigger.request not in self.context.claim.fair:
            return {}
        if any(field.present is not None for field in trigger.fields):
            return {}
        row = action.node, *fields_of(trigger)
        return {Apply(owed_symbol(trigger.request, row), row): TRUE}

    def needs_time(self, symbol: Symbol) -> bool:
        """Return true: a request waits for the messages in flight."""
        return True


class Answers(EventKind):
    """An event has the node, the arguments of a fair question, and an answer.

    A question that a late enough tail asks with fixed arguments is asked infinitely often. So each
    answer is `owed` from then on: it will be given again. That must be in a step which takes its
    event; see `_is_plain`. Only the questions that the proof has `mentioned` get a ghost.
    """

    goes_to_first_handler = False

    def __init__(self, context: Context, mentioned: Collection[Symbol]) -> None:
        super().__init__(context)
        asked = dict.fromkeys(event.symbol for a in context.actions for event in self._asked(a))
        self.symbols = [symbol for symbol in asked if symbol in mentioned]

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the answers that an action gets, each with the condition that it asks."""
        return {e: when for e, when in self._asked(action).items() if e.symbol in self.symbols}

    def needs_time(self, symbol: Symbol) -> bool:
        """Return false: the question is asked again whether time passes or not."""
        return False

    def _asked(self, action: Action) -> dict[Apply, Term]:
        found = {}
        for question in action.questions:
            if question.name not in self.context.claim.fair:
                continue
            fields = [field for field in question.fields if not isinstance(field, Elements)]
            if len(fields) == len(question.fields) and self._is_plain(question.name):
                (answer,) = _answers(action, question.name)
                arguments = (column for field in fields for column in field)
                row = action.node, *arguments, *answer.variables
                found[Apply(owed_symbol(question.name, row), row)] = question.condition
        return found

    def _is_plain(self, question: str) -> bool:
        """Whether no handler asks a question twice, or tests a condition after it.

        One that asks and then declines its event, for whatever reason, uses up an answer.
        """
        for action in self.context.actions:
            asked = [one for one in action.questions if one.name == question]
            answers = _answers(action, question)
            if not asked and not answers:
                continue
            if len(asked) != 1 or len(answers) != 1 or _tests_after(action, asked[0].condition):
                return False
        return True

    def with_ghosts(self, step: Step) -> Step:
        """Return a step after which all answers to its questions with fixed arguments are owed."""
        for event, condition in step.taken.items():
            if event.symbol in self.symbols:
                row = row_of(event.symbol)
                question = row[:-1]
                same = map(equal, question, event.arguments)
                fixed = map(self.context.is_fixed, question)
                asks = conjunction((condition, *same, *fixed))
                owed = disjunction((Apply(event.symbol, row), asks))
                step = step.updating(Update(event.symbol, row, owed))
        return step


def _answers(action: Action, question: str) -> list[Choice]:
    return [one for one in action.choices if one.kind == "ask" and one.name == question]


def _tests_after(action: Action, reached: Term) -> bool:
    """Whether code that has `reached` a place may still decline its event."""
    given = conjuncts(conjunction((reached, action.assumption, action.above)))
    tested = conjuncts(conjunction(part for part, _ in action.conditions))
    return may_decline(action) or any(part not in given for part in tested)
