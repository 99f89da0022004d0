"""The verdict on each property of a proof, in a state that is made of stored rows.

Why a pass means that the proof applies. The proof has shown that each step keeps the conjunction of
its properties, which are the claims and all lemmas. It uses the initial state only to show that the
conjunction holds there. So the induction may as well begin in any other state in which it holds.
The audit's *start state* is this one:

- The variables that were read have their rows. So do a service's outputs, if they were recorded.
- The *unread* variables may survive a restart where the audit has not looked, and so may have any
  value. A clause that depends on one is unknown, so no pass depends on them.
- A service's clock has the time of the audit. A later time is reached by a step of the model.
- Everything else has its initial value. So no task runs, no call or message is under way, the nodes
  are new, and the histories and ghosts know nothing of what happened earlier.

If all clauses hold there, every claim holds in every execution from that state. A real system is
in that state if it is started on the rows; the report states this condition. No code can read a
history or a ghost, so their values cannot be wrong. They only decide what a claim about them means:
`not repeated(output Charged(o))` then counts the charges after the audit.

A clause that fails is *broken* only if it reads nothing but rows and constants. Any other may well
hold with the real tasks, histories and clocks, so it is unknown.

A clause that no longer reads a row once the initial values are put in has the same value as in the
initial state, in which the proof has shown it. It is not evaluated.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, Literal, NamedTuple

from accordant.conformance.audit.clauses import Clause, Unevaluable, clauses_of
from accordant.conformance.audit.constants import Constants
from accordant.conformance.audit.offences import Offence
from accordant.conformance.audit.search import Searches
from accordant.conformance.audit.tables import Tables
from accordant.deadline import OutOfTime, limited, time_left
from accordant.finite.domains import Value
from accordant.model.formulas.forms import instantiate, transform
from accordant.model.term import (
    BOOL,
    Apply,
    Join,
    Number,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    conjunction,
    free_variables,
    implication,
    subterms,
    symbols_of,
)

type Status = Literal["broken", "unknown", "holds", "reads no row"]

_WORST_FIRST: Final[tuple[Status, ...]] = ("broken", "unknown", "holds", "reads no row")


@dataclass(frozen=True, slots=True)
class Verdict:
    """The verdict on a clause, or on several. `reason` says why it is unknown, after "it".

    `is_searched`: rows were searched for a counterexample. `is_late`: time ran out. `reads` are the
    stored symbols that the verdict depends on.
    """

    status: Status
    reason: str = ""
    offences: Sequence[Offence] = ()
    is_searched: bool = False
    is_late: bool = False
    reads: frozenset[Symbol] = frozenset()


class Part(NamedTuple):
    """A role's variables were read only where their argument at `column` is one of `values`.

    With `is_whole`, a pass may assume that there are no others.
    """

    column: int
    values: Collection[Value]
    is_whole: bool = False


@dataclass(frozen=True, slots=True)
class Start:
    """The start state. `parts` are by role, and `clocks` has the values of some exact clocks."""

    tables: Tables
    constants: Constants
    unread: Collection[Symbol]
    parts: Mapping[str, Part] = field(default_factory=dict)
    clocks: Mapping[Symbol, int] = field(default_factory=dict)


def worst(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the verdict on a conjunction."""
    every = sorted(verdicts, key=lambda verdict: _WORST_FIRST.index(verdict.status))
    offences = {o for one in every if one.status == every[0].status for o in one.offences}
    return replace(
        every[0],
        offences=sorted(offences),
        is_searched=any(one.is_searched for one in every),
        is_late=any(one.is_late for one in every),
    )


