"""Candidate lemmas about time, of the form: within a window, these conditions are never together.

The conditions are those of the other templates, equations between the values of two nodes, that
another node is within a window too, and that another node's window could end first.

Window A *ends first* if its remaining time on the slowest clock is at most B's on the fastest: with
a drift of 1 %, `101 * (A - a.now) <= 99 * (B - b.now)`. No tick makes that false.

Further candidates bound the length of a window, and say of a window that a quorum has granted what
holds of each grant.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations, islice, product
from typing import Final, cast

from accordant.deadline import Deadline
from accordant.finite.evaluate import carrier
from accordant.finite.structure import Row, Structure, Value
from accordant.inference.numeric.candidate import GUARDED, PLAIN, Candidate
from accordant.inference.numeric.frames import Samples, row_rank
from accordant.inference.numeric.linear import coefficients, comparison, difference, written
from accordant.inference.numeric.templates import Template
from accordant.inference.numeric.windows import Use, Window, has_clock, windows, within
from accordant.model.forms import instantiate, replace
from accordant.model.sorts import OpaqueSort
from accordant.model.system import TimedOut
from accordant.model.term import (
    INT,
    ONE,
    And,
    Apply,
    Equal,
    Number,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    exists,
    forall,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)

_ROWS: Final = 1_500
"""The most rows within a window, and the most outside it."""

_CONDITIONS: Final = 48
"""The most conditions of one window."""

_EVIDENCE: Final = 3
"""A clause counts only if this many rows would violate it, were one literal independent."""


@dataclass(frozen=True, slots=True, eq=False)
class _Literal:
    """A conjunction of `parts`, for some values of the variables that are not the frame's."""

    parts: tuple[Term, ...]
    rows: int


@dataclass(frozen=True, slots=True)
class _Clause:
    """Within a window, the `options` and the `literals` never hold together."""

    options: tuple[_Literal, ...]
    literals: tuple[_Literal, ...]
    always: bool  # nor outside it


