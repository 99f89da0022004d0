"""The result of inference as source text: named declarations to append to a spec."""

from collections.abc import Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Declaration:
    """The name and source text of an invariant.

    `supports`: the names of the claims and actions whose proofs used it, if they are known.
    `derived`: it can be read off the code, so a spec need not state it.
    `term`: its formula as the text of `model.term_json`. The model then gets this one, and nothing
    is compiled. Such a lemma has no `text` if the language cannot express it.
    """

    name: str
    text: str
    supports: tuple[tuple[str, str], ...] = field(default=(), compare=False, repr=False)
    derived: bool = field(default=False, compare=False, repr=False)
    term: str = field(default="", repr=False)

    @property
    def is_auxiliary(self) -> bool:
        """Whether it is a `history`, `definition` or `quorum`, which only invariants use."""
        first = next((line for line in self.text.split("\n") if not line.startswith("#")), "")
        return first.startswith(("history ", "definition ", "quorum "))


def claims(declarations: Sequence[Declaration]) -> tuple[Declaration, ...]:
    """Return the invariants and facts among some declarations."""
    return tuple(one for one in declarations if not one.is_auxiliary)


def text_of(invariants: Sequence[Declaration]) -> str:
    """Return declarations as they stand in a spec."""
    return "\n".join(declaration.text for declaration in invariants if declaration.text)
