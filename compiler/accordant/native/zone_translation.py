"""The translation of an instance with clocks into one with zones; see `zones`."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import reduce
from itertools import product
from math import gcd, lcm
from typing import Final, cast

from msgspec.structs import replace

from accordant.finite.domains import (
    IntegerClasses,
    Place,
    Row,
    Slot,
    Structure,
    inputs,
    result_of,
    timed_symbols,
)
from accordant.finite.steps import event_inputs
from accordant.model.clocks import (
    REAL_TIME,
    Ticked,
    is_clock,
    stamp_symbol,
)
from accordant.model.formulas.forms import instantiate, rebuild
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
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    arithmetic,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_variables,
    ite,
    symbols_of,
)
from accordant.native.build import TooLarge
from accordant.native.zone_values import (
    LONG,
    ClockRead,
    Code,
    Held,
    HeldValues,
    Plain,
    Reading,
    clock_read,
)
from accordant.native.zones import TIME, Unsupported, Zones

type Form = tuple[tuple[int, Term], ...]
"""A sum of terms with their factors."""

_CLOCKS = 20
"""The most clocks. Each has three flags in the first word of a zone, after four other bits."""

_INSTANTS = 16
"""The most instants. Those four bits hold the number of the earliest."""

_FACTOR = 1 << 22
"""The greatest factor of a reading in a comparison; times an offset, it fits in 64 bits."""

FAR: Final = 1 << 55
"""The limit on a bound in a zone, so that sums of bounds cannot overflow; as in zones.h."""

_BRANCHES = 256
"""The most cases into which conditionals may split one comparison of readings."""


class Translation:
    """Translates the instance of `start` with some claims, or all. Raises `TooLarge`.

    Stored readings may refer to as many instants as there are `ticks`, besides the present.
    """

    def __init__(
        self, model: Model, start: Structure, claims: Collection[str] | None, ticks: int
    ) -> None:
        assert model.clocks is not None
        if model.clocks.skew:
            raise TooLarge("zones cannot express a bound on skew")
        self._layout = model.clocks
        timed = timed_symbols(model)
        self._model = model = replace(
            model,
            properties=tuple(p for p in model.properties if claims is None or p.name in claims),
            actions=tuple(_inlined(action, timed, claims) for action in model.actions),
        )
        self._start = start
        self._instants = ticks + 1
        self._classes = IntegerClasses(model)
        self._numbers: dict[Symbol, range] = {}  # of the clocks of a role's nodes
        self._clocks = 0
        for clock in self._clock_symbols():
            nodes = len(start.carriers[clock.arguments[0]])
            self._numbers[clock] = range(self._clocks, self._clocks + nodes)
            self._clocks += nodes
        if self._clocks > _CLOCKS or self._instants > _INSTANTS:
            raise TooLarge(f"zones have up to {_CLOCKS} clocks and {_INSTANTS - 1} ticks")
        self._refuse_other_uses()
        self._held = HeldValues(model, start, self._classes)
        order = sorted(self._classes.timed, key=str)
        self._sorts = {slot: Sort(f"reading {number}") for number, slot in enumerate(order)}
        self._calls: dict[Symbol, str] = {}
        self._cap = 0
        self._by_form: set[Sort] = set()
        self._uses: dict[tuple[Place, Var], Term] = {}
        # The invariants that the bounds add only get easier without a row; the spec's own may not.
        own = (p.formula for p in model.properties if p.span != self._layout.span)
        latest = {stamp_symbol(h, False) for message in model.messages for h in message.histories}
        self._expiring = latest.difference(*map(symbols_of, own))
        self._amount: Var | None = None  # of the tick that is being translated
        self._formals: tuple[Var, ...] = ()  # of the update that is being translated

    # --- the sorts of classes -------------------------------------------------------------------

    def _clock_symbols(self) -> list[Symbol]:
        """Return the clocks that a zone has."""
        return [symbol for symbol in self._model.symbols if symbol.kind == "clock"]

    def _refuse_other_uses(self) -> None:
        classes = self._classes
        for owner, column in (slot for whole in classes.timed for slot in classes.slots(whole)):
            if isinstance(owner, Sort) or (isinstance(owner, Symbol) and not owner.mutable):
                raise Unsupported("a reading is inside a list, a map, a set's value or a constant")
            if isinstance(owner, Symbol) and owner.result != BOOL and column != result_of(owner)[1]:
                raise Unsupported(f"a reading is a key of {owner}")
        for place, operand in classes.operands:
            if classes.is_timed(place, operand):
                raise Unsupported("a reading is summed or is an index")
        for action in (a for a in self._model.actions if not isinstance(a.trigger, TimedOut)):
            if any(classes.find((action.name, v)) in classes.timed for v in inputs(action)):
                raise Unsupported(f"an input of {action.name} stands in for a reading")

    def _clock(self, term: Term) -> ClockRead | None:
        return clock_read(self._layout, term, self._amount)

    def _values(self, place: Place, term: Term) -> set[Held]:
        return self._held.of_term(place, term, self._amount)

    def _codes(self, held: Iterable[Held]) -> list[Code]:
        """Return the plain values and the readings of a class. An absent option has the first."""
        plain = {0}
        readings = set[tuple[int, int, int]]()
        for clock, offset in held:
            if abs(offset) >= LONG:
                raise TooLarge(f"a time of {offset:,} milliseconds is too long for zones")
            if clock is None:
                plain.add(offset)
            else:
                readings.update(product(self._numbers[clock], range(self._instants), [offset]))
        return [*map(Plain, sorted(plain, key=abs)), *(Reading(*one) for one in sorted(readings))]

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
        symbol = self._symbol(term.symbol)
        row = list[Term]()
        variables = list[Var]()
        tests = list[Term]()
        for column, (sort, one) in enumerate(zip(symbol.arguments, term.arguments, strict=True)):
            offsets = {held.offset for held in self._held.of_class((term.symbol, column))}
            if sort == one.sort or isinstance(one, Var) or len(offsets) < 2:
                row.append(self._as(sort, place, one))
                self._note_use(place, row[-1], term)
                continue
            stored = Var(f"stored {len(self._calls)} {column}", INT)
            self._classes.join((term.symbol, column), (place, stored))
            variables += self._variables(place, (stored,))
            row.append(variables[-1])
            tests.append(self._compare(place, True, ((1, stored), (-1, one)), (), [_BRANCHES]))
        atom = Apply(symbol, tuple(row))
        return exists(variables, conjunction((atom, *tests))) if tests else atom

    def _as(self, sort: Sort, place: Place, term: Term) -> Term:
        """Translate a term that flows into a slot of a sort."""
        if term.sort != INT or sort == INT or self._classes.of(place, term) is not None:
            return self._term(place, term)
        if isinstance(term, Ite):
            branches = (self._as(sort, place, one) for one in (term.then, term.otherwise))
            return ite(self._term(place, term.condition), *branches)
        if term == ZERO:
            return Element("0", sort)
        return self._call(
            f"{table_name(sort)}_place(w,{{0}})", sort, self._value(place, term, True)
        )

    def _value(self, place: Place, term: Term, whole: bool = False) -> Term:
        """Return a reading plus an offset, or a plain value, as an integer of zones.h."""
        if (found := self._clock(term)) is not None:
            clock, later, units = found
            if units == 1 or (whole and clock.arguments[0].sort == REAL_TIME):
                return self._reading(place, clock, later)
        if not self._classes.is_timed(place, term):
            return self._term(place, term)
        match term:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                branches = (self._value(place, one) for one in (then, otherwise))
                return ite(self._term(place, condition), *branches)
            case Arithmetic() if self._held.is_offset(place, term, self._amount):
                left = self._value(place, term.left)
                return arithmetic(term.operator, left, self._value(place, term.right))
            case Var() | Apply() if not is_clock(term):
                copy = self._term(place, term)
                return self._call(f"{table_name(copy.sort)}[{{0}}]", INT, copy)
            case _:
                raise Unsupported(
                    "a stored value is computed from readings, and is not one plus an offset"
                )

    def _reading(self, place: Place, clock: Apply, later: bool) -> Term:
        text = f"READING({self._numbers[clock.symbol].start}+{{0}},{'NEXT' if later else 0})"
        return self._call(text, INT, self._term(place, clock.arguments[0]))

    def _compare(self, place: Place, same: bool, left: Form, done: Form, room: list[int]) -> Term:
        """Return that `left` plus `done`, which has no arithmetic on readings, is at most zero."""
        if not left:
            room[0] -= 1
            if room[0] < 0:
                raise Unsupported("a comparison of readings has too many conditionals")
            return self._comparison(place, same, done)
        factor, term = left[0]
        rest = left[1:]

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
            case _:
                pass
        return self._compare(place, same, rest, (*done, (factor, term)), room)

    def _comparison(self, place: Place, same: bool, form: Form) -> Term:
        computed = (t for _, t in form if isinstance(t, Arithmetic) and self._clock(t) is None)
        if any(self._classes.is_timed(place, term) for term in computed):
            raise Unsupported("a reading is divided, or multiplied by a variable")
        timed: list[tuple[int, Term]] = []
        plain: list[tuple[int, Term]] = []
        low = high = literal = 0
        for factor, term in form:
            values = self._values(place, term)
            clock = self._clock(term)
            if isinstance(term, Number):
                literal += factor * term.value
            elif clock is not None:
                timed.append((factor * clock.units, self._reading(place, clock.clock, clock.later)))
            elif self._classes.is_timed(place, term):
                exact = any(one and one.arguments == (REAL_TIME,) for one, _ in values)
                units = self._layout.units if exact else 1
                timed.append((factor * units, self._value(place, term)))
            else:
                plain.append((factor, self._term(place, term)))
            offsets = [factor * offset for _, offset in values] or [0]
            low += min(offsets)
            high += max(offsets)
        common = gcd(literal, *(factor for factor, _ in (*timed, *plain))) or 1
        factors = [factor // common for factor, _ in timed]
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
        text = f"compare(w,{int(same)},{len(timed)},{','.join(arrays)},{{1}})"
        return self._call(text, BOOL, Apply(TIME, ()), rest, *(term for _, term in timed))

    # --- the whole ------------------------------------------------------------------------------

    def _update(self, place: Place, update: Update) -> Update:
        symbol = self._symbol(update.symbol)
        uses = dict(self._uses)
        self._formals = update.formals  # an equation with one of them stores a value
        value = self._as(symbol.result, place, update.value)
        self._formals = ()
        self._uses = uses
        return Update(symbol, self._variables(place, update.formals), value)

    def _moved(self, place: Place, tick: Ticked, symbol: Symbol) -> Update:
        """Return which rows with readings a tick keeps. An expired message stays so, and can go."""
        update = _unchanged(symbol)
        layout = self._layout
        for column, formal in enumerate(update.formals):
            self._classes.join((symbol, column), (f"{place} {symbol}", formal))
        if symbol in self._expiring and layout.real is not None and layout.within is not None:
            later = Arithmetic("+", Apply(layout.real, (Element("time", REAL_TIME),)), tick.amount)
            last = arithmetic("+", update.formals[-1], Number(layout.within * layout.units))
            update = replace(update, value=conjunction((update.value, AtMost(later, last))))
        return self._update(f"{place} {symbol}", update)

    def _action(self, action: Action, stored: Iterable[Symbol]) -> Action:
        place = action.name
        trigger = action.trigger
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
        """Return the translation."""
        model = self._model
        own = (s for s in model.symbols if s.kind not in ("clock", "start"))
        originals = {self._symbol(symbol): symbol for symbol in own}
        stored = [old for new, old in originals.items() if new != old]
        codes = {sort: self._codes(self._held.of_class(slot)) for slot, sort in self._sorts.items()}
        names = {sort: tuple(map(str, values)) for sort, values in codes.items()}
        actions = [self._action(action, stored) for action in model.actions]
        new = replace(
            model,
            sorts=(*model.sorts, *(EnumSort(sort, elements) for sort, elements in names.items())),
            symbols=(TIME, *originals),
            axioms=(),
            initial=(),
            actions=tuple(actions),
            properties=tuple(
                replace(p, formula=self._term(p.name, p.formula)) for p in model.properties
            ),
            clocks=None,
        )
        sizes = self._sizes()
        return Zones(
            model=new,
            start=self._first_state(originals, names),
            originals=originals,
            calls=self._calls,
            readings={
                sort: (f"{table_name(sort)}[{{0}}]", f"{table_name(sort)}_place(w,{{0}})")
                for sort in codes
            },
            words=1 + sizes["MATRICES"] * (self._instants + sizes["ORIGINS"]) ** 2,
            sizes=sizes,
            text="".join(self._tables(sort, values) for sort, values in codes.items()),
            by_form=self._compares_by_form(),
        )

    def _first_state(
        self, originals: Mapping[Symbol, Symbol], names: Mapping[Sort, tuple[str, ...]]
    ) -> Structure:
        def row(sorts: Iterable[Sort], values: Row) -> Row:
            return tuple(
                str(Plain(cast(int, value))) if sort in names else value
                for sort, value in zip(sorts, values, strict=True)
            )

        start = self._start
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
        return Structure({**start.carriers, **names}, {TIME: frozenset(), **relations}, functions)

    def _compares_by_form(self) -> bool:
        def count(held: Held) -> int:
            return 1 if held.clock is None else len(self._numbers[held.clock])

        compared = (slot for slot, sort in self._sorts.items() if sort in self._by_form)
        return any(sum(map(count, self._held.of_class(slot))) > 1 for slot in compared)

    def _sizes(self) -> dict[str, int]:
        slow, fast = self._layout.rates
        real = self._layout.real
        period = lcm(slow, fast, 1 if real is None else (slow + fast) // 2)
        period *= -(-1000 * fast // period)  # a unit is at most a microsecond
        cap = self._cap * period // slow
        if cap >= FAR or period >= FAR:
            raise TooLarge("the drift has too many digits for zones with such durations")
        return {
            "INSTANTS": self._instants,
            "CLOCKS": self._clocks,
            "REAL_CLOCK": self._numbers[real].start if real in self._numbers else -1,
            "SLOW_RATE": slow,
            "FAST_RATE": fast,
            "MATRICES": 1,
            "ORIGINS": self._clocks,
            "PERIOD": period,
            "CAP": cap,
        }

    def _tables(self, sort: Sort, codes: Sequence[Code]) -> str:
        """Return C for the value at each place of a sort, and for the place of each value."""
        name = table_name(sort)
        cases = "".join(f"case {code}:return {place};" for place, code in enumerate(codes))
        missing = "note_limit(BY_RANGE);w->lost=1;return 0;"
        return (
            f"static const Int {name}[]={{{','.join(map(str, codes))}}};\n"
            f"static int {name}_place(Worker*w,Int x){{switch(x){{{cases}}}{missing}}}\n"
        )


def table_name(sort: Sort) -> str:
    """Return the name in C of the values of a sort of readings."""
    return sort.name.replace(" ", "")


def _inlined(action: Action, timed: Collection[Symbol], claims: Collection[str] | None) -> Action:
    """Return an action in which no parameter names a timed term: that may be no single reading."""
    values: dict[Var, Term] = {}
    for variable, value in action.definitions.items():
        value = instantiate(value, values)
        is_timed = variable.sort == INT and not symbols_of(value).isdisjoint(timed)
        if is_timed and variable not in event_inputs(action):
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


def _unchanged(symbol: Symbol) -> Update:
    row = tuple(Var(f"column {number}", sort) for number, sort in enumerate(symbol.arguments))
    return Update(symbol, row, Apply(symbol, row))
