"""The specs of `liveness`, with questions, picks and the other statements in their handlers."""

import re
from collections import defaultdict
from collections.abc import Iterator
from random import Random

from tests.fuzz.companions import COMPANIONS, Formulas
from tests.fuzz.liveness import Event, Spec, written

_DECLARATIONS = {
    "ok": "ask ok(): bool",
    "allowed": "ask allowed(right: Right): bool",
    "lookup": "ask lookup(): option bool",
    "verdict": "ask verdict(): Answer",
    "amount": "ask amount(): int",
    "healthy": "ask healthy(view: View): bool",
    "Right": 'enum Right:\n    """Access."""\n    Read, Write,',
    "Answer": 'union Answer:\n    """A verdict."""\n    No, Yes(sure: bool)',
    "Pair": "record Pair(left: bool, right: bool = true,)",
    "View": "counter View",
    "Ballot": "ordered Ballot",
    "Token": "opaque Token",
    "Told": "output Told(what: bool)",
    "favoured": "const favoured(view: View): A",
    "LIMIT": "const LIMIT: int = 1",
    "spare": "parameter spare: spare < total A",
    "Most": "quorum Most of A: size >= total // 2 + 1\nfact enough: Most survives 0",
    "flipped": "function flipped(x: bool): bool = not x",
    "asked": "definition asked: exists a: A: not a.began",
    "ever": "history ever: exists a: A: a.flag",
    "witnessed": "ghost witnessed: bool",
    "strict": "const strict: bool default true",
    "Epoch": "ordered Epoch owned by A",
    "Shown": "output Shown volatile",
    "Ping": "message Ping(x: bool) unreliable",
    "Pong": "message Pong(x: bool) at most once",
    "Nudge": "request Nudge",
    "slack": "parameter slack",
    "sign": "const sign(x: bool): bool\nassume signed: sign(true) or sign(false)",
}
"""Declarations, by the name whose use needs them."""

_MEMBERS = {
    "view": "durable view: View",
    "ballot": "durable ballot: Ballot",
    "last": "last: option bool",
    "seen": "seen: set bool",
    "table": "table: map bool to bool",
    "items": "items: list bool",
    "pair": "pair: Pair = Pair(false, false)",
    "both": "both: (bool, bool) = (false, true)",
    "count": "count: int",
    "token": "const token: Token",
    "noted": "ghost noted: bool",
    "toggle": "procedure toggle(): flag := not flag",
    "epoch": "epoch: Epoch",
    "Ping": "on Ping(x) from n: ROLE: flag := x",
    "Pong": "on Pong(_): pass",
    "Busy": 'state Idle (initial)\nstate Busy:\n """At work."""\n on request Nudge: become Idle',
    "agrees_with": "function agrees_with(x: (bool)): bool = x = flag",
}
"""The same for the members of a role."""

_CONDITIONS = (
    *("ask ok()", "not ask ok()", "ask allowed(Write)", "ask allowed(Read)") * 2,
    "ask allowed(Write if flag else Read)",
    "ask lookup() is some true",
    "ask verdict() is Yes(_)",
    "ask amount() > 1",
    "ask healthy(view)",
    "flag or ask ok()",
)

_FORMS = (
    *["on EVENT when ASK:\n GO"] * 2,
    *["on EVENT when ASK:\n GO\non EVENT:\n RETRY"] * 2,
    *["on EVENT when ASK:\n GO\non EVENT when ASK:\n RETRY"] * 2,
    "on EVENT when ask ok():\n GO\non EVENT when not ask ok():\n GO",
    "on EVENT when ask allowed(Write):\n RETRY\non EVENT when ask allowed(Read):\n GO",
    *["on EVENT:\n if ASK:\n  GO\n else:\n  RETRY"] * 3,
    *["on EVENT:\n if ASK:\n  GO\n else:\n  RETRY\n  GO"] * 3,
    *["on EVENT when ASK:\n GO\non EVENT:\n RETRY\n GO"] * 2,
    "on EVENT:\n pick c in {true, false}\n if c:\n  GO\n else:\n  RETRY\n  GO",
    "on EVENT:\n require ASK\n GO",
    "on EVENT:\n let answer = ASK\n require answer or not flag\n GO\non EVENT:\n pass",
    "on EVENT:\n let answer = ask lookup()\n last := answer\n GO",
    "on EVENT:\n let a = ask verdict()\n match a:\n  case Yes(true):\n   GO\n  case _:\n   RETRY",
    "on EVENT:\n pick c in {true, false}\n if c:\n  GO\n else:\n  RETRY",
    "on EVENT:\n pick c in bool\n if c:\n  GO\n else:\n  RETRY",
    "on EVENT:\n pick c in [false, true] where c or flag\n if c:\n  GO\n else:\n  RETRY",
    "on EVENT:\n pick (c, d) in {(true, flag), (flag, true)}\n if c or d:\n  GO",
    "on EVENT:\n pick r in {Read, Write}\n require ask allowed(r)\n GO\non EVENT:\n RETRY",
    "on EVENT:\n pick c in seen\n GO\non EVENT:\n seen += true\n RETRY",
    "on EVENT:\n pick b in Ballot where b > ballot\n if ASK:\n  GO\n else:\n  ballot := b\n  AGAIN",
    "on EVENT:\n assume flag\n require flag\n GO",
    "on EVENT:\n require not flag\n assume not flag\n GO",
    "on EVENT:\n if max({0, 1}, key=lambda n: 0) = 0:\n  GO\n else:\n  RETRY",
)
"""Handlers around a body, `GO`. `AGAIN` repeats the event; `RETRY` may also raise a counter."""

