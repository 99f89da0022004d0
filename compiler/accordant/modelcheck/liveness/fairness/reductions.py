"""What the graph of an `eventually` leaves out, and what that means for the verdict.

A graph without a fair cycle shows that a claim holds only if it has every execution that could
postpone the goal. It may have more. So each reduction of the checker is of one of three kinds:

- It `keeps_all_executions`, and the verdict need not mention it.
- It is a `Bound`, which the verdict's own line names and the user can enlarge.
- It is an `Omission`. The verdict is then unknown, unless the claim is refuted.

`concluded` applies this rule, and nothing else turns "no cycle was found" into "holds". Each
function of this package that derives a model says with one of the two decorators which kind it is;
a test fails if one does not. The numbers of nodes and the parameters are bounds of every verdict:
its line says that it holds in the listed instances.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from accordant.verdict import Cause, Possible, Unknown

STATEMENTS: Final[dict[Callable[..., object], str]] = {}
"""What each function that derives a model says of the executions that it keeps."""


@dataclass(frozen=True, slots=True)
class Bound:
    """A limit on executions. `words` follow "holds with", and `--size` has a `size` for it."""

    words: str
    size: str


@dataclass(frozen=True, slots=True)
class Omission:
    """Executions that no size brings into the graph. The fields are as in `Unknown`."""

    reason: str
    options: tuple[str, ...] = ()
    cause: Cause = Cause.UNSPECIFIED


type Reduction = Bound | Omission


def concluded(found: Possible, reductions: Iterable[Reduction]) -> Possible | Unknown:
    """Return the verdict on graphs that have no fair cycle, given what they leave out."""
    for reduction in dict.fromkeys(reductions):
        if isinstance(reduction, Omission):
            return Unknown(reduction.reason, reduction.options, cause=reduction.cause)
        words = f"{found.budget}, and {reduction.words}" if found.budget else reduction.words
        found = replace(found, budget=words, bounded=(*found.bounded, reduction.size))
    return found


def keeps_all_executions[Function: Callable[..., object]](
    why: str,
) -> Callable[[Function], Function]:
    """State that each execution of a model that avoids the goal has a counterpart in the result."""
    return _stating(f"keeps all executions: {why}")


def leaves_out_executions[Function: Callable[..., object]](
    reported: str,
) -> Callable[[Function], Function]:
    """State that the result lacks executions, and where the `Reduction` for that is made."""
    return _stating(f"leaves out executions: {reported}")


def _stating[Function: Callable[..., object]](statement: str) -> Callable[[Function], Function]:
    def note(function: Function) -> Function:
        STATEMENTS[function] = statement
        return function

    return note
