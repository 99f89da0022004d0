"""Zone abstraction, as for timed automata: translates a model with clocks into a finite one.

Each class of integers that holds readings becomes an enum of plain values and of triples: a clock,
an instant and an offset (see zones.h). Each comparison of readings becomes a call into the zone. A
tick adds an instant, and forgets those that no stored reading refers to.

The search then covers each execution, with any lengths of ticks and any first readings, in which:

- at each tick, stored readings refer to no more instants than the instance has ticks;
- each clock keeps one rate, the least or the greatest;
- no comparison depends on the rounding of clocks to milliseconds;
- no readings of two clocks are equal, nor two with different offsets where whole options or sets
  are compared, or a variable is looked up in one or in a message.

*Loose* zones, which are for liveness, need only the second and third condition. What they cannot
hold becomes vague (see zones.h). Only options and messages may then have readings as columns.

It also has executions that are not real, so a violation counts only once it has real times.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from functools import reduce
from itertools import accumulate, product
from math import gcd, lcm
from typing import TypeAlias, cast

from msgspec.structs import replace

from accordant.finite.integer_classes import IntegerClasses, Place, Slot, result_of
from accordant.finite.integers import inputs
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Row, Structure
from accordant.finite.timed import timed_symbols
from accordant.model.clocks import REAL_TIME, Ticked, is_clock, stamp_symbol
from accordant.model.forms import instantiate, rebuild
from accordant.model.sorts import EnumSort
from accordant.model.system import (
    Action,
    Content,
    Forged,
    Model,
    Received,
    Requested,
    TimedOut,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Ite,
    Join,
    Number,
    Operation,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    arithmetic,
    calculate,
    children,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_variables,
    ite,
    subterms,
    symbols_of,
)
from accordant.native.build import TooLarge

TIME = Symbol("time passes", (), BOOL, mutable=True)
"""What a tick changes and each comparison reads, so that their dependence shows in the terms."""

_Held: TypeAlias = tuple[Symbol | None, int]
"""The clock symbol of a reading, or None for a plain value, and an offset."""

_Form: TypeAlias = tuple[tuple[int, Term], ...]
"""A sum of terms with their factors."""

_ROUNDS, _OFFSETS = 8, 64
"""Limits on `_values_held`: its fixpoint iterations, and the values of one class.

A step that needs a value beyond them is left out.
"""

_CLOCKS = 20
"""The most clocks. Each has three flags in the first word of a zone, after four other bits."""

_INSTANTS = 16
"""The most instants. Those four bits hold the number of the earliest."""

_OFFSET = 1 << 38
"""The limit on an offset's magnitude, which keeps it clear of the tag; `LONG_AGO` in zones.h."""

_FACTOR = 1 << 22
"""The greatest factor of a reading in a comparison; times an offset, it fits in 64 bits."""

_BOUND = 1 << 55
"""The limit on a bound in a zone, so that sums of bounds cannot overflow; `FAR` in zones.h."""

_BRANCHES = 256
"""The most cases into which conditionals may split one comparison of readings."""

_ANY = frozenset[_Held]({(None, 0), (None, 1)})
"""What a vague value of no clock counts as: several values, so that it is not compared by form."""


class Unsupported(TooLarge):
    """The model does something with a reading that zones cannot express; the message says what."""


@dataclass(frozen=True, slots=True)
class Zones:
    """An instance without clocks, and what its C needs.

    `originals`: of its symbols. `calls`: C for the symbols that no structure interprets, with
    numbered fields for the arguments. `readings`: of each new sort, C for the value at a place and
    for the place of a value. `text` follows zones.h, and `sizes` precede it. `by_form`: whether
    some readings that may be equal are compared only by their clocks, instants and offsets.

    `uneven`: the actions that may act otherwise if all recent readings are later by one amount.
    `reach`: a distance beyond which other actions compare two stored values by their order alone.
    `scaled`: of other actions, the variables that they compare with a clock, with factors. If
    these are at most N in magnitude, the result is final past the time `weight` * (N + `reach`).
    """

    model: Model
    start: Structure
    originals: Mapping[Symbol, Symbol]
    calls: Mapping[Symbol, str]
    readings: Mapping[Sort, tuple[str, str]]
    words: int
    sizes: Mapping[str, int]
    text: str
    by_form: bool
    loose: bool
    uneven: Collection[str]
    reach: int
    scaled: Mapping[str, set[Symbol]]
    weight: int


