"""Random specs with services that have optional records, sets of keys, products and skipping loops.

Their integers stay as small as those of `service_specs`.
"""

from dataclasses import replace

from tests.fuzz.service_specs import Place, ServiceSpec, Stuck, indented

_ROWS = "map Color to option Pair"


class DataSpec(ServiceSpec):
    """Each role and service has a table of rows, and an integer for each key."""

    def __init__(self, random):
        self.tables: dict[str, tuple[str, str]] = {}  # by the name of one variable of their holder
        super().__init__(random)

    def variables(self, stem):
        found = super().variables(stem)
        self.tables[next(iter(found))] = (self.name("rows"), self.name("count"))
        return found

    def declared(self, name, type_):
        line = super().declared(name, type_)
        if name in self.tables:
            rows, count = self.tables[name]
            line += f"\n    {rows}: {_ROWS}\n    {count}: map Color to int"
        return line

    def about(self, variables, prefix):
        rows, count = self.tables[next(iter(variables))]
        yield from super().about(variables, prefix)
        yield f"(forall c in {prefix}{rows}: {prefix}{rows}[c].number < 2)"
        yield f"{prefix}{count}[Red] * {prefix}{count}[Blue] = 0"

    def table(self, place: Place) -> tuple[str, str]:
        if not place.variables:
            raise Stuck
        return self.tables[next(iter(place.variables))]

    def value(self, type_, place, depth=2):
        if type_ not in ("int", "bool") or depth < 1 or not place.variables or self.chance(0.6):
            return super().value(type_, place, depth)
        rows, count = self.table(place)
        key, each = self.value("Color", place, 0), self.name("k")
        row = f"{rows}[{key}]"
        ways = [
            f"({key} in {rows})",
            f"({row} is some and {row}.flag)",
            f"({row} is none or {row}.number > 0)",
            f"any({rows}[{each}].flag for {each} in {rows})",
        ]
        if type_ == "int":
            ways = [
                f"size({rows})",
                f"({row}.number if {key} in {rows} else 0)",
                f"(sum({rows}[{each}].number for {each} in {rows}) % 3)",
                f"(({count}[{key}] - 1) * {self.value('int', place, depth - 1)} % 3)",
            ]
        return self.random.choice(ways)

    def assignment(self, place):
        if self.chance(0.2):
            return super().assignment(place)
        rows, count = self.table(place)
        key, each = self.value("Color", place, 0), self.name("k")
        number, flag = self.value("int", place, 1), self.value("bool", place, 1)
        own, keys = f"{rows}[{each}]", f"[Red, {key}, Red]"
        ways = [
            [f"{rows}[{key}] := some Pair({number}, {flag})"],
            [f"{rows}[{key}] := some Pair({self.random.choice('012')}, false)"],
            [f"{rows}[{key}] := none"],
            [f"{count}[{key}] := {number}"],
            [f"if {rows}[{key}] is some: {rows}[{key}].number := {number}"],
            indented(
                f"for {each} in {rows}:",
                [f"if {own}.flag: continue", f"{own}.flag := true", f"{own}.number := 1"],
            ),
            [
                f"{count} := {{}}",
                *indented(
                    f"for {each} in {keys}:",
                    [f"if {each} in {rows}: continue", f"{count}[{each}] += 1"],
                ),
                f"{count}[Red] := {count}[Red] % 3",
            ],
            [
                f"for {each} in {rows}: {own}.number := 0",
                f"for {each} in [Red, Blue, Red]:",
                f"    if {each} in {rows}: {own}.number += 1",
            ],
        ]
        return self.random.choice(ways)

    def pick(self, place):
        if place.kind == "plain" or self.chance(0.4):
            return super().pick(place)
        rows, _ = self.table(place)
        name, leave = self.local(place), self.jump(place)
        place.names[name] = "Color"
        return [
            f"if size({rows}) = 0: {leave}",
            f"pick {name} in {rows}",
            f"{rows}[{name}].flag := true",
        ]

    def wait(self, place, calls=False):
        if place.depth == 0 and not calls and self.chance(0.6):
            return self.loop(place)
        if place.depth == 0 and not calls and self.chance(0.5):
            copy, (rows, _) = self.name(), self.table(place)
            first = [f"let {copy} = {rows}[Red]", f"if {copy} is none: {self.jump(place)}"]
            return [*first, *super().wait(place), f"{rows}[Blue] := some Pair({copy}.number, true)"]
        return super().wait(place, calls)

    def loop(self, place):
        if self.chance(0.15):
            return super().loop(place)
        rows, count = self.table(place)
        name, index = self.local(place), self.name()
        head, names = self.random.choice(
            [
                (f"{name} in {rows}", {name: "Color"}),
                (f"{name} in Color", {name: "Color"}),
                (f"{name} in {{0, 1, 2}}", {name: "int"}),
                (f"{name} in [Red, Blue]", {name: "Color"}),
                (f"{name} in range(3)", {name: "int"}),
                (f"({index}, {name}) in enumerate([2, 0])", {index: "int", name: "int"}),
            ]
        )
        inner = replace(place.inner(**names), looping=True)
        tested = self.random.choice(list(names))
        test = f"{tested} {self.random.choice(('=', '!='))} {self.value(names[tested], inner, 1)}"
        test = self.random.choice((test, test, self.value("bool", inner)))
        effects = self.output(inner) if self.chance(0.5) else []
        if "Color" in head and self.chance(0.3):
            effects.append(f"{count}[{name}] := 1")
        if self.chance(0.3):
            body = indented(f"if {test}:", self.wait(inner.inner())) + effects
        else:
            body = indented(f"if {test}:", [*effects, "continue"]) + self.wait(inner)
            body = self.block(inner, self.length(), body)
        return indented(f"for {head}:", body + self.observed(inner))
