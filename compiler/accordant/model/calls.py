"""Tasks and calls to services: which requests, outputs and variables of a model stand for them.

`typecheck/tasks/rewrite.py` has their meaning. Safety needs nothing from here.
"""

from collections.abc import Sequence

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed


class Task(Placed, frozen=True):
    """An async handler, with so many `keys` after `by`.

    Its `variables` belong to its role: `T.awaits`, and then the locals. Its `mailbox` are ghosts of
    the protocol, each a map from the node. With keys, all have a further column for each key.
    It begins with the flags `answered` and `delayed`, as far as there are any. `scopes` has for
    each local and each answer the labels of the sites at which it has a value. The locals that
    only outlines read are `ghosts` of the role, in the form of the other locals.
    """

    role: str
    name: str
    keys: int
    variables: tuple[str, ...]
    mailbox: tuple[str, ...]
    span: Span
    scopes: tuple[tuple[str, tuple[str, ...]], ...] = ()
    ghosts: tuple[str, ...] = ()


class CallSite(Placed, frozen=True):
    """An `await S.f(…)` in a task, whose `awaits` is `label` there.

    | name | of | fields |
    | --- | --- | --- |
    | `call` | an output of the caller | keys, arguments |
    | `runs` | a request to the service | caller, keys, arguments |
    | `returns` | an output of the service | result |
    | `answered` | a request to the caller | keys, arguments, result |
    | `unknown` | a request to the caller | keys, arguments |
    | `delayed` | a request to the service | `Call`, caller, keys, arguments |
    | `lands` | a request to the service | `Call`, arguments |

    An operation may have no result. The last two are None if it has no effect. Sites of one
    operation share `returns` and `lands`. If the service is `grouped`, the first argument is the
    group.
    """

    role: str
    task: str
    label: str
    service: str
    operation: str
    keys: int
    call: str
    returns: str
    runs: str
    answered: str
    unknown: str
    delayed: str | None
    lands: str | None
    span: Span
    grouped: bool = False

    def written(self, arguments: Sequence[str], name: str | None = None) -> str:
        """Return a call as a spec writes it, perhaps with another `name` for the operation."""
        service = f"{self.service}[{arguments[0]}]" if self.grouped else self.service
        rest = arguments[1:] if self.grouped else arguments
        return f"{service}.{name or self.operation}({', '.join(rest)})"

    @property
    def requests(self) -> tuple[str | None, ...]:
        """The names of `runs`, `answered`, `unknown`, `delayed` and `lands`."""
        return self.runs, self.answered, self.unknown, self.delayed, self.lands


class PublicOperation(Placed, frozen=True):
    """An operation that code outside the spec may call, at any time and with any arguments.

    Such a call is one step: the `request` to the service, whose fields are the arguments, and
    whose output `returns` has the result. Like a client's request, it is never assumed to happen
    or to stop. A call that is rolled back is no step. Only one that `writes` has an effect.
    If the service is `grouped`, the first argument is the group.
    """

    service: str
    operation: str
    request: str
    returns: str
    writes: bool
    grouped: bool
    span: Span
