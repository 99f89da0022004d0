"""Random chains of versions of one service, as data and as specs.

Each version changes a few things of the one before it, or goes back to the one before that.
"""

from dataclasses import dataclass, field, replace

ELEMENTS = ("Seat", "Target", "Booking", "(Colour, Seat)")
CONTAINERS = {
    "set": "set {}",
    "counts": "map {} to int",
    "rows": "map int to option {}",
    "list": "list {}",
}
OPERATIONS = {
    "set": {
        "add": "(x: {T}): bool:\n        let had = x in {v}\n        {v} += x\n        return had",
        "remove": "(x: {T}): {v} -= x",
        "all": "(): set {T} = {v}",
    },
    "counts": {"bump": "(x: {T}): int:\n        {v}[x] += 1\n        return {v}[x]"},
    "rows": {
        "put": "(k: int, x: {T}): {v}[k] := some x",
        "get": "(k: int): option {T} = {v}[k]",
    },
    "list": {"append": "(x: {T}): {v} += [x]", "all": "(): list {T} = {v}"},
}
CASES = ("Range", "Open")
FORMS = ("plain", "grouped", "imported", "grouped and imported")
"""How the service is declared. The groups are the members of the enum `Zone`."""


@dataclass(frozen=True)
class Field:
    """A field of a record or case. One that a later version has added has a `default`."""

    name: str
    type: str = "int"
    default: int | None = None

    def __str__(self):
        return f"{self.name}: {self.type}" + ("" if self.default is None else f" = {self.default}")


@dataclass(frozen=True)
class Variable:
    """A variable of the service: a container of elements."""

    name: str
    container: str
    element: str


@dataclass(frozen=True)
class Version:
    """A version. `mode` is that of the upgrade to it, and `cap` the value of its parameter, if any.

    `step` is a constant of its code, which gives each version that is no revert its own hash.
    `form` is one of `FORMS`.
    """

    step: int
    variables: tuple[Variable, ...]
    records: dict[str, tuple[Field, ...]] = field(
        default_factory=lambda: {
            "Seat": (Field("row"), Field("number")),
            "Booking": (Field("seat", "Seat"), Field("other", "Seat")),
            "Range": (Field("start"), Field("stop")),
        }
    )
    colours: tuple[str, ...] = ("Red", "Green")
    cap: int | None = 5
    mode: str = "rolling"
    migrates: bool = False
    form: str = "plain"
    zones: tuple[str, ...] = ("East", "West")

    @property
    def is_grouped(self):
        return "grouped" in self.form

    def _declared(self, record):
        return f"{record}({', '.join(map(str, self.records[record]))})"

    @property
    def files(self):
        """The spec, and the file that it imports, if any, by the name of that file."""
        cases = [self._declared(name) for name in CASES if name in self.records]
        cap = "" if self.cap is None else " + cap"
        requests = ["request Count"]
        service = ["total: int"]
        service += [
            f"{one.name}: {CONTAINERS[one.container].format(one.element)}" for one in self.variables
        ]
        if self.migrates:
            service.append("on upgrade: total := old(total) + 1000")
        service.append(
            f"operation count(): int:\n        total += {self.step}{cap}\n        return total"
        )
        shop = "Shop[zone]" if self.is_grouped else "Shop"
        handlers = [("Count", f"await {shop}.count()")]
        for one in self.variables:
            for verb, template in OPERATIONS[one.container].items():
                operation = f"{verb}_{one.name}"
                request = f"{verb.title()}{one.name.title()}"
                code = template.format(T=one.element, v=one.name)
                known = {"k": "int", "x": one.element}
                fields = {name: type_ for name, type_ in known.items() if f"{name}: " in template}
                declared = ", ".join(f"{name}: {type_}" for name, type_ in fields.items())
                given = ", ".join(fields)
                requests.append(f"request {request}" + (f"({declared})" if fields else ""))
                service.append(f"operation {operation}{code}")
                pattern = request + (f"({given})" if fields else "")
                handlers.append((pattern, f"await {shop}.{operation}({given})"))
        types = [
            f"enum Colour: {', '.join(self.colours)}",
            f"record {self._declared('Seat')}",
            f"record {self._declared('Booking')}",
            f"union Target: Whole, {', '.join(cases)}",
        ]
        body = [f"    {line}" for line in service]
        head = "service Shop by Zone:" if self.is_grouped else "service Shop:"
        every = "forall zone: Zone: " if self.is_grouped else ""
        claim = f"safety natural: {every}{shop}.total >= 0"
        shared = [*types, head, *body, claim]
        library = {}
        if "imported" in self.form:
            name = f"shop_{self.step}"
            own = [*types, "service Store:", *body, "safety natural: Store.total >= 0"]
            library[f"{name}.accord"] = "\n".join(["protocol Library", *own, ""])
            shared = [f"import {name}", f"{head} Store"]
        lines = [
            "protocol Chain",
            *(() if self.cap is None else ("parameter cap",)),
            *((f"enum Zone: {', '.join(self.zones)}",) if self.is_grouped else ()),
            *shared,
            *requests,
            "role Web:",
        ]
        for pattern, call in handlers:
            lines.append(f"    async on request {pattern}:")
            lines += ["        pick zone in Zone"] if self.is_grouped else []
            lines.append(f"        {call}")
        return "\n".join(lines) + "\n", library


