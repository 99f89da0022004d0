"""The checked statements that plain handlers lack. Their expressions are all in `arguments`."""

from collections.abc import Iterable
from dataclasses import dataclass

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.types import OpaqueType, RoleType, Type


class Operation(Placed, frozen=True):
    """The signature of an operation of a service."""

    service: RoleType
    name: str
    fields: tuple[checked.Field, ...]
    result: Type | None
    span: Span


class Task(checked.Control, frozen=True, kw_only=True):
    """The whole body of an async handler. `arguments` are the values of its `keys`."""

    name: str
    keys: tuple[checked.Binding, ...]
    periodic: bool


class Waiting(checked.Control, frozen=True, kw_only=True):
    """An `await`. `present` are the options among locals and constants that have a value at it."""

    present: frozenset[checked.Expression] = frozenset()


class Call(Waiting, frozen=True, kw_only=True):
    """`let p = await S.f(a)`; `repeated` is `until answered`."""

    operation: Operation
    pattern: checked.Pattern | None
    repeated: bool


class Sleep(Waiting, frozen=True, kw_only=True):
    """`await sleep(low, high)`."""

    delay: tuple[int, int]
    tuned: checked.Tuned | None = None


class Inline(Waiting, frozen=True, kw_only=True):
    """`let p = await f(a)`, of an async procedure; the `body` is the procedure's."""

    procedure: checked.Procedure
    pattern: checked.Pattern | None
    returns: bool


class Fresh(checked.Control, frozen=True, kw_only=True):
    """`let p = fresh T`."""

    type: OpaqueType
    pattern: checked.Pattern


class Rebind(checked.Control, frozen=True, kw_only=True):
    """An assignment to a local. Its one argument is the whole new value."""

    binding: checked.Binding


class Try(checked.Control, frozen=True, kw_only=True):
    """`try:` with its `body`, and `except Unknown:`. The `kept` names stay in scope after it.

    The `offered` ones are added to those if later code uses them: see `implicit_names`.
    """

    kept: frozenset[int]
    offered: frozenset[int]


@dataclass(frozen=True, slots=True)
class Traversal:
    """How a `for` goes through its `domain`. It is no part of the code, and only suggests lemmas.

    `pattern` names the present element. `remaining` has those after it, and with `enumerate`,
    `position` is the index of the next one.
    """

    domain: checked.Expression
    pattern: checked.Pattern
    remaining: checked.Expression
    position: checked.Expression | None


class While(checked.Control, frozen=True, kw_only=True):
    """A sequential loop; its one argument is the condition.

    If it `skips`, its body begins by running all passes that `skipped_passes.skip_of` finds.
    """

    skips: bool = False
    over: Traversal | None = None  # if it stands for a `for`


class Take(checked.Control, frozen=True, kw_only=True):
    """Binds any element of its argument, a set that is not empty."""

    binding: checked.Binding


class Jump(checked.Control, frozen=True, kw_only=True):
    """`break`, `continue` or `return`; only the last can have an argument."""

    word: str


class Block(checked.Control, frozen=True, kw_only=True):
    """Several statements in the place of one. What they bind ends with them."""


class Broken(checked.Control, frozen=True, kw_only=True):
    """Stands for an `await` with an error, so that no error about its absence follows."""


def rebound(body: Iterable[checked.Statement]) -> set[checked.Binding]:
    """Return the locals that a block assigns."""
    return {one.binding for one in controls(body) if isinstance(one, Rebind)}


def controls(body: Iterable[checked.Statement]) -> list[checked.Control]:
    """Return the control statements in a block, at any depth."""
    return [s for s in walk.all_statements(tuple(body)) if isinstance(s, checked.Control)]


def is_inlined(body: Iterable[checked.Statement]) -> bool:
    """Whether a procedure with this body is copied into the steps that call it.

    Only a step can draw a value, pick one, or follow the branches that assign a local.
    """
    kinds = checked.Control | checked.PickFrom | checked.PickAbove
    return any(isinstance(one, kinds) for one in walk.all_statements(tuple(body)))
