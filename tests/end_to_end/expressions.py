"""Random expressions and conditions of a type, over what a place can see."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from tests.end_to_end.declarations import (
    BOOL,
    INT,
    WITH_ROUTINES,
    WITH_THINGS,
    Declarations,
    Place,
    Type,
    set_of,
)


class Expressions(Declarations):
    """Writes expressions."""

    def constant(self, type_: Type) -> str | None:
        """Return a constant of the type, if there is one."""
        match type_.kind:
            case "bool":
                return self.random.choice(("true", "false"))
            case "int":
                return self.random.choice(("0", "1", "2", "-1"))
            case "enum":
                return self.random.choice(type_.members)
            case "ordered":
                return "zero"
            case "option":
                return "none"
            case "set" | "map":
                return "{}"
            case "list":
                return "[]"
            case "union":
                return "Noop"
            case "tuple":
                parts = [self.constant(part) for part in type_.parts]
                return None if None in parts else f"({', '.join(map(str, parts))})"
            case "record":
                parts = [self.constant(part) for part in type_.parts]
                return None if None in parts else f"{type_.name}({', '.join(map(str, parts))})"
            case _:
                return None

    def expression(self, type_: Type, place: Place, depth: int = 2) -> str | None:
        """Return an expression of the type, or None if none was found."""
        makers: list[Callable[[], str | None]] = []
        for text, known in place.readable:
            if known == type_:
                makers += [partial(str, text)] * 2
            elif known.kind == "map" and known.parts[1] == type_ and depth > 0:
                makers.append(partial(self._lookup, text, known, place, depth))
            elif known.kind in ("record",) and type_ in known.parts:
                index = known.parts.index(type_)
                makers.append(partial(str, f"{text}.{('first', 'second')[index]}"))
        if self.owner is not None and type_ == Type("role", self.owner) and depth > 0:
            makers.append(lambda: self._owner(place, depth))
        if type_ == BOOL and depth > 0:
            makers += [lambda: self.condition(place, depth - 1)] * 3
        if type_.kind in ("option", "set", "tuple", "record") and depth > 0:
            makers += [lambda: self._made(type_, place, depth)] * 2
        if type_.kind == "set" and depth > 0 and self.seed >= WITH_THINGS:
            makers += [lambda: self._changed(type_, place, depth)] * 2
        if type_ == INT and depth > 0:
            makers += [lambda: self._number(place, depth)] * 4
        if self.short and depth > 0:
            makers.append(lambda: self._short_form(type_, place, depth))
        for name, parameters, result in self.functions if depth > 0 else ():
            if result == type_:
                makers += [partial(self.call, name, parameters, place, depth - 1)] * 2
        makers.append(lambda: self.constant(type_))
        self.random.shuffle(makers)
        for make in makers:
            found = make()
            if found is not None:
                return found
        return None

    def _short_form(self, type_: Type, place: Place, depth: int) -> str | None:
        """Return a conditional expression, an extremum or a comprehension."""
        r = self.random
        known = [text for text, other in place.readable if other == type_]
        other = self.expression(type_, place, depth - 1)
        if type_.kind == "set" and self.chance(0.7):
            sets = self.sources(place)
            text, of = r.choice(
                [*sets, *((str(t), set_of(t)) for t in (self.enum, self.roles[0].type))]
            )
            name, inner = self.element(place, self.name("x"), of.parts[0])
            where = self.condition(inner, 0) or "true"
            if of == type_ and self.chance(0.5):
                return f"{{{name} in {text} where {where}}}"
            element = self.expression(type_.parts[0], inner, depth - 1)
            if element is None or "zero" in element:  # it may get no type here
                return None
            return f"{{{element} for {name} in {text} where {where}}}"
        if not known or other is None:
            return None
        if self.is_ordered(type_) and self.chance(0.5):
            return f"{r.choice(('min', 'max'))}({other}, {r.choice(known)})"
        return f"({r.choice(known)} if {self.condition(place, 0) or 'true'} else {other})"

    def is_ordered(self, type_: Type) -> bool:
        """Whether `<` applies to values of a type."""
        if type_.kind == "tuple":
            return all(map(self.is_ordered, type_.parts))
        return type_ in (INT, self.ordered)

    def call(self, name: str, types: tuple[Type, ...], place: Place, depth: int) -> str | None:
        """Return a call of a function or procedure."""
        arguments = [self.expression(type_, place, depth) for type_ in types]
        return None if None in arguments else f"{name}({', '.join(map(str, arguments))})"

    def _number(self, place: Place, depth: int) -> str | None:
        """Return arithmetic, a parameter or an aggregate."""
        r = self.random
        left, right = (self.expression(INT, place, depth - 1) for _ in range(2))
        sets = [x for x in place.readable if x[1].kind == "set"]
        match r.choice(("add", "add", "scale", "extremum", "name", "size", "sum", "nodes")):
            case "add":
                return f"({left} {r.choice('+-')} {right})"
            case "scale":
                return f"({left} {r.choice(('*', '//', '%'))} {r.choice('123')})"
            case "extremum":
                return r.choice((f"min({left}, {right})", f"max({left}, {right})", f"abs({left})"))
            case "name":
                return r.choice(
                    ("f", f"total {self.quorum_role}", *["K"] * (self.seed >= WITH_ROUTINES))
                )
            case "size" if sets:
                return f"size({r.choice(sets)[0]})"
            case "sum" if sets:
                text, type_ = r.choice(sets)
                name, inner = self.element(place, self.name("x"), type_.parts[0])
                return self._sum(f"{name} in {text}", inner, depth)
            case "nodes":
                name, type_ = self.name("x"), r.choice([self.enum, *(x.type for x in self.roles)])
                inner = place.plus((name, type_))
                if place.formula:
                    inner = self.quantify(place, name, type_)
                return self._sum(f"{name}: {type_}", inner, depth)
            case _:
                return None

    def _sum(self, binder: str, place: Place, depth: int) -> str:
        where = self.condition(place, 0) if depth > 1 and self.chance(0.5) else None
        suffix = "" if where is None else f" where {where}"
        return f"sum({self.expression(INT, place, depth - 1)} for {binder}{suffix})"

    def _lookup(self, text: str, known: Type, place: Place, depth: int) -> str | None:
        key = self.expression(known.parts[0], place, depth - 1)
        return None if key is None else f"{text}[{key}]"

    def _owner(self, place: Place, depth: int) -> str | None:
        candidates = [text for text, type_ in place.readable if type_ == self.ordered]
        return f"{self.random.choice(candidates)}.owner" if candidates else None

    def _changed(self, type_: Type, place: Place, depth: int) -> str | None:
        """Return a set with an element or another set added or removed."""
        set_ = self.expression(type_, place, depth - 1)
        change = self.expression(self.random.choice((type_, type_.parts[0])), place, depth - 1)
        if set_ in (None, "{}") or change in (None, "{}"):
            return None
        return f"({set_} {self.random.choice('+-')} {change})"

    def _made(self, type_: Type, place: Place, depth: int) -> str | None:
        parts = [self.expression(part, place, depth - 1) for part in type_.parts]
        if None in parts:
            return None
        inner = ", ".join(map(str, parts))
        match type_.kind:
            case "option":
                return f"some {inner}" if " " not in inner or inner[0] == "(" else f"some ({inner})"
            case "set":
                return f"{{{inner}}}"
            case "tuple":
                return f"({inner})"
            case _:
                return f"{type_.name}({inner})"

    def condition(self, place: Place, depth: int) -> str | None:
        """Return a formula or condition."""
        r = self.random
        kinds = ["equal", "equal", "less", "member", "some", "read", "state", "includes"]
        kinds += ["integers" for _ in self.integers]
        if depth > 0:
            kinds += ["not", "and", "or", "and"]
            if place.formula:
                kinds += ["forall", "exists", "sent", "sent", "sent", "implies"]
            else:
                kinds += ["bounded"]
        elif place.formula:
            kinds += ["sent"]
        r.shuffle(kinds)
        for kind in kinds:
            found = self._condition(kind, place, depth)
            if found is not None:
                return found
        return None

    def _condition(self, kind: str, place: Place, depth: int) -> str | None:
        r = self.random
        match kind:
            case "equal":
                readable = [x for x in place.readable if x[1].kind != "map"]
                if not readable:
                    return None
                text, type_ = r.choice(readable)
                other = self.expression(type_, place, 1)
                if other is None or other == text or not self.comparable(type_):
                    return None
                if type_ == BOOL:
                    return (
                        f"({text} {r.choice(('iff', '!='))} ({other}))" if place.formula else None
                    )
                return f"({text} {r.choice(('=', '=', '!='))} {other})"
            case "less" if self.short:
                readable = [x for x in place.readable if self.is_ordered(x[1])]
                if not readable:
                    return None
                text, type_ = r.choice(readable)
                other = self.expression(type_, place, 1)
                if self.counts and type_ == self.ordered:
                    text += r.choice(("", " + 1", " - 1", " + 2"))
                    other = r.choice((other, f"{other} + 1", "2"))
                return f"({text} {r.choice(('<', '<=', '>', '>=', '=', '!='))} {other})"
            case "less":
                readable = [x for x in place.readable if x[1] == self.ordered]
                if not readable:
                    return None
                other = self.expression(self.ordered, place, 1)
                if other is None:
                    return None
                return f"({r.choice(readable)[0]} {r.choice(('<', '<=', '>', '>='))} {other})"
            case "integers":
                left, right = self.expression(INT, place, 1 + depth), self.expression(INT, place, 1)
                return f"({left} {r.choice(('<', '<=', '>', '>=', '=', '!='))} {right})"
            case "member":
                sets = [x for x in place.readable if x[1].kind == "set"]
                if not sets:
                    return None
                text, type_ = r.choice(sets)
                element = self.expression(type_.parts[0], place, 1)
                return (
                    None
                    if element is None
                    else f"({element} {r.choice(('in', 'in', 'not in'))} {text})"
                )
            case "some":
                options = [x for x in place.readable if x[1].kind == "option"]
                if not options:
                    return None
                return f"({r.choice(options)[0]} is {r.choice(('some', 'none'))})"
            case "read":
                readable = [x for x in place.readable if x[1] == BOOL]
                return r.choice(readable)[0] if readable else None
            case "state":
                return None if not place.states else "({} is {})".format(*r.choice(place.states))
            case "includes":
                if self.seed >= WITH_THINGS:
                    return self._includes(place, depth)
                wanted = set_of(Type("role", self.quorum_role))
                sets = [x for x in place.readable if x[1] == wanted]
                return f"({r.choice(sets)[0]} includes Many)" if sets else None
            case "not":
                inner = self.condition(place, depth - 1)
                return (
                    None
                    if inner is None
                    else f"not {inner}"
                    if inner[0] == "("
                    else f"not ({inner})"
                )
            case "and" | "or" | "implies":
                left, right = self.condition(place, depth - 1), self.condition(place, depth - 1)
                return None if left is None or right is None else f"({left} {kind} {right})"
            case "forall" | "exists" if self.seed >= WITH_THINGS and self.chance(0.3):
                return self._of_quorums(kind, place, depth)
            case "forall" | "exists":
                numbers = [text for text, type_ in place.readable if type_ == set_of(INT)]
                if numbers and self.chance(0.5):
                    name, link = self.name("x"), "and" if kind == "exists" else "implies"
                    inner = self.condition(place.plus((name, INT)), depth - 1)
                    return f"({kind} {name}: int: {name} in {r.choice(numbers)} {link} {inner})"
                type_ = r.choice(self.simple[1:] if self.chance(0.9) else self.simple)
                if self.nested and self.chance(0.4):
                    return self._over_values(kind, place, depth)
                name = self.name("x")
                inner = self.condition(self.quantify(place, name, type_), depth - 1)
                return None if inner is None else f"({kind} {name}: {type_}: {inner})"
            case "bounded":
                sets = [x for x in place.readable if x[1].kind == "set"]
                if not sets:
                    return None
                text, type_ = r.choice(sets)
                name, bound = self.element(place, self.name("x"), type_.parts[0])
                inner = self.condition(bound, depth - 1)
                return (
                    None
                    if inner is None
                    else f"({r.choice(('forall', 'exists'))} {name} in {text}: {inner})"
                )
            case "sent":
                return self._history(place)
        raise AssertionError(kind)

    def _over_values(self, kind: str, place: Place, depth: int) -> str | None:
        """Return a quantifier over a nested type, guarded by what the value is in or equal to."""
        type_, name = self.random.choice(self.nested), self.name("x")
        guards = [f"{name} = {text}" for text, known in place.readable if known == type_]
        guards += [f"{name} in {text}" for text, t in self.sources(place) if t.parts[0] == type_]
        for message in self.messages:
            for index, (_, known) in enumerate(message.fields):
                if known == type_ and self.sent_by.get(message.name):
                    arguments = (name if i == index else "_" for i in range(len(message.fields)))
                    guards.append(f"sent {message.name}({', '.join(arguments)})")
        inner = self.condition(place.plus((name, type_)), depth - 1)
        if not guards or inner is None:
            return None
        link = "and" if kind == "exists" else "implies"
        return f"({kind} {name}: {type_}: {self.random.choice(guards)} {link} {inner})"

    def _includes(self, place: Place, depth: int) -> str | None:
        """Return whether a set, or one that is made here, has a quorum in it."""
        type_, name, _ = self.random.choice(self.quorums)
        set_ = self.expression(set_of(type_), place, min(depth, 1))
        return None if set_ in (None, "{}") else f"({set_} includes {name})"

    def _of_quorums(self, kind: str, place: Place, depth: int) -> str | None:
        """Return what is so of all quorums of a kind, or of one."""
        type_, quorum, _ = self.random.choice(self.quorums)
        name, member = self.name("q"), self.name("m")
        inner = self.condition(self.quantify(place, member, type_), depth - 1)
        within = self.random.choice(("forall", "exists"))
        return (
            None
            if inner is None
            else f"({kind} {name}: {quorum}: {within} {member} in {name}: {inner})"
        )

    def quantify(self, place: Place, name: str, type_: Type) -> Place:
        """Return the place in which `name` is bound, and the variables of the node it may be."""
        found = place.plus((name, type_))
        for role in self.roles:
            if role.type == type_:
                found = found.plus(*((f"{name}.{v.name}", v.type) for v in role.variables))
                states = tuple((name, state) for state in role.states)
                found = replace(found, states=(*found.states, *states))
        return found

    def _history(self, place: Place) -> str | None:
        r = self.random
        kinds = ["sent", "requested"] + (["output"] if self.outputs else [])
        kind = r.choice(kinds)
        if kind == "sent":
            candidates = [m for m in self.messages if self.sent_by.get(m.name)]
            if not candidates:
                return None
            message = r.choice(candidates)
            name, fields = message.name, message.fields
        else:
            name, fields = r.choice(self.requests if kind == "requested" else self.outputs)
            if name not in self.used:
                return None
        arguments = []
        for _, type_ in fields:
            argument = None if self.chance(0.4) else self.expression(type_, place, 1)
            if type_.kind == "union" and self.chance(0.3):
                argument = r.choice(("Put(_, _)", "Get(_)"))
            arguments.append("_" if argument is None else argument)
        text = f"{kind} {name}" + (f"({', '.join(arguments)})" if arguments else "")
        if kind == "sent" and self.chance(0.5):
            senders = self.sent_by[name]
            nodes = [
                t for t, type_ in place.readable if type_.kind == "role" and type_.name in senders
            ]
            if nodes:
                text += f" from {r.choice(nodes)}"
        return f"({text})"
