"""Random specs as text: small, well typed, and using most of the language.

What is written is right by construction, so that nearly every spec passes the checker: names are
never used twice, every expression is made for a type, choices stand before effects, and a loop
writes only what it does not read. The protocols have no sense; that is the point: they go where
nobody who writes a sensible protocol would look.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from tests.end_to_end.declarations import (
    INT,
    WITH_PATTERNS,
    WITH_ROUTINES,
    Place,
    Role,
    Type,
    Variable,
    list_of,
    option,
    set_of,
)
from tests.end_to_end.systems import Systems


class Generator(Systems):
    """Writes one spec; equal seeds write equal specs."""

    # --- statements --------------------------------------------------------------------------

    def block(
        self, role: Role, place: Place, sender: str | None, depth: int, first: bool, indent: str
    ) -> list[str]:
        """Return the statements of a block; `first`: nothing has been done before it."""
        lines: list[str] = []
        if first:
            for _ in range(self.random.choice((0, 0, 1))):
                made = self._choice(role, place, indent)
                if made is not None:
                    line, place = made
                    lines.append(line)
                    # What is picked may not decide whether a later choice can be met.
                    first = not line.lstrip().startswith("pick")
        for number in range(self.random.choice((1, 2, 2, 3))):
            lines += self._statement(role, place, sender, depth, first and number == 0, indent)
        if not lines:
            lines.append(f"{indent}let {self.name('l')} = true")
        return lines

    def _choice(self, role: Role, place: Place, indent: str) -> tuple[str, Place] | None:
        r = self.random
        match r.choice(("require", "pick", "above", "ask", "let")):
            case "require":
                condition = self.condition(place, 1)
                return None if condition is None else (f"{indent}require {condition}", place)
            case "pick":
                sets = self.sources(place)
                if not sets:
                    return None
                text, type_ = r.choice(sets)
                name, inner = self.element(place, self.name("p"), type_.parts[0])
                where = self.condition(inner, 0) if self.chance(0.4) else None
                suffix = "" if where is None else f" where {where}"
                return f"{indent}pick {name} in {text}{suffix}", inner
            case "above":
                if self.owner not in (None, role.name):
                    return None
                bound = self.expression(self.ordered, place, 1)
                if bound is None:
                    return None
                name = self.name("p")
                mine = f" and {name}.owner = self" if self.owner else ""
                return (
                    f"{indent}pick {name} in Num where {name} > {bound}{mine}",
                    place.plus((name, self.ordered)),
                )
            case "ask":
                free = [a for a in self.asks if a[0] not in self.asked]
                if not free:
                    return None
                ask, type_ = r.choice(free)
                self.asked.add(ask)
                name = self.name("a")
                return f"{indent}let {name} = ask {ask}()", place.plus((name, type_))
            case _:
                type_ = self._flat() if self.chance(0.5) else option(self._flat())
                value = self.expression(type_, place, 1)
                untyped = ("zero", "none", *(("[]", "{}") if self.nested else ()))
                if value is None or any(word in value for word in untyped):
                    return None  # a `let` gives these no type
                name = self.name("l")
                return f"{indent}let {name} = {value}", place.plus((name, type_))

    def _statement(
        self, role: Role, place: Place, sender: str | None, depth: int, first: bool, indent: str
    ) -> list[str]:
        r = self.random
        kinds = ["assign"] * 5 + ["send"] * 3 + ["output", "arm", "clear"]
        if role.states:
            kinds += ["become"] * 2
        if depth > 0:
            kinds += ["if"] * 4 + ["for"] * 3
        if self.asserts and self.chance(0.1):
            kinds += ["assert"]
        kinds += ["perform"] * 2 * len(self.procedures)
        kind = r.choice(kinds)
        if self.nested and self.chance(0.3):
            block = partial(self.block, role, sender=sender, depth=0, first=False, indent="")
            lines = self.data_statement(role, place, block if depth > 0 else None)
            return [indent + line for line in lines]
        if self.short and self.chance(0.25):
            return [indent + x for x in self._short_statement(role, place) if "None" not in x]
        match kind:
            case "perform":
                line = self.call(*r.choice(self.procedures), place, 1)
                return [] if line is None else [indent + line]
            case "assign":
                line = self._assignment(role, place)
                return [] if line is None else [indent + line]
            case "clear":
                line = self._clear(role, place)
                return [] if line is None else [indent + line]
            case "send":
                line = self._send(role, place, sender)
                return [] if line is None else [indent + line]
            case "output":
                line = self._output(place)
                return [] if line is None else [indent + line]
            case "arm":
                if not role.timers:
                    return []
                timer, types = r.choice(role.timers)
                arguments = [self.expression(t, place, 1) for t in types]
                if None in arguments:
                    return []
                suffix = f"({', '.join(map(str, arguments))})" if types else ""
                return [f"{indent}{r.choice(('arm', 'arm', 'disarm'))} {timer}{suffix}"]
            case "become":
                return [f"{indent}become {r.choice(role.states)}"]
            case "if":
                return self._if(role, place, sender, depth, first, indent)
            case "for":
                known, self.functions = self.functions, self.shared  # others read variables
                lines = self._for(role, place, sender, indent)
                self.functions = known
                return lines
            case "assert":
                condition = self.condition(place, 1)
                return [] if condition is None else [f"{indent}assert {condition}"]
        raise AssertionError(kind)

    def _short_statement(self, role: Role, place: Place) -> list[str]:
        """Return a reset, a step of a counter, a field's assignment, a `max` or a ghost `if`."""
        r = self.random
        variable = r.choice([*role.variables, *self.ghosts])
        name, type_ = variable.name, variable.type
        sets = self.sources(place)
        if variable.kind == "const":
            return []
        if type_.kind == "map":
            return [f"{name} := {{}}"]
        if variable.kind == "ghost":
            condition = self.condition(replace(place, formula=True).plus((name, type_)), 0)
            value = self.expression(type_, place, 1)
            return [] if None in (condition, value) else [f"if {condition}: {name} := {value}"]
        if type_.kind == "record":
            value = self.expression(type_.parts[1], place, 1)
            return [f"{name}.second := {value}"]
        if self.counts and type_ == self.ordered and self.chance(0.5):
            return [f"{name} {r.choice(('+= 1', '-= 1', ':= 2'))}"]
        if not sets:
            return []
        (text, of), kind = r.choice(sets), r.choice(("min", "max"))
        each, inner = self.element(place, self.name("x"), of.parts[0])
        if self.is_ordered(type_):
            source = f"({self.expression(type_, inner, 1)} for {each} in {text})"
            if self.chance(0.5):
                return [f"{name} := {kind}({source}, default={self.constant(type_)})"]
            return [f"if {text} != {self.constant(of)}: {name} := {kind}{source}"]
        if type_ == of and of.kind == "set":
            key = self.expression(INT, inner, 1)
            return [f"if {text} != {{}}: {name} -= {kind}({text}, key=lambda {each}: {key})"]
        return []

    def matching(self, place: Place) -> tuple[str, Place] | None:
        """Return a condition that matches an option, and the place in which its names are bound."""
        union = self.some(place, "union") if self.nested and self.chance(0.5) else None
        if union is not None:
            pattern, inner = self.case(place)
            return f"{union[0]} is {pattern}", inner
        options = [x for x in place.readable if x[1].kind == "option"]
        if not options:
            return None
        text, type_ = self.random.choice(options)
        content = type_.parts[0]
        if content.kind == "tuple" and self.chance(0.6):
            names = [self.name("m") for _ in content.parts]
            inner = place.plus(*zip(names, content.parts, strict=True))
            return f"{text} is some ({', '.join(names)})", inner
        name = self.name("m")
        return f"{text} is some {name}", place.plus((name, content))

    def guard(self, place: Place, depth: int = 1, once: bool = False) -> tuple[str, Place] | None:
        """Return a condition whose conjuncts may match options, and the place behind it.

        `once`: it is in no loop, so it may take the `max` of a set.
        """
        texts: list[str] = []
        numbers = [x for x in self.sources(place) if self.nested and x[1].parts == (INT,)]
        if numbers and once and self.chance(0.3):
            text, type_ = self.random.choice(numbers)
            texts.append(f"{text} != {self.constant(type_)} and max({text}) > 0")
        for _ in range(self.random.choice((1, 1, 2))):
            matched = self.matching(place) if self.chance(0.5) else None
            if matched is not None:
                text, place = matched
                texts.append(text)
                continue
            condition = self.condition(place, depth)
            if condition is not None:
                texts.append(condition)
        return (" and ".join(texts), place) if texts else None

    def _if(
        self, role: Role, place: Place, sender: str | None, depth: int, first: bool, indent: str
    ) -> list[str]:
        lines: list[str] = []
        for number in range(self.random.choice((1, 1, 2, 3))):
            made = self.guard(place)
            if made is None:
                break
            condition, inner = made
            lines.append(f"{indent}{'elif' if number else 'if'} {condition}:")
            lines += self.block(role, inner, sender, depth - 1, first, indent + "    ")
        if lines and self.chance(0.5):
            lines.append(f"{indent}else:")
            lines += self.block(role, place, sender, depth - 1, first, indent + "    ")
        return lines

    def _for(self, role: Role, place: Place, sender: str | None, indent: str) -> list[str]:
        r = self.random
        sets = self.sources(place)
        if not sets:
            return []
        text, type_ = r.choice(sets)
        element = type_.parts[0]
        name = self.name("e")
        bound = place.plus((name, element))
        written: set[str] = set()
        root = text.split("[")[0]
        plans: list[tuple[Variable, str]] = []
        for variable in role.variables:
            if variable.kind in ("const", "ghost") or variable.name == root or self.chance(0.4):
                continue
            t = variable.type
            if t.kind == "map" and t.parts[0] == element:
                plans.append((variable, "entry"))
            elif t.kind == "set" and t.parts[0] == element:
                plans.append((variable, "set"))
            elif t.kind == "map" and t.parts[1].kind == "set" and t.parts[1].parts[0] == element:
                plans.append((variable, "under"))
        written = {variable.name for variable, _ in plans}
        inner = Place(
            tuple(x for x in bound.readable if x[0].split("[")[0] not in written),
            False,
            bound.states,
        )
        body: list[str] = []
        for variable, plan in plans:
            t = variable.type
            if plan == "entry":
                value = self.expression(t.parts[1], inner, 1)
                if value is not None:
                    body.append(f"{variable.name}[{name}] := {value}")
            elif plan == "set":
                body.append(f"{variable.name} {r.choice(('+=', '-='))} {name}")
            else:
                key = self.expression(t.parts[0], inner, 1)
                if key is not None:
                    body.append(f"{variable.name}[{key}] {r.choice(('+=', '-='))} {name}")
        for _ in range(r.choice((0, 1))):
            line = self._send(role, inner, sender)
            if line is not None:
                body.append(line)
        if self.chance(0.3):
            line = self._output(inner)
            if line is not None:
                body.append(line)
        if not body:
            return []
        deeper = indent + "    "
        lines = [f"{indent}for {name} in {text}:"]
        made = self.guard(inner, 1) if self.chance(0.5) else None
        if made is None:
            return lines + [deeper + line for line in body]
        lines.append(f"{deeper}if {made[0]}:")
        lines += [deeper + "    " + line for line in body]
        if self.chance(0.4):
            line = self._send(role, inner, sender)
            if line is not None:
                lines += [f"{deeper}else:", f"{deeper}    {line}"]
        return lines

    def _assignment(self, role: Role, place: Place) -> str | None:
        r = self.random
        ghosts = self.ghosts
        variables = [v for v in (*role.variables, *ghosts) if v.kind != "const"]
        if not variables:
            return None
        variable = r.choice(variables)
        place = replace(place, formula=False)
        target, type_ = variable.name, variable.type
        if type_.kind == "map":
            key = self.expression(type_.parts[0], place, 1)
            if key is None:
                return None
            target, type_ = f"{target}[{key}]", type_.parts[1]
        if type_.kind == "set" and self.chance(0.75):
            element = self.expression(type_.parts[0], place, 1)
            return None if element is None else f"{target} {r.choice(('+=', '+=', '-='))} {element}"
        value = self.expression(type_, place, 2)
        if type_.kind == "int" and self.chance(0.5):
            return f"{target} {r.choice(('+=', '-='))} {value}"
        return None if value is None or value == target else f"{target} := {value}"

    def _clear(self, role: Role, place: Place) -> str | None:
        r = self.random
        maps = [v for v in (*role.variables, *self.ghosts) if v.type.kind == "map"]
        maps = [v for v in maps if v.kind != "const"]
        if not maps:
            return None
        variable = r.choice(maps)
        key = variable.type.parts[0]
        parts = key.parts if key.kind == "tuple" and self.chance(0.6) else (key,)
        names = [self.name("k") for _ in parts]
        inner = replace(place, formula=False).plus(*zip(names, parts, strict=True))
        condition = self.condition(inner, 1)
        if condition is None or not set(names) & set(re.findall(r"\w+", condition)):
            return None
        return f"clear {variable.name}[{', '.join(names)}] where {condition}"

    def _send(self, role: Role, place: Place, sender: str | None) -> str | None:
        r = self.random
        routes = [(m, to) for m in self.messages for by, to in m.routes if by == role.name]
        if not routes:
            return None
        message, to = r.choice(routes)
        arguments = [self.expression(type_, place, 1) for _, type_ in message.fields]
        if None in arguments:
            return None
        text = message.name + (f"({', '.join(map(str, arguments))})" if arguments else "")
        target = next(x for x in self.roles if x.name == to)
        nodes = [t for t, type_ in place.readable if type_ == target.type]
        kinds = ["broadcast"]
        if self.short:
            nodes += [t for t, type_ in place.readable if type_ == set_of(target.type)]
            nodes += [t for t, type_ in place.readable if type_ == list_of(target.type)]
        if nodes:
            kinds += ["send", "send"]
        if sender == to:
            kinds.append("reply")
        if target.single:
            kinds.append("single")
        self.sent_by.setdefault(message.name, set()).add(role.name)
        self.channels.add((message.name, role.name, to))
        match r.choice(kinds):
            case "send":
                return f"send {text} to {r.choice(nodes)}"
            case "reply":
                return f"reply {text}"
            case "single":
                return f"send {text} to {to}"
            case _:
                return f"broadcast {text} to {to}"

    def _output(self, place: Place) -> str | None:
        if not self.outputs:
            return None
        name, fields = self.random.choice(self.outputs)
        arguments = [self.expression(type_, place, 1) for _, type_ in fields]
        if None in arguments:
            return None
        self.used.add(name)
        return f"output {name}" + (f"({', '.join(map(str, arguments))})" if arguments else "")

    # --- roles and handlers --------------------------------------------------------------------

    def _own_place(self, role: Role) -> Place:
        readable: list[tuple[str, Type]] = [("self", role.type)]
        readable += [(v.name, v.type) for v in role.variables if v.kind != "ghost"]
        readable += [(other.name, other.type) for other in self.roles if other.single]
        readable += self.ambient()
        return Place(tuple(readable), False, tuple(("self", state) for state in role.states))

    def _handler(
        self,
        role: Role,
        event: str,
        fields: tuple[tuple[str, Type], ...],
        sender_role: str | None,
        indent: str,
        guarded: bool,
    ) -> list[str]:
        self.asked = set()
        place = self._own_place(role)
        names = [self.name("g") for _ in fields]
        place = place.plus(*zip(names, (t for _, t in fields), strict=True))
        if self.short and guarded:
            for index, (_, type_) in enumerate(fields):
                if type_ == self.enum:
                    place, names[index] = place.without({names[index]}), self.enum.members[0]
                elif type_.kind == "union":
                    names[index], place = self.case(place.without({names[index]}))
        head = f"{indent}on {event}" + (f"({', '.join(names)})" if names else "")
        if sender_role is not None:
            sender = self.name("s")
            head += f" from {sender}: {sender_role}"
            place = place.plus((sender, Type("role", sender_role)))
        if event not in ("start", "recover") and (guarded or self.chance(0.5)):
            condition, place = self.guard(place, once=True) or ("self = self", place)
            head += f" when {condition}"
        lines = self.block(role, place, sender_role, 2, True, indent + "    ")
        return [head + ":", *lines]

    def _parameters(self, place: Place) -> tuple[str, tuple[Type, ...], Place]:
        """Return a parameter list, its types, and the place in which it is bound."""
        kinds = (self._flat(), self._flat(), option(self._flat()), set_of(self._flat()))
        fields = tuple(
            (self.name("a"), t) for t in self.random.sample(kinds, self.random.randrange(3))
        )
        return _signature(fields) or "()", tuple(t for _, t in fields), place.plus(*fields)

    def _functions(self, place: Place, indent: str) -> list[str]:
        """Return some functions, which can be called from here on."""
        lines = []
        for _ in range(self.random.randrange(3) if self.seed >= WITH_ROUTINES else 0):
            signature, types, inner = self._parameters(place)
            result = self.random.choice((*self.scalars, *types))
            body, name = self.expression(result, inner), self.name("fun")
            if body is not None:
                lines.append(f"{indent}function {name}{signature}: {result} = {body}")
                self.functions.append((name, types, result))
        return lines

    def _procedures(self, role: Role) -> list[str]:
        """Return some procedures, which the role's handlers can call."""
        lines = []
        for _ in range(self.random.randrange(3) if self.seed >= WITH_ROUTINES else 0):
            signature, types, inner = self._parameters(self._own_place(role))
            name = self.name("proc")
            lines += [f"    procedure {name}{signature}:"]
            lines += self.block(role, inner, None, 1, False, " " * 8)
            self.procedures.append((name, types))
        return lines

    def _role_text(self, role: Role) -> list[str]:
        """Return the lines of a role."""
        head = f"role {role.name}" + (" single" if role.single else "")
        head += " never crashes" if role.never_crashes else ""
        lines = [head + ":"]
        for variable in role.variables:
            lines.append("    " + self._declaration(variable))
        for timer, types in role.timers:
            columns = ", ".join(f"k{i}: {t}" for i, t in enumerate(types))
            lines.append(f"    timer {timer}" + (f"({columns})" if types else "") + self.delay())
        if role.states and role.durable_state and not role.never_crashes:
            lines.append("    durable state")
        self.shared = list(self.functions)
        lines += self._functions(self._own_place(role), "    ") + self._procedures(role)
        by_state: dict[str | None, list[str]] = {state: [] for state in (*role.states, None)}
        events: list[tuple[str, tuple[tuple[str, Type], ...], str | None]] = []
        for request in self.requests:
            if self.chance(0.6) or role is self.roles[0]:
                events.append((f"request {request[0]}", request[1], None))
                self.used.add(request[0])
        for message in self.messages:
            for by, to in message.routes:
                if to == role.name:
                    events.append((message.name, message.fields, by))
                    if self.chance(0.2):
                        events.append((message.name, message.fields, by))
        for timer, types in role.timers:
            named = tuple((f"k{i}", t) for i, t in enumerate(types))
            events.append((f"timeout {timer}", named, None))
        if self.chance(0.2):
            events.append(("start", (), None))
        if self.chance(0.25) and not role.never_crashes:
            events.append(("recover", (), None))
        for event, fields, sender in events:
            state = self.random.choice((*role.states, None))
            if event in ("start", "recover"):
                state = None
            indent = "    " if state is None else "        "
            # A handler may come first that takes all that another one would.
            guarded = sum(e[0] == event and e[2] == sender for e in events) > 1
            handler = self._handler(role, event, fields, sender, indent, guarded)
            by_state[state].append("\n".join(handler))
        for number, state in enumerate(role.states):
            mark = " (initial)" if number == 0 else ""
            lines.append(f"    state {state}{mark}" + (":" if by_state[state] else ""))
            lines += by_state[state]
        lines += by_state[None]
        self.functions, self.procedures = self.shared, []
        return lines

    def _declaration(self, variable: Variable) -> str:
        kind = "" if variable.kind == "volatile" else variable.kind + " "
        text = f"{kind}{variable.name}: {variable.type}"
        if variable.kind == "const":
            return text
        inner = variable.type
        needed = inner.parts[1] if inner.kind == "map" else inner
        if inner.kind == "map" and inner in self.nested:
            return text  # used as a whole
        initial = [name for name, type_ in self.values() if type_ == inner]
        if initial and self.chance(0.5):
            return f"{text} = {initial[0]}"
        if needed.kind in ("enum", "tuple", "record", "union") or self.chance(0.3):
            value = self.constant(needed)
            assert value is not None
            if self.nested and inner.kind == "map" and _has_integer(inner.parts[0]):
                value = value.replace("true", "false")  # no relation holds of all integers
            text += f" = {value}"
        return text

    def _property(self, kind: str) -> str | None:
        place = Place(tuple((v.name, v.type) for v in self.ghosts), True).plus(*self.values())
        self.in_property = True
        bound: list[str] = []
        for _ in range(self.random.choice((1, 1, 2, 2, 3))):
            role_types = [role.type for role in self.roles]
            type_ = self.random.choice([*role_types, *role_types, *self.simple[1:]])
            name = self.name("n")
            bound.append(f"{name}: {type_}")
            place = self.quantify(place, name, type_)
        body = self.condition(place, self.random.choice((1, 2, 2, 3)))
        if body is None:
            return None
        return f"{kind} {self.name('prop')}:\n    forall {', '.join(bound)}: {body}"

    def text(self) -> str:
        """Return the spec; empty if a message has a handler and no sender."""
        functions = self._functions(Place(tuple(self.values()), False), "")
        roles = ["\n".join(self._role_text(role)) for role in self.roles]
        # What is routed and never sent would be a handler without a sender: let someone send it.
        for message in self.messages:
            for by, to in message.routes:
                if (message.name, by, to) not in self.channels:
                    return ""
        found = [
            self._property("safety" if i % 2 == 0 else "invariant") for i in range(self.properties)
        ]
        self.in_property = False
        owner = f" owned by {self.owner}" if self.owner else ""
        lines = [
            "protocol Random",
            "opaque Item",
            "counter Num" if self.counts else f"ordered Num{owner}",
            f"enum Color: {', '.join(self.enum.members)}",
            f"record Pair(first: {self.record.parts[0]}, second: {self.record.parts[1]})",
            "parameter f: 2 * f < total " + self.quorum_role,
            *(f"quorum {name} of {type_}: {limit}" for type_, name, limit in self.quorums),
            *self.declarations(),
        ]
        if self.nested:
            key, value, item = self.union.parts
            lines.append(f"union Op: Put(key: {key}, value: {value}), Get(item: {item}), Noop")
            lines.append(f"record Box(first: {self.box.parts[0]}, second: {self.box.parts[1]})")
        if self.quorum != "size >= 1":
            lines.append(
                f"fact meet: forall p, q: Many: exists n: {self.quorum_role}: n in p and n in q"
            )
        for message in self.messages:
            words = self.links.get(message.name, "")
            lines.append(f"message {message.name}{_signature(message.fields)} {words}".rstrip())
        for request, fields in self.requests:
            lines.append(f"request {request}{_signature(fields)}")
        for output, fields in self.outputs:
            lines.append(f"output {output}{_signature(fields)}")
        for ask, type_ in self.asks:
            lines.append(f"ask {ask}(): {type_}")
        for ghost in self.ghosts:
            lines.append(self._declaration(ghost))
        if self.seed >= WITH_PATTERNS:
            lines += self._known()
        lines += ["const K = 1 + 2", *functions] if self.seed >= WITH_ROUTINES else []
        lines += roles
        lines += [p for p in found if p is not None]
        return "\n".join(lines) + "\n"

    def _known(self) -> list[str]:
        """Return a fact about a quorum that depends on others, and what is assumed of constants."""
        r, role = self.random, self.quorum_role
        lines = []
        if self.chance(0.3):
            kind, link = r.choice((("exists", "and"), ("forall", "implies")))
            inner = f"{kind} q: Many: n in q {link} {r.choice(('m in p', 'm in q', 'm != n'))}"
            bound = f"forall p: Many, n: {role}: {r.choice(('forall', 'exists'))} m: {role}"
            lines.append(f"fact nested: {bound}: {inner}")
        owners = [role for role in self.roles if any(v.kind == "const" for v in role.variables)]
        if owners and self.chance(0.5):
            owner = r.choice(owners)
            names = [self.name("c") for _ in range(r.choice((1, 2)))]
            constants = [v for v in owner.variables if v.kind == "const"]
            readable = [(f"{n}.{v.name}", v.type) for n in names for v in constants]
            nodes = [(n, owner.type) for n in names]
            body = self.condition(Place((*readable, *nodes), False), 2)
            if body is not None and " includes " not in body:  # a node's code can't count all
                lines.append(f"assume known: forall {', '.join(names)}: {owner.name}: {body}")
        return lines


def _signature(fields: tuple[tuple[str, Type], ...]) -> str:
    return f"({', '.join(f'{name}: {type_}' for name, type_ in fields)})" if fields else ""


def specs(start: int = 0, properties: int = 4, asserts: bool = False) -> Iterator[tuple[int, str]]:
    """Yield seeds and the specs that they write, without end."""
    seed = start
    while True:
        text = Generator(seed, properties, asserts).text()
        if text:
            yield seed, text
        seed += 1


def _has_integer(type_: Type) -> bool:
    return type_ == INT or any(map(_has_integer, type_.parts))
