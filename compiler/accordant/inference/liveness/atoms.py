"""The atoms from which the steps of a proof are made, and their text."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import combinations, permutations, product

from accordant.inference.printing.formulas import (
    ANY,
    COMPARISON,
    NOT,
    FormulaPrinter,
    Inexpressible,
    Names,
    name_variables,
)
from accordant.inference.printing.values import some
from accordant.model.fairness import Fairness, pending_symbol
from accordant.model.layout import leaves
from accordant.model.slicing import ghosts
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    Apply,
    Element,
    Equal,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    forall,
    free_variables,
    implication,
    subterms,
    symbols_of,
)


class Atoms:
    """The atoms over some variables and the `constants`, which have these names in a proof."""

    def __init__(self, model: Model, fairness: Fairness, constants: Mapping[Term, str]) -> None:
        self._model, self._events, self._constants = model, fairness.symbols, constants
        self._printer = _ProofPrinter(model, constants)
        self._channels = {pending_symbol(h): 2 for m in model.messages for h in m.histories}
        for history in (h for message in model.messages for h in message.histories):
            self._channels[history.symbol] = 1 + (history.receiver is not None)
        kinds = "variable", "phase", "sent"
        claimed = (symbols_of(c.before) | symbols_of(c.after) for c in model.eventualities)
        hidden = ghosts(model).difference(*claimed)
        self._symbols = [s for s in model.symbols if s.kind in kinds and s not in hidden]
        self._symbols += self._events
        terms = (t for a in model.actions for t in (a.guard, *(u.value for u in a.updates)))
        self._tests = {symbols_of(p) for t in terms for p in subterms(t) if type(p) is Quantified}
        self._symbols += (byzantine.faulty for byzantine in model.byzantine)

    def single(self, sort: Sort) -> Term | None:
        """Return the node of a role that has only one."""
        the = self._model.singles.get(sort)
        return the and next((c for c in self._constants if c.sort == sort), Apply(the, ()))

    def over(self, variables: Sequence[Var], without: Collection[Symbol] = ()) -> list[Term]:
        """Return the atoms that the language can express, the simplest first."""
        singles = filter(None, map(self.single, self._model.singles))
        base = [*dict.fromkeys((*variables, *self._constants, *singles))]
        found = (a for a in dict.fromkeys(self._atoms(base)) if symbols_of(a).isdisjoint(without))
        return sorted(filter(self.can_express, found), key=cost)

    def values(self, base: Sequence[Term]) -> list[Term]:
        """Return what is stored at some terms, except for enums."""
        finite = {BOOL, *self._model.enums}
        return [
            Apply(symbol, row)
            for symbol in self._symbols
            if symbol.result not in finite
            for row in product(*([t for t in base if t.sort == s] for s in symbol.arguments))
        ]

    def _atoms(self, base: Sequence[Term]) -> Iterator[Term]:
        model, stored = self._model, self.values(base)
        terms = [*base, *stored]
        for symbol in self._symbols:
            if symbol.result == BOOL or symbol.result in model.enums:
                yield from self._applications(symbol, base, stored)
        for sort, owner in model.owners.items():
            terms += [Apply(owner, (term,)) for term in terms if term.sort == sort]
        for left, right in combinations(terms, 2):
            if left.sort == right.sort and left.sort not in model.singles:
                yield Equal(left, right)
        for left, right in permutations(terms, 2):
            if left.sort == right.sort and left.sort in model.orders:
                yield Apply(model.orders[left.sort], (left, right))

    def _applications(
        self, symbol: Symbol, base: Sequence[Term], stored: Sequence[Term]
    ) -> Iterator[Term]:
        model, sorts = self._model, symbol.arguments
        wild = [Var(f"any {n}", sort) for n, sort in enumerate(sorts)]
        ends = self._channels.get(symbol, 0)
        open_ = 0 if ends else len(sorts) - symbol.unique
        choices = []
        for column, sort in enumerate(sorts):
            terms = [term for term in (*base, *stored) if term.sort == sort]
            terms += (Element(name, sort) for name in model.enums.get(sort, ()))
            choices.append(terms + [wild[column]] * (column >= open_ and sort not in model.singles))
        for row in product(*choices):
            near = {*row, *filter(None, map(self.single, model.singles)), *self._constants}
            if any(t in stored and isinstance(t, Apply) and {*t.arguments} - near for t in row):
                continue
            if len({*row}) < len(row) > 2:
                continue
            atom = Apply(symbol, row)
            if symbol.result == BOOL:
                yield exists(wild, atom)
            else:
                yield from (Equal(atom, Element(x, atom.sort)) for x in model.enums[atom.sort])
        for quorum in model.quorums if (symbol.kind, symbol.unique) == ("variable", 0) else ():
            if sorts[-1:] == (quorum.of,) and any(
                {symbol, quorum.member} <= s for s in self._tests
            ):
                one, node = Var("any quorum", quorum.sort), wild[-1]
                member = Apply(quorum.member, (node, one))
                for row in product(*choices[:-1]) if symbol.result == BOOL else ():
                    has = implication(member, Apply(symbol, (*row, node)))
                    yield exists((one,), forall((node,), has))

    def can_express(self, formula: Term) -> bool:
        """Whether the language can express a formula."""
        try:
            return bool(self.text("", sorted(free_variables(formula), key=str), formula))
        except Inexpressible:
            return False

    def text(self, kind: str, variables: Sequence[Var], formula: Term) -> str:
        """Return a step of a proof."""
        printer = self._printer
        names = name_variables(variables, printer.reserved)
        binders = f" {printer.declared(variables, names)} where" if variables else ""
        return f"{kind}{binders} {printer.render(formula, names)}"


def cost(atom: Term) -> int:
    """Return how unlikely an atom is to be what a proof needs."""
    symbols = [part.symbol for part in subterms(atom) if isinstance(part, Apply)]
    extra = (6 if s.is_history else not s.arguments for s in symbols)
    return len([*subterms(atom)]) + sum(extra)


class _ProofPrinter(FormulaPrinter):
    """Also says `armed`, `pending` on unordered links, and the constants of a proof."""

    def __init__(self, model: Model, constants: Mapping[Term, str]) -> None:
        super().__init__(model)
        self.reserved = frozenset({*self.reserved, *constants.values()})
        self._constants = constants
        self._timers = {timer.armed: timer for timer in model.timers}
        self._messages = {pending_symbol(h): (m, h) for m in model.messages for h in m.histories}

    def _value(self, term: Term, names: Names) -> str:
        return self._constants.get(term) or super()._value(term, names)

    def _formula(self, term: Term, names: Names, yes: bool) -> tuple[str, int]:
        atom = term
        if isinstance(term, Quantified) and term.kind == "exists":
            hidden = [v for v in term.variables if self._is_wildcard(v, term.body)]
            if len(hidden) == len(term.variables) and isinstance(term.body, Apply):
                atom, names = term.body, {**names, **dict.fromkeys(hidden, ANY)}
            elif hidden and not isinstance(term.body, Apply):
                parts = (exists(hidden, part) for part in conjuncts(term.body))
                rest = (v for v in term.variables if v not in hidden)
                return self._formula(exists(rest, conjunction(parts)), names, yes)
        if not isinstance(atom, Apply) or atom.symbol not in (*self._timers, *self._messages):
            return super()._formula(term, names, yes)
        text = self._event(atom.symbol, [self._value(a, names) for a in atom.arguments])
        return (text, COMPARISON) if yes else (f"not {text}", NOT)

    def _is_wildcard(self, variable: Var, body: Term) -> bool:
        """Whether `_` can stand for a variable: it is only an end or a whole field of a message."""
        if sum(part == variable for part in subterms(body)) != 1:
            return False
        for atom in conjuncts(body):
            if isinstance(atom, Apply) and atom.symbol in self._messages:
                message, history = self._messages[atom.symbol]
                fields = message.split(history, atom.arguments[history.receiver is None :])
                whole = [part[0] for f, _, part in fields if len(part) == 1 and not f.optional]
                ends = () if self._has_several_channels(message) else atom.arguments[:2]
                return variable in (*whole, *ends)
        return False

    def _event(self, symbol: Symbol, row: Sequence[str]) -> str:
        if timer := self._timers.get(symbol):
            columns = iter(row[1:])
            fields = [self._whole.text(f, [next(columns) for _ in leaves(f)]) for f in timer.fields]
            return f"armed({row[0]}.{timer.name}{_listed(fields)})"
        (message, history), fields = self._messages[symbol], []
        for field, tag, part in message.split(history, row[history.receiver is None :]):
            if not isinstance(tag, bool):
                raise Inexpressible("a tag")
            text = self._whole.text(field.shape, part) if tag else "none"
            fields.append(some(text) if tag and field.optional else text)
        plain = {ANY} if self._has_several_channels(message) else {ANY, *self._singles}
        ends = (
            f" {word} {end}" for word, end in (("from", row[0]), ("to", row[1])) if end not in plain
        )
        return f"pending {message.name}{_listed(fields)}{''.join(ends)}"


def _listed(fields: Sequence[str]) -> str:
    return f"({', '.join(fields)})" if fields else ""
