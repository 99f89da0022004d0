"""Tiny random specs: one role, a few variables and handlers, and candidate formulas.

The specs of `tests/end_to_end` use most of the language at once, and take longer to compile than
these take to go through all engines. Here each spec has only a few features.
"""

import re
from dataclasses import replace
from functools import partial
from random import Random

from tests.end_to_end.declarations import BOOL, INT, Type, option, set_of
from tests.fuzz.terms import (
    BALLOT,
    COLOR,
    INDEX,
    ITEM,
    NODE,
    ORDERS,
    Function,
    Named,
    Scope,
    Stuck,
    Terms,
    is_ordered,
    shapes,
    within,
)

_THRESHOLDS = ("2 * size > total", "2 * size >= total", "3 * size > 2 * total", "size >= total")
_FACTS = (
    "forall p, q: Most: exists n: N: n in p and n in q",
    "forall p, q: Most: exists n: N: n in p and n in q",
    "forall p, q, r: Most: exists n: N: n in p and n in q and n in r",
    "forall p: Most, m: N: exists n: N: n in p and (n != m or m in p)",
    "forall p: Most, m: N: exists q: Most: m in q and (forall n: N: n in p implies n in q)",
    "forall p: Most, m: N: exists q: Most: not (m in q)",
    "forall p: Most, m: N: m in p",
    "forall s: set N, p, q: Most of s: exists n: N: n in p and n in q",
)


def _has_default(type_: Type) -> bool:
    if type_.kind in ("record", "tuple"):
        return all(map(_has_default, type_.parts))
    return type_.kind not in ("enum", "union", "opaque", "role")


def _indented(lines: list[str]) -> list[str]:
    return [f"    {line}" for line in lines]


def _fields(named: tuple[Named, ...]) -> str:
    return ", ".join(f"{name}: {type_}" for name, type_ in named)


