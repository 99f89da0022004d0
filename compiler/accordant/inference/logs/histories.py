"""The history variables that the proof about a replicated log needs, derived from its shape.

Most record what leaders' logs have contained. Two more name formulas about quorums that stay true
once they hold. As relations these keep quantifier alternations out of nearly all lemmas. With
integers for indexes they would have infinitely many rows, and are definitions instead.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, count

from msgspec.structs import replace

from accordant.inference.atoms import some_quorum
from accordant.inference.logs.log import Log, read
from accordant.inference.logs.maps import Content, MapLog
from accordant.inference.printing import FormulaPrinter, Inexpressible, history_declaration
from accordant.model.formulas.forms import numbered, rename, transform
from accordant.model.history import with_history
from accordant.model.layout import Flat, Leaf
from accordant.model.sorts import OrderedSort
from accordant.model.system import Model, Property
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    ZERO,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    negation,
    symbols_of,
)
from accordant.prove.lemmas import Declaration, spec_words

Bodies = Mapping[Symbol, tuple[tuple[Var, ...], Term]]


class Histories:
    """The `model` with the history relations of a log; `bodies` are their formals and formulas.

    The model lacks the `invariants` that each body implies its history.
    `monotone`: those that are equal to their bodies. `finite`: each has finitely many rows, as it
    must if epochs and indexes are integers or stand for them.
    """

    def __init__(self, model: Model, log: Log, *, finite: bool = False) -> None:
        self.finite = finite or log.indexes == INT
        self.model, self._log, self._taken = model, log, {*spec_words(model)}
        self.bodies: dict[Symbol, tuple[tuple[Var, ...], Term]] = {}
        self.comments: dict[Symbol, str] = {}
        self.invariants: list[Property] = []
        self._shapes: dict[Symbol, Sequence[Flat] | None] = {}
        self._s, self._t = Var("s", log.node.sort), Var("t", log.epoch.result)
        self._i = Var("i", log.indexes)
        self._of_logs(log)
        self.created = self._created(log) if isinstance(log, MapLog) else {}
        self.committed = self._committed(log) if isinstance(log, MapLog) else None
        self._of_quorums(log)
        self.monotone = {symbol: self.bodies[symbol] for symbol in (self.certified, self.lost)}

    def _of_leader(self, *parts: Term) -> Term:
        return exists((self._s,), conjunction((self._log.is_leader(self._s, self._t), *parts)))

    def _of_logs(self, log: Log) -> None:
        s, t, i, entry = self._s, self._t, self._i, log.columns("e")
        now = equal(read(log.epoch, s), t)
        self.led = self.add("led", (s, t), log.is_leader(s, t), "The node has led this epoch.")
        self.reached = None
        if isinstance(log, MapLog):  # of a list, the entries show the length
            self.reached = self.add(
                "leader_reached",
                (t, i),
                self._of_leader(negation(read(log.less, read(log.end, s), i))),
                "The epoch has had a leader, whose log was so long.",
            )
        first = conjunction((equal(t, zero_of(self.model, t.sort)), now)) if log.seeded else FALSE
        source = disjunction((log.is_leader(s, t), first))
        self.had = self.add(
            "leader_had",
            (t, i, *entry),
            exists((s,), conjunction((source, log.has(s, i, entry)))),
            "The log of the epoch's leader has had this entry.",
            (Leaf(t.sort), Leaf(i.sort), *log.shapes),
        )
        self.held = self.add(
            "held",
            (s, t, i),
            conjunction((now, log.has_own(s, t, i))),
            "During the epoch, the node had the entry that its leader created at the index.",
        )

    def _created(self, log: MapLog) -> dict[Content, Symbol]:
        s, t, i = self._s, self._t, self._i
        return {
            part: self.add(
                f"created_{part.name}",
                (t, i, *content),
                self._of_leader(log.has_own(s, t, i), part.at(s, i, content)),
                "The epoch's leader has created an entry with this content.",
            )
            for part in log.contents
            for content in [part.named("c")]
        }

    def _committed(self, log: MapLog) -> Symbol | None:
        if log.commit is None:
            return None
        s, t, i, entry = self._s, self._t, self._i, log.columns("e")
        now = read(log.epoch, s)
        parts = (
            log.is_leader(s, t if self.finite else now),
            TRUE if self.finite else negation(less(self.model, t, now)),
            log.within(i, read(log.commit, s)),
            TRUE if log.exclusive else negation(equal(i, zero_of(self.model, i.sort))),
            log.has(s, i, entry),
        )
        return self.add(
            "committed_in" if self.finite else "committed_by",
            (t, i, *entry),
            exists((s,), conjunction(parts)),
            f"The leader of this epoch{' or of an earlier one' * (not self.finite)} has "
            "committed the entry.",
        )

    def _of_quorums(self, log: Log) -> None:
        s, t, i, q = self._s, self._t, self._i, Var("q", log.quorum.sort)
        held, defined = read(self.held, s, t, i), log.indexes == INT
        gone = read(log.quorum.member, s, q), less(self.model, t, read(log.epoch, s))
        own = log.entry("e", t)
        created = exists((v for v in log.columns("e") if v in own), read(self.had, t, i, *own))
        known = created if self.finite and not defined else TRUE
        lost = forall((q,), exists((s,), conjunction((*gone, negation(held)))))
        self.certified = self.add(
            "quorum_held",
            (t, i),
            conjunction((known, some_quorum(log.quorum, s, held))),
            "A quorum has held the epoch's entry at the index.",
            defined=defined,
        )
        self.lost = self.add(
            "cannot_commit",
            (t, i),
            conjunction((known, lost)),
            "Too many nodes have left the epoch without holding its entry at the index.",
            defined=defined,
        )

    def add(
        self,
        name: str,
        formals: Sequence[Var],
        body: Term,
        comment: str,
        shapes: Sequence[Flat] | None = None,
        *,
        defined: bool = False,
    ) -> Symbol:
        """Return a new history, or a definition. `shapes` group its formals into parameters."""
        name = self.unused(name)
        symbol = Symbol(name, tuple(formal.sort for formal in formals), BOOL, False)
        if not defined:
            meant = self._log.meaning(body, formals)
            model, symbol = with_history(self.model, name, formals, meant, shapes)
            self.invariants.append(model.properties[-1])
            self.model = replace(model, properties=self.model.properties)
        self.bodies[symbol], self.comments[symbol] = (tuple(formals), body), comment
        self._shapes[symbol] = shapes
        return symbol

    def unused(self, hint: str) -> str:
        """Return a top-level name that means nothing yet."""
        names = chain([hint], (f"{hint}_{number}" for number in count(2)))
        self._taken.add(name := next(name for name in names if name not in self._taken))
        return name

    @property
    def can_be_declared(self) -> bool:
        """Whether the language can express them all; it cannot express the tag of an option."""
        try:
            return bool([*self.declarations(self.bodies)])
        except Inexpressible:
            return False

    def needed(self, used: Collection[Symbol]) -> list[Symbol]:
        """Return those that are `used`, and those that these depend on."""
        needed = {*used}
        for symbol, (_, body) in reversed(self.bodies.items()):
            needed.update(symbols_of(body) if symbol in needed else ())
        return [symbol for symbol in self.bodies if symbol in needed]

    def declarations(
        self, used: Collection[Symbol], printer: FormulaPrinter | None = None
    ) -> Iterator[Declaration]:
        """Yield the declarations of some of them, and of those that these depend on."""
        printer = printer or FormulaPrinter(self.model)
        for symbol in self.needed(used):
            own = symbol.name, *self.bodies[symbol], self.comments[symbol], self._shapes[symbol]
            yield history_declaration(printer, *own, "history" if symbol.mutable else "definition")


def expanded(definitions: Bodies, formula: Term) -> Term:
    """Return a formula with the bodies of some relations in place of them."""
    fresh = numbered("d")

    def meant(atom: Apply) -> Term:
        if atom.symbol not in definitions:
            return atom
        formals, body = definitions[atom.symbol]
        return rename(body, fresh, dict(zip(formals, atom.arguments, strict=True)))

    return transform(formula, meant)


def less(model: Model, low: Term, high: Term) -> Term:
    """Return `low < high`, of integers or of an ordered sort."""
    if low.sort == INT:
        return negation(at_most(high, low))
    return FALSE if low == high else read(model.orders[low.sort], low, high)


def zero_of(model: Model, sort: Sort) -> Term:
    """Return the least value of an ordered sort, or the integer."""
    return next((read(d.zero) for d in model.sorts_of(OrderedSort) if d.sort == sort), ZERO)