class TimedMiner:
    """Finds the candidates about time of a model with clocks."""

    def __init__(self, samples: Samples, deadline: Deadline) -> None:
        self.samples, self.deadline, self.templates = samples, deadline, samples.templates
        assert self.templates.model.clocks is not None
        self.layout = self.templates.model.clocks
        self.windows = windows(self.templates)
        self._frames: dict[tuple[Window, Sort | None], _Frame] = {}

    def mine(self, level: int) -> list[Candidate]:
        """Return the candidates of one level. Raises `OutOfTime`."""
        found: list[Candidate] = []
        first = max((window.use for window in self.windows), default=Use.AWAITED)
        for window in self.windows:
            own = PLAIN if window.use == first else GUARDED
            if window.use == Use.AWAITED or own > level:
                continue
            if own == level:
                found += self._frame(window).lengths(level)
            if window.is_asked:
                continue
            if own == level:
                found += self._frame(window).candidates((1, 2), level)
                found += self._of_quorums(window, level)
            else:
                found += self._frame(window).candidates((3,), level)
            for extra in self._extras(window) if level == GUARDED else ():
                found += self._frame(window, extra).candidates((1, 2), level)
        return [candidate for candidate in found if self.templates.can_state(candidate.lemma)]

    def _frame(self, window: Window, extra: Sort | None = None) -> _Frame:
        if (window, extra) not in self._frames:
            self._frames[window, extra] = _Frame(self, window, extra)
        return self._frames[window, extra]

    def _extras(self, window: Window) -> Iterator[Sort]:
        """Yield the sorts of one further variable: another node that waits, or a stored value."""
        model = self.templates.model
        others = {v.sort for v in window.variables if v != window.node}
        waiting = (other.node.sort for other in self.windows if other.use == Use.AWAITED)
        stored = {v.sort for t in self.templates.conditions for v in t.formals}
        values = (d.sort for d in model.sorts_of(OpaqueSort) if d.sort in stored)
        for sort in dict.fromkeys((*waiting, *values)):
            if sort not in model.singles and sort not in others:
                yield sort

    def scaled(self, end: Term) -> Term:
        """Return milliseconds in the units of exact clocks."""
        return arithmetic("*", end, Number(self.layout.units))

    def ends_first(self, window: Window, node: Term, end: Term) -> Term:
        """Return that a window ends no later than the clock of `node` reaches `end`."""

        def remaining(node: Term, end: Term, rate: int) -> Term:
            clock = Apply(cast(Symbol, self.layout.clock_of(node.sort)), (node,))
            return arithmetic("*", arithmetic("-", self.scaled(end), clock), Number(rate))

        slow, fast = self.layout.rates
        return at_most(remaining(window.node, window.end, fast), remaining(node, end, slow))

    def _of_quorums(self, window: Window, level: int) -> Iterator[Candidate]:
        """Yield lemmas about a window that opens when a quorum has granted it."""
        frame, parts = self._frame(window), [*dict.fromkeys(window.quorums)]
        given = (*frame.given, *window.options, frame.inside)
        for member, grant, sender in parts:
            if not isinstance(sender, Var) or not grant.is_message:
                continue
            for lemma in (self._granted, self._promised):
                conclusion = lemma(window, member, grant, sender)
                if conclusion is not None and frame.implies(conclusion):
                    yield Candidate(given, conclusion, level)
            for _, votes, voter in parts:
                if not votes.is_message:
                    counted = self._frame(votes)
                    sent = _sent(grant, sender, votes, voter)
                    if counted.implies(sent):
                        yield Candidate(
                            (*counted.given, *votes.options, counted.inside), sent, level
                        )

    def _granted(self, window: Window, member: Symbol, grant: Window, sender: Var) -> Term:
        """Return that each member of some quorum has sent a grant that covers the window."""
        return _of_all(member, _sent(grant, sender, window, Var("member", sender.sort)))

    def _promised(self, window: Window, member: Symbol, grant: Window, sender: Var) -> Term | None:
        """Return that each member of some quorum is in the state of one who has sent a grant."""
        node, read = Var("member", sender.sort), self._deciding(grant)
        moved = {self.scaled(grant.end): self.scaled(window.end), grant.node: window.node}
        facts: list[Term] = []
        for clause in self._frame(grant).clauses(2):
            stated = (part for one in (*clause.options, *clause.literals) for part in one.parts)
            parts = [replace(p, moved | {sender: node}) for p in stated if p not in grant.options]
            if not all(self._is_about(part, node, window, read) for part in parts):
                continue
            free = frozenset[Var]().union(*map(free_variables, parts)) - {*window.variables}
            if free.isdisjoint(grant.variables) and (has_clock(parts[-1]) or not clause.always):
                fact = forall(sorted(free - {node}, key=repr), disjunction(map(negation, parts)))
                if self._frame(window).implies(_of_all(member, conjunction((*facts, fact)))):
                    facts.append(fact)
        return _of_all(member, conjunction(facts)) if facts else None

    def _deciding(self, grant: Window) -> set[Symbol]:
        """Return the state that decides whether a grant is sent, with the timers that change it."""
        actions, sent = self.templates.model.actions, {atom.symbol for atom in grant.source}
        guards = (term for a in actions if a.changed & sent for term in a.unfolded(a.guard))
        read = {s for term in guards for s in symbols_of(term) if s.kind in ("variable", "phase")}
        timeouts = (a for a in actions if isinstance(a.trigger, TimedOut) and a.changed & read)
        return read.union(s for a in timeouts for s in symbols_of(a.guard) if s.kind == "deadline")

    def _is_about(self, part: Term, node: Var, window: Window, read: set[Symbol]) -> bool:
        """Whether a formula is about the state on which `node` decides to grant a window."""
        atoms = (
            atom
            for atom in subterms(replace(part, {self.scaled(window.end): Number(0)}))
            if isinstance(atom, Apply) and atom.symbol.mutable and atom.symbol.kind != "clock"
        )
        return node in free_variables(part) and all(
            atom.arguments[:1] == (node,) and atom.symbol in read for atom in atoms
        )