def any_value(reading: Term, cell: Term) -> Term:
    """Return a term for any new value of a cell. Only loose zones interpret it: it is vague.

    The cell is part of the term so that the values of two cells are not taken to be equal.
    """
    return Arithmetic("//", Arithmetic("+", reading, cell), ZERO)


def compares(action: Action) -> set[Term]:
    """Return the conjuncts of a guard that depend on time, and the contents' variables that do."""
    found: set[Term] = set()
    for content in action.contents:
        if TIME in symbols_of(content.formula) or found & free_variables(content.formula):
            found.update(content.variables)
    parts = conjuncts(action.guard)
    return found | {p for p in parts if TIME in symbols_of(p) or found & free_variables(p)}


def with_zones(
    model: Model, start: Structure, claims: Collection[str] | None, ticks: int, loose: bool = False
) -> Zones:
    """Return the instance of `start` with some claims, or all. Raises `TooLarge`."""
    timed = timed_symbols(model)
    model = replace(
        model,
        properties=tuple(p for p in model.properties if claims is None or p.name in claims),
        actions=tuple(_inlined(action, timed, claims) for action in model.actions),
    )
    return _Translation(model, start, ticks + 1, loose).zones()


def _inlined(action: Action, timed: Collection[Symbol], claims: Collection[str] | None) -> Action:
    """Return an action in which no parameter names a timed term: that may be no single reading."""
    values: dict[Var, Term] = {}
    for variable, value in action.definitions.items():
        value = instantiate(value, values)
        if variable.sort == INT and not symbols_of(value).isdisjoint(timed):
            values[variable] = value

    def put(term: Term) -> Term:
        return instantiate(term, values) if values else term

    asserted = (a for a in action.assertions if claims is None or a.name in claims)
    contents = (c for c in action.contents if values.keys().isdisjoint(c.variables))
    return replace(
        action,
        parameters=tuple(p for p in action.parameters if p not in values),
        contents=tuple(replace(c, formula=put(c.formula)) for c in contents),
        updates=tuple(replace(u, value=put(u.value)) for u in action.updates),
        assertions=tuple(replace(a, formula=put(a.formula)) for a in asserted),
        **{name: put(getattr(action, name)) for name in ("guard", "assumption", "sets", "above")},
    )


