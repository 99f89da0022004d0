"""Local names: what is bound where, and that no name hides another.

Each binding has a number of its own, and later passes identify a local by that number.

A pattern inside an expression has no statement in which to bind its names. In `if voted is some c`,
the name `c` is therefore an alias: each use is replaced by the content of `voted`. That would be
wrong once the body has assigned `voted`, so `Scope.settle` turns the aliases into `let`s before
statements run.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.typecheck.names.uses import Uses
from accordant.typecheck.rules.narrowing import Known
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import Type


class Scope:
    """The local names known at a place, innermost frame last.

    `outer` looks up a name that a local must not hide, and returns its location and what it is.
    `known` says which options have a value here. `assignable` are the locals that a `let` of
    sequential code has bound. `group` is what `self` means in a service with groups. `settled` are
    the aliases that have become `let`s.
    """

    def __init__(
        self, numbers: count[int], outer: Callable[[str], tuple[Span, str] | None], uses: Uses
    ) -> None:
        self._numbers = numbers
        self._uses = uses
        self._outer = outer
        self._frames: list[dict[str, checked.Binding]] = [{}]
        # Names that a pattern in the wrong place would have bound; their uses are no news.
        self.forgiven: set[str] = set()
        # Names that patterns inside expressions have bound, and that are out of scope again.
        self.matched: dict[str, checked.Binding] = {}
        self.known = Known()
        self.assignable: set[checked.Binding] = set()
        self.group: checked.Binding | None = None
        self.settled: set[checked.Binding] = set()
        self._kept: set[int] = set()
        self._aliases: dict[int, checked.Expression] = {}

    @contextmanager
    def nested(self) -> Iterator[None]:
        """Open a frame: names bound within are forgotten at its end, and so is what was learnt."""
        self._frames.append({})
        known = self.known
        try:
            yield
        finally:
            self.known = known
            frame = self._frames.pop()
            self.matched |= {name: b for name, b in frame.items() if b.number in self._aliases}

    @contextmanager
    def knowing(self, known: Known) -> Iterator[None]:
        """Check something of which other things are known."""
        outer = self.known
        self.known = known
        try:
            yield
        finally:
            self.known = outer

    def learn(self, condition: checked.Expression, truth: bool = True) -> None:
        """Note that a condition has a value in the rest of the present frame."""
        self.known = self.known.given(condition, truth)

    def find(self, name: str) -> checked.Binding | None:
        """Return the local called `name`."""
        for frame in reversed(self._frames):
            if name in frame:
                return frame[name]
        return None

    def names(self) -> list[str]:
        """Return all local names known here."""
        return [name for frame in self._frames for name in frame]

    def innermost(self) -> list[checked.Binding]:
        """Return the locals of the present frame."""
        return [*self._frames[-1].values()]

    def hidden_by(self, name: str) -> tuple[Span, str] | None:
        """Return the place of what a local called `name` would hide, and what it is."""
        first = self.find(name)
        hides = first is not None and first.number not in self._kept
        return (first.span, "bound here") if first and hides else self._outer(name)

    def bind(self, name: tree.Name, type_: Type, diagnostics: Diagnostics) -> checked.Binding:
        """Bind a name, and report it if it hides one that the same file declares."""
        hidden = self.hidden_by(name.text)
        if name.text in {"self", "zero"}:
            diagnostics.error(
                Code.RESERVED_NAME,
                f"`{name.text}` is reserved and can't be bound",
                name.span,
                help="choose another name",
            )
        elif hidden is not None and hidden[0].source.path == name.span.source.path:
            span, what = hidden
            diagnostics.error(
                Code.SHADOWED_NAME,
                f"`{name.text}` would shadow another `{name.text}`",
                name.span,
                help="choose another name, or write `_` if it isn't used",
                labels=(Label(span, what),),
            )
        return self.define(name.text, type_, name.span)

    def define(self, name: str, type_: Type, span: Span) -> checked.Binding:
        """Bind a name that is known to hide nothing."""
        binding = self.anonymous(name, type_, span)
        self._frames[-1][name] = binding
        self._uses.bind(binding)
        return binding

    def reopen(self, binding: checked.Binding) -> None:
        """Let a name that was bound in a closed frame be known again."""
        self._frames[-1][binding.name] = binding

    def keep(self, binding: checked.Binding) -> None:
        """Let a name of a `try` be known after it, until the spec binds that name again."""
        self.reopen(binding)
        self._kept.add(binding.number)

    def alias(self, name: tree.Name, value: checked.Expression, diagnostics: Diagnostics) -> None:
        """Bind a name that stands for an expression, until it is forgotten or settled."""
        self._aliases[self.bind(name, value.type, diagnostics).number] = value

    def value_of(self, binding: checked.Binding, span: Span) -> checked.Expression:
        """Return what a use of a local name means."""
        alias = self._aliases.get(binding.number)
        return checked.Local(binding, span) if alias is None else replace(alias, span=span)

    def detach(self, binding: checked.Binding) -> None:
        """Let an alias be a variable of its own from here on."""
        del self._aliases[binding.number]

    def settle(self) -> list[checked.Let]:
        """Turn the aliases in scope into `let`s: later statements may change what they read."""
        lets = []
        for frame in self._frames:
            for binding in frame.values():
                if (value := self._aliases.pop(binding.number, None)) is not None:
                    self.settled.add(binding)
                    lets.append(checked.Let(checked.BindPattern(binding), value, binding.span))
        return lets

    def anonymous(self, name: str, type_: Type, span: Span) -> checked.Binding:
        """Return a binding that no name in the spec refers to."""
        return checked.Binding(name, type_, next(self._numbers), span)
