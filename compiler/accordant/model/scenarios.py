"""Scenarios: executions that a spec says exist."""

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.term import Term, Var


class GivenField(Struct, frozen=True):
    """What a scenario says of one field of an event: the value of each column, None for any.

    `present`: whether an option is to be some; None where that is open, or it is no option.
    """

    columns: tuple[Term | None, ...]
    present: bool | None = None


class GivenStep(Placed, frozen=True):
    """A step that a scenario names: of `node`, by one of `actions` (their names).

    `sender` and `fields` are those of the event; without a `sender` it may be any. Tasks that call
    one operation can have different keys, so `other_fields` has the actions whose fields differ.
    """

    node: Var
    actions: tuple[str, ...]
    sender: Var | None
    fields: tuple[GivenField, ...]
    span: Span | None = None
    other_fields: tuple[tuple[str, tuple[GivenField, ...]], ...] = ()

    def fields_of(self, action: str) -> tuple[GivenField, ...]:
        """Return what the step says of the event of one of its actions."""
        return dict(self.other_fields).get(action, self.fields)


class OpenSteps(Placed, frozen=True):
    """As few steps of `nodes` as it takes, none of them a crash."""

    nodes: tuple[Var, ...]
    span: Span | None = None


class Scenario(Placed, frozen=True):
    """An execution that is said to exist. It takes part in no proof.

    `nodes` are all nodes that there are. `values` are found on the way, and different from each
    other; each has the columns of one name. `expectation` is a formula over both of which the last
    state is to be a model, or the name of a property that is to be false there.
    `constants`: applications of constants to nodes, each with a literal or a node as its value.
    """

    name: str
    nodes: tuple[Var, ...]
    values: tuple[tuple[Var, ...], ...]
    parameters: tuple[tuple[str, int], ...]
    steps: tuple[GivenStep | OpenSteps, ...]
    expectation: Term | str
    span: Span | None = None
    end: Span | None = None  # the place of the expectation
    constants: tuple[tuple[Term, Term], ...] = ()
