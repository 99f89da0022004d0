"""Steps of a liveness proof that nobody wrote, as data.

`liveness/additions.py` and `liveness/found_steps.py` make the steps.
"""

from typing import Any, Literal

from msgspec import Struct

from accordant.model.term import Term


class Addition(Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """A step that serves the written one with the number `step`, counted from 1.

    `answers` name actions that deliver an answer. The step says of the first of them:

    | `kind` | step | says |
    | --- | --- | --- |
    | `precondition` | `always`, or as written | it would not break the written step |
    | `invariant` | `inductive` | the same, unless it cannot be delivered in the tail anyway |
    | `dead end` | `never` | it would break the earlier step `breaks`, or for 0 reach the goal |
    | `earlier set` | `every` | it would cause another event |
    | `last set` | `every` | the same, after the written step |

    With a second action, the first two kinds say that this one would not break the added step.
    """

    kind: Literal["precondition", "invariant", "dead end", "earlier set", "last set"]
    step: int
    answers: tuple[str, ...]
    breaks: int = 0


class FoundStep(Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """A `ProofStep`. Each of its `variables` is a name and a sort; see `term_json` for the rest."""

    kind: Literal["inductive", "meanwhile", "choose", "always", "shrinks", "never", "every"]
    formula: Any
    variables: tuple[tuple[str, str], ...] = ()
    name: str = ""


class Additions(Struct, frozen=True):
    """The added `steps` of one proof, and the derived `lemmas` that it uses.

    `text` declares the lemmas as invariants, for a certificate. Those about timers have no text,
    and come last.
    """

    steps: tuple[Addition, ...] = ()
    lemmas: tuple[Term, ...] = ()
    text: str = ""
