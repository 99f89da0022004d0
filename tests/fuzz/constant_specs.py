"""Random specs with one constant of any type, which a role or a service takes apart and keeps."""

from dataclasses import dataclass
from itertools import count
from random import Random

from accordant.diagnostics import SpecError

from tests.compiling import compile_text

HEAD = """protocol Constants
opaque Key
ordered Epoch
ordered Ballot owned by Node
counter Slot
enum Color: Red, Blue
record Row(key: Key, size: int)
record Bag(keys: set Key, counts: map Color to int)
union Op: Put(key: Key), Noop
"""

ATOMS = ("bool", "int", "Key", "Epoch", "Ballot", "Slot", "Color", "Node", "Row", "Bag", "Op")
FORMS = {
    "tuple": "({}, {})",
    "option": "option {}",
    "set": "set {}",
    "list": "list {}",
    "map": "map {} to {}",
}


@dataclass(frozen=True)
class Type:
    kind: str
    parts: tuple[Type, ...] = ()

    def __str__(self) -> str:
        return FORMS.get(self.kind, self.kind).format(*self.parts)


def random_type(random: Random, depth: int) -> Type:
    if not depth:
        return Type(random.choice(ATOMS))
    kind = random.choice((*FORMS, "map"))
    parts = (random_type(random, random.randrange(depth)) for _ in range(FORMS[kind].count("{}")))
    return Type(kind, tuple(parts))


class Draft:
    """A spec, which the checker may reject. `inputs` are the fields of its request."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.inputs: dict[str, Type] = {}

    def given(self, type_: Type) -> str:
        name = f"x{len(self.inputs)}"
        self.inputs[name] = type_
        return name

    def part(self, value: str, type_: Type) -> tuple[str, Type]:
        """Return the value or something in it. A constant map can only be looked up."""
        if type_.kind == "map":
            return self.part(f"{value}[{self.given(type_.parts[0])}]", type_.parts[1])
        if self.random.random() < 0.5:
            return value, type_
        match type_.kind:
            case "Bag":
                return self.part(f"{value}.counts", Type("map", (Type("Color"), Type("int"))))
            case "Row":
                return f"{value}.key", Type("Key")
            case "set" | "list":
                tests = (
                    f"{self.given(type_.parts[0])} in {value}",
                    f"any(e != x{len(self.inputs) - 1} for e in {value})",
                    f"{'size' if type_.kind == 'set' else 'len'}({value}) > 1",
                )
                return f"({self.random.choice(tests)})", Type("bool")
            case "option":
                return f"({value} is some e and e = {self.given(type_.parts[0])})", Type("bool")
            case _:
                return f"({value} = {self.given(type_)})", Type("bool")

    def text(self) -> str:
        random = self.random
        type_ = random_type(random, random.choice((0, 1, 1, 2, 2, 3)))
        owner = random.choice(("role", "service", "search", "own constant"))
        declaration = f"const c: {type_}"
        value = "c"
        if owner != "own constant" and random.random() < 0.3:
            keys = [random_type(random, random.randrange(2)) for _ in range(random.choice((1, 2)))]
            parameters = ", ".join(f"p{number}: {key}" for number, key in enumerate(keys))
            declaration = f"const c({parameters}): {type_}"
            value = f"c({', '.join(map(self.given, keys))})"
        value, type_ = self.part(value, type_)
        kept = random.choice((f"set {type_}", f"list {type_}", f"map int to option {type_}"))
        change = {"set": f"kept += {{{value}}}", "lis": f"kept += [{value}]"}.get(
            kept[:3], f"kept[1] := some {value}"
        )
        variables = [f"kept: {kept}"]
        body = [change]
        if owner == "search":
            variables = [f"kept: set {type_}", f"due: map {type_} to int"]
            body = [
                f"if any(k = {value} for k in kept): due[{value}] += size(kept - {{{value}}})",
                f"kept += {{{value}}}",
            ]
        names = ", ".join(self.inputs)
        fields = ", ".join(f"{name}: {own}" for name, own in self.inputs.items())
        lines = [f"request Go({fields})" if fields else "request Go", f"output Got(value: {type_})"]
        handler = f"on request Go({names}):" if names else "on request Go:"
        if owner in ("service", "search"):
            lines += [declaration, "service Store:", *(f"    {line}" for line in variables)]
            lines.append(f"    operation use({fields}): {type_}:")
            lines += (f"        {line}" for line in (*body, f"return {value}"))
            lines += ["role Node:", f"    async {handler} output Got(await Store.use({names}))"]
        else:
            is_own = owner == "own constant"
            lines += ["role Node:", f"    {declaration}"] if is_own else [declaration, "role Node:"]
            lines += [f"    durable {variables[0]}", f"    {handler}"]
            lines += (f"        {line}" for line in (*body, f"output Got({value})"))
        return HEAD + "\n".join(lines) + "\n"


def spec_of_seed(seed: int) -> str:
    """Return the first spec of a seed that compiles."""
    for attempt in count():
        text = Draft(Random(f"constants {seed} {attempt}")).text()
        try:
            compile_text(text)
        except SpecError:
            continue
        return text
    raise AssertionError