def _variable(random, name):
    return Variable(name, random.choice([*CONTAINERS, "set", "counts"]), random.choice(ELEMENTS))


def _inserted(random, parts, part):
    at = random.randrange(len(parts) + 1)
    return (*parts[:at], part, *parts[at:])


def _changed_fields(random, fields, number):
    match random.choice(("same", "same", "reversed", "reversed", "shuffled", "added", "default")):
        case "reversed":
            return fields[::-1]
        case "shuffled":
            return tuple(random.sample(fields, len(fields)))
        case "added":
            return _inserted(random, fields, Field(f"extra{number}", default=random.randrange(2)))
        case "default":
            return tuple(
                f if f.default is None else replace(f, default=1 - f.default) for f in fields
            )
    return fields


def _changed(random, chain):
    last, number = chain[-1], len(chain)
    records = {name: _changed_fields(random, own, number) for name, own in last.records.items()}
    if random.random() < 0.3:
        records.setdefault("Open", (Field("seat", "Seat"), Field("start")))
    colours = tuple(random.sample(last.colours, len(last.colours)))
    if random.random() < 0.3:
        colours = _inserted(random, colours, f"Colour{number}")
    variables = tuple(one for one in last.variables if random.random() < 0.92)
    if random.random() < 0.4:
        variables += (_variable(random, f"added{number}"),)
    dropped = [one for one in chain[0].variables if one not in last.variables]
    if dropped and random.random() < 0.2:
        variables += (dropped[0],)
    cap = last.cap
    if random.random() < 0.4:
        cap = random.randrange(9) if cap is None else None
    migrates = random.random() < 0.15
    mode = "stop" if migrates or random.random() < 0.15 else "rolling"
    return Version(number + 1, variables, records, colours, cap, mode, migrates)


def _values(version):
    """Return what determines the values that a version can represent."""
    fields = {name: {one.name for one in own} for name, own in version.records.items()}
    return fields, set(version.colours)


def _in_form(chain, form):
    """Yield the versions in another form. Neither groups nor an import allow a migration."""
    for version in chain:
        zones = ("East", "North", "West") if len(version.colours) > 2 else version.zones
        cap = None if "imported" in form else version.cap  # a library can't have a parameter
        yield replace(version, form=form, zones=zones, cap=cap, migrates=False)


def random_chain(random, reverts=True, form="plain"):
    """Return three or four versions."""
    chain = [Version(1, tuple(_variable(random, name) for name in ("one", "two", "three")))]
    for _ in range(random.choice((2, 3))):
        can_revert = reverts and len(chain) > 1 and _values(chain[-2]) == _values(chain[-1])
        if can_revert and random.random() < 0.6:
            mode = random.choice(("rolling", "rolling", "stop"))
            cap = chain[-2].cap
            if cap is not None and chain[-1].cap is None:
                cap += 1
            chain.append(replace(chain[-2], mode=mode, migrates=False, cap=cap))
        else:
            chain.append(_changed(random, chain))
    return chain if form == "plain" else [*_in_form(chain, form)]