_RAISES = (
    "pass",
    "pass",
    "view := view.next",
    "view += 1\nflag := favoured(view) = favoured(zero)",
)

_EFFECTS = (
    "seen += flag",
    "seen := {x: bool where x != flag} - {not x for x in seen}",
    "table[flag] := true\nclear table[key] where key != flag",
    "table := {true: flag}",
    "table := {x: flag for x in {true}}",
    "items := [not x for x in [flag, true]][1:]",
    "pair := Pair(left=not flag, right=pair.left)",
    "let (one, other) = both\nboth := (other, one)",
    "last := some flag if last is none else none",
    "match last:\n case none: flag := true\n case some x: flag := x",
    "count := min(count + 1, LIMIT)",
    "count := sum(1 for x in seen) % 2",
    "flag := token = token and spare >= 0",
    "flag := {n: A where true} includes Most",
    "flag := forall x in seen: x implies flipped(flag)",
    "for x in {true, false}: table[x] := flag",
    "noted := asked",
    "assert flag or not flag",
    "output Told(flag)",
    "toggle()",
    "become Busy",
)

_RARE_EFFECTS = (
    "items.append(flag)\nitems := items[-1:]",
    "if last is some: flag := true\nelif last is not none: unreachable",
    "flag := 0 <= 2 * count < 2 iff true not in seen",
    "seen -= flag\nflag := forall x, y in seen: x = y",
    "flag := strict = strict and epoch.owner = epoch.owner",
    "noted := ever",
    "noted := exists q: Most of {n: A where true}: exists n: A: n in q",
    "witnessed := output Shown\noutput Shown",
    "witnessed := sent Ping(true)\nsend Ping(flag) to self",
    "if not done: send Pong(flag) to self\nnoted := any(x for pending Pong(x))",
    "flag := abs(count - size(seen)) = total(A) - 1 + slack",
    "flag := is_prefix(items, [true, flag,]) and set(items) <= {flag,}",
    "flag := all(n < 1 for n in list(range(count)) if n >= 0)",
    "let top = max((i for (i, x) in enumerate(items) where x), default=0)\nflag := top < len(seen)",
    "flag := {n: A where flag} includes Most of A",
    "match count - 1:\n case -1 if flag: count := 1\n case 0: flag := true\n case _: pass",
    "table := {true: flag, false: true,}\nflag := table[flag,]\nclear table[key,] where key",
    "flag := agrees_with(sign(flag),)",
    "if Pair(flag) is Pair(true, _,): flag := false",
)
"""These have their own source of randomness, so a new one leaves most specs as they are."""

_CLOCKS = ("1 percent", "100 ppm, skew 2")


def filled(form: str, parts: dict[str, list[str]]) -> Iterator[str]:
    """Yield the lines of a form, with the lines of `parts` for its words, and full indentation."""
    for line in form.splitlines():
        indent = "    " * (len(line) - len(line.lstrip()))
        yield from (indent + part for part in parts.get(line.strip(), [line.strip()]))


def _needed(table: dict[str, str], text: str) -> list[str]:
    found = list[str]()
    for name, declaration in table.items():
        if re.search(rf"\b{name}\b", "\n".join((text, *found))):
            found.append(declaration)
    return found


def _staying_down(head: re.Match[str]) -> str:
    if "without " in head[0]:
        return head[0].replace("without ", "without recover, ")
    return f"{head[0]} without recover"


