"""Random expressions and statements over lists, unions, whole maps and nested values.

Most indexes in code stand behind a test of their range, so that runs go on; a few do not. Lists are
cut after a concatenation, or they would double with each step.
"""

from collections.abc import Callable

from tests.end_to_end.declarations import CASES, INT, Place, Role, Type, list_of, set_of
from tests.end_to_end.expressions import Expressions


class Data(Expressions):
    """Adds these constructs to expressions and conditions, from the seed `WITH_DATA` on."""

    def expression(self, type_: Type, place: Place, depth: int = 2) -> str | None:
        found = None
        if self.nested and depth > 0 and self.chance(0.6 if type_ in self.nested else 0.25):
            makers = [self._built, self._built, self._taken_out]
            found = self.random.choice(makers)(type_, place, depth - 1)
        found = found or super().expression(type_, place, depth)
        return None if found is None or "None" in found else found

    def condition(self, place: Place, depth: int) -> str | None:
        found = self._about_data(place, depth) if self.nested and self.chance(0.35) else None
        found = found or super().condition(place, depth)
        return None if found is None or "None" in found else found

    def some(self, place: Place, kind: str) -> tuple[str, Type] | None:
        """Return something readable of a kind, or such a field of a record."""
        fields = [
            (f"{text}.{name}", part)
            for text, type_ in place.readable
            if type_.kind == "record"
            for name, part in zip(("first", "second"), type_.parts, strict=True)
        ]
        found = [x for x in (*place.readable, *fields) if x[1].kind == kind]
        return self.random.choice(found) if found else None

    def indexed(self, text: str, place: Place) -> tuple[str, str]:
        """Return an element of a list, and the condition that it is there."""
        index = self.random.choice(("0", "1", "-1", "-2", "", ""))
        if index:
            there = f"len({text}) > {max(int(index), -int(index) - 1)}"
        else:
            index = f"{self.expression(INT, place, 0)} + 1"
            there = f"0 <= {index} {self.random.choice(('', f'and {index} '))}< len({text})"
        return f"{text}[{index}]", "true" if self.chance(0.4 if place.formula else 0.04) else there

    def case(self, place: Place) -> tuple[str, Place]:
        """Return a pattern for a case of the union, and the place in which its names are bound."""
        name, positions = self.random.choice(list(CASES.items()))
        return self.pattern(name, positions, place)

    def pattern(self, name: str, positions: tuple[int, ...], place: Place) -> tuple[str, Place]:
        """Return the pattern for one case."""
        bound = [(self.name("c"), self.union.parts[i]) for i in positions]
        return _applied(name, [text for text, _ in bound]), place.plus(*bound)

    def _built(self, type_: Type, place: Place, depth: int) -> str | None:
        r = self.random

        def of(part: Type, where: Place = place) -> str | None:
            return self.expression(part, where, depth)

        source = self.some(place, "list")
        match type_.kind:
            case "union":
                name, positions = r.choice(list(CASES.items()))
                return _applied(name, [of(type_.parts[i]) for i in positions])
            case "list":
                element = type_.parts[0]
                literal = f"[{', '.join(str(of(element)) for _ in range(r.choice((1, 1, 2))))}]"
                if source is None or self.chance(0.2):
                    return literal
                text, known = source
                if known == type_ and self.chance(0.4):
                    low, high = (r.choice(("", "1", "-1", of(INT))) for _ in range(2))
                    return f"{text}[{low}:{high}]"
                if known == type_ and self.chance(0.7):
                    return f"({text} + {r.choice((literal, of(type_)))})[{r.choice((':4', '-4:'))}]"
                binder, inner = self._generator(text, known, place)
                return f"[{of(element, inner)} for {binder}]"
            case "map" if type_ in self.nested:
                key, value = type_.parts
                if self.chance(0.3):
                    return f"{{{of(key)}: {of(value)}}}"
                keys = [t for t, known in place.readable if known in (set_of(key), list_of(key))]
                keys += [str(key)] * (key.kind in ("role", "enum")) + ["range(0, 2)"] * (key == INT)
                if not keys:
                    return None
                name = self.name("x")
                entry = of(value, place.plus((name, key)))
                return f"{{{name}: {entry} for {name} in {r.choice(keys)}}}"
            case "set" if source is not None and source[1].parts == type_.parts:
                return f"set({source[0]})"
            case "set" if type_.parts == (INT,):
                return f"range({of(INT)} % 2, {of(INT)} % 4)"
            case "int" if source is not None:
                binder, inner = self._generator(*source, place)
                return r.choice((f"len({source[0]})", f"sum({of(INT, inner)} for {binder})"))
            case _:
                return None

    def _generator(self, text: str, type_: Type, place: Place) -> tuple[str, Place]:
        """Return `x in xs where c`, or the like by index, and the place in which it binds."""
        name, index = self.name("x"), self.name("i")
        binder, inner = self.random.choice(
            (
                (f"{name} in {text}", place.plus((name, type_.parts[0]))),
                (
                    f"({index}, {name}) in enumerate({text})",
                    place.plus((index, INT), (name, type_.parts[0])),
                ),
                (
                    f"{index} in range(0, len({text}))",
                    place.plus((index, INT), (f"{text}[{index}]", type_.parts[0])),
                ),
            )
        )
        where = self.condition(inner, 0) if self.chance(0.3) else None
        return binder if where is None else f"{binder} where {where}", inner

    def _taken_out(self, type_: Type, place: Place, depth: int) -> str | None:
        """Return what is computed from an element of a list, or from the fields of a case."""
        source, union = self.some(place, "list"), self.some(place, "union")
        if union is not None and (source is None or self.chance(0.5)):
            pattern, inner = self.case(place)
            there = f"{union[0]} is {pattern}"
        elif source is not None:
            element, there = self.indexed(source[0], place)
            inner = place.plus((element, source[1].parts[0]))
        else:
            return None
        added = [text for text, known in inner.readable[len(place.readable) :] if known == type_]
        other = self.expression(type_, place, depth)
        return f"({self.random.choice(added)} if {there} else {other})" if added else None

    def _about_data(self, place: Place, depth: int) -> str | None:
        r = self.random
        found = self.some(place, r.choice(("list", "list", "union", "map", "option")))
        if found is None:
            return None
        text, type_ = found

        def about(inner: Place) -> str | None:
            """Return a condition on the newest name."""
            name, known = inner.readable[-1]
            if depth > 0 and self.chance(0.4):
                return self.condition(inner, depth - 1)
            return f"{name} {r.choice(('=', '!='))} ({self.expression(known, place, depth)})"

        if type_.kind == "map":
            whole = type_ in self.nested and self.comparable(type_)
            return f"({about(place.plus(found))})" if whole else None
        if type_.kind == "option":
            name = self.name("c")
            return f"({text} is some {name} and {about(place.plus((name, type_.parts[0])))})"
        if type_.kind == "union":
            pattern, inner = self.case(place)
            if inner == place or self.chance(0.3):
                return f"({text} is {pattern.partition('(')[0]})"
            return f"({text} is {pattern} and {about(inner)})"
        element, name = type_.parts[0], self.name("x")
        kinds = ["member", "prefix", "index", "index", "each", "any"]
        match r.choice(kinds + ["prefixes", "positions"] * place.formula):
            case "member":
                return f"({self.expression(element, place, depth)} in {text})"
            case "prefix":
                other = self.expression(type_, place, depth)
                return r.choice((f"is_prefix({text}, {other})", f"({text} = {text}[:1])"))
            case "index":
                one, there = self.indexed(text, place)
                return f"({there} and {about(place.plus((one, element)))})"
            case "each":
                inner = place.plus((name, element))
                return f"({r.choice(('forall', 'exists'))} {name} in {text}: {about(inner)})"
            case "any":
                binder, inner = self._generator(text, type_, place)
                return f"{r.choice(('any', 'all'))}({about(inner)} for {binder})"
            case "prefixes":
                inner = place.plus((name, type_))
                return f"(forall {name}: {type_}: is_prefix({name}, {text}) implies {about(inner)})"
            case _:
                inner = place.plus((name, INT), (f"{text}[{name}]", element))
                bounds = f"0 <= {name} and {name} < len({text})"
                return f"(forall {name}: int: {bounds} implies {about(inner)})"

    def data_statement(
        self, role: Role, place: Place, block: Callable[[Place], list[str]] | None
    ) -> list[str]:
        """Return a `match` (if there is a maker of its blocks), or a change to a nested part."""
        r = self.random
        subject = self.some(place, r.choice(("union", "union", "option")))
        if block is not None and subject is not None and self.chance(0.5):
            return self._match(*subject, place, block)
        variable = r.choice([*role.variables, *self.ghosts])
        target, type_, tests = variable.name, variable.type, ["true"]
        if variable.kind == "const":
            return []
        while type_.kind in ("record", "map", "list") and self.chance(0.6):
            if type_.kind == "record":
                index = r.randrange(2)
                target, type_ = f"{target}.{('first', 'second')[index]}", type_.parts[index]
            elif type_.kind == "map":
                key = self.expression(type_.parts[0], place, 1)
                target, type_ = f"{target}[{key}]", type_.parts[1]
            else:
                (target, there), type_ = self.indexed(target, place), type_.parts[0]
                tests.append(there)
        if type_.kind == "map" and type_ not in self.nested:
            return []
        line = f"{target} := {self.expression(type_, place, 2)}"
        if type_.kind in ("list", "set") and self.chance(0.6):
            element = self.expression(type_.parts[0], place, 1)
            forms = [f"{target}.append({element})", f"{target} += [{element}]"]
            forms += [f"{target} += {element}"] * (type_.parts[0].kind != "list")
            line = r.choice(forms) if type_.kind == "list" else f"{target} += {{{element}}}"
        if tests[1:]:
            line = f"if {' and '.join(tests[1:])}: {line}"
        return [] if "None" in line else [line]

    def _match(
        self, text: str, type_: Type, place: Place, block: Callable[[Place], list[str]]
    ) -> list[str]:
        if type_.kind == "union":
            cases = [self.pattern(name, positions, place) for name, positions in CASES.items()]
        else:
            name = self.name("c")
            cases = [(f"some {name}", place.plus((name, type_.parts[0]))), ("none", place)]
        self.random.shuffle(cases)
        if self.chance(0.3):
            cases[1:] = [("_", place)]
        lines = [f"match {text}:"]
        for pattern, inner in cases:
            lines += [f"    case {pattern}:", *(f"        {line}" for line in block(inner))]
        return lines


def _applied(name: str, arguments: list[str] | list[str | None]) -> str:
    return f"{name}({', '.join(map(str, arguments))})" if arguments else name