class _Frame:
    """A window's variables, perhaps one more, and the literals over them in sampled rows."""

    def __init__(self, miner: TimedMiner, window: Window, extra: Sort | None) -> None:
        self._miner, self._window, self._samples = miner, window, miner.samples
        self._extra = () if extra is None else (Var("other", extra),)
        self._variables = (*window.variables, *self._extra)
        self.given = (*window.source, *miner.templates.correct(self._variables))
        self.inside = within(miner.layout.reading(window.node), window.end)
        inside, outside = self._drawn()
        self._rows = [*inside, *outside]
        self._every, self._inside = (1 << len(self._rows)) - 1, (1 << len(inside)) - 1
        conditions = [*islice(self._conditions(), _CONDITIONS)] if inside else []
        phases = [c for c in conditions if any(s.kind == "phase" for s in symbols_of(c))]
        running = [negation(phase) for phase in phases if not self._is_local(phase)]
        self._options = [*map(self._literal, (*window.options, *running[:2]))]
        self._literals: list[_Literal] = []
        for condition in conditions:
            holds = self._literal(condition)
            self._literals.append(holds)
            if condition not in phases:
                self._literals.append(_Literal((negation(condition),), self._every ^ holds.rows))
        self._remote = [one for one in self._literals if not self._is_local(one.parts[0])]
        for parts in dict.fromkeys(self._outlasted()):
            self._literals.append(self._literal(*parts))
            self._remote.append(self._literals[-1])
        self._alone = [self._literal(*parts) for parts in dict.fromkeys(self._overlapping())]

    def _is_local(self, condition: Term) -> bool:
        """Whether a condition reads no state but that of the window's own node."""
        atoms = (a for a in subterms(condition) if isinstance(a, Apply) and a.symbol.mutable)
        return all(atom.arguments[:1] == (self._window.node,) for atom in atoms)

    # --- rows and literals --------------------------------------------------------------------

    def _drawn(self) -> list[list[tuple[Structure, Row]]]:
        """Return rows within the window, and rows outside it."""
        function, variables = self._samples.function, self._variables
        given, inside = (
            function(conjunction(self.given), variables),
            function(self.inside, variables),
        )
        found: tuple[list[tuple[Structure, Row]], ...] = ([], [])
        for state in self._samples.states:
            self._miner.deadline.check()
            for row in self._assignments(state):
                if given(state, *row):
                    found[not inside(state, *row)].append((state, row))
        sample = self._samples.rng.sample
        return [
            [rows[i] for i in sorted(sample(range(len(rows)), min(_ROWS, len(rows))))]
            for rows in found
        ]

    def _assignments(self, state: Structure) -> Iterator[Row]:
        """Yield values of the variables, among which are all that satisfy the source."""
        source = self._window.source
        tables = (sorted(state.relations[atom.symbol], key=row_rank) for atom in source)
        seen: set[Row] = set()
        for rows in product(*tables):
            known: dict[Term, Value] = {}
            for atom, row in zip(source, rows, strict=True):
                known.update(zip(atom.arguments, row, strict=True))
            values = (
                (known[v],) if v in known else carrier(state, v.sort) for v in self._variables
            )
            for row in product(*values):
                if row not in seen:
                    seen.add(row)
                    yield row

    def _literal(self, *parts: Term) -> _Literal:
        self._miner.deadline.check()
        whole = conjunction(parts)
        others = sorted(free_variables(whole) - {*self._variables}, key=repr)
        holds = self._samples.function(exists(others, whole), self._variables)
        bits = ("01"[bool(holds(state, *row))] for state, row in reversed(self._rows))
        return _Literal(parts, int("0" + "".join(bits), 2))

    def _instances(self, templates: Iterable[Template]) -> Iterator[Term]:
        times = {v for v in free_variables(self._window.end) if v.sort == INT}
        variables = [v for v in self._variables if v not in times]
        for template in templates:
            if symbols_of(template.term) and not has_clock(template.term):
                choices = ([v for v in variables if v.sort == f.sort] for f in template.formals)
                yield from (
                    template.at(row) for row in product(*choices) if len({*row}) == len(row)
                )

    def _conditions(self) -> Iterator[Term]:
        templates = self._miner.templates
        plain = (c for c in self._instances(templates.conditions) if not isinstance(c, And | Truth))
        found: list[Term] = [*plain]
        found += self._instances(_without_integers(templates.conditions))
        stored = (t for t in (*templates.values, *templates.quantities) if t.origin == "stored")
        values = [t for t in self._instances(stored) if isinstance(t, Apply) and t.symbol.mutable]
        values = [value for value in values if value.sort not in templates.model.enums]
        ends = {part for window in self._miner.windows for part in symbols_of(window.end)}
        values = [value for value in values if value.symbol not in ends]
        for one, other in combinations(values, 2):
            if one.sort == other.sort and one.arguments[:1] != other.arguments[:1]:
                found.append(Equal(one, other))
        fields = [v for v in self._variables if v not in free_variables(self._window.end)]
        found += (Equal(a, b) for a, b in product(values, fields) if a.sort == b.sort == INT)
        stated = {*self.given, *self._window.options, *map(negation, self._window.options)}
        mirrored = set[Term]()
        for condition in dict.fromkeys(found):
            if condition not in stated and condition not in mirrored:
                yield condition
                if isinstance(condition, Equal):
                    mirrored.add(Equal(condition.right, condition.left))

    def _outlasted(self) -> Iterator[tuple[Term, ...]]:
        """Yield, for each stored window of another node, that it may end before this one."""
        for other in self._miner.windows:
            if not other.is_message:
                for node, end, *source in self._placed(other, other.source):
                    if node != self._window.node and free_variables(node) <= {*self._variables}:
                        yield *source, negation(self._miner.ends_first(self._window, node, end))

    def _overlapping(self) -> Iterator[tuple[Term, ...]]:
        """Yield that another node of the same role is within some window too."""
        own, reading = self._window.node, self._miner.layout.reading
        for other in self._miner.windows:
            if other.use >= self._window.use and not other.is_asked and other.node.sort == own.sort:
                correct = self._miner.templates.correct(other.variables)
                for options in dict.fromkeys(((), other.options)):
                    for node, end, *rest in self._placed(
                        other, (*other.source, *correct, *options)
                    ):
                        if not free_variables(node) <= {*self._variables}:
                            yield *rest, within(reading(node), end), negation(Equal(own, node))

    def _placed(self, other: Window, terms: Sequence[Term]) -> Iterator[list[Term]]:
        """Yield a window's node, end and other terms over this frame's variables and new ones."""
        columns = {other.node, *(argument for atom in other.source for argument in atom.arguments)}
        choices = (
            [
                *(v for v in self._variables if v.sort == own.sort != INT),
                *[Var(f"other {own.name}", own.sort)] * (own in columns),
            ]
            for own in other.variables
        )
        for row in product(*choices):
            if len({*row}) == len(row):
                names: dict[Var, Term] = dict(zip(other.variables, row, strict=True))
                yield [instantiate(term, names) for term in (other.node, other.end, *terms)]

    # --- candidates ---------------------------------------------------------------------------

    def implies(self, formula: Term) -> bool:
        """Whether a formula holds in all rows within the window that satisfy its options."""
        premise = conjunction(self._window.options)
        holds = self._samples.function(implication(premise, formula), self._variables)
        return all(holds(state, *row) for state, row in self._rows[: self._inside.bit_count()])

    def lengths(self, level: int) -> Iterator[Candidate]:
        """Yield that the window ends at most a constant after the present."""
        window = self._window
        now = self._miner.layout.reading(window.node)
        left = self._samples.function(arithmetic("-", window.end, now), self._variables)
        longest = max((cast(int, left(state, *row)) for state, row in self._rows), default=0)
        constants = {n + step for n in self._miner.templates.literals for step in (0, 1)}
        form = difference(window.end, now)
        constant = form.pop(ONE, 0)
        tighter: tuple[Candidate, ...] = ()
        for bound in sorted(n for n in constants if n >= longest)[:4]:
            conclusion = comparison(form, bound - constant, exact=False)
            tighter = (Candidate(self.given, conclusion, level, tighter),)
            yield tighter[0]
        for length in dict.fromkeys(map(_length, self._miner.windows)):
            bounded = at_most(window.end, arithmetic("+", now, length))
            holds = self._samples.function(bounded, self._variables)
            if symbols_of(length) and all(holds(state, *row) for state, row in self._rows):
                yield Candidate(self.given, bounded, level)

    def clauses(self, most: int) -> Iterator[_Clause]:
        """Yield the minimal clauses with up to `most` literals besides options, shortest first."""
        options = [
            some
            for size in range(len(self._options) + 1)
            for some in combinations(self._options, size)
            if self._where(some) & self._inside
        ]
        groups = [(one,) for one in self._alone] + [
            some
            for size in range(1, most + 1)
            for some in combinations(self._literals if size < 3 else self._remote, size)
        ]
        empty: set[tuple[tuple[_Literal, ...], tuple[_Literal, ...]]] = set()
        for literals, chosen in product(groups, options):
            self._miner.deadline.check()
            rows = self._where((*chosen, *literals))
            if rows & self._inside:
                continue
            empty.add((chosen, literals))
            smaller = [(fewer, literals) for fewer in _without_one(chosen)]
            smaller += ((chosen, fewer) for fewer in _without_one(literals))
            if empty.isdisjoint(smaller) and self._is_evident(chosen, literals):
                yield _Clause(chosen, literals, not rows)

    def _where(self, literals: Iterable[_Literal]) -> int:
        rows = self._every
        for literal in literals:
            rows &= literal.rows
        return rows

    def _is_evident(self, options: Sequence[_Literal], literals: Sequence[_Literal]) -> bool:
        rows = self._where(options) & self._inside
        return len(literals) == 1 or any(
            (rows & self._where(x for x in literals if x is not one)).bit_count()
            * (rows & one.rows).bit_count()
            >= _EVIDENCE * rows.bit_count()
            for one in literals
        )

    def candidates(self, sizes: Sequence[int], level: int) -> Iterator[Candidate]:
        """Yield the clauses of some sizes, each with a weaker one in case it is not inductive."""
        for clause in self.clauses(max(sizes)):
            parts = [part for literal in clause.literals for part in literal.parts]
            if not {*self._extra} <= frozenset[Var]().union(*map(free_variables, parts)):
                continue
            if len(clause.literals) not in sizes:
                continue
            every = (*clause.options, *clause.literals)
            symbols = [symbols_of(conjunction(literal.parts)) for literal in every]
            timeless = clause.always and not any(map(has_clock, parts))
            # This is a tautology about an option's content, or the samples lack a change of holder.
            timeless &= not any(one & other for one, other in combinations(symbols, 2))
            *premises, last = parts
            options = [part for option in clause.options for part in option.parts]
            timed = [] if timeless else [self.inside]
            strong = Candidate((*self.given, *options, *timed, *premises), negation(last), level)
            yield strong
            options = [*dict.fromkeys((*options, *self._window.options))]
            weak = (*self.given, *options, self.inside, *premises)
            if weak != strong.given:
                yield Candidate(weak, strong.conclusion, level, (strong,))