class ConstructSpec(Spec):
    """A spec of `liveness` in which the handlers of the chain have more forms."""

    lengths, role_counts = (1, 1, 1, 2), (1, 1, 1, 2)
    failures = ("", " stops", *[" never crashes"] * 3, *[" single never crashes"] * 3)

    def __init__(self, seed: int) -> None:
        self._rare = Random(f"rare {seed}")
        self._members = defaultdict[str, list[str]](list)  # further lines of each role
        super().__init__(seed, all_forms=True)
        if "on recover" in self.text and Random(f"down {seed}").random() < 0.15:
            self.text = re.sub(r"(?m)^eventually .*(?=:$)", _staying_down, self.text)
        self.sizes = {
            role: 1 + (seed % 16 == n and "single" not in self._failures[role])
            for n, role in enumerate(self.roles)
        }
        has_ghosts = re.search("noted|witnessed", self.text)
        kind = COMPANIONS[seed % len(COMPANIONS)] or (has_ghosts and Formulas)
        self.companion = kind and kind(self.text, self.sizes, self._rare)

    def _handle(self, event: Event, head: str, body: list[str]) -> None:
        choice = self._random.choice
        if self._chance(0.4):
            body = [*body, *filled(choice(_EFFECTS), {})]
        if self._rare.random() < 0.15:
            body = [*body, *filled(self._rare.choice(_RARE_EFFECTS), {})]
        if self._chance(0.15):
            self._add(event.role, head, body)
            return
        again = self._cause(event) if event.source == event.role else ["pass"]
        parts = {"GO": body, "AGAIN": again, "RETRY": [*choice(_RAISES).splitlines(), *again]}
        form = re.sub("ASK", lambda _: choice(_CONDITIONS), choice(_FORMS).replace("EVENT", head))
        form = form.replace("> 1", self._rare.choice(("> 1", "< 5")))  # zero is not always enough
        for line in filled(form, parts):
            if line.startswith("on "):
                self._handlers[event.role].append((line[3:-1], []))
            else:
                self._handlers[event.role][-1][1].append(line[4:])

    def _declarations(self) -> Iterator[str]:
        lines = list[str]()
        for line in super()._declarations():
            if line.startswith("role B"):
                lines += (f"    {one}" for one in self._members["A"])
            lines.append(line)
            if line.startswith("role "):
                used = str(self._handlers[line[5]])
                members = filled("\n".join(_needed(_MEMBERS, used)), {})
                lines += (f"    {one}".replace("ROLE", line[5]) for one in members)
                lines += ["    durable state"] * ("Busy" in used and self._rare.random() < 0.5)
        lines += (f"    {one}" for one in self._members[self.roles[-1]])
        text = "\n".join(lines)
        lines += _needed(_DECLARATIONS, text)
        lines += self._environment(text)
        self._questions = [name for name in ("ok", "allowed") if f"ask {name}(" in text]
        yield from lines

    def _environment(self, text: str) -> Iterator[str]:
        yield from ["network at most once"] * (self._chance(0.05) and "fifo" not in text)
        yield from [f"clocks drift {self._rare.choice(_CLOCKS)}"] * self._chance(0.03)

    @property
    def families(self) -> list[str]:
        """The assumptions that the way to the goal depends on."""
        words = " ".join(event.link or "" for event in self._events)
        words += " at most once" * (
            "network at most once" in self.text and "message M" in self.text
        )
        found = [word for word in ("reliable", "fifo", "at most once") if word in words]
        return found + ["clocks"] * ("clocks" in self.text) + ["services"] * ("await" in self.text)

    def sequel(self) -> str:
        """Return a claim that a proof derives from `ends`, rightly or not; or nothing."""
        if self._rare.random() < 0.7:
            return ""
        head, nodes, claim = self.text.splitlines()[-3:]
        head, choice = head.replace("ends", "follows"), self._rare.choice
        premise, goal = claim.split(" leads to ")
        weaker = (re.sub(words, "", head) for words in (" when stable", " with fair [^:]*"))
        head = choice(
            (head, head, *weaker, head.replace(":", " without A:", "without" not in head))
        )
        premise = choice((premise, f"{premise} and not a.flag", "        true"))
        goal = choice((goal, f"{goal} or a.flag", "always " + goal.removeprefix("always ")))
        steps = ["meanwhile true"] * choice((0, 1)) + [f"by ends({', '.join(self.roles.lower())})"]
        return f"{head}\n{nodes}\n{premise} leads to {goal}\n{written(steps)}"

    def _clauses(self) -> str:
        fair = [name for name in self._questions if self._chance(0.35)]
        fair += ["Go"] * (self._requested and self._chance(0.15))
        return super()._clauses() + f" with fair {', '.join(fair)}" * bool(fair)