class Draft(Terms):
    """One spec without properties. Its formulas are about the `free` names, such as two nodes."""

    def __init__(self, random: Random) -> None:
        super().__init__(random)
        pick, chance = self.pick, self.chance
        basic = (INT, INT, INT, INT, BOOL, COLOR, COLOR, ITEM, NODE, BALLOT, INDEX)
        base = [pick(basic) for _ in range(pick((1, 1, 2)))]
        types = [t if self._can_start(t) else set_of(t) for t in shapes(self, base)]
        self.quorum, self.clocks = chance(0.12), chance(0.08)
        types = [types[0], set_of(NODE)] if self.quorum else types
        types = [types[0], INT] if self.clocks and not self.quorum else types
        if len(types) == 1 and chance(0.6):
            types.append(pick([t for t in within(types[0]) if self._can_start(t)]))
        self.variables = tuple(zip(("u", "v"), types, strict=False))
        inputs = [t for whole in types for t in within(whole) if t.kind != "map"]
        inputs = [t for t in inputs if t not in types or t.kind not in ("set", "list")] or inputs
        self.input = pick([inputs[0], *inputs])
        self.single = not self.quorum and chance(0.25)
        self.failures = pick(("", "", "", "", " stops", " never crashes"))
        self.link = pick(("", "", " at most once", " fifo")) if chance(0.3) else None
        self.outputs, self.states, self.timer = chance(0.2), chance(0.12), chance(0.05)
        self.timer |= self.clocks and chance(0.7)
        self.recovers = not self.failures and chance(0.12)
        self.ghost = ("g", types[0]) if chance(0.1) and _has_default(types[0]) else None
        self.constants = (("c", pick(base)),) * chance(0.1)
        keys = [t for t in base if t not in (INT, NODE, BOOL)]
        self.free = (("a", NODE), *[("b", NODE)] * (not self.single), *[("k", t) for t in keys[:1]])
        self.sends = self.emits = False
        self.declarations: list[str] = []
        self.special = [self._includes] * 2 * self.quorum + [self._status] * self.states
        self.role = self._role()
        self.special += [self._event] * 3 * (self.sends or self.emits) + [self._event]
        self.special += [self._quorums] * self.quorum
        self.special += [self._status] * (self.recovers or self.failures == " stops")
        self.special += [self._over_type, *[self._twice] * 4 * bool(self.functions)]
        if chance(0.15):
            self._definition()

    def _can_start(self, type_: Type) -> bool:
        """Whether a variable of the type can have an initial value."""
        if type_.kind in ("record", "tuple"):
            return all(map(self._can_start, type_.parts))
        return type_ != ITEM

    def text(self, claims: list[str]) -> str:
        """Return the spec with some more declarations."""
        types = {t for _, whole in (*self.variables, *self.free) for t in within(whole)}
        types |= {type_ for _, type_ in self.constants}
        lines = ["protocol Fuzz"]
        for type_ in sorted(types, key=str):
            if type_ in (ITEM, BALLOT, INDEX):
                lines.append(f"{type_.kind} {type_}")
            elif type_ == COLOR:
                lines.append("enum Color: Red, Green")
            elif type_.kind == "record":
                lines.append("record Pair(first: {}, second: {})".format(*type_.parts))
            elif type_.kind == "union":
                lines.append(f"union Op: Put(value: {type_.parts[0]}), Noop")
        return "\n".join([*lines, *self.declarations, *self.role, *claims]) + "\n"

    # --- formulas -----------------------------------------------------------------------------

    def bound(self, scope: Scope, name: str, type_: Type) -> Scope:
        scope = scope.plus((name, type_))
        if type_ != NODE or not scope.formula:
            return scope
        own = [*self.variables, *[("now", INT)] * self.clocks]
        values = [(f"{name}.{variable}", of) for variable, of in own]
        values += [(f"deadline({name}.t)", option(INT))] * (self.clocks and self.timer)
        return replace(scope.plus(*values), nodes=(*scope.nodes, name))

    def _world(self) -> Scope:
        return Scope((*self.constants, *filter(None, [self.ghost])), True)

    def atom(self) -> str:
        """Return a formula about the free names."""
        scope = self._world()
        for name, type_ in self.free:
            if name == "a" or self.chance(0.4):
                scope = self.bound(scope, name, type_)
        return self.condition(scope, self.pick((0, 0, 1, 1, 1, 2)))

    def step_formula(self) -> str:
        """Return a formula with `old`."""
        scope = self.bound(self._world(), "a", NODE)
        stored = replace(scope, values=tuple(one for one in scope.values if one[0] != "a"))
        type_ = self.some_type(stored)
        value = self.typed(type_, stored, self.pick((0, 0, 1)))
        if type_.kind == "list" and self.chance(0.6):
            return f"is_prefix(old({value}), {value})"
        if (is_ordered(type_) or type_.kind in ("set", "counter")) and self.chance(0.7):
            return f"old({value}) {self.pick(('<=', '<=', '<=', '>=', '<'))} {value}"
        before = self.atom()
        after = self.pick((before, before, f"old({value}) = {value}", self.atom()))
        return f"old({before}) implies {after}"

    def exhaustive(self) -> str:
        """Return a formula that holds only as long as an enum or a union gains no member."""

        def about(value: str, type_: Type) -> str:
            name, parts = self.name(), type_.parts
            if type_ == COLOR:
                return f"({value} = Red or {value} = Green)"
            if type_ == set_of(COLOR):
                return f"size({value}) <= 2"
            match type_.kind:
                case "union":
                    return f"({value} is Put or {value} is Noop)"
                case "set" | "list":
                    return f"(forall {name} in {value}: {about(name, parts[0])})"
                case "option":
                    return f"({value} is some {name} implies {about(name, parts[0])})"
                case "record":
                    return about(f"{value}.first", parts[0])
                case "map" if parts[0] != INT:
                    return f"(forall {name}: {parts[0]}: {about(f'{value}[{name}]', parts[1])})"
            raise Stuck

        return self.one_of(*(partial(about, f"a.{name}", type_) for name, type_ in self.variables))

    def _definition(self) -> None:
        kind = "history" if self.chance(0.6) and not (self.clocks or self.link) else "definition"
        body = self.condition(self.bound(self._world(), "n", NODE), 1)
        self.declarations.append(f"{kind} d(n: N): {body}")
        self.functions += [Function("d", (NODE,), BOOL, False, formula=True)] * 3

    def _twice(self, scope: Scope, depth: int) -> str:
        """Compare two different calls of a function."""
        function = self.pick(self.functions)
        if not scope.formula:
            raise Stuck
        one, other = (self.call(function.result, scope, 0, function.extreme) for _ in range(2))
        if one == other:
            raise Stuck
        signs = ORDERS if is_ordered(function.result) else ("=", "!=")
        return f"({one} {self.pick(signs)} {other})"

    def _includes(self, scope: Scope, depth: int) -> str:
        base = f" of {self.read(set_of(NODE), scope)}" if self.chance(0.2) else ""
        return f"({self.typed(set_of(NODE), scope, depth)} includes Most{base})"

    def _quorums(self, scope: Scope, depth: int) -> str:
        if not scope.formula:
            raise Stuck
        if self.chance(0.5):
            one, other = (self.read(set_of(NODE), scope) for _ in range(2))
            both, name = f"{one} includes Most and {other} includes Most", self.name()
            return f"({both} implies exists {name} in {one}: {name} in {other})"
        quorum, name = self.name(), self.name()
        body = self.condition(self.bound(scope, name, NODE), depth - 1)
        outer, inner = self.random.sample(("forall", "exists"), 2)
        return f"({outer} {quorum}: Most: {inner} {name} in {quorum}: {body})"

    def _status(self, scope: Scope, depth: int) -> str:
        words = ["Idle", "Busy"] * self.states
        words += ["up", "down"] * (scope.formula and (self.recovers or self.failures == " stops"))
        return f"({self.pick(scope.nodes)} is {self.pick(words)})"

    def _over_type(self, scope: Scope, depth: int) -> str:
        """Return a quantifier over nodes, or over the indexes of a list."""
        if not scope.formula or depth <= 0:
            raise Stuck
        name, (kind, link) = self.name(), self.pick((("forall", "implies"), ("exists", "and")))
        if self.chance(0.5):
            return f"({kind} {name}: N: {self.condition(self.bound(scope, name, NODE), depth - 1)})"
        items = self.read(type_ := self.some_type(scope, "list"), scope)
        body = self.about(((f"{items}[{name}]", type_.parts[0]), (name, INT)), scope, depth - 1)
        return f"({kind} {name}: int: 0 <= {name} < len({items}) {link} {body})"

    def _event(self, scope: Scope, depth: int) -> str:
        """Return a formula about messages, requests or outputs."""
        if not scope.formula:
            raise Stuck
        kinds = ["requested R", *["output O"] * 3 * self.emits, *["sent M"] * 3 * self.sends]
        kinds += ["pending M"] * 4 * (self.sends and bool(self.link))
        simple = all(t.kind not in ("set", "map") for t in within(self.input))

        def event(kind: str, argument: str | None = None, whole: bool = False) -> str:
            if argument is None:
                argument = self.value(self.input, scope, 0) if simple and self.chance(0.5) else "_"
            words = ("from", "to") if kind.endswith("M") else ("at",)
            ends = (f" {w} {self.pick(scope.nodes)}" for w in words if whole or self.chance(0.4))
            return f"{kind}({argument}){''.join(ends)}"

        kind, name = self.pick(kinds), self.name()
        match self.pick(("plain", "all", "all", "repeated", "before", "count")):
            case "all":
                body = self.about(((name, self.input),), scope, depth - 1)
                return f"(forall {name}: {self.input}: {event(kind, name)} implies {body})"
            case "repeated":
                return f"repeated({event(kind, whole=True)})"
            case "before" if kind != "pending M":
                other = self.pick([one for one in kinds if one != "pending M"])
                return f"({event(kind)} before {event(other)})"
            case "count" if kind == "pending M":
                term = self.value(INT, scope.plus((name, self.input)), 0)
                total = self.pick((f"size({event(kind)})", f"sum({term} for {event(kind, name)})"))
                return f"({total} {self.pick(('<=', '=', '>='))} {self.value(INT, scope, 1)})"
        return f"({event(kind)})"

    # --- the role -----------------------------------------------------------------------------

    def _role(self) -> list[str]:
        pick, chance, add = self.pick, self.chance, self.declarations.append
        if self.quorum:
            add(f"quorum Most of N: {pick(_THRESHOLDS)}")
            add(f"fact meet: {pick(_FACTS)}")
        if self.clocks:
            add(f"clocks drift {pick(('0', '10 percent, skew 3', '50 percent'))}")
        for name, type_ in self.constants:
            add(f"const {name}: {type_}")
            if type_ == INT:
                add(f"assume known: {name} {pick(('>=', '>', '!='))} 0")
        if self.ghost:
            add("ghost {}: {}".format(*self.ghost))
        lines, start = [], Scope((("self", NODE), *self.constants), False)
        for name, type_ in self.variables:
            fixed = type_.kind == "map" or any(t == INDEX for t in within(type_))
            plain = _has_default(type_) and (fixed or chance(0.6))
            value = "" if plain else f" = {self._initial(type_, start)}"
            lines.append(f"{pick(('durable ', 'durable ', 'durable ', ''))}{name}: {type_}{value}")
        lines += ["timer t after 2 to 3"] * self.timer
        if self.states:
            lines += ["durable state"] * chance(0.5) + ["state Idle (initial)", "state Busy"]
        own = (*self.variables, *self.variables, ("self", NODE), *self.constants)
        scope = Scope((*own, *[("now", INT)] * 2 * self.clocks), False, ("self",))
        for name in ("f", "h")[: pick((0, 0, 1, 1, 2))]:
            lines += self._function(name, scope)
        add(f"request R(p: {self.input})")
        given = scope.plus(("p", self.input))
        lines += self._handler("request R(p)", given, send=self.link is not None)
        if self.sends:
            add(f"message M(p: {self.input}){self.link}")
            lines += self._handler("M(p) from q", given.plus(("q", NODE)))
        elif chance(0.25):
            add("request S")
            lines += self._handler("request S", scope)
        if self.timer:
            lines += self._handler("timeout t", scope)
        if self.recovers:
            lines += ["on recover:", *_indented(self._statement(scope, 0))]
        if self.emits:
            add(f"output O(p: {self.input})")
        return [f"role N{' single' * self.single}{self.failures}:", *_indented(lines)]

    def _initial(self, type_: Type, scope: Scope) -> str:
        if type_.kind in ("record", "tuple"):
            return f"{type_.name}({', '.join(self._initial(t, scope) for t in type_.parts)})"
        if type_ == INDEX:
            return "zero"
        makers = (self.literal, self.literal, self.read)
        return self.one_of(*(partial(make, type_, scope, 0) for make in makers))

    def _function(self, name: str, scope: Scope) -> list[str]:
        """Declare a function; return its line if it belongs to the role."""
        of_role = self.chance(0.4)
        types = [self.some_type(scope) for _ in range(self.pick((0, 1) if of_role else (1, 2)))]
        parameters = tuple((f"{name}{i}", type_) for i, type_ in enumerate(types))
        inner = (scope if of_role else Scope((), False)).plus(*parameters)
        inner = replace(inner, nested=True)

        def extreme() -> tuple[Type, str, bool]:
            type_ = self.pick([t for _, w in inner.values for t in within(w) if is_ordered(t)])
            return type_, self.extreme(type_, replace(inner, formula=True, nodes=()), 0), True

        def other() -> tuple[Type, str, bool]:
            type_ = self.pick((BOOL, INT, *types, self.some_type(inner)))
            return type_, self.typed(type_, inner, 2), False

        result, body, is_extreme = self.one_of(extreme, other)
        self.functions.append(Function(name, tuple(types), result, of_role, is_extreme))
        line = f"function {name}({_fields(parameters)}): {result} = {body}"
        self.declarations += [line] * (not of_role)
        return [line] * of_role

    def _handler(self, event: str, scope: Scope, send: bool = False) -> list[str]:
        guard = self.condition(scope, self.pick((0, 0, 1))) if self.chance(0.45) else None
        lines = []
        if self.chance(0.12):
            binder, inner = self.binder(scope, 0)
            lines.append(f"pick {binder}{self.where(inner, 0)}")
            scope = replace(inner, nested=False)
        elif self.chance(0.05):
            lines.append(f"assume {self.condition(self.bound(self._world(), 'self', NODE), 0)}")
        if guard and self.chance(0.15):
            lines.append(f"assert {edited(guard, self.random)}")
        for _ in range(self.pick((1, 1, 1, 2))):
            lines += self._statement(scope, 1)
        if event.startswith("request R") and not re.search(r"\bp\b", "".join(lines)):
            lines.append(self._storing(scope))
        if send:
            self.sends, message = True, f"M({self.value(self.input, scope, 1)})"
            to = self.pick((self.read(NODE, scope), "N", "{n in N where n != self}"))
            lines.append(f"broadcast {message} to N" if to == "N" else f"send {message} to {to}")
        if self.outputs and self.chance(0.7):
            self.emits = True
            lines.append(f"output O({self.value(self.input, scope, 0)})")
        if self.timer and (event.startswith("request R") or self.chance(0.3)):
            lines.append(self.pick(("arm t", "arm t", "arm t if idle", "disarm t")))
        if self.states and self.chance(0.7):
            lines.append(f"become {self.pick(('Busy', 'Busy', 'Idle'))}")
        if self.ghost and self.chance(0.7):
            ghostly = replace(scope.plus(self.ghost), formula=True)
            lines.append(self._assignment(self.ghost, ghostly))
        if self.chance(0.04):
            lines.append(f"assert {guard or self.condition(scope, 1)}")
        return [f"on {event}{f' when {guard}' if guard else ''}:", *_indented(lines)]

    def _statement(self, scope: Scope, depth: int) -> list[str]:
        def branch() -> list[str]:
            lines = [f"if {self.condition(scope, 0)}:", *_indented(self._statement(scope, 0))]
            return lines + ["else:", *_indented(self._statement(scope, 0))] * self.chance(0.4)

        def cases() -> list[str]:
            type_ = self.some_type(scope, "option", "union", "enum")
            pattern, names = self.pattern(type_)
            first = [f"case {pattern}:", *_indented(self._statement(scope.plus(*names), 0))]
            rest = ["case _:", *_indented(self._statement(scope, 0))]
            return [f"match {self.read(type_, scope)}:", *_indented([*first, *rest])]

        def loop() -> list[str]:
            name, type_ = self.pick([v for v in self.variables if v[1].kind in ("int", "set")])
            values = tuple(one for one in scope.values if one[0] != name)
            binder, inner = self.binder(replace(scope, values=values, nodes=()), 0)
            change = self.value(type_.parts[0] if type_.parts else INT, inner, 1)
            return [f"for {binder}:", f"    {name} {self.pick(('+=', '+=', '-='))} {change}"]

        def clear() -> list[str]:
            name, type_ = self.pick([v for v in self.variables if v[1].kind == "map"])
            key = self.name(), type_.parts[0]
            condition = self.about([key], replace(scope, nested=True), 0)
            if key[0] not in condition:
                raise Stuck
            return [f"clear {name}[{key[0]}] where {condition}"]

        if depth > 0 and self.chance(0.3):
            return self.one_of(branch, branch, cases, loop, clear)
        return [self._assignment(self.pick(self.variables), scope)]

    def _assignment(self, variable: Named, scope: Scope) -> str:
        name, whole = variable
        type_ = self.some_type(Scope((variable,), False))
        if whole.kind in ("map", "list") and self.chance(0.9):
            type_ = whole.parts[1] if whole.kind == "map" else whole
        target = self.part(name, whole, type_, scope, 0)
        if type_.kind in ("set", "list") and self.chance(0.75):
            sign = "-=" if type_.kind == "set" and self.chance(0.2) else "+="
            element = self.typed(type_.parts[0], scope, 1)
            return f"{target} {sign} {element}"
        if type_ == INT and self.chance(0.5):
            return f"{target} {self.pick(('+=', '+=', '-='))} {self.value(INT, scope, 1)}"
        makers = [self.value, self.literal, *[self.side] * (not scope.formula)]
        value = self.one_of(*(partial(make, type_, scope, 1) for make in makers))
        if value == target:
            value = self.literal(type_, scope, 1)
        return f"{target} := {value}"

    def _storing(self, scope: Scope) -> str:
        """Return an assignment that uses the input, so that executions differ."""
        for _ in range(20):
            line = self._assignment(self.pick(self.variables), scope)
            if re.search(r"\bp\b", line):
                return line
        raise Stuck

    def migration(self) -> str:
        """Return an `on upgrade` handler."""
        kept = [v for v in self.variables if any(f"durable {v[0]}:" in line for line in self.role)]
        scope = Scope(tuple((f"old({name})", type_) for name, type_ in kept), False)
        scope = replace(scope.plus(("self", NODE)), nested=True)
        return f"    on upgrade: {self._assignment(self.pick(kept), scope)}"


