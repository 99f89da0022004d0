"""Writes the C file of a model: the code of its steps and claims, and the tables of `spec.h`."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from accordant.finite.domains import column_sorts
from accordant.finite.steps import (
    Comparison,
    UpdatePlan,
    comparisons,
    event_inputs,
    plan_guard,
    plan_query,
)
from accordant.model.claims import supporting_claims
from accordant.model.layout import Flat, Leaf, Product, leaves
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, RoleSort
from accordant.model.system import Action, Eventuality
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Element,
    Number,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    exists,
    negation,
    symbols_of,
)
from accordant.modelcheck.bugs.moves import Kind, Move
from accordant.modelcheck.bugs.private_steps import private_moves
from accordant.modelcheck.bugs.sparse import delayed_calls
from accordant.modelcheck.bugs.stepper import Stepper
from accordant.modelcheck.sizes import drawn_sorts
from accordant.native import TooLarge
from accordant.native.concrete import (
    LARGEST,
    Numbering,
    Printer,
    Unit,
    columns_of,
    sparse_columns,
    with_set_keys,
)

ORDERS: Final = 8
"""The most ordered or drawn sorts whose values count as the cost of a point."""

_MOST_COLUMNS: Final = 500

_Input = tuple[Sort, int, int]
"""A column of a value: its sort, and the tag and label of the case that it belongs to."""


def _many(kind: str, parts: Iterable[object]) -> str:
    found = [*map(str, parts)]
    return f"{{{len(found)}, (const {kind}[]){{{', '.join(found)}}}}}" if found else "{0}"


def _struct(**fields: object) -> str:
    """Return an initializer, in which None is -1."""
    values = (-1 if v is None else int(v) if isinstance(v, bool) else v for v in fields.values())
    return "{" + ", ".join(f".{name} = {v}" for name, v in zip(fields, values, strict=True)) + "}"


class Goal(NamedTuple):
    """A `claim` of liveness, for which the search looks for stalls in place of violations.

    `keeps_messages`: whether old messages can arrive at any time, as for a `possible`.
    """

    claim: Eventuality
    is_fair: Callable[[Action], bool]
    keeps_messages: bool

    @property
    def reads(self) -> frozenset[Symbol]:
        """The symbols of the premise and of the goal."""
        return symbols_of(self.claim.before) | symbols_of(self.claim.after)


class Description:
    """The C `text` for a `Stepper`. The numbers in C are the places in these lists and in `unit`.

    `line`: the variable with a scenario's next line.
    """

    def __init__(
        self, stepper: Stepper, line: Symbol | None = None, goal: Goal | None = None
    ) -> None:
        self._goal, self._private = goal, private_moves(stepper)
        self.stepper, self._model = stepper, (model := stepper.model)
        self.unit = unit = Unit(model)
        self.moves = [*stepper.moves, *stepper.deliveries]
        self.outputs = [*stepper.outputs]
        self.claims = Numbering[str]()
        used = dict.fromkeys((*model.orders, *sorted(drawn_sorts(model), key=str)))
        self.orders = [sort for sort in used if sort != model.positions][:ORDERS]
        self.numbers = {move: number for number, move in enumerate(self.moves)}
        self._settings = {name: number for number, (name, _) in enumerate(model.settings)}
        tables = {
            "moves": _many("Move", map(self._move, self.moves)),
            "handlers": _many("Handler", self._handlers()),
            "claims": _many("Claim", self._claims()),
            "mentions": _many("Mention", self._mentions()),
            "settings": _many("Setting", self._ranges()),
            "line": None if line is None else unit.symbols[line],
            "goal": "{0}" if goal is None else self._owed(goal),
            **self._time(),
        }
        # The code and these tables number more symbols and sorts, so the order matters.
        symbols = _many("Symbol", map(self._symbol, [*unit.symbols]))
        sorts: list[str] = []
        while len(sorts) < len(unit.sorts):
            sorts.append(self._sort([*unit.sorts][len(sorts)]))
        whole = _struct(
            linked="linked",
            sorts=_many("Sort", sorts),
            symbols=symbols,
            spontaneous=len(stepper.moves),
            tasks=len(model.tasks),
            outputs=len(self.outputs),
            lists=unit.lists,
            **tables,
        )
        self.text = f"{unit.text}const Spec spec = {whole};\n"

    def _symbols(self, symbols: Iterable[Symbol]) -> str:
        own = sorted((symbol for symbol in symbols if symbol.mutable), key=str)
        return _many("int", (self.unit.symbols[symbol] for symbol in own))

    def _sorts(self, sorts: Sequence[Sort]) -> str:
        if len(sorts) > _MOST_COLUMNS:
            raise TooLarge(f"a row has more than {_MOST_COLUMNS} columns")
        return _many("int", (self.unit.sorts[sort] for sort in sorts))

    # --- moves --------------------------------------------------------------------------------

    def _move(self, move: Move) -> str:
        model, unit, places = self._model, self.unit, move.places
        plans: list[UpdatePlan] = []
        updates = unit.code(
            places, lambda p: plans.append(UpdatePlan(p, move.action.updates, tuple(places)))
        )
        effects = (
            _struct(symbol=unit.symbols[one.symbol], gained=one.gained, lost=one.lost, put=one.put)
            for one in plans[0].effects
        )
        label, is_spontaneous = move.label, move.kind is not Kind.DELIVERY
        bound = move.action.parameters if move.kind is Kind.TICK else move.bound
        return _struct(
            kind=move.kind.name,
            is_event=move.is_event,
            is_fault=move.is_fault,
            is_outside=move.is_outside,
            moves_task=move.moves_task,
            is_random=move.is_random,
            skips=bool(move.action.skips),
            is_fair=self._goal is not None and self._goal.is_fair(move.origin),
            is_private=move in self._private,
            task=None if move.task is None else model.tasks.index(move.task),
            label_symbol=None if label is None else unit.symbols[label[0]],
            label=None if label is None else model.enums[label[0].result].index(label[1]),
            deadlines=None if move.deadlines is None else unit.symbols[move.deadlines],
            sorts=self._sorts([parameter.sort for parameter in places]),
            reads=self._symbols(move.reads),
            bound=_many("int", (places[variable] for variable in move.bound)),
            positions=_many("int", (places[variable] for variable in move.positions)),
            least=_many("int", move.least),
            drawn=_many("Column", self._drawn(move)),
            effects=_many("Effect", effects),
            tests=_many("Test", self._tests(move)),
            rivals=_many("Code", (self._rival(move, one) for one in self.stepper.rivals(move))),
            guard=self._guard(move, bound) if is_spontaneous else 0,
            updates=updates,
        )

    def _guard(self, move: Move, bound: Sequence[Var]) -> str:
        action, given = move.action, {*move.given(tuple(bound))}
        known = {variable: place for variable, place in move.places.items() if variable in given}
        action = with_set_keys(self.unit, action, given)

        def write(printer: Printer) -> None:
            printer.lines.append(printer.new_list(0))
            plan_guard(
                printer, action, tuple(known), lambda: [printer.append(0, action.parameters)]
            )

        return self.unit.code(known, write)

    def _rival(self, move: Move, earlier: Action) -> str:
        """Return the code for whether an earlier handler accepts the event of a move."""
        own, other = ((one.node, *event_inputs(one)) for one in (move.origin, earlier))
        places = {theirs: move.places[mine] for mine, theirs in zip(own, other, strict=True)}
        known = {v: places[v] for v in earlier.parameters if v in places}
        return self.unit.code(
            known, lambda printer: plan_guard(printer, earlier, tuple(known), lambda: ["return 1"])
        )

    def _tests(self, move: Move) -> Iterator[str]:
        code = partial(self.unit.formula, places=move.places)
        for one in move.origin.assertions:
            yield _struct(claim=self.claims[one.name], holds=code(one.formula))
        for effect in move.origin.effects:
            if effect.kind == "output" and effect.name in self.outputs:
                occurs = code(exists(effect.rounds, effect.condition))
                yield _struct(claim=None, output=self.outputs.index(effect.name), holds=occurs)

    def _handlers(self) -> Iterator[str]:
        for channel, receivers in self.stepper.channels.items():
            for role, handlers in receivers.items():
                for move, bound, columns in handlers:
                    yield _struct(
                        channel=self.unit.symbols[channel],
                        role=self.unit.sorts[role],
                        move=self.numbers[move],
                        places=_many("int", (move.places[variable] for variable in bound)),
                        columns=_many("int", columns),
                        guard=self._guard(move, bound),
                    )

    # --- inputs -------------------------------------------------------------------------------

    def _drawn(self, move: Move) -> Iterator[str]:
        first = 0
        for variables, source in move.drawn:
            setting = self._settings[source] if isinstance(source, str) else None
            columns = self._columns(Leaf(INT) if isinstance(source, str) else source, first)
            for variable, column in zip(variables, columns, strict=True):
                yield self._column(column, move.places[variable], setting=setting)
            first += len(variables)

    def _columns(self, shape: Flat, first: int, tag: int = -1, label: int = 0) -> Iterator[_Input]:
        """Yield the columns of a shape, which are numbered from `first`."""
        if isinstance(shape, Leaf):
            yield shape.sort, tag, label
        elif isinstance(shape, Product):
            for part in shape.parts:
                yield from self._columns(part, first, tag, label)
                first += len(leaves(part))
        else:
            yield shape.tag, tag, label
            own, members = first, self._model.enums.get(shape.tag, (False, True))
            for name, case in zip(shape.labels, shape.cases, strict=True):
                yield from self._columns(case, first + 1, own, [*members].index(name))
                first += len(leaves(case))

    def _column(
        self, column: _Input, place: int, setting: int | None = None, blank: int = 0
    ) -> str:
        sort, tag, label = self.unit.sorts[column[0]], *column[1:]
        return _struct(sort=sort, place=place, tag=tag, label=label, setting=setting, blank=blank)

    def _ranges(self) -> Iterator[str]:
        defaults = dict(self._model.setting_defaults)
        for name, (low, high) in self._model.settings:
            ends = (max(-LARGEST, min(LARGEST, n)) for n in (low, high, defaults.get(name, low)))
            yield "{{{}LL, {}LL, {}LL}}".format(*ends)

    def _time(self) -> Mapping[str, object]:
        tick, layout = self.stepper.tick, self._model.clocks
        if tick is None or layout is None:
            return {"tick": None}
        thresholds = [self._threshold(one) for one in comparisons(self._model) if not one.of_timer]
        self._symbols(layout.clocks)
        return {
            "tick": self.numbers[tick],
            "amount": next(place for v, place in tick.places.items() if v.sort == INT),
            "thresholds": _many("Threshold", dict.fromkeys(thresholds)),
            "clocked": self._sorts([clock.arguments[0] for clock in layout.clocks]),
            "is_bounded": layout.bounded,
            "units": f"{layout.units}LL",
            "rates": "{{{}LL, {}LL}}".format(*layout.rates),
        }

    def _threshold(self, one: Comparison) -> str:
        rests = self._query(one.variables, one.condition, one.row)
        return _struct(role=self.unit.sorts[one.clock.arguments[0]], factor=one.factor, rests=rests)

    def _query(self, variables: tuple[Var, ...], condition: Term, row: Sequence[Term]) -> str:
        """Return the code that lists a row for each solution of a condition."""

        def write(printer: Printer) -> None:
            printer.lines.append(printer.new_list(0))
            query = variables, condition, (row,)
            plan_query(printer, (), *query, lambda _, rows: [printer.append(0, rows[0])])

        return self.unit.code({}, write)

    # --- claims, symbols and sorts ------------------------------------------------------------

    def _claims(self) -> Iterator[str]:
        formulas = {claim.name: claim.formula for claim in self._model.properties}
        invariants = supporting_claims(self._model)
        for name in formulas:
            self.claims[name]
        for name in self.claims:
            formula = formulas.get(name)
            yield _struct(
                holds=0 if formula is None or self._goal else self.unit.formula(formula, {}),
                reads=self._symbols(() if formula is None else symbols_of(formula)),
                is_invariant=name in invariants,
            )

    def _mentions(self) -> Iterator[str]:
        """Yield the data in each formula of a claim, from which its views begin."""
        formulas = [(claim.name, claim.formula) for claim in self._model.properties]
        for action in self._model.actions:
            for one in action.assertions:
                formulas += ((one.name, f) for f in action.unfolded(action.guard, one.formula))
        for name, formula in formulas:
            if data := symbols_of(formula).intersection(self.stepper.data):
                yield _struct(claim=self.claims[name], symbols=self._symbols(data))

    def _owed(self, goal: Goal) -> str:
        claim, variables = goal.claim, goal.claim.variables
        premise = conjunction((claim.before, TRUE if claim.always else negation(claim.after)))
        return _struct(
            premises=self._query(variables, premise, variables),
            is_met=self.unit.formula(claim.after, {v: n for n, v in enumerate(variables)}),
            width=len(variables),
            must_last=claim.always,
            is_stable=claim.stable,
            keeps_messages=goal.keeps_messages,
            reads=self._symbols(goal.reads),
        )

    def _symbol(self, symbol: Symbol) -> str:
        stepper, model = self.stepper, self._model
        pending, order = stepper.pending.get(symbol, (None, None))
        receivers = [*stepper.channels.get(symbol, ())]
        if receivers and symbol not in stepper.broadcast:
            receivers = [symbol.arguments[1]]
        sure = (link.message for link in model.links if link.reliable or link.order == "fifo")
        timed = stepper.clocks.timed.get(symbol, ()) if stepper.clocks else ()
        return _struct(
            sorts=self._sorts(columns_of(symbol)),
            keys=len(symbol.arguments),
            owning=len(symbol.arguments) - symbol.unique,
            position=None if pending is None else pending.position,
            idle=model.enums[symbol.result].index("none") if symbol in stepper.awaits else None,
            sparse=f"{sparse_columns(symbol)}u",
            timed=f"{sum(1 << column for column in timed if column < 64)}u",
            is_data=symbol in stepper.data,
            is_deciding=symbol in stepper.deciding,
            is_delayed=symbol in delayed_calls(model),
            is_variable=symbol in stepper.inputs.stored,
            is_resent=symbol in stepper.resent,
            is_broadcast=symbol in stepper.broadcast,
            is_fifo=order == "fifo",
            is_sure=symbol.declared in sure or bool(self._goal and symbol in self._goal.reads),
            receivers=self._sorts(receivers),
        )

    def _sort(self, sort: Sort) -> str:
        model, declared = self._model, self.unit.collections.get(sort)
        clock = model.clocks.clock_of(sort) if model.clocks and self.stepper.tick else None
        columns: Iterable[str] = ()
        if declared is not None:
            is_list = isinstance(declared, ListSort)
            self._sorts(column_sorts(declared))
            whole = (
                declared.element
                if isinstance(declared, ListSort)
                else Product((declared.key, declared.value or Product(())))
            )
            blanks = [0] * max(0, self.unit.keys_of(sort)) + [*self._blanks(declared)]
            columns = (
                self._column(column, place, blank=0 if is_list else blanks[place])
                for place, column in enumerate(self._columns(whole, 0))
            )
        return _struct(
            **{"class": self._class(sort)},
            keys=self.unit.keys_of(sort),
            clock=None if clock is None else self.unit.symbols[clock],
            order=self.orders.index(sort) if sort in self.orders else None,
            columns=_many("Column", columns),
        )

    def _blanks(self, declared: ListSort | MapSort) -> Iterator[int]:
        for term in declared.default if isinstance(declared, MapSort) else ():
            if isinstance(term, Element):
                yield self._model.enums[term.sort].index(term.name)
            else:
                yield int(term.value) if isinstance(term, Truth | Number) else 0

    def _class(self, sort: Sort) -> str:
        model = self._model
        if sort in (BOOL, INT):
            return "BOOLEAN" if sort == BOOL else "INTEGER"
        if sort in self.stepper.consumed or sort in model.enums:
            return "ENUM" if sort in model.enums else "CONSUMED"
        classes = {ListSort: "LIST", MapSort: "MAP", RoleSort: "ROLE", OpaqueSort: "KEY"}
        declared = self.unit.collections.get(sort) or model.sort(sort.name)
        return "PLAIN" if sort in model.singles else classes.get(type(declared), "PLAIN")
