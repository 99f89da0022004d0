"""Random links, clocks, quorums of a set, shared constants, and properties of steps and events."""

import re
from dataclasses import replace

from tests.end_to_end.data import Data
from tests.end_to_end.declarations import (
    BOOL,
    INT,
    WITH_SYSTEMS,
    Message,
    Place,
    Role,
    Type,
    option,
    set_of,
)

_NETWORKS = ("", "fifo", "fifo", "at most once", "reliable", "fifo, reliable")
_OVERRIDES = ("", "", "", "fifo", "at most once", "reliable", "unreliable")
_DRIFTS = (None, None, "0", "1 percent", "200 ppm", "30 percent")


class Systems(Data):
    """Adds them from the seed `WITH_SYSTEMS` on; below it, it draws nothing."""

    def _declare(self) -> None:
        super()._declare()
        self.systems = self.seed >= WITH_SYSTEMS
        self.network, self.drift = "", None
        self.links: dict[str, str] = {}
        self.constants: list[tuple[str, tuple[Type, ...], Type]] = []
        self.in_property = False
        if not self.systems:
            return
        r = self.random
        self.network, self.drift = r.choice(_NETWORKS), r.choice(_DRIFTS)
        self.links = {message.name: r.choice(_OVERRIDES) for message in self.messages}
        self.members = set_of(self.quorums[0][0])
        if self.chance(0.7):
            self.constants.append(("founders", (), self.members))
        for _ in range(r.randrange(3)):
            arguments = tuple(r.choice(self.scalars) for _ in range(r.choice((0, 1, 1, 2))))
            result = r.choice([*self.scalars, self.members, option(r.choice(self.simple))])
            self.constants.append((self.name("shared"), arguments, result))
        self.functions += [constant for constant in self.constants if constant[1]]
        for role in self.roles:
            if self.drift is not None and not role.timers and self.chance(0.7):
                role.timers.append((self.name("timer"), ()))

    def declarations(self) -> list[str]:
        """Return the top-level lines."""
        lines = [f"network {self.network}"] if self.network else []
        lines += [] if self.drift is None else [f"clocks drift {self.drift}"]
        for name, arguments, result in self.constants:
            parameters = ", ".join(f"a{i}: {type_}" for i, type_ in enumerate(arguments))
            lines.append(f"const {name}{f'({parameters})' if arguments else ''}: {result}")
            if name == "founders" and self.chance(0.5):
                lines.append("assume founded: founders != {}")
        return lines

    def delay(self) -> str:
        """Return the end of a timer's declaration."""
        if self.drift is None:
            return ""
        low = self.random.choice((1, 5, 40))
        return f" after {low} to {low * self.random.choice((1, 3))}"

    def values(self) -> list[tuple[str, Type]]:
        """Return the shared constants that are not functions."""
        return [(name, result) for name, arguments, result in self.constants if not arguments]

    def ambient(self) -> list[tuple[str, Type]]:
        """Return what all code of a role can read."""
        return self.values() + [("now", INT)] * (2 if self.drift else 0)

    def quantify(self, place: Place, name: str, type_: Type) -> Place:
        found = super().quantify(place, name, type_)
        role = next((role for role in self.roles if role.type == type_), None)
        if role is None or self.drift is None or not place.formula:
            return found
        return found.plus((f"{name}.now", INT), *self._deadlines(role, name))

    def _deadlines(self, role: Role, node: str) -> list[tuple[str, Type]]:
        return [(f"deadline({node}.{t})", option(INT)) for t, fields in role.timers if not fields]

    def condition(self, place: Place, depth: int) -> str | None:
        if self.systems and self.chance(0.3):
            makers = [self._includes_of]
            if self.in_property and place.formula:
                makers += [self._pending, self._pending, self._order, self._old, self._quorum_of]
            if (found := self.random.choice(makers)(place, depth)) is not None:
                return found
        return super().condition(place, depth)

    def _base(self, place: Place, depth: int) -> str | None:
        base = self.expression(self.members, place, min(depth, 1))
        return None if base == "{}" else base

    def _includes_of(self, place: Place, depth: int) -> str | None:
        votes, base = self._base(place, depth), self._base(place, depth)
        return None if None in (votes, base) else f"({votes} includes Many of {base})"

    def _quorum_of(self, place: Place, depth: int) -> str | None:
        base, quorum, member = self._base(place, 0), self.name("q"), self.name("m")
        inner = super().condition(self.quantify(place, member, self.members.parts[0]), 0)
        outer, within = self.random.choices(("forall", "exists"), k=2)
        if base is None or inner is None:
            return None
        return f"({outer} {quorum}: Many of {base}: {within} {member} in {quorum}: {inner})"

    def _old(self, place: Place, depth: int) -> str | None:
        kept = [x for x in place.readable if "." in x[0] and x[1] in (*self.scalars, option(INT))]
        if not kept:
            return None
        text, type_ = self.random.choice(kept)
        sign = "iff" if type_ == BOOL else "<=" if self.is_ordered(type_) else "="
        return f"(old({text}) {sign} {text})"

    def _event(self, place: Place, message: Message, ends: str) -> str:
        """Return a pattern for a message; collections are wildcards."""
        arguments = [
            self.expression(type_, replace(place, formula=False), 0)
            if type_ in self.scalars and self.chance(0.5)
            else None
            for _, type_ in message.fields
        ]
        fields = ", ".join(argument or "_" for argument in arguments)
        return f"{message.name}{f'({fields})' if arguments else ''}{ends}"

    def _ends(self, place: Place, route: tuple[str, str]) -> list[str]:
        """Return `from` and `to`, as far as nodes of these roles are at hand."""
        ends = []
        for word, role in zip(("from", "to"), route, strict=True):
            nodes = [t for t, type_ in place.readable if type_ == Type("role", role)]
            nodes = [node for node in nodes if re.fullmatch(r"\w+", node)]
            ends.append(f" {word} {self.random.choice(nodes)}" if nodes else "")
        return ends

    def _order_of(self, message: Message) -> str:
        words = self.links[message.name]
        words = self.network if words in ("", "reliable") else words
        return next((order for order in ("fifo", "at most once") if order in words), "any")

    def _pending(self, place: Place, depth: int) -> str | None:
        r = self.random
        linked = [message for message in self.messages if self._order_of(message) != "any"]
        if not linked:
            return None
        message = r.choice(linked)
        route = r.choice(message.routes)
        ends = self._ends(place, route)
        fifo = [m for m in linked if self._order_of(m) == "fifo" and route in m.routes]
        if message in fifo and all(ends) and self.chance(0.5):
            first, second = (
                self._event(place, m, "".join(ends)) for m in (message, r.choice(fifo))
            )
            return f"(pending {first} before pending {second})"
        copy = "pending " + self._event(
            place, message, "".join(e for e in ends if self.chance(0.6))
        )
        return r.choice((f"({copy})", f"repeated({copy})", f"(size({copy}) > {r.randrange(3)})"))

    def _order(self, place: Place, depth: int) -> str | None:
        r = self.random
        first, second = r.choices(self.messages, k=2)
        _, to = self._ends(place, r.choice(first.routes))
        if to and self.chance(0.5):
            return f"repeated(sent {self._event(place, first, to)})"
        return (
            f"(sent {self._event(place, first, '')} before sent {self._event(place, second, '')})"
        )
