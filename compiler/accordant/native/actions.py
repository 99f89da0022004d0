"""Compiles each action to a C function that enumerates the successors `t` of a state `s`.

All updates read the old state. As in the compiled evaluator (`finite.steps.stepping`), a relation's
update is split into the rows that it gains and those that it loses, and a variable that an equation
determines needs no loop. Common subformulas, such as a test for a quorum, are computed once per
step.

Handlers have priorities: a step is skipped if an earlier handler accepts its event. A step that
would store a value outside the instance's range ends in `left_range`, not in `successor`.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.finite.domains import assume, equations, is_keyed, same_row
from accordant.finite.domains import inputs as chosen_inputs
from accordant.finite.fast import propagated
from accordant.finite.steps import HandlerPriority, event_fields, event_inputs, stored_collections
from accordant.model.formulas.forms import branches, instantiate, numbered, rebuild, rename
from accordant.model.system import Action, Assertion, Content, Ticked, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Or,
    Quantified,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    conjuncts,
    free_variables,
    negation,
)
from accordant.native.integers import c_type
from accordant.native.layout import WORD
from accordant.native.terms import Names
from accordant.native.writer import Writer
from accordant.native.zones import compares

_VARIANTS = 3
"""The most option fields of an event on which its function is specialised."""


@dataclass(frozen=True, slots=True)
class Function:
    """A C function `name` that takes the steps of the action with this `number`."""

    name: str
    number: int
    text: str


class Actions:
    """Writes the functions of an instance's actions.

    `priority`: None if any handler that accepts an event may take it, as in proofs. `checked`: the
    numbers of the assertions to check, by name. `takers` are the functions that test whether an
    earlier handler accepts an event. `first`: the symbols that a step updates even if another
    update leaves the instance's ranges.
    """

    def __init__(
        self,
        writer: Writer,
        priority: HandlerPriority | None,
        checked: Mapping[str, int],
        first: Collection[Symbol] = (),
    ) -> None:
        self._first = first
        self._writer = writer
        self._priority = priority
        self._checked = checked
        self.takers: list[str] = []

    def functions(self, number: int, action: Action) -> Iterator[Function]:
        """Yield the functions of the action with this number."""
        variants = [_Variant(action, action, {}, frozenset())]
        present = [field.present for field in event_fields(action) if field.present is not None]
        for variable in present[:_VARIANTS]:
            variants = [v.given(variable, value) for v in variants for value in (False, True)]
        taken = self._taken_before(action)
        for place, variant in enumerate(variants):
            name = f"a{number}_{place}"
            if isinstance(action.trigger, Ticked):
                body = self._tick(number, action)
            else:
                body = self._steps(number, variant, taken)
            pool = "begin_pool(w);" if self._writer.uses_pool else ""
            text = f"void {name}(Worker*w){{const u64*s=w->s;{pool}{body}}}"
            yield Function(name, number, text)

    def _steps(self, number: int, variant: _Variant, taken: str | None) -> str:
        """Return C that enumerates the steps of an action and writes the state after each."""
        writer, action = self._writer, variant.action
        shared = _Shared(frozenset(action.parameters), writer.normalizer.fresh)
        updates = [
            shared.update(update)
            for update in sorted(action.updates, key=lambda u: u.symbol not in self._first)
            if update.symbol in writer.layout.cells
        ]
        claims = [
            (shared.name(assertion.formula), self._checked[assertion.name])
            for assertion in action.assertions
            if assertion.name in self._checked
        ]
        zoned = writer.layout.zones is not None
        timed = compares(action) if zoned else set[Term]()
        parts = (*conjuncts(action.guard), *stored_collections(action))
        guard = conjunction(part for part in parts if part not in timed)
        guard = shared.name(guard, known=True)
        writer.definitions = shared.formulas
        inputs = [variant.values.get(v, v) for v in (action.node, *event_inputs(variant.origin))]

        layout = writer.layout
        writer.guards.inputs = set(chosen_inputs(action, layout.computed))
        chosen = [
            v for v in chosen_inputs(action, layout.computed) if v in free_variables(action.guard)
        ]
        limited = bool(writer.integers.size or layout.ranged)

        def leaf(names: Names) -> str:
            known = dict(names)
            lines = [
                f"if({writer.place(v.sort, known[v])}>={layout.size(v.sort)})continue;"
                for v in chosen
            ]
            if taken is not None:
                values = [
                    "0" if v in variant.absent else writer.expression(v, known) for v in inputs
                ]
                lines.append(f"if({taken}({','.join(['w', 's', *values])}))continue;")
            for variable, formula in shared.formulas.items():
                if variable not in known:
                    known[variable] = writer.fresh()
                    lines.append(f"const int {known[variable]}={writer.formula(formula, known)};")
            for claim, place in claims:
                holds = writer.formula(claim, known)
                lines.append(f"if(ASKED({place})&&!{holds})broken(w,w->print,{place});")
            lines.append("BEGIN;int outside=0;" if limited else "BEGIN;")
            each = "if(!outside){{{}}}" if layout.ranged else "{}"  # lists outside their range cost
            lines += [each.format(self._update(update, known)) for update in updates]
            if limited:
                lines.append("if(outside)OUTSIDE;else ")
            lines.append(f"end_case(w,t,{number});" if zoned else f"END({number});")
            return "".join(lines)

        needed = {v for update in updates for v in free_variables(update.value)}
        needed |= {v for claim, _ in claims for v in free_variables(claim)}
        needed |= {v for formula in shared.formulas.values() for v in free_variables(formula)}
        if taken is not None:
            needed |= {v for v in inputs if isinstance(v, Var)} - variant.absent
        outputs = needed.intersection(action.parameters).union(chosen)
        rest = conjunction(part for part in parts if part in timed)
        contents = _read(action.contents, outputs | free_variables(guard) | free_variables(rest))
        formula = writer.normalizer.formula(guard)
        if zoned:
            # Cases are inside the loops, so that no step's comparisons split another's zone.
            outer = _read(action.contents, free_variables(guard))
            known = {action.node, *(v for c in outer for v in c.variables)}
            known.update(*map(free_variables, (guard, *(c.formula for c in outer))))
            known.update(*(free_variables(shared.formulas[v]) for v in known & {*shared.formulas}))
            first = [p for p in action.parameters if p in known]
            others = [p for p in action.parameters if p not in known]
            inner = [content for content in contents if content not in outer]
            wanted = outputs.union(*map(free_variables, (rest, *(c.formula for c in inner))))

            def cases(names: Names) -> str:
                tests = [writer.normalizer.formula(rest)]
                return f"EACH_CASE({writer.solve(tests, others, names, leaf, outputs, inner)})"

            text = writer.solve([formula], first, {}, cases, wanted & known, outer, timed=True)
        else:
            variables = action.parameters
            text = writer.solve([formula], variables, {}, leaf, outputs, contents, timed=True)
        writer.definitions, writer.guards.inputs = {}, set()
        return text

    def _tick(self, number: int, action: Action) -> str:
        """Return C for a tick, which renumbers the instants of all stored readings."""
        writer, zones = self._writer, self._writer.layout.zones
        assert zones is not None

        def each(update: Update, code: str) -> str:
            """Return C that does `code` at each row with readings, or notes their instants."""
            symbol, formals, parts = update.symbol, update.formals, conjuncts(update.value)
            is_relation = symbol.result == BOOL

            def leaf(names: Names) -> str:
                row = [names[formal] for formal in formals]
                row += [] if is_relation else [writer.read(symbol, row)]
                bits = []
                for column, sort in enumerate((*symbol.arguments, symbol.result)):
                    if sort in zones.readings and code != "CLEAR":
                        value, place = zones.readings[sort]
                        bits.append(f"instant_bit({value.format(row[column])})")
                        row[column] = place.format(
                            f"renumbered(w->cases,{value.format(row[column])},to)"
                        )
                new = None if is_relation else row.pop()
                text = self._write(symbol, row, code, new) if code else f"used|={'|'.join(bits)};"
                if len(parts) == 1 or code == "CLEAR":
                    return text
                bit = bits[-1]  # a message's stamp, of which the rest of the update asks the age
                if code:
                    return f"if(!(expired&{bit})){{{text}}}"
                recent = writer.formula(parts[1], names)
                return f"if({recent}){{{text}}}else expired|={bit};"

            return writer.solve(parts[:1] * is_relation, formals, {}, leaf, formals)

        stored = [
            update
            for update in action.updates
            if not zones.readings.keys().isdisjoint(
                (*update.symbol.arguments, update.symbol.result)
            )
        ]
        writes = (
            each(update, code)
            for update in stored
            for code in (("CLEAR", "SET") if update.symbol.result == BOOL else ("PUT",))
        )
        known = {action.node: "0"}
        others = (self._update(u, known) for u in action.updates if u not in stored)
        return (
            f"EACH_CASE(begin_tick(w->cases);if({writer.formula(action.guard, known)}){{"
            f"u32 used=0,expired=0;int to[INSTANTS];{''.join(each(u, '') for u in stored)}"
            f"used=kept_instants(w->cases,used,{number}==LASTING_TICK);"
            f"BEGIN;int outside=0;{''.join(others)}w->lost|=outside;"
            f"if(!end_tick(w->cases,used,to))undo(w,t);"
            f"else{{{''.join(writes)}end_case(w,t,{number});}}}})"
        )

    # --- updates --------------------------------------------------------------------------------

    def _update(self, update: Update, known: Names) -> str:
        """Return C that writes to `t` what an update changes."""
        symbol, normalizer = update.symbol, self._writer.normalizer
        names = {formal: normalizer.fresh(formal) for formal in update.formals}
        old = Apply(symbol, tuple(names.values()))
        value = normalizer.term(update.value, names)
        lines = []
        if symbol.result == BOOL:
            gained = assume(value, old, False)
            lost = conjunction((old, negation(assume(value, old, True))))
            for condition, code in ((gained, "SET"), (lost, "CLEAR")):
                condition = propagated(normalizer.formula(condition))
                for disjunct in condition.operands if isinstance(condition, Or) else (condition,):
                    lines.append(self._rows(old, disjunct, known, code))
            return "".join(lines)
        if is_keyed(symbol):
            self._writer.keys.update(names.values())
        for condition, new in branches(value, TRUE):
            if not same_row(new, old, equations(conjuncts(condition), old)):
                condition = propagated(normalizer.formula(condition))
                lines.append(self._rows(old, condition, known, "PUT", new))
        return "".join(lines)

    def _rows(
        self, row: Apply, condition: Term, known: Names, code: str, value: Term | None = None
    ) -> str:
        """Return C that does `code` at every row of which a condition holds."""
        if condition == FALSE:
            return ""
        writer, symbol = self._writer, row.symbol
        formals = [formal for formal in row.arguments if isinstance(formal, Var)]

        def leaf(names: Names) -> str:
            new = None if value is None else writer.expression(value, names)
            return self._write(symbol, [names[formal] for formal in formals], code, new)

        if value is not None:
            writer.read_by |= dict.fromkeys(formals, value)
        return writer.solve([condition], formals, known, leaf, formals)

    def _write(self, symbol: Symbol, row: Sequence[str], code: str, new: str | None) -> str:
        """Return C that does `code` at a row, or notes that the step leaves the range."""
        writer, size = self._writer, self._writer.layout.size(symbol.result)
        text, places, ranges = writer.places(symbol, row)
        bit, cells = writer.bit(symbol, places), writer.layout.cells[symbol]
        if new is None:
            text += "".join(f"if({at}>={end})outside=1;else " for at, end in ranges.items())
            return f"{text}{code}({bit});"
        place = writer.fresh("p")
        text += f"const int {place}={writer.place(symbol.result, new)};"
        if symbol.result in writer.layout.computed:
            text += f"if({place}>={size})outside=1;else "
        for key, at in zip(row, places, strict=True):
            if at in ranges:  # a key outside the range can only keep the default
                default = writer.field(cells, bit)
                text += f"if({at}=={ranges[at]}&&{key}!=OTHER)outside|={place}!={default};else "
        if cells.width >= WORD:
            return f"{text}CLEAR({bit}+{writer.field(cells, bit)}),SET({bit}+{place});"
        return f"{text}{code}({bit},{cells.width},{f'1ull<<{place}' if cells.spread else place});"

    # --- handler priority -----------------------------------------------------------------------

    def _taken_before(self, action: Action) -> str | None:
        """Return the function that says whether an earlier handler accepts an event, if any can."""
        earlier = () if self._priority is None else self._priority.earlier[action.name]
        takers = [taker for handler in earlier for taker in handler.takers]
        if not takers:
            return None
        writer = self._writer
        name = writer.fresh("taken")
        places = [writer.fresh() for _ in range(1 + len(event_inputs(action)))]
        types = map(c_type, (action.node, *event_inputs(action)))
        declared = "".join(f",{kind} {place}" for kind, place in zip(types, places, strict=True))
        lines = [f"static int {name}(Worker*w,const u64*s{declared}){{"]
        for taker in takers:
            known = dict(zip([taker.node, *event_inputs(taker)], places, strict=True))
            rest = [parameter for parameter in taker.parameters if parameter not in known]
            writer.guards.inputs = set(chosen_inputs(taker, writer.layout.computed))
            contents = _read(taker.contents, free_variables(taker.guard))
            guard = writer.normalizer.formula(taker.guard)
            lines.append(writer.solve([guard], rest, known, _accepts, (), contents))
        self.takers.append("".join(lines) + "return 0;}")
        return name


def _accepts(names: Names) -> str:
    return "return 1;"


@dataclass(frozen=True, slots=True)
class _Variant:
    """The action `origin`, specialised to `values` of some of its parameters.

    `absent` are the parameters for the content of options that are none; their values do not
    matter.
    """

    origin: Action
    action: Action
    values: Mapping[Var, Term]
    absent: frozenset[Var]

    def given(self, variable: Var, value: bool) -> _Variant:
        """Return the variant with one more value."""
        new = {variable: Truth(value)}

        def put(term: Term) -> Term:
            return instantiate(term, new)

        action = self.action
        fields = (f for f in event_fields(self.origin) if f.present == variable and not value)
        with_value = replace(
            action,
            guard=put(action.guard),
            parameters=tuple(p for p in action.parameters if p != variable),
            updates=tuple(replace(u, value=put(u.value)) for u in action.updates),
            contents=tuple(Content(c.variables, put(c.formula)) for c in action.contents),
            assertions=tuple(Assertion(a.name, put(a.formula)) for a in action.assertions),
        )
        absent = self.absent.union(*(f.variables for f in fields))
        return _Variant(self.origin, with_value, {**self.values, **new}, absent)


class _Shared:
    """Common subexpression elimination for quantified formulas over an action's parameters.

    Such a formula is moved out of the binders around it. So each binder first gets a `fresh` name,
    which no parameter can have.
    """

    def __init__(self, parameters: frozenset[Var], fresh: Callable[[Var], Var]) -> None:
        self._parameters = parameters
        self._fresh = fresh
        self._names: dict[Term, Var] = {}
        self.formulas: dict[Var, Term] = {}

    def name(self, term: Term, known: bool = False) -> Term:
        """Return the term with variables for such formulas. With `known`, add no new ones."""
        return self._named(rename(term, self._fresh, {}), known)

    def update(self, update: Update) -> Update:
        """Return the update with variables for such formulas."""
        formals = {formal: self._fresh(formal) for formal in update.formals}
        value = self._named(rename(update.value, self._fresh, formals), known=False)
        return Update(update.symbol, tuple(formals.values()), value)

    def _named(self, term: Term, known: bool) -> Term:
        if isinstance(term, Quantified) and free_variables(term) <= self._parameters:
            key = rename(term, numbered("~"), {})
            if key not in self._names and not known:
                variable = Var(f"formula {len(self._names)}", BOOL)
                self._names[key] = variable
                self.formulas[variable] = term
            return self._names.get(key, term)
        return rebuild(term, lambda child: self._named(child, known))


def _read(contents: tuple[Content, ...], needed: frozenset[Var] | set[Var]) -> tuple[Content, ...]:
    """Return the contents on which the `needed` variables depend."""
    found: list[Content] = []
    needed = set(needed)
    while new := [c for c in contents if c not in found and not needed.isdisjoint(c.variables)]:
        found += new
        needed.update(v for content in new for v in free_variables(content.formula))
    return tuple(content for content in contents if content in found)