class Judge:
    """Evaluates properties in a start state."""

    def __init__(self, start: Start) -> None:
        self._start = start
        self._tables = start.tables
        self._searches = Searches(start.tables, start.constants)
        self._initial = {update.symbol: update for update in start.tables.model.initial}

    def verdicts(self, formula: Term) -> list[Verdict]:
        """Return the verdict on each clause. One may take half of the time that is left."""
        found = []
        for clause in clauses_of(formula):
            try:
                found.append(limited(time_left() / 2, partial(self._verdict, clause)))
            except Unevaluable as error:
                found.append(Verdict("unknown", str(error)))
            except OutOfTime:
                reason = "was not evaluated within the time limit; raise --timeout"
                found.append(Verdict("unknown", reason, is_late=True))
        return found

    def _verdict(self, written: Clause) -> Verdict:
        clause = Clause(written.variables, transform(written.body, self._at_start))
        reads = frozenset(symbol for symbol in symbols_of(clause.body) if symbol.mutable)
        if not reads:
            return Verdict("reads no row")
        if unread := reads - self._tables.of.keys():
            advice = "the audit reads only the services that you name"
            raise Unevaluable(f"depends on {_names(unread)}, which was not read; {advice}")
        assumed = {s for s in symbols_of(written.body) if s.mutable and s not in self._tables.of}
        doubt = f"fails unless it is explained by {_names(assumed)}, which no row has"
        verdict = self._in_parts(clause, reads, doubt if assumed else "")
        return replace(verdict, reads=reads)

    def _at_start(self, read: Apply) -> Term:
        symbol = read.symbol
        if not symbol.mutable or symbol in self._tables.of or symbol in self._start.unread:
            return read
        if symbol in self._start.clocks:
            return Number(self._start.clocks[symbol])
        update = self._initial[symbol]
        return instantiate(update.value, dict(zip(update.formals, read.arguments, strict=True)))

    def _in_parts(self, clause: Clause, reads: Collection[Symbol], doubt: str) -> Verdict:
        """Judge a clause, some of whose variables may have been read only in part."""
        parts = {s.holder: self._start.parts[s.holder] for s in reads if self._is_in_parts(s)}
        if not parts:
            return self._searched(clause, doubt)
        rest = f"the rest of {' and '.join(sorted(parts))}, which was not read"
        restricted = self._restricted(clause)
        verdict = None if restricted is None else self._searched(restricted, doubt)
        if verdict is not None and verdict.status != "holds":
            return verdict
        if all(part.is_whole for part in parts.values()):
            return self._searched(clause, doubt or f"fails unless it is explained by {rest}")
        return Verdict("unknown", f"depends on {rest}", is_searched=verdict is not None)

    def _is_in_parts(self, symbol: Symbol) -> bool:
        return symbol.kind == "variable" and symbol.mutable and symbol.holder in self._start.parts

    def _restricted(self, clause: Clause) -> Clause | None:
        """Return the instances of a clause that read only parts which are at hand, if possible."""
        terms = list(subterms(clause.body))
        inner = {v for t in terms if isinstance(t, Quantified | Sum | Join) for v in t.variables}
        guards: list[Term] = []
        for read in terms:
            if isinstance(read, Apply) and self._is_in_parts(read.symbol):
                holder = read.arguments[self._start.parts[read.symbol.holder].column]
                if inner & free_variables(holder):
                    return None
                guards.append(Apply(self._at_hand(read.symbol.holder, holder.sort), (holder,)))
        return Clause(clause.variables, implication(conjunction(guards), clause.body))

    def _at_hand(self, role: str, sort: Sort) -> Symbol:
        symbol = Symbol(f"parts of {role}", (sort,), BOOL, mutable=True)
        element = self._tables.values.element(sort)
        self._tables.rows[symbol] = {(element(one),) for one in self._start.parts[role].values}
        return symbol

    def _searched(self, clause: Clause, doubt: str) -> Verdict:
        """Search for counterexamples. A `doubt` says why one would not break the clause."""
        offences, limits = self._searches.offences(clause)
        if offences and limits.invents:
            doubt = f"fails unless there are no further nodes of {min(map(str, limits.invents))}"
        if offences:
            return Verdict("unknown" if doubt else "broken", doubt, offences, is_searched=True)
        if limits.misses:
            name = min(map(str, limits.misses))
            reason = f"depends on values of {name} that are in no row; state it about stored values"
            return Verdict("unknown", reason, is_searched=True)
        return Verdict("holds", is_searched=True)


def _names(symbols: Iterable[Symbol]) -> str:
    return ", ".join(sorted({f"`{_name(symbol)}`" for symbol in symbols}))


def _name(symbol: Symbol) -> str:
    if symbol.is_history:
        return f"{symbol.kind} {symbol.declared}"
    if symbol.kind == "variable":
        return f"{symbol.holder}.{symbol.declared}".removeprefix(".")
    return symbol.name
