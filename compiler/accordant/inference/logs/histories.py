"""The history variables that the proof about a replicated log needs, derived from its shape.

Most record what leaders' logs have contained. Two more name formulas about quorums that stay true
once they hold. As relations these keep quantifier alternations out of nearly all lemmas.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import chain, count

from msgspec.structs import replace

from accordant.inference.atoms.quorums import some_quorum
from accordant.inference.declaration import Declaration
from accordant.inference.logs.shape import Log, zero_of
from accordant.inference.printing.formulas import Phrases, Unsayable
from accordant.inference.printing.histories import history_declaration
from accordant.inference.printing.spec_names import spec_words
from accordant.model.history import with_history
from accordant.model.system import Model
from accordant.model.term import (
    TRUE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    forall,
    negation,
    symbols_of,
)


class Histories:
    """The `model` with the history relations of a log; `bodies` are their formals and formulas.

    The model lacks the invariants that each body implies its history, which `basics` has as lemmas.
    `monotone`: those that are equal to their bodies. `finite`: each has finitely many rows, as it
    must if epochs and indexes stand for integers.
    """

    def __init__(self, model: Model, log: Log, *, finite: bool = False) -> None:
        self.finite = finite
        self.model, self._taken = model, {*spec_words(model)}
        self.bodies: dict[Symbol, tuple[tuple[Var, ...], Term]] = {}
        self.comments: dict[Symbol, str] = {}
        self._of_logs(log)
        recorded = {*self.bodies}
        self._of_quorums(log)
        self.monotone = {s: body for s, body in self.bodies.items() if s not in recorded}
        self.model = replace(self.model, properties=model.properties)

    def _of_logs(self, log: Log) -> None:
        node, epoch, index = _variables(log)
        leads, entry, own = log.is_leader(node, epoch), log.entry("e"), log.entry("e", epoch)
        has_own = exists(_free(own, epoch), log.has(node, index, own))

        def of_leader(*parts: Term) -> Term:
            return exists((node,), conjunction((leads, *parts)))

        self.led = self._add("led", (node, epoch), leads, "The node has led this epoch.")
        self.reached = self._add(
            "leader_reached",
            (epoch, index),
            of_leader(negation(Apply(log.less, (Apply(log.end, (node,)), index)))),
            "The epoch has had a leader, whose log was so long.",
        )
        self.had = self._add(
            "leader_had",
            (epoch, index, *entry),
            of_leader(log.has(node, index, entry)),
            "The log of the epoch's leader has had this entry.",
        )
        self.held = self._add(
            "held",
            (node, epoch, index),
            conjunction((equal(Apply(log.epoch, (node,)), epoch), has_own)),
            "During the epoch, the node had the entry that its leader created at the index.",
        )
        self.created = {
            part: self._add(
                f"created_{part.name}",
                (epoch, index, *content),
                of_leader(has_own, part.at(node, index, content)),
                "The epoch's leader has created an entry with this content.",
            )
            for part in log.contents
            for content in [part.named("c")]
        }
        self.committed = None
        if log.commit is not None:
            now, zero = Apply(log.epoch, (node,)), zero_of(self.model, index.sort)
            parts = (
                leads if self.finite else log.is_leader(node, now),
                TRUE
                if self.finite
                else negation(Apply(self.model.orders[epoch.sort], (epoch, now))),
                log.within(index, Apply(log.commit, (node,))),
                TRUE if log.exclusive else negation(equal(index, zero)),
                log.has(node, index, entry),
            )
            self.committed = self._add(
                "committed_in" if self.finite else "committed_by",
                (epoch, index, *entry),
                exists((node,), conjunction(parts)),
                f"The leader of this epoch{' or of an earlier one' * (not self.finite)} has "
                "committed the entry.",
            )

    def _of_quorums(self, log: Log) -> None:
        node, epoch, index = _variables(log)
        quorum, several, less = log.quorum, Var("q", log.quorum.sort), self.model.orders[epoch.sort]
        held = Apply(self.held, (node, epoch, index))
        gone = (
            Apply(quorum.member, (node, several)),
            Apply(less, (epoch, Apply(log.epoch, (node,)))),
        )
        own = log.entry("e", epoch)
        created = exists(_free(own, epoch), Apply(self.had, (epoch, index, *own)))
        known = created if self.finite else TRUE
        lost = forall((several,), exists((node,), conjunction((*gone, negation(held)))))
        self.certified = self._add(
            "quorum_held",
            (epoch, index),
            conjunction((known, some_quorum(quorum, node, held))),
            "A quorum has held the epoch's entry at the index.",
        )
        self.lost = self._add(
            "cannot_commit",
            (epoch, index),
            conjunction((known, lost)),
            "Too many nodes have left the epoch without holding its entry at the index.",
        )

    def _add(self, name: str, row: Sequence[Term], body: Term, comment: str) -> Symbol:
        names = chain([name], (f"{name}_{number}" for number in count(2)))
        name, formals = next(name for name in names if name not in self._taken), _free(row)
        self.model, symbol = with_history(self.model, name, formals, body)
        self._taken.add(name)
        self.bodies[symbol], self.comments[symbol] = (formals, body), comment
        return symbol

    @property
    def can_be_declared(self) -> bool:
        """Whether the language has words for all of them: it has none for the tag of an option."""
        try:
            return bool([*self.declarations(self.bodies)])
        except Unsayable:
            return False

    def needed(self, used: Collection[Symbol]) -> list[Symbol]:
        """Return those that are `used`, and those that these depend on."""
        needed = {*used}
        for symbol, (_, body) in reversed(self.bodies.items()):
            needed.update(symbols_of(body) if symbol in needed else ())
        return [symbol for symbol in self.bodies if symbol in needed]

    def declarations(self, used: Collection[Symbol]) -> Iterator[Declaration]:
        """Yield the declarations of some of them, and of those that these depend on."""
        phrases = Phrases(self.model)
        for symbol in self.needed(used):
            formals, body = self.bodies[symbol]
            yield history_declaration(phrases, symbol.name, formals, body, self.comments[symbol])


def _variables(log: Log) -> tuple[Var, Var, Var]:
    return Var("s", log.node.sort), Var("t", log.epoch.result), Var("i", log.end.result)


def _free(row: Sequence[Term], but: Term | None = None) -> tuple[Var, ...]:
    return tuple(column for column in row if isinstance(column, Var) and column != but)
