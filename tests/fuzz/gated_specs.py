"""The specs of `liveness` on all kinds of link, with clocks, and with services.

One event of the chain leads to a *gate*: a deadline, a call or the like, which must be passed
before the chain goes on. Each gate comes with the steps that prove this, and is sometimes broken.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from tests.fuzz.construct_specs import ConstructSpec, filled
from tests.fuzz.liveness import Event, Spec


@dataclass(frozen=True)
class Gate:
    """`members` are as the forms of `construct_specs`, and go into the role of the gated event.

    One of `waits` holds until the gate is passed. In those and in `steps`, `n` is the node, and
    `_about` fills in the words in capitals. Elsewhere, `[[a|b]]` is any of its parts, and `<<a|b>>`
    mostly the first.
    """

    members: str
    waits: tuple[str, ...] = ()
    steps: tuple[str, ...] = ()
    declarations: str = ""
    fair: str = ""


_POLL = "timer poll after [[10 to 20|200 to 300]]\n"
_STORE = (
    "service S:\n held: bool\n operation put(x: bool): held := x\n operation get(): bool = held"
)
_PUTS, _GETS = "n.TASK.awaits = S.put", "n.TASK.awaits = S.get"

_ECHO = Gate(
    "echoed: bool\non EVENT:\n GO\n send Echo to self\n"
    "on Echo<< when not echoed|>>:\n echoed := <<true|not echoed>>\n send Echo to self",
    steps=("every Echo shrinks e: ROLE where not e.echoed",),
    declarations="message Echo[[| reliable| fifo| at most once]]",
)
_REQUEST = Gate(
    "durable open: bool\non EVENT: open := true\n"
    "on request Release when open<<| and flag>>:\n GO\n <<pass|open := false>>",
    ("n.open",),
    ("never owed(n.Release)",),
    "request Release",
    "<<Release|>>",
)
_QUESTION = Gate(
    f"{_POLL}on EVENT: arm poll<< if idle|>>\n"
    "on timeout poll:\n if ask ready(<<true|flag>>):\n  GO\n else: <<arm poll|pass>>",
    ("armed(n.poll)",),
    ("never owed(n.ready(true), true)", "never armed(n.poll)"),
    "ask ready(x: bool): bool",
    "<<ready|>>",
)
_WATCHDOG = Gate(
    "timer suspect after <<900 to 1000|300 to 400|15 to 15>>\n"
    "on EVENT:\n GO\n arm suspect<<| if idle>>\non timeout suspect: done := false",
    steps=(
        "shrinks not (ATOM or (n.done and due_before(a.t0, n.suspect)))",
        "never armed(a.t0) and not (ATOM or (n.done and due_before(a.t0, n.suspect)))",
    ),
)
_POLLED_LEASE = Gate(
    f"{_POLL}leased: bool\nuntil: int\non EVENT:\n if <<not leased|true>>:\n  leased := true\n"
    "  until := now + [[30|500]]\n arm poll if idle\n"
    "on timeout poll:\n if now <<>|<>> until:\n  GO\n else: <<arm poll|pass>>\n"
    "<<|on request Nudge: until := now + 500>>",
    ("armed(n.poll)",),
    (
        "shrinks not n.leased",
        "shrinks n.now <= n.until",
        "never n.now <= n.until",
        "never armed(n.poll)",
    ),
)
_TIMED_LEASE = Gate(
    "timer lapse after <<500|499>> to 600\nuntil: int\n"
    "on EVENT:\n until := now + <<500|400>>\n arm lapse<<| if idle>>\n"
    "on timeout lapse when now <<>=|>>> until:\n GO",
    ("armed(n.lapse)",),
    (
        "inductive deadline(n.lapse) is none or deadline(n.lapse) = some n.until",
        "inductive not (armed(n.lapse) and ATOM or EARLY and (armed(n.lapse) or ATOM))",
        "never armed(n.lapse)",
    ),
)
_CALLS = (
    Gate(
        "async on EVENT:\n await S.put([[true|flag]])<< until answered|>>\n GO",
        (_PUTS,),
        (f"never {_PUTS}",),
        _STORE,
    ),
    Gate(
        "async on EVENT:\n AGAIN\n try: await S.put([[true|flag]])\n"
        " except Unknown: [[return|pass]]\n GO",
        (_PUTS,),
        (f"never {_PUTS}",),
        _STORE,
    ),
    Gate(
        "async on EVENT:\n while true:\n  try:\n   await S.get()\n   break\n"
        "  except Unknown: <<continue|return|await sleep(10, 20)>>\n GO",
        (_GETS,),
        (f"never {_GETS}",),
        _STORE,
    ),
    Gate(
        "async on EVENT:\n await S.put(<<true|flag>>)<< until answered|>>\n"
        " let held = await S.get() until answered\n if held:\n  GO",
        (_PUTS, _GETS),
        (
            "inductive not delayed(S.put(false))",
            "inductive n.TASK.awaits = none implies not n.TASK.answered",
            f"inductive {_GETS} or ({_PUTS} and n.TASK.answered) implies S.held",
            f"inductive {_GETS} and n.TASK.answered implies n.TASK.get_answer",
            f"never {_GETS}",
            f"never {_PUTS}",
        ),
        _STORE,
    ),
    Gate(
        "async procedure swapped(): bool:\n return await S.put(true)<< until answered|>>\n"
        "async on EVENT:\n flag := await swapped()\n GO",
        (_PUTS,),
        (f"never {_PUTS}",),
        "service S:\n held: bool\n operation put(x: bool): bool:\n"
        "  let was = held\n  held := x\n  return was",
    ),
    Gate(
        "<<durable |>>open: bool\non EVENT: open := true\n"
        "every 10 to 20:\n if open:\n  await S.put(true)\n  GO",
        ("n.open",),
        (
            "inductive n is new or DOWN or n.every.awaits = S.put or armed(n.every)",
            "never n.every.awaits = S.put",
            "never armed(n.every) and n.open",
        ),
        _STORE,
    ),
    Gate(
        "async on EVENT:\n let id = fresh Id\n try: await S.put(true, id)[[| until answered]]\n"
        " except Unknown:\n  AGAIN\n  return\n GO",
        (_PUTS,),
        (f"never {_PUTS}",),
        "opaque Id\nservice S: Bucket of bool to Id",
    ),
)
_PLAIN = Gate("on EVENT:\n GO")

_GATES = {
    "links": (*[_PLAIN] * 5, _ECHO, _REQUEST, _QUESTION),
    "clocks": (_PLAIN, _WATCHDOG, _POLLED_LEASE, _POLLED_LEASE, _TIMED_LEASE),
    "services": _CALLS,
}
_LINKS = ("", " fifo", " at most once")

_CHOICES = (
    ("choose x: bool where x = a.flag", "always a.flag = x"),
    ("choose m: A where forall o: A: not (o.flag and not m.flag)", "always m.flag or not a.flag"),
    ("choose m: A where forall o: A: not (o.flag = m.flag)",),  # no such node exists
    ("choose m: A where m.began", "always m.began"),
)


class GatedSpec(ConstructSpec):
    """A spec of one of the families `links`, `clocks` and `services`."""

    failures = ("", "", " stops", *[" never crashes"] * 3, *[" single never crashes"] * 3)

    def __init__(self, seed: int, family: str) -> None:
        self._family = family
        super().__init__(seed)

    def _varied(self, text: str) -> str:
        def usual(found: re.Match[str]) -> str:
            first, *others = found[1].split("|")
            return first if self._chance(0.88) else self._random.choice(others)

        text = re.sub(r"\[\[(.*?)\]\]", lambda m: self._random.choice(m[1].split("|")), text)
        return re.sub(r"<<(.*?\|.*?)>>(?!>)", usual, text)

    def _chain(self) -> Iterator[Event]:
        choice = self._random.choice
        self._gate = gate = choice(_GATES[self._family])
        self._byzantine &= self._family == "links"
        self._stable |= gate in (_ECHO, _WATCHDOG)
        self._always = gate is _WATCHDOG or (self._always and self._chance(0.3))
        shapes = (
            ("tM", "tM", "M", "MM", "Mt", "tMM")
            if self._family == "links"
            else ("t", "t", "tM", "M")
        )
        events, role = list[Event](), "A"
        for number, kind in enumerate("tM" if gate is _WATCHDOG else choice(shapes)):
            field = "" if kind == "t" else choice(("", "", "", "bool", "option bool"))
            resent = any(event.link is None for event in events)
            link = choice(_LINKS) + " reliable" * self._chance(0.4 if resent else 0.9)
            source, role = role, role if kind == "t" else choice(self.roles)
            events.append(
                Event(f"{kind}{number}", source, role, field, None if kind == "t" else link)
            )
        self._gated = events[-1] if gate is _WATCHDOG else choice(events)
        by_sender = self._gated.link is not None and "async on" in gate.members
        self._keyed = by_sender and self._chance(0.3)
        return iter(events)

    def _cause(self, event: Event, received: Event | None = None) -> list[str]:
        return super()._cause(event, None if received == self._gated else received)

    def _add(self, role: str, head: str, body: list[str]) -> None:
        """Leave most handlers undisturbed, or too few claims would be true."""
        if self._chance(0.35):
            super()._add(role, head, body)
        else:
            once = " when not began" * (head == "request Go" and self._chance(0.7))
            self._handlers[role].append((head + once, body))

    def _handle(self, event: Event, head: str, body: list[str]) -> None:
        if event != self._gated or self._gate is _PLAIN:
            self._add(event.role, head, body)
            return
        parts = {"GO": body, "AGAIN": self._cause(event) if event.source == event.role else []}
        head += " from peer by peer" * self._keyed
        form = self._varied(self._gate.members).replace("EVENT", head)
        self._members[event.role] += filled(form, parts)

    def _environment(self, text: str) -> Iterator[str]:
        yield from filled(self._varied(self._gate.declarations), {})
        if self._family == "clocks" or (self._family == "services" and self._chance(0.08)):
            bounds = "" if "assume" in text else "<<|, timers late 5>>"
            bounds += "" if re.search("assume|fifo|reliable", text) else "<<|, messages within 5>>"
            yield self._varied(f"clocks drift [[0|1 percent|100 ppm, skew 20]]{bounds}")

    def _clauses(self) -> str:
        clauses, fair = Spec._clauses(self), self._varied(self._gate.fair)
        if self._family == "services" and "without" not in clauses:
            clauses += self._varied("<<| without S>>")
        return clauses + f" with fair {fair}" * bool(fair)

    def _about(self, formula: str) -> str:
        event = self._gated
        down = "false" if "never" in self._failures[event.role] else "n is down"
        words = {"TASK": event.name, "ATOM": event.atom, "ROLE": event.role, "DOWN": down}
        words["EARLY"] = "not a.began" if self._requested else "a is new"
        if self._keyed:
            formula = re.sub(r"TASK\.\w+", rf"\g<0>[{event.source.lower()}]", formula)
        formula = re.sub("|".join(words), lambda found: words[found[0]], formula)
        return re.sub(r"\bn\b", event.role.lower(), formula)

    def _waits(self, event: Event) -> list[str]:
        own = self._gate.waits if event == self._gated else ()
        return [*super()._waits(event), *map(self._about, own)]

    def _steps(self, event: Event, waiting: str) -> list[str]:
        own = self._gate.steps if event == self._gated else ()
        return [*map(self._about, own), *super()._steps(event, waiting)]

    @property
    def candidates(self) -> list[str]:
        found = [*(self._random.choice(_CHOICES) if self._chance(0.2) else ()), *super().candidates]
        # Each candidate takes time, so leave out those that a proof rarely needs.
        lasting = [step for step in found if step.startswith(f"inductive {self._premise} implies")]
        needless = lasting[1:] if self._events[0].link is None else lasting[:-1]
        needless += (s for s in found if s.startswith("always not") and self._chance(0.7))
        found = [step for step in found if step not in needless]
        if self._gate is _WATCHDOG:  # the timer must go on after the goal
            return [re.sub(r"^(inductive .*)\w\.done or ", r"\1", step) for step in found]
        return found