def _of_all(member: Symbol, condition: Term) -> Term:
    """Return that a condition on the variable `member` holds of all members of some quorum."""
    node, quorum = Var("member", member.arguments[0]), Var("quorum", member.arguments[1])
    return exists((quorum,), forall((node,), implication(Apply(member, (node, quorum)), condition)))


def _sent(grant: Window, sender: Var, window: Window, by: Term) -> Term:
    """Return that `by` has sent the window's node a grant that ends no earlier than the window."""
    fields = {v: Var(f"field {v.name}", v.sort) for v in grant.variables}
    names: dict[Term, Term] = dict([*fields.items(), (grant.node, window.node), (sender, by)])
    body = (
        *(replace(atom, names) for atom in grant.source),
        at_most(window.end, replace(grant.end, names)),
    )
    return exists(fields.values(), conjunction(body))


def _length(window: Window) -> Term:
    """Return the part of a window's end that consists of parameters and literals."""
    return written(
        {
            term: factor
            for term, factor in coefficients(window.end).items()
            if not (free_variables(term) or any(s.mutable for s in symbols_of(term)))
        }
    )


def _without_integers(conditions: Iterable[Template]) -> Iterator[Template]:
    """Yield what an option of a tuple says besides its integers, such as who holds a lease."""
    for template in conditions:
        integers = [v for v in template.formals if v.sort == INT]
        if integers and isinstance(template.term, Apply) and template.term.symbol.unique > 1:
            others = tuple(v for v in template.formals if v.sort != INT)
            yield Template(others, exists(integers, template.term), template.origin)


def _without_one(some: tuple[_Literal, ...]) -> Iterator[tuple[_Literal, ...]]:
    return (some[:i] + some[i + 1 :] for i in range(len(some)))
