"""Random specs of one node `N`, whose inputs are new values, durations or deadlines.

Each has the request `Go` and the claim `e`. It comes with the goals that are `due` in a state of
its generated code, and with sequences of `inputs`: functions of the module, a number and the time.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from random import Random


@dataclass(frozen=True)
class Spec:
    family: str
    text: str
    due: Callable
    inputs: Sequence[Callable]
    has_field: bool
    has_constant: bool = False


def spec_of(seed: int) -> Spec:
    random = Random(seed)
    return _timed(random) if seed % 3 == 0 else _queue(random)


def _indented(lines):
    return [f"    {line}" for line in lines]


def _handler(head, guards, body):
    when = f" when {' and '.join(guards)}" if guards else ""
    return [f"{head}{when}:", *_indented(body)]


def _text(random, declarations, role, claim):
    stable = random.choice(("", " when stable"))
    lines = ["protocol P", *declarations, "role N single never crashes:", *_indented(role)]
    return "\n".join((*lines, f"eventually e{stable}: {claim}", ""))


# --- new values ----------------------------------------------------------------------------------

_ORDERS = (
    lambda n: 5000 + n,
    lambda n: 5000 - n,
    lambda n: -5000 - n,
    lambda n: 5000 + (n + 1) // 2 * (-1) ** n,
    lambda n: 5000 + n % 2,
    lambda n: 5000,
)


def _queue(random: Random) -> Spec:
    kind = random.choice(("opaque", "opaque", "ordered", "counter", "int"))
    name = "int" if kind == "int" else "Job"
    source = random.choice(
        {
            "opaque": ("request", "request", "fresh", "ask"),
            "ordered": ("request", "request", "ask"),
            "counter": ("next",),
            "int": ("request", "request", "ask"),
        }[kind]
    )
    declarations = [] if kind == "int" else [f"{kind} Job"]
    declarations.append(f"request Go(job: {name})" if source == "request" else "request Go")
    if source == "ask":
        declarations.append(f"ask another(): {name}")
    is_list = kind == "opaque" and random.random() < 0.3
    role = [f"open: {'list' if is_list else 'set'} {name}", "timer work after 100 to 100"]
    guards = ["job not in open"] if is_list or random.random() < 0.5 else []
    if is_list or random.random() < 0.2:
        guards.append(f"size(open) < {random.choice((1, 2, 2))}")
    admit = ["open += job"]
    if is_list:
        admit = [random.choice(("open := open + [job]", "open := [job] + open"))]
    memory = random.choice(("set", "set", "map", "none"))
    remember = {"set": ["done += job"], "map": ["done[job] := true"], "none": []}[memory]
    if memory != "none":
        role.append(f"done: set {name}" if memory == "set" else f"done: map {name} to bool")
        guards.append("job not in done" if memory == "set" else "not done[job]")
    if source == "next" or (kind != "opaque" and random.random() < 0.4):
        role.append(f"last: {name}")
        guards.append("job > last")
        admit.append("last := job")
    if kind == "int" and random.random() < 0.4:
        guards.append("job > 0")
    admit.append(random.choice(("arm work if idle", "arm work if idle", "arm work")))
    if source == "request":
        role += _handler("on request Go(job)", guards, admit)
    else:
        value = {"fresh": "fresh Job", "ask": "ask another()", "next": "last.next"}[source]
        body = _handler(f"if {' and '.join(guards) or 'true'}", [], admit)
        role += _handler("on request Go", [], [f"let job = {value}", *body])
    orders = ("pick", "all") if kind == "opaque" else ("pick", "all", "min", "min", "max")
    match "first" if is_list else random.choice(orders):
        case "first":
            work = ["let job = open[0]", "open := open[1:]", *remember]
        case "pick":
            work = ["pick job in open", "open -= job", *remember]
        case "all":
            work = [*(f"for job in open: {line}" for line in remember), "open := {}"]
        case extreme:
            work = [f"let job = {extreme}(open)", "open -= job", *remember]
    role += _handler("on timeout work", ["size(open) > 0"], [*work, "arm work"])
    if random.random() < 0.7:
        claim = f"forall j: {name}: j in N.open leads to j not in N.open"
        due = lambda code, now: set(code.open)  # noqa: E731
    else:
        claim = "size(N.open) > 0 leads to size(N.open) = 0"
        due = lambda code, now: {"empty"} if code.open else set()  # noqa: E731
    orders = _ORDERS[:2] if source == "fresh" else _ORDERS
    if "job > 0" in guards:
        orders = [_ending(order) for order in orders]
    inputs = [_as_value(kind, order) for order in orders]
    text = _text(random, declarations, role, claim)
    return Spec("new values", text, due, inputs, has_field=source == "request")


def _ending(order):
    """Return a sequence that falls only for a short time, since it cannot do so for ever."""
    return lambda n: max(0, order(n) - 4970)


def _as_value(kind, order):
    if kind == "opaque":
        return lambda module, n, now: f"job {order(n)}"
    if kind == "ordered":
        return lambda module, n, now: module.Job(_ending(order)(n))
    return lambda module, n, now: order(n)


# --- durations and deadlines ---------------------------------------------------------------------

_SPANS = (-5, 0, 1, 50, 99, 100, 101, 150, 199, 200, 201, 250, 299, 300, 301, 1000, 2500)


def _timed(random: Random) -> Spec:
    source = random.choice(("duration", "duration", "deadline", "deadline", "ask", "constant"))
    declarations = ["clocks drift 0"]
    declarations.append("request Go" if source in ("ask", "constant") else "request Go(x: int)")
    role = ["until: int = 0", "waiting: bool", "timer poll after 100 to 100"]
    guards = ["not waiting"] if random.random() < 0.7 else []
    limit = random.choice((None, None, 50, 100, 150, 200, 300))
    value = {"duration": "x", "deadline": "x - now", "ask": "x", "constant": "span"}[source]
    if limit is not None:
        guards.append(f"x <= now + {limit}" if source == "deadline" else f"{value} <= {limit}")
    begin = ["until := x" if source == "deadline" else f"until := now + {value}", "waiting := true"]
    begin.append(random.choice(("arm poll", "arm poll if idle")))
    polls = random.choice((None, None, 1, 2))
    if polls == 2:
        role.append("again: bool")
        begin.append("again := true")
    if source == "ask":
        declarations.append("ask span(): int")
        body = _handler(f"if {' and '.join(guards) or 'true'}", [], begin)
        role += _handler("on request Go", [], ["let x = ask span()", *body])
    elif source == "constant":
        role.insert(0, "const span: int")
        role += _handler("on request Go", guards, begin)
    else:
        role += _handler("on request Go(x)", guards, begin)
    poll = [f"if now {random.choice(('>=', '>=', '>'))} until: waiting := false"]
    if polls is None:
        poll.append("else: arm poll")
    elif polls == 2:
        poll += ["elif again:", *_indented(["again := false", "arm poll"])]
    role += _handler("on timeout poll", [], poll)
    if random.random() < 0.75:
        claim = "N.waiting leads to not N.waiting"
        due = lambda code, now: {"end"} if code.waiting else set()  # noqa: E731
    else:
        claim = "N.now < N.until leads to N.now >= N.until"
        due = lambda code, now: {"expiry"} if now < code.until else set()  # noqa: E731
    inputs = [_span(span, source == "deadline") for span in _SPANS]
    text = _text(random, declarations, role, claim)
    has_field = source in ("duration", "deadline")
    return Spec("times", text, due, inputs, has_field, has_constant=source == "constant")


def _span(span, is_deadline):
    return lambda module, n, now: span + now if is_deadline else span