_EDITS = (
    (r"Red, Green$", ("Red, Green, Blue",), 12),
    (r", Noop$", (", Noop, Skip",), 6),
    (r"(?<![\w.])\d(?![\w.])", ("0", "1", "2", "3"), 3),
    (r" (<=?|>=?) ", (" < ", " <= ", " > ", " >= "), 3),
    (r" !?= (?=.*\))", (" = ", " != "), 1),
    (r" (\+|-)(?= )", (" +", " -"), 1),
    (r"(\+|-)=", ("+=", "-="), 1),
    (r"\b(max|min)\b", ("max", "min"), 1),
    (r"\b(Red|Green)\b(?!,? ?(Green)?$)", ("Red", "Green"), 1),
    (r"\b(true|false)\b", ("true", "false"), 1),
    (r"\b(and|or)\b", ("and", "or"), 1),
    (r" when .*(?=:$)", ("",), 2),
    (r"(?<=    )durable (?=\w+:)", ("",), 2),
    (r" (fifo|at most once)$", ("", " fifo", " at most once"), 4),
    (r"(?<=^role N) single", ("",), 2),
    (r" (stops|never crashes)(?=:)", ("",), 2),
    (r"(?<=Most of N: ).*", _THRESHOLDS, 6),
    (r"^assume known.*", ("",), 6),
    (r"(?<=^)ordered(?= )", ("counter",), 1),
    (r"^counter(?= )", ("ordered",), 2),
    (r"(?<=drift ).*", ("0", "10 percent", "50 percent"), 4),
)
"""Patterns, what may replace them, and their weights."""


def edited(text: str, random: Random) -> str:
    """Return a spec or formula with one small change, if there is one. It may not compile."""
    found = [
        (
            [(m, new) for m in re.finditer(pattern, text, re.M) for new in news if new != m[0]],
            weight,
        )
        for pattern, news, weight in _EDITS
    ]
    kinds = [changes for changes, weight in found if changes for _ in range(weight)]
    if not kinds:
        return text
    match, new = random.choice(random.choice(kinds))
    return text[: match.start()] + new + text[match.end() :]
