"""Tiny random specs with services, tasks and sequential loops.

Integers stay between -2 and 2, counters below 4, and lists have at most two elements, so that one
small instance has every value that an execution can compute.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import count
from random import Random

_DECLARED = {
    "Key": "opaque Key",
    "Id": "opaque Id",
    "Seq": "counter Seq",
    "Color": "enum Color: Red, Blue",
    "Pair": "record Pair(number: int, flag: bool)",
    "Order": "union Order: Put(key: Key), Drop",
}
_DEFAULTED = ("int", "Seq", "Pair", "option Key", "option int", "set Key", "set Color", "list int")
_OTHERS = ("Key", "Id", "Color", "Order", "(int, bool)")
_INITIAL = {"bool": "true", "int": "2", "option int": "some 1", "list int": "[1, 0]"}
_INITIAL |= {"set Color": "{Red, Blue}", "Pair": "Pair(1, true)"}
_KEYS = ("bool", "int", "Key", "Color", "Order", "option Key")


class Stuck(Exception):
    """Nothing in scope has the type that is wanted."""


@dataclass(frozen=True)
class Signature:
    name: str
    parameters: tuple[str, ...]
    result: str | None
    sites: int = 1


@dataclass(frozen=True)
class Place:
    """The `variables` and `names` in scope, with their types, and what may stand here."""

    variables: dict[str, str]
    names: dict[str, str] = field(default_factory=dict)
    kind: str = "task"  # or `operation`, or `plain`
    result: str | None = None
    looping: bool = False
    depth: int = 0

    def inner(self, **names: str) -> Place:
        return replace(self, names=self.names | names, depth=self.depth + 1)


def indented(head: str, lines: list[str]) -> list[str]:
    return [head, *(f"    {line}" for line in lines or ["pass"])]


class ServiceSpec:
    """`text` is the spec. It need not compile."""

    def __init__(self, random: Random) -> None:
        self.random, self._numbers = random, count(1)
        self.types = ["bool", random.choice(_DEFAULTED), random.choice(_OTHERS + _DEFAULTED)]
        self.types += random.sample(("int", "Key", "Id", "Id"), random.randint(0, 1))
        self.clocks = self.chance(0.15)
        self.signatures: list[str] = []
        self.outputs = {f"Out{n}": t for n, t in enumerate(dict.fromkeys([*self.types, "int"]))}
        self.calls: list[Signature] = []
        self.procedures: list[Signature] = []
        self.atoms: list[str] = []
        self.writing: list[Signature] = []
        self.sites, self.messages = 0, self.chance(0.2)
        services = self.service("S")
        if self.chance(0.3):
            services += self.bucket() if self.chance(0.6) else self.service("T")
        parts = [*services, *self.role()]
        parts += self.claims("\n".join(parts))
        self.signatures += [f"output {name}(value: {t})" for name, t in self.outputs.items()]
        self.signatures += ["message Note(flag: bool)"] * self.messages
        body = "\n".join([*self.signatures, *parts])
        words = {"Color": ("Red", "Blue"), "Order": ("Put", "Drop"), "Key": ("",)}
        declared = (
            d for n, d in _DECLARED.items() if any(w in body for w in (n, *words.get(n, ())))
        )
        body = "\n".join([*declared, body])
        self.text = "protocol Fuzz\n" + "clocks drift 1 percent\n" * self.clocks + body + "\n"

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def type(self) -> str:
        return self.random.choice(self.types)

    def name(self, stem: str = "x") -> str:
        return f"{stem}{next(self._numbers)}"

    def local(self, place: Place) -> str:
        """Return a name that is free here; often one that other blocks and procedures bind too."""
        free = [name for name in "abc" if name not in place.names]
        return free[0] if free and self.chance(0.35) else self.name()

    def one_of(self, *ways: tuple[float, Callable[[], object]]) -> object:
        """Return what a random one of some weighted ways makes; another if that is stuck."""
        left = [way for way in ways if way[0] > 0]
        while left:
            (way,) = self.random.choices(left, [weight for weight, _ in left])
            with suppress(Stuck):
                return way[1]()
            left.remove(way)
        raise Stuck

    # --- expressions ---

    def known(self, type_: str, place: Place) -> str:
        names = [n for n, t in (place.variables | place.names).items() if t == type_]
        names += [n for n, t in place.names.items() if t == type_] * 2
        if not names:
            raise Stuck
        return self.random.choice(names)

    def value(self, type_: str, place: Place, depth: int = 2) -> str:
        def of(other: str) -> str:
            return self.value(other, place, depth - 1)

        def known(other: str) -> str:
            return self.known(other, place)

        def compared() -> str:
            other = self.type()
            return f"({known(other)} {self.random.choice(('=', '!='))} {of(other)})"

        pick, inner = self.random.choice, type_.partition(" ")[2]
        literals: dict[str, Callable[[], str]] = {
            "bool": lambda: pick(("true", "false")),
            "int": lambda: pick("012"),
            "Seq": lambda: "zero",
            "Color": lambda: pick(("Red", "Blue")),
            "Order": lambda: "Drop",
            "option": lambda: "none",
            "set": lambda: pick(("{}", "{Red, Blue}")) if inner == "Color" else "{}",
            "list": lambda: pick(("[]", "[1, 2]", "[0]")),
            "Pair": lambda: f"Pair({of('int')}, {of('bool')})",
            "(int,": lambda: f"({of('int')}, {of('bool')})",
        }
        built: dict[str, list[Callable[[], str]]] = {
            "bool": [
                compared,
                lambda: f"(not {known('bool')})",
                lambda: f"({known('int')} < {of('int')})",
                lambda: f"({of('Key')} in {known('set Key')})",
                lambda: f"{known('Pair')}.flag",
            ],
            "int": [
                lambda: f"(({known('int')} + 1) % 3)",
                lambda: f"len({known('list int')})",
                lambda: f"{known('Pair')}.number",
            ],
            "Seq": [lambda: "({0}.next if {0} < 2 else {0})".format(known("Seq"))],
            "Order": [lambda: f"Put({of('Key')})"],
            "option": [lambda: f"(some {of(inner)})"],
            "set": [
                lambda: f"({known(type_)} {pick('+-')} {{{of(inner)}}})",
                lambda: f"{{{of(inner)}}}",
            ],
            "list": [
                lambda: f"({known(type_)}[:1] + [{of('int')}])",
                lambda: f"{known(type_)}[1:]",
            ],
        }
        kind = type_.partition(" ")[0]
        ways = [(4.0, lambda: known(type_))] + [(0.7, literals[kind]) for _ in {kind} & {*literals}]
        ways += [(3 / len(built[kind]), way) for way in built.get(kind, ()) if depth > 0]
        return str(self.one_of(*ways))

    def typed(self, place: Place) -> tuple[str, str]:
        """Return an expression whose type needs no context, and that type."""
        type_ = self.type()
        value = self.value(type_, place)
        if value in ("none", "{}", "[]", "zero"):
            raise Stuck
        return value, type_

    def condition(self, place: Place) -> tuple[str, dict[str, str]]:
        """Return a condition, and the names that it binds."""
        name, known = self.local(place), self.known
        found = self.one_of(
            (2, lambda: (self.value("bool", place), {})),
            (2, lambda: (f"{known('option Key', place)} is some {name}", {name: "Key"})),
            (2, lambda: (f"{known('option int', place)} is some {name}", {name: "int"})),
            (2, lambda: (f"{known('Order', place)} is Put({name})", {name: "Key"})),
        )
        assert isinstance(found, tuple)
        return found

    # --- statements ---

    def block(self, place: Place, length: int, first: list[str] | None = None) -> list[str]:
        lines = first or []
        for _ in range(length):
            lines += self.statement(place)
        return lines

    def ended(self, place: Place, length: int) -> list[str]:
        """Return a block that often ends with a jump."""
        lines = self.block(place, length)
        lines += self.observed(place) if place.kind == "task" and not lines else []
        with suppress(Stuck):
            lines += [self.jump(place)] if place.kind != "plain" and self.chance(0.45) else []
        return lines

    def jump(self, place: Place) -> str:
        if place.looping and self.chance(0.75):
            return self.random.choice(("break", "continue"))
        return f"return {self.value(place.result, place)}" if place.result else "return"

    def statement(self, place: Place) -> list[str]:
        nests, waits = place.depth < 3, place.kind == "task" and self.sites > 0
        found = self.one_of(
            (3, lambda: self.assignment(place)),
            (2 if place.kind != "operation" else 0.7, lambda: self.output(place)),
            (1, lambda: self.let(place)),
            (1.2 * ("Id" in self.types), lambda: self.fresh(place)),
            (1.5 * nests, lambda: self.branches(place)),
            (0.7 * nests, lambda: self.match(place)),
            (0.1, lambda: [f"assert {self.value('bool', place)} or {self.value('bool', place)}"]),
            (0.3 * (place.kind != "operation"), lambda: self.parallel(place)),
            (self.messages * (place.kind != "operation"), lambda: self.send(place)),
            (4 * waits, lambda: self.wait(place)),
            (2.5 * waits * nests, lambda: self.attempt(place)),
            ((3 + 4 * place.looping) * waits * nests, lambda: self.loop(place)),
            (0.001, lambda: ["pass"]),
        )
        assert isinstance(found, list)
        return found

    def assignment(self, place: Place) -> list[str]:
        name, type_ = self.random.choice(list(place.variables.items()))
        if (value := self.value(type_, place)) == name:
            raise Stuck
        return [f"{name} := {value}"]

    def output(self, place: Place) -> list[str]:
        name, type_ = self.random.choice(list(self.outputs.items()))
        return [f"output {name}({self.value(type_, place)})"]

    def observed(self, place: Place) -> list[str]:
        """Return, more often than not, an output of one of the latest locals."""
        latest = list(place.names.items())[-2:]
        lines = [f"output {o}({n})" for n, t in latest for o, u in self.outputs.items() if t == u]
        return [self.random.choice(lines)] if lines and self.chance(0.6) else []

    def parallel(self, place: Place) -> list[str]:
        name, (output, type_) = self.name(), self.random.choice(list(self.outputs.items()))
        domain = self.known(f"{'list' if type_ == 'int' else 'set'} {type_}", place)
        return [f"for {name} in {domain}: output {output}({name})"]

    def send(self, place: Place) -> list[str]:
        note = f"Note({self.value('bool', place)})"
        if "peer" in place.names:
            return [self.random.choice((f"reply {note}", f"send {note} to peer"))]
        return [self.random.choice((f"broadcast {note} to N", f"send {note} to self"))]

    def let(self, place: Place) -> list[str]:
        name, (value, type_) = self.local(place), self.typed(place)
        place.names[name] = type_
        annotation = f": {type_}" if len(value) % 2 else ""  # a draw would change every seed's spec
        return [f"let {name}{annotation} = {value}"]

    def fresh(self, place: Place) -> list[str]:
        name = self.local(place)
        place.names[name] = "Id"
        return [f"let {name} = fresh Id"]

    def branches(self, place: Place) -> list[str]:
        condition, names = self.condition(place)
        lines = indented(f"if {condition}:", self.ended(place.inner(**names), self.length()))
        if self.chance(0.4):
            lines += indented("else:", self.block(place.inner(), self.length()))
        return lines

    def match(self, place: Place) -> list[str]:
        subject, name = self.known("Order", place), self.local(place)
        put = self.ended(place.inner(**{name: "Key"}), 1)
        cases = indented(f"case Put({name}):", put)
        return indented(
            f"match {subject}:", cases + indented("case Drop:", self.block(place.inner(), 1))
        )

    def length(self) -> int:
        return self.random.choice((0, 1, 1, 2))

    def pick(self, place: Place) -> list[str]:
        name = self.local(place)

        def among(type_: str, domain: str) -> list[str]:
            safe = domain in ("Color", "{0, 1}") or place.kind == "plain" or self.chance(0.15)
            empty = "[]" if type_ == "int" else "{}"
            lines = [] if safe else [f"if {domain} = {empty}: {self.jump(place)}"]
            place.names[name] = type_
            return [*lines, f"pick {name} in {domain}"]

        found = self.one_of(
            (1, lambda: among("Color", "Color")),
            (1, lambda: among("int", "{0, 1}")),
            (3, lambda: among("Key", self.known("set Key", place))),
            (3, lambda: among("int", self.known("list int", place))),
        )
        assert isinstance(found, list)
        return found

    def wait(self, place: Place, calls: bool = False) -> list[str]:
        if not calls and self.chance(0.12):
            self.sites -= 1
            return [f"await sleep({self.random.choice(('10, 20', '5'))})"]
        options = self.calls + [p for p in self.procedures if p.sites <= self.sites + 1] * 4
        called = self.random.choice(options)
        arguments = ", ".join(self.value(one, place, 1) for one in called.parameters)
        text = f"await {called.name}({arguments})"
        text += " until answered" * ("." in called.name and self.chance(0.2))
        self.sites -= called.sites
        targets = [name for name, type_ in place.variables.items() if type_ == called.result]
        if called.result is None or self.chance(0.1):
            lines = [text]
        elif targets and self.chance(0.25):
            return [f"{self.random.choice(targets)} := {text}"]
        elif called.result == "(int, bool)" and self.chance(0.6):
            first, second = self.name(), self.name()
            place.names.update({first: "int", second: "bool"})
            lines = [f"let ({first}, {second}) = {text}"]
        elif called.result == place.result and place.depth and self.chance(0.3):
            return [f"if {self.value('bool', place)}: return {text}"]
        else:
            lines = [f"let {(name := self.local(place))} = {text}"]
            place.names[name] = called.result
        return lines + (self.pick(place) if "." in called.name and self.chance(0.08) else [])

    def attempt(self, place: Place) -> list[str]:
        inner = place.inner()
        first = self.wait(inner, calls=True)
        kept = {} if any(line.startswith("pick") for line in first) else dict(inner.names)
        body = self.block(inner, self.length(), first)
        otherwise = self.ended(place.inner(), self.length())
        if otherwise and otherwise[-1].startswith(("return", "break", "continue")):
            place.names.update(kept)
        return indented("try:", body) + indented("except Unknown:", otherwise)

    def loop(self, place: Place) -> list[str]:
        name, index, known = self.local(place), self.name(), self.known

        def repeat() -> tuple[str, dict[str, str]]:
            condition, names = self.condition(place) if self.chance(0.7) else ("true", {})
            return f"while {condition}:", names

        def over(domain: str, type_: str) -> tuple[str, dict[str, str]]:
            return f"for {name} in {domain}:", {name: type_}

        def numbered() -> tuple[str, dict[str, str]]:
            head = f"for ({index}, {name}) in enumerate({known('list int', place)}):"
            return head, {index: "int", name: "int"}

        found = self.one_of(
            (2, repeat),
            (1, lambda: over(self.random.choice(("range(2)", "range(1, 3)", "[2, 0]")), "int")),
            (0.3, lambda: over("Color", "Color")),
            (1, lambda: over(f"range({known('int', place)})", "int")),
            (2, lambda: over(f"range({known('Seq', place)})", "Seq")),
            (3, lambda: over(known("set Key", place), "Key")),
            (3, lambda: over(known("set Color", place), "Color")),
            (2, lambda: over(known("list int", place), "int")),
            (2, numbered),
        )
        assert isinstance(found, tuple)
        inner = replace(place.inner(**found[1]), looping=True)
        first = [f"if {self.value('bool', inner)}: break"] * self.chance(0.1)
        first += self.attempt(inner) if self.chance(0.4) else self.wait(inner)
        return indented(found[0], self.block(inner, self.length(), first) + self.observed(inner))

    # --- declarations ---

    def variables(self, stem: str) -> dict[str, str]:
        types = [t for t in self.types if t in ("bool", *_DEFAULTED)]
        return {self.name(stem): t for t in self.random.sample(types, 2)}

    def declared(self, name: str, type_: str) -> str:
        initial = _INITIAL.get(type_) if self.chance(0.65) else None
        return f"{name}: {type_}" + f" = {initial}" * bool(initial)

    def header(
        self, stem: str, variables: dict[str, str], kind: str
    ) -> tuple[str, Signature, Place]:
        place = Place(variables, kind=kind, result=self.type() if self.chance(0.65) else None)
        for _ in range(self.random.choice((0, 1, 1, 2))):
            place.names[self.local(place)] = self.type()
        signature = Signature(self.name(stem), tuple(place.names.values()), place.result)
        fields = ", ".join(f"{name}: {type_}" for name, type_ in place.names.items())
        return (
            f"{signature.name}({fields}){f': {place.result}' * bool(place.result)}:",
            signature,
            place,
        )

    def body(self, place: Place, first: list[str], length: int) -> list[str]:
        lines = self.block(place, length, first)
        lines += self.observed(place) if place.kind == "task" else []
        return lines + ([f"return {self.value(place.result, place)}"] if place.result else [])

    def service(self, name: str) -> list[str]:
        variables = self.variables("s")
        lines = [self.declared(*variable) for variable in variables.items()]
        self.atoms += self.about(variables, f"{name}.")
        for _ in range(self.random.randint(1, 2)):
            head, signature, place = self.header("op", variables, "operation")
            first = self.pick(place) if self.chance(0.25) else []
            body = self.body(place, first, self.random.choice((0, 1, 1, 2)) + (not place.result))
            lines += indented(f"operation {head}", body)
            self.calls.append(replace(signature, name=f"{name}.{signature.name}"))
            self.writing += self.calls[-1:] * (len(body) > 0 and " := " in body[0])
        return indented(f"service {name}:", lines)

    def bucket(self) -> list[str]:
        key, value = self.random.choice(
            (("int", "Key"), ("Seq", "int"), ("Key", "int"), ("int", "int"))
        )
        self.types += [one for one in (key, value) if one not in self.types]
        calls = [
            Signature("B.get", (key,), f"option {value}"),
            Signature("B.put", (key, value), None),
            Signature("B.put_if_absent", (key, value), "bool"),
            Signature("B.put_if_match", (key, value, value), "bool"),
            Signature("B.delete", (key,), None),
            *[Signature("B.next_key", ("option int",), "option int")] * (key == "int"),
        ]
        self.calls += self.random.sample(calls, 3)
        self.writing += calls[1:5]
        return [f"service B: Bucket of {key} to {value}"]

    def about(self, variables: dict[str, str], prefix: str) -> Iterator[str]:
        for name, type_ in variables.items():
            yield f"{prefix}{name} = {self.value(type_, Place({}), 0)}"

    def role(self) -> list[str]:
        variables, random = self.variables("v"), self.random
        failure = random.choice(("", "", "", "", " stops", " never crashes", " single"))
        kinds = ("", "durable ") if failure in ("", " single") else ("",)
        lines = [random.choice(kinds) + self.declared(*variable) for variable in variables.items()]
        self.atoms += self.about(variables, "n.")
        for _ in range(random.choice((0, 0, 0, 0, 1, 1, 2))):
            head, signature, place = self.header("p", variables, "task")
            self.sites = before = random.randint(1, 2)
            first = self.attempt(place) if self.chance(0.3) else self.wait(place)
            lines += indented(f"async procedure {head}", self.body(place, first, self.length()))
            self.procedures.append(replace(signature, sites=before - self.sites))
        events = ["request"] * 5 + ["every", "start"] + ["Note"] * 3 * self.messages
        events += ["recover"] * (len(kinds) > 1)
        tasks = dict.fromkeys(random.choice(events) for _ in range(random.choice((1, 1, 2))))
        for event in tasks:
            self.sites = random.randint(2, 4) // len(tasks)
            lines += self.task(event, Place(variables))
        plain = [one for one in events if one not in tasks and one != "every"]
        plain = {*random.sample(plain, min(len(plain), random.randint(0, 1)))}
        plain |= {"request"} if "request" not in tasks or self.chance(0.4) else set()
        for event in sorted(plain | ({"Note"} - {*tasks} if self.messages else set())):
            head, _, place = self.event(event, Place(variables, kind="plain"))
            first = [f"require {self.value('bool', place)}"] * self.chance(0.25)
            first += ["broadcast Note(true) to N"] * (self.messages and event == "request")
            lines += indented(f"on {head}:", self.block(place, 1, first))
        return indented(f"role N{failure}:", lines)

    def event(self, event: str, place: Place) -> tuple[str, str, Place]:
        """Return an event with its patterns, its name, and the place after it."""
        if event == "Note":
            return (
                "Note(flag) from peer",
                event,
                replace(place, names={"flag": "bool", "peer": "N"}),
            )
        if event != "request":
            return event, event, place
        name = self.name("Do")
        needed = [t for t in self.types if t in ("Key", "Id")]
        types = [self.type() for _ in range(self.random.randint(0, 1))] + needed[:1]
        fields = ", ".join(f"f{n}: {type_}" for n, type_ in enumerate(types))
        self.signatures.append(f"request {name}({fields})".removesuffix("()"))
        patterns = []
        for type_ in types:
            bound = self.local(place)
            if self.chance(0.1):
                patterns.append("_")
            elif type_ == "Order" and self.chance(0.4):
                place.names[bound] = "Key"
                patterns.append(f"Put({bound})")
            else:
                place.names[bound] = type_
                patterns.append(bound)
        return f"request {name}({', '.join(patterns)})".removesuffix("()"), name, place

    def task(self, event: str, place: Place) -> list[str]:
        head, name, place = self.event(event, place)
        keys = [key for key, type_ in place.names.items() if type_ in (*_KEYS, "N")]
        keys = [key for key in keys if self.chance(0.55)]
        head = "every 10 to 20" if event == "every" else f"async on {head}"
        head += f" by {', '.join(keys)}" * bool(keys)
        key = f"[{', '.join(self.quantified(place.names[key]) for key in keys)}]" * bool(keys)
        if event != "every" and self.chance(0.12):
            condition, names = self.condition(place)
            head += f" when {condition}"
            place.names.update(names)
        first = [f"require {self.value('bool', place)}"] * self.chance(0.08)
        first += self.pick(replace(place, kind="plain")) if self.chance(0.1) else []
        first += self.fresh(place) if "Id" in self.types and self.chance(0.6) else []
        lines, before = self.block(place, int(self.chance(0.3)), first), self.sites
        if self.chance(0.7):  # so that most tasks get to wait
            lines += self.random.choice((self.wait, self.attempt, self.loop))(place)
        while self.sites > 0:
            lines += self.statement(place)
        lines = self.block(place, self.length(), lines)
        for output, type_ in self.random.sample(list(self.outputs.items()), 2):
            if names := [n for n, t in place.names.items() if t == type_]:
                lines.append(f"output {output}({self.random.choice(names)})")
        self.atoms += [f"n.{name}.awaits{key} = none"] * 2 * (before > 0)
        if any(f"await {one.name}(" in line for one in self.calls for line in lines):
            self.atoms += [f"n.{name}.answered{key}"]
        return indented(f"{head}:", lines)

    @staticmethod
    def quantified(type_: str) -> str:
        return {
            "Key": "k",
            "N": "n",
            "bool": "true",
            "int": "1",
            "Color": "Red",
            "Order": "Drop",
        }.get(type_, "none")

    def claims(self, code: str) -> Iterator[str]:
        """Yield clauses over random atoms, some of which happen to hold."""
        atoms = self.atoms + [
            f"output {name}(_)" for name in self.outputs if f"output {name}" in code
        ]
        tasks = "".join(re.findall(r"^    (?:async on|every)(?s:.*)", code, re.M))
        for one in (one for one in self.writing if f"await {one.name}(" in tasks):
            atoms += [f"delayed({one.name}({', '.join('_' * len(one.parameters))}))"]
        for number in range(3):
            first, second = (
                self.random.choice(("{}", "not ({})")).format(a)
                for a in self.random.sample(atoms, 2)
            )
            clause = f"{first} or {second}"
            binders = ", ".join(
                ["n: N"] * ("n." in clause) + ["k: Key"] * ("k]" in clause or "[k" in clause)
            )
            yield f"safety claim{number}: {f'forall {binders}: ' * bool(binders)}{clause}"
        for name in (n for n, t in self.outputs.items() if t == "Id" and "fresh" in code):
            yield f"safety {name.lower()}: forall i: Id: output {name}(i) implies i in Id.used"
