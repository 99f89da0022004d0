"""What each name in a spec refers to, as the checker finds it out, for tools that show specs.

A declared or bound name is told from all others by the place where it stands first: a *use* is a
place with a name, and the place where that name was declared. Of a name that nothing has, the
checker says which names could stand there; suggestions are made of the same lists.

The checker notes all of this and reads none of it.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from accordant.diagnostics import Span
from accordant.syntax import tree
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import Type

type Place = tuple[int, int]
"""The line and the column where a name begins, both from 1."""


def place_of(span: Span) -> Place:
    """Return where a span begins."""
    return span.line, span.column


@dataclass(frozen=True, slots=True)
class Use:
    """One place where a name stands, and the place of the same name where it is declared."""

    span: Span
    declared: Span


@dataclass(slots=True)
class Uses:
    """The names of a spec by their places.

    `bindings` are the local names, by where they are bound. `words` are the names that the
    language gives a meaning, such as `self`, `zero` and `max`, with the types they have there.
    `choices` could stand in the place of an unknown name, where a value of type `wanted` would fit.
    """

    names: dict[Place, Use] = field(default_factory=dict)
    bindings: dict[Place, checked.Binding] = field(default_factory=dict)
    words: dict[Place, Type] = field(default_factory=dict)
    choices: dict[Place, tuple[str, ...]] = field(default_factory=dict)
    wanted: dict[Place, Type] = field(default_factory=dict)
    path: str | None = None  # of the spec; places in the files that it imports are not noted

    def _is_own(self, span: Span) -> bool:
        return self.path in (None, span.source.path)

    def note(self, name: tree.Name, declared: Span) -> None:
        """Note that `name` is the one that stands at `declared` first."""
        if self._is_own(name.span):
            self.names[place_of(name.span)] = Use(name.span, declared)

    def bind(self, binding: checked.Binding) -> None:
        """Note a local name where it is bound."""
        place = place_of(binding.span)
        if self._is_own(binding.span):
            self.bindings[place] = binding
            self.names[place] = Use(binding.span, binding.span)

    def word(self, name: tree.Name, type_: Type) -> None:
        """Note the type of a name that the language itself has."""
        if self._is_own(name.span):
            self.words[place_of(name.span)] = type_

    def want(self, name: tree.Name, type_: Type | None) -> None:
        """Note the type that would fit where a name stands that has no value."""
        if type_ is not None and self._is_own(name.span):
            self.wanted[place_of(name.span)] = type_

    def unknown(self, name: tree.Name, choices: Iterable[str]) -> None:
        """Note a name that nothing has, and those that could stand in its place."""
        place = place_of(name.span)
        if self._is_own(name.span):
            self.choices[place] = tuple(dict.fromkeys((*self.choices.get(place, ()), *choices)))