class _Translation:
    def __init__(self, model: Model, start: Structure, instants: int, loose: bool) -> None:
        assert model.clocks is not None
        self._model, self._start, self._layout = model, start, model.clocks
        self._instants, self._classes = instants, IntegerClasses(model)
        clocks = [symbol for symbol in model.symbols if symbol.kind == "clock"]
        self._nodes = {clock: len(start.carriers[clock.arguments[0]]) for clock in clocks}
        *firsts, self._clocks = accumulate(self._nodes.values(), initial=0)
        self._first = dict(zip(clocks, firsts, strict=True))
        if self._clocks > _CLOCKS or instants > _INSTANTS:
            raise TooLarge(f"zones have up to {_CLOCKS} clocks and {_INSTANTS - 1} ticks")
        self._loose, self._uneven = loose, set[str]()
        self._scaled, self._weight = dict[str, set[Symbol]](), 1
        self._keys: dict[tuple[Place, bool, _Form], int] = {}
        self._unknown = self._vague(self._clocks, 0)
        self._amount: Var | None = None
        self._formals: tuple[Var, ...] = ()
        self._refuse_other_uses()
        self._held = self._values_held()
        order = sorted(self._classes.timed, key=str)
        self._sorts = {slot: Sort(f"reading {number}") for number, slot in enumerate(order)}
        self._calls: dict[Symbol, str] = {}
        self._cap = 0
        self._by_form: set[Sort] = set()
        self._uses: dict[tuple[Place, Var], Term] = {}
        self._sought: set[tuple[Place, Var]] = set()
        # The invariants that the bounds add only get easier without a row; the spec's own may not.
        own = (p.formula for p in model.properties if p.span != self._layout.span)
        latest = {stamp_symbol(h, False) for message in model.messages for h in message.histories}
        self._expiring = latest.difference(*map(symbols_of, own))

    # --- what classes hold ----------------------------------------------------------------------

    def _vague(self, clock: int, age: int) -> int:
        """Return `VAGUE(clock, age)` of zones.h. A value's tag is in the bits from 40 on."""
        return 1 + self._clocks * (self._instants + 1) + 3 * clock + age << 40

    def _is_offset(self, place: Place, term: Arithmetic) -> bool:
        """Whether a term is a reading plus or minus a plain value."""
        timed = [self._classes.is_timed(place, side) for side in (term.left, term.right)]
        return sum(timed) == 1 and term.operator in (("+", "-") if timed[0] else ("+",))

    def _refuse_other_uses(self) -> None:
        classes = self._classes
        for owner, column in (slot for whole in classes.timed for slot in classes.slots(whole)):
            if isinstance(owner, Sort) or (isinstance(owner, Symbol) and not owner.mutable):
                raise Unsupported("a reading is inside a list, a map, a set's value or a constant")
            if isinstance(owner, Symbol) and owner.result != BOOL and column != result_of(owner)[1]:
                raise Unsupported(f"a reading is a key of {owner}")
        for action in (a for a in self._model.actions if not isinstance(a.trigger, TimedOut)):
            given = () if self._loose else inputs(action)  # loose ones can be vague
            if any(classes.find((action.name, v)) in classes.timed for v in given):
                raise Unsupported(f"an input of {action.name} stands in for a reading")
        if any(classes.is_timed(*operand) for operand in classes.operands):
            raise Unsupported("a reading is summed or is an index")

    def _values_held(self) -> dict[Slot, set[_Held]]:
        """Return the values of each class. If one is missing, the instance reports a limit."""
        classes, start = self._classes, self._start
        held: dict[Slot, set[_Held]] = {}
        for symbol in self._model.symbols:
            if symbol.result == BOOL:
                rows: Iterable[Row] = start.relations[symbol] if INT in symbol.arguments else ()
            else:
                rows = [(*row, value) for row, value in start.functions[symbol].items()]
            for row, (column, sort) in product(rows, enumerate((*symbol.arguments, symbol.result))):
                if sort == INT and isinstance(value := row[column], int):
                    held.setdefault(classes.find((symbol, column)), set()).add((None, value))
        for action in (a for a in self._model.actions if not isinstance(a.trigger, TimedOut)):
            for variable in inputs(action):
                own = held.setdefault(classes.find((action.name, variable)), set())
                own.update(self._allowed(action, variable))
        for _ in range(_ROUNDS):
            for slot, place, term in classes.sources:
                if slot in classes.timed or isinstance(term, Number):
                    found = self._values(held, place, term)
                else:
                    found = self._range
                found = held.get(slot, set()) | found
                if slot in classes.timed and (long := self._long(found)):
                    found = found - long | _ANY
                    self._uneven.add("initial")
                every = sorted(found, key=lambda v: (abs(v[1]), str(v)))
                held[slot] = set(every[: _OFFSETS if slot in classes.timed else None])
        return held

    def _long(self, values: Iterable[_Held]) -> set[_Held]:
        """Return the values that are vague because of their magnitude."""
        return {value for value in values if self._loose and abs(value[1]) >= _OFFSET}

    @property
    def _range(self) -> set[_Held]:
        return {(None, cast(int, value)) for value in self._start.carriers[INT]}

    def _allowed(self, action: Action, variable: Var) -> set[_Held]:
        """Return the values of an input, without those that a part of the guard rules out."""
        own = conjunction(p for p in conjuncts(action.guard) if free_variables(p) == {variable})
        return {v for v in self._range if instantiate(own, {variable: Number(v[1])}) != FALSE}

    def _values(self, held: Mapping[Slot, set[_Held]], place: Place, term: Term) -> set[_Held]:
        if (clock := self._clock(term)) is not None:
            return {(clock[0].symbol, 0)}
        match term:
            case Number(value=value):
                return {(None, value)}
            case Ite(then=then, otherwise=otherwise):
                return self._values(held, place, then) | self._values(held, place, otherwise)
            case Arithmetic(operator=operator, left=left, right=right):
                sides = [self._values(held, place, side) for side in (left, right)]
                if self._classes.is_timed(place, term) and (
                    not self._is_offset(place, term) or any(map(self._long, sides))
                ):
                    return set(_ANY)  # it is vague, or refused
                pairs = product(*sides)
                return {(a or b, calculate(operator, x, y)) for (a, x), (b, y) in pairs}
            case _:
                slot = self._classes.of(place, term)
                if slot is None or isinstance(term, Operation):
                    return self._range
                return held.get(slot) or (set() if slot in self._classes.timed else self._range)

    def _clock(self, term: Term) -> tuple[Apply, bool, int] | None:
        """Return the clock that a term reads, whether after the tick, and its units."""
        units = self._layout.units
        if isinstance(term, Arithmetic) and (term.operator, term.right) == ("//", Number(units)):
            found = self._clock(term.left)
            return None if found is None or found[2] == 1 else (*found[:2], 1)
        if isinstance(term, Arithmetic) and term.operator == "+" and is_clock(term.left):
            later = self._amount in free_variables(term.right)
            return (cast(Apply, term.left), True, units) if later else None
        return (cast(Apply, term), False, units) if is_clock(term) else None

    def _carrier(self, slot: Slot) -> list[int]:
        """Return the values of a class as zones.h has them. An absent option has the first."""
        ages = range(3 * self._loose)
        found = {0, *(self._vague(self._clocks, age) for age in ages)}
        for clock, offset in self._held[slot]:
            if abs(offset) >= _OFFSET:
                raise TooLarge(f"a time of {offset:,} milliseconds is too long for zones")
            nodes = (
                range(self._first[clock], self._first[clock] + self._nodes[clock]) if clock else ()
            )
            tags = [1 + n * (self._instants + 1) + i for n in nodes for i in range(self._instants)]
            found.update((tag << 40) + offset for tag in tags or [0])
            found.update(self._vague(n, age) + offset for n in nodes for age in ages)
        return sorted(found, key=abs)

    # --- terms ----------------------------------------------------------------------------------

    def _sort(self, slot: Slot, sort: Sort) -> Sort:
        return self._sorts.get(self._classes.find(slot), sort) if sort == INT else sort

    def _symbol(self, symbol: Symbol) -> Symbol:
        columns = enumerate((*symbol.arguments, symbol.result))
        *arguments, result = (self._sort((symbol, column), sort) for column, sort in columns)
        return replace(symbol, arguments=tuple(arguments), result=result)

    def _variables(self, place: Place, variables: Iterable[Var]) -> tuple[Var, ...]:
        return tuple(Var(v.name, self._sort((place, v), v.sort)) for v in variables)

    def _call(self, text: str, result: Sort, *arguments: Term) -> Apply:
        symbol = Symbol(text, tuple(a.sort for a in arguments), result, mutable=False)
        self._calls[symbol] = text
        return Apply(symbol, arguments)

    def _term(self, place: Place, term: Term) -> Term:
        """Translate a formula, or a term that is not timed or is a copy."""
        match term:
            case Var():
                return self._variables(place, (term,))[0]
            case Apply(symbol=symbol) if symbol.kind != "clock":
                return self._applied(place, term)
            case Equal() | AtMost() if term.left.sort == INT and self._is_timed(place, term):
                if (bound := self._classes.bindings.get((place, term))) is not None:
                    value = term.right if term.left == bound else term.left
                    variable = self._term(place, bound)
                    if bound not in self._formals:
                        self._note_use(place, variable, term)
                    return equal(variable, self._as(variable.sort, place, value))
                if any((place, v) in self._classes.unguarded for v in free_variables(term)):
                    raise Unsupported("a variable ranges over the integers near a reading")
                branches = [_BRANCHES]
                form = ((1, term.left), (-1, term.right))
                return self._compare(place, isinstance(term, Equal), form, (), branches)
            case Quantified() | Sum() | Join():
                variables = self._variables(place, term.variables)
                self._noting_sought(place, term.variables, term.body)
                self._by_form.update(v.sort for v in variables if isinstance(term, Sum))
                return replace(term, variables=variables, body=self._term(place, term.body))
            case Apply():
                raise Unsupported("a clock is read in a way that zones cannot express")
            case _:
                return rebuild(term, lambda child: self._term(place, child))

    def _note_use(self, place: Place, value: Term, atom: Term) -> None:
        """Note a value in a row or a binding. Only the first use of a variable is no comparison."""
        if not isinstance(value, Var) or self._uses.setdefault((place, value), atom) != atom:
            self._by_form.add(value.sort)

    def _is_timed(self, place: Place, atom: Equal | AtMost) -> bool:
        return any(self._classes.is_timed(place, side) for side in (atom.left, atom.right))

    def _applied(self, place: Place, term: Apply) -> Term:
        """Translate a row. A reading that may equal a stored one of another form is compared."""
        symbol, row = self._symbol(term.symbol), list[Term]()
        variables, tests = list[Var](), list[Term]()
        for column, (sort, one) in enumerate(zip(symbol.arguments, term.arguments, strict=True)):
            held = self._held.get(self._classes.find((term.symbol, column)), set())
            if sort == one.sort or isinstance(one, Var) or len({n for _, n in held}) < 2:
                row.append(self._as(sort, place, one))
                self._note_use(place, row[-1], term)
                sought = not isinstance(one, Var) or (place, one) in self._sought
                stores = symbol.kind in ("variable", "output", "requested")
                if self._loose and sought and stores and sort != one.sort:
                    tests.append(self._same(place, term, row[-1]))
                continue
            stored = Var(f"stored {len(self._calls)} {column}", INT)
            self._classes.join((term.symbol, column), (place, stored))
            variables += self._variables(place, (stored,))
            row.append(variables[-1])
            tests.append(self._compare(place, True, ((1, stored), (-1, one)), (), [_BRANCHES]))
        atom = Apply(symbol, tuple(row))
        return exists(variables, conjunction((atom, *tests))) if tests else atom

    def _same(self, place: Place, atom: Apply, value: Term) -> Term:
        """Return that a reading which was found in an option is the one that was looked for.

        Different readings can have one vague value, so that is a guess.
        """
        key, named = self._key(place, True, ((1, atom),), 2)
        text = f"(tag_of({_name(value.sort)}[{{1}}])<VAGUE_TAGS||guessed(w->cases,{key}))"
        return self._call(text, BOOL, Apply(TIME, ()), value, *named)

    def _noting_sought(self, place: Place, variables: Iterable[Var], *terms: Term) -> None:
        """Note the variables that do not just name the reading of one row, but are compared."""
        parts = {part for term in terms for part in subterms(term)}
        for variable in (v for v in variables if v.sort == INT):
            uses = sum(
                variable in part.arguments
                if isinstance(part, Apply)
                else self._classes.bindings.get((place, part)) == variable
                and ZERO not in children(part)
                for part in parts
            )
            self._sought |= {(place, variable)} if uses > 1 else set()

    def _as(self, sort: Sort, place: Place, term: Term) -> Term:
        """Translate a term that flows into a slot of a sort."""
        if term.sort != INT or sort == INT or self._classes.of(place, term) is not None:
            return self._term(place, term)
        if isinstance(term, Ite):
            branches = (self._as(sort, place, one) for one in (term.then, term.otherwise))
            return ite(self._term(place, term.condition), *branches)
        if term == ZERO:
            return Element("0", sort)
        return self._call(f"{_name(sort)}_place(w,{{0}})", sort, self._value(place, term, True))

    def _value(self, place: Place, term: Term, whole: bool = False) -> Term:
        """Return a reading plus an offset, or a plain value, as an integer of zones.h."""
        if (found := self._clock(term)) is not None:
            clock, later, units = found
            if units == 1 or (whole and clock.arguments[0].sort == REAL_TIME):
                return self._reading(place, clock, later)
        if self._long(self._values(self._held, place, term)):
            return self._vague_value(place)
        if not self._classes.is_timed(place, term):
            return self._term(place, term)
        match term:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                branches = (self._value(place, one) for one in (then, otherwise))
                return ite(self._term(place, condition), *branches)
            case Arithmetic(operator=operator, left=left, right=right) if self._is_offset(
                place, term
            ):
                if any(self._long(self._values(self._held, place, s)) for s in (left, right)):
                    return self._vague_value(place)  # two vague values must not cancel
                return arithmetic(operator, self._value(place, left), self._value(place, right))
            case Arithmetic(operator="//", left=left, right=Number(value=n)) if (
                self._loose and n > 0
            ):
                self._uneven.add(place)
                return self._call(f"divided({{0}},{n}ll)", INT, self._value(place, left))
            case Var() | Apply() if not is_clock(term):
                copy = self._term(place, term)
                return self._call(f"{_name(copy.sort)}[{{0}}]", INT, copy)
            case _:
                return self._vague_value(place)

    def _vague_value(self, place: Place) -> Term:
        self._uneven.add(place)
        if self._loose:
            return self._call(f"{self._unknown}ll", INT)
        raise Unsupported("a stored value is computed from readings, and is not one plus an offset")

    def _reading(self, place: Place, clock: Apply, later: bool) -> Term:
        text = f"READING({self._first[clock.symbol]}+{{0}},{'NEXT' if later else 0})"
        return self._call(text, INT, self._term(place, clock.arguments[0]))

    def _compare(self, place: Place, same: bool, left: _Form, done: _Form, room: list[int]) -> Term:
        """Return that `left` plus `done`, which has no arithmetic on readings, is at most zero."""
        if not left:
            room[0] -= 1
            if room[0] < 0:
                raise Unsupported("a comparison of readings has too many conditionals")
            return self._comparison(place, same, done)
        (factor, term), rest = left[0], left[1:]

        def then(*terms: tuple[int, Term]) -> Term:
            return self._compare(place, same, (*terms, *rest), done, room)

        match term:
            case _ if self._clock(term) is not None:
                pass
            case Ite() if self._classes.is_timed(place, term):
                branches = (then((factor, one)) for one in (term.then, term.otherwise))
                return ite(self._term(place, term.condition), *branches)
            case Arithmetic(operator="+" | "-"):
                return then(
                    (factor, term.left), (factor if term.operator == "+" else -factor, term.right)
                )
            case Arithmetic(operator="*", right=Number(value=value)):
                return then((factor * value, term.left))
            case Arithmetic() if self._classes.is_timed(place, term) and not self._loose:
                raise Unsupported("a reading is divided")
            case _:
                pass
        return self._compare(place, same, rest, (*done, (factor, term)), room)

    def _comparison(self, place: Place, same: bool, form: _Form) -> Term:
        timed: list[tuple[int, Term]] = []
        plain: list[tuple[int, Term]] = []
        low = high = literal = 0
        for factor, term in form:
            values, clock = self._values(self._held, place, term), self._clock(term)
            if isinstance(term, Number):
                literal += factor * term.value
            elif clock is not None:
                timed.append((factor * clock[2], self._reading(place, *clock[:2])))
            elif self._classes.is_timed(place, term):
                exact = any(one and one.arguments == (REAL_TIME,) for one, _ in values)
                timed.append((factor * self._layout.units**exact, self._value(place, term)))
            else:
                plain.append((factor, self._term(place, term)))
            offsets = [factor * offset for _, offset in values] or [0]
            low, high = low + min(offsets), high + max(offsets)
        common = gcd(literal, *(factor for factor, _ in (*timed, *plain))) or 1
        factors = [factor // common for factor, _ in timed]
        if factors[2:] or (factors[1:] and sum(factors)):
            self._note_scaled(place, form, factors)
        if any(abs(factor) > _FACTOR for factor in factors):
            raise TooLarge("a reading is multiplied by too large a number for zones")
        least = min((abs(factor) for factor, _ in timed if factor), default=common)
        self._cap = max(self._cap, -(-max(abs(low), abs(high)) // least))
        parts = (arithmetic("*", term, Number(factor // common)) for factor, term in plain)
        rest = reduce(
            lambda a, b: arithmetic("+", a, b), parts, cast(Term, Number(literal // common))
        )
        fields = "".join(f"{{{number + 2}}}," for number in range(len(timed)))
        arrays = (
            f"(const Int[]){{{{{items}0}}}}"
            for items in ("".join(f"{f}," for f in factors), fields)
        )
        key, named = self._key(place, same, form, len(timed) + 2)
        text = f"compare(w,{key},{int(same)},{len(timed)},{','.join(arrays)},{{1}})"
        return self._call(text, BOOL, Apply(TIME, ()), rest, *(term for _, term in timed), *named)

    def _note_scaled(self, place: Place, form: _Form, factors: list[int]) -> None:
        """Note a comparison whose result may change if all its readings are later by one amount."""
        terms = [term for _, term in form if self._classes.is_timed(place, term)]
        others = [term for term in terms if self._clock(term) is None]
        stored = [t.symbol for t in others if isinstance(t, Apply) and t.symbol.kind == "variable"]
        if len(stored) == len(others) == len(terms) - 1 and all(factors):
            self._scaled.setdefault(place, set()).update(stored)
            self._weight = max(self._weight, -(-sum(map(abs, factors)) // min(map(abs, factors))))
        else:
            self._uneven.add(place)

    def _key(self, place: Place, same: bool, form: _Form, first: int) -> tuple[str, list[Var]]:
        """Return C for the key of a comparison, and the variables in its fields from `first` on.

        A bound variable may stand for different readings that have one vague value.
        """

        def bare(term: Term) -> Term:  # without a tick's parameters, which its translation lacks
            clock = self._clock(term)
            return clock[0] if clock else rebuild(term, bare)

        free = sorted({v for _, term in form for v in free_variables(bare(term))}, key=str)
        fixed = {v for a in self._model.actions if a.name == place for v in a.parameters}
        named = [v for v in free if v.sort not in computed_sorts(self._model)]
        if not (self._loose and fixed.issuperset(v for v in free if v not in named)):
            return "0", []
        key = f"scrambled({self._keys.setdefault((place, same, form), len(self._keys) + 1)})"
        for number in range(len(named)):
            key = f"scrambled({key}+{{{first + number}}})"
        return key, named

    # --- the whole ------------------------------------------------------------------------------

    def _update(self, place: Place, update: Update) -> Update:
        symbol, uses = self._symbol(update.symbol), dict(self._uses)
        self._formals = update.formals  # an equation with one of them stores a value
        value = self._as(symbol.result, place, update.value)
        self._formals, self._uses = (), uses
        return Update(symbol, self._variables(place, update.formals), value)

    def _moved(self, place: Place, tick: Ticked, symbol: Symbol) -> Update:
        """Return which rows with readings a tick keeps. An expired message stays so, and can go."""
        update, layout = _unchanged(symbol), self._layout
        for column, formal in enumerate(update.formals):
            self._classes.join((symbol, column), (f"{place} {symbol}", formal))
        if symbol in self._expiring and layout.real is not None and layout.within is not None:
            later = Arithmetic("+", Apply(layout.real, (Element("time", REAL_TIME),)), tick.amount)
            last = arithmetic("+", update.formals[-1], Number(layout.within * layout.units))
            update = replace(update, value=conjunction((update.value, AtMost(later, last))))
        return self._update(f"{place} {symbol}", update)

    def _action(self, action: Action, stored: Iterable[Symbol]) -> Action:
        place, trigger = action.name, action.trigger
        if isinstance(trigger, Ticked):
            others = [update for update in action.updates if update.symbol.kind != "clock"]
            if any(self._symbol(update.symbol) != update.symbol for update in others):
                raise Unsupported("a property stores a reading under `old`")
            self._amount = trigger.amount
            bounds = (
                p
                for p in conjuncts(action.guard)
                if free_variables(p) != {trigger.amount} or symbols_of(p)
            )
            guard = self._term(place, conjunction(bounds))
            moved = (self._moved(place, trigger, symbol) for symbol in stored)
            updates = (*(self._update(place, u) for u in others), _unchanged(TIME), *moved)
            self._amount = None
            return replace(action, parameters=(action.node,), guard=guard, updates=updates)
        read = (*(c.formula for c in action.contents), *(u.value for u in action.updates))
        self._noting_sought(place, action.parameters, action.guard, *read)
        if isinstance(trigger, Received | Requested | TimedOut | Forged):
            fields = (
                replace(f, variables=self._variables(place, f.variables)) for f in trigger.fields
            )
            trigger = replace(trigger, fields=tuple(fields))
        return replace(
            action,
            trigger=trigger,
            parameters=self._variables(place, action.parameters),
            choices=tuple(
                replace(c, variables=self._variables(place, c.variables)) for c in action.choices
            ),
            contents=tuple(
                Content(self._variables(place, c.variables), self._term(place, c.formula))
                for c in action.contents
            ),
            updates=tuple(self._update(place, update) for update in action.updates),
            assertions=tuple(
                replace(a, formula=self._term(place, a.formula)) for a in action.assertions
            ),
            **{
                name: self._term(place, getattr(action, name))
                for name in ("guard", "assumption", "sets", "above")
            },
        )

    def zones(self) -> Zones:
        model, start = self._model, self._start
        originals = {self._symbol(s): s for s in model.symbols if s.kind not in ("clock", "start")}
        stored = [old for new, old in originals.items() if new != old]
        carriers = {sort: self._carrier(slot) for slot, sort in self._sorts.items()}
        names = {sort: tuple(map(str, values)) for sort, values in carriers.items()}
        new = replace(
            model,
            sorts=(*model.sorts, *(EnumSort(sort, elements) for sort, elements in names.items())),
            symbols=(TIME, *originals),
            axioms=(),
            initial=(),
            actions=tuple(self._action(action, stored) for action in model.actions),
            properties=tuple(
                replace(p, formula=self._term(p.name, p.formula)) for p in model.properties
            ),
            clocks=None,
        )

        def row(sorts: Iterable[Sort], values: Row) -> Row:
            return tuple(
                str(self._unknown if isinstance(v, int) and abs(v) >= _OFFSET else v)
                if s in names
                else v
                for s, v in zip(sorts, values, strict=True)
            )

        relations = {
            s: frozenset(row(s.arguments, r) for r in start.relations[old])
            if s != old
            else start.relations[old]
            for s, old in originals.items()
            if s.result == BOOL
        }
        functions = {
            s: {key: row((s.result,), (value,))[0] for key, value in start.functions[old].items()}
            for s, old in originals.items()
            if s.result != BOOL
        }
        first = Structure({**start.carriers, **names}, {TIME: frozenset(), **relations}, functions)
        readings = {s: (f"{_name(s)}[{{0}}]", f"{_name(s)}_place(w,{{0}})") for s in carriers}
        unknown = self._unknown if self._loose else None
        text = "".join(_tables(sort, values, unknown) for sort, values in carriers.items())
        words = 1 + (self._instants + self._clocks) ** 2
        by_form = any(
            sum(self._nodes[clock] if clock else 1 for clock, _ in self._held[slot]) > 1
            for slot, sort in self._sorts.items()
            if sort in self._by_form
        )
        offsets = [0, *(offset for slot in self._sorts for _, offset in self._held[slot])]
        reach = self._cap + max(offsets) - min(offsets)
        more = self._loose, self._uneven, reach, self._scaled, self._weight
        return Zones(
            new, first, originals, self._calls, readings, words, self._sizes(), text, by_form, *more
        )

    def _sizes(self) -> dict[str, int]:
        slow, fast = self._layout.rates
        real = [first for clock, first in self._first.items() if clock.arguments == (REAL_TIME,)]
        period = lcm(slow, fast, (slow + fast) // 2 if real else 1)
        period *= -(-1000 * fast // period)  # a unit is at most a microsecond
        cap = self._cap * period // slow
        cap = min(cap, _BOUND - 1) if self._loose else cap  # any cap keeps all executions
        if cap >= _BOUND or period >= _BOUND:
            raise TooLarge("the drift has too many digits for zones with such durations")
        sizes = {"INSTANTS": self._instants, "CLOCKS": self._clocks, "REAL_CLOCK": (*real, -1)[0]}
        sizes["LOOSE"] = int(self._loose)
        return sizes | {"SLOW_RATE": slow, "FAST_RATE": fast, "PERIOD": period, "CAP": cap}


def _name(sort: Sort) -> str:
    return sort.name.replace(" ", "")


def _tables(sort: Sort, values: list[int], unknown: int | None) -> str:
    other = "note_limit(BY_RANGE);w->lost=1;return 0;"
    if unknown is not None:
        other = f"return {values.index(unknown)};"
    cases = "".join(f"case {value}ll:return {place};" for place, value in enumerate(values))
    return (
        f"static const Int {_name(sort)}[]={{{','.join(f'{value}ll' for value in values)}}};\n"
        f"static int {_name(sort)}_place(Worker*w,Int x){{switch(x){{{cases}}}{other}}}\n"
    )


def _unchanged(symbol: Symbol) -> Update:
    row = tuple(Var(f"column {number}", sort) for number, sort in enumerate(symbol.arguments))
    return Update(symbol, row, Apply(symbol, row))
