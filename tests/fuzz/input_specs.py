"""Random specs of one node `N`, whose inputs are ever new values.

Each has the request `Go` and the claim `e`. It comes with the goals that are `due` in a state of
its generated code, and with sequences of `inputs`: functions of the module and a number.

In those of `limited_spec_of`, the work may stop at a limit that the usual instances do not reach.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from random import Random


@dataclass(frozen=True)
class Spec:
    text: str
    due: Callable
    inputs: Sequence[Callable]
    has_field: bool
    bursts: Sequence[int] = ()
    parameters: Sequence[dict] = ({},)


def _indented(lines):
    return [f"    {line}" for line in lines]


def _handler(head, guards, body):
    when = f" when {' and '.join(guards)}" if guards else ""
    return [f"{head}{when}:", *_indented(body)]


def _text(random, declarations, role, claim):
    stable = random.choice(("", " when stable"))
    lines = ["protocol P", *declarations, "role N single never crashes:", *_indented(role)]
    return "\n".join((*lines, f"eventually e{stable}: {claim}", ""))


_ORDERS = (
    lambda n: 5000 + n,
    lambda n: 5000 - n,
    lambda n: -5000 - n,
    lambda n: 5000 + (n + 1) // 2 * (-1) ** n,
    lambda n: 5000 + n % 2,
    lambda n: 5000,
)


def spec_of(seed: int) -> Spec:
    random = Random(seed)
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
        due = lambda code: set(code.open)  # noqa: E731
    else:
        claim = "size(N.open) > 0 leads to size(N.open) = 0"
        due = lambda code: {"empty"} if code.open else set()  # noqa: E731
    orders = _ORDERS[:2] if source == "fresh" else _ORDERS
    if "job > 0" in guards:
        orders = [_ending(order) for order in orders]
    inputs = [_as_value(kind, order) for order in orders]
    text = _text(random, declarations, role, claim)
    return Spec(text, due, inputs, has_field=source == "request")


def limited_spec_of(seed: int) -> Spec:
    """Return a worker that takes all jobs, unless a capacity, quorum or counter is exceeded."""
    random = Random(seed)
    kind = ("capacity", "quorum", "counter", "parameter", "quorum with parameter")[seed % 5]
    limit, excess = random.randint(3, 5), random.choice((0, 1))
    declarations = ["opaque Job", "request Go(job: Job)"]
    role = ["open: set Job", "timer work after 100 to 100"]
    admit, work, parameters = ["open += job", "arm work if idle"], ["open := {}"], [{}]
    count, most = "size(open)", str(limit)
    if "parameter" in kind:
        declarations.append(f"parameter k: k <= {limit}")
        most, parameters = "k", [{"k": k} for k in range(limit + 1)]
    if kind == "counter":
        declarations.append("counter Seq")
        role.append("taken: Seq")
        count, admit, work = "taken", [*admit, "taken += 1"], [*work, "taken := zero"]
    has_room = f"{count} {'<=' if excess else '<'} {most}"
    fits = random.choice((f"{count} <= {most}", f"not ({count} > {most})"))
    if "quorum" in kind:
        declarations.append(f"quorum Full of Job: size {'>' if excess else '>='} {most}")
        declarations.append(f"quorum Over of Job: size > {most}")
        has_room, fits = "not (open includes Full)", "not (open includes Over)"
    if kind == "parameter" and excess:  # only one of its values has the bug
        fits = f"({fits} or k != {random.randint(0, limit)})"
    role += _handler("on request Go(job)", ["job not in open", has_room], admit)
    if random.random() < 0.5:
        role += _handler("on timeout work", [fits], work)
    else:
        role += _handler("on timeout work", [], _handler(f"if {fits}", [], work))
    text = _text(random, declarations, role, "forall j: Job: j in N.open leads to j not in N.open")
    inputs = [_as_value("opaque", _ORDERS[0])]
    return Spec(text, lambda code: set(code.open), inputs, True, [limit + 2], parameters)


def _ending(order):
    """Return a sequence that falls only for a short time, since it cannot do so for ever."""
    return lambda n: max(0, order(n) - 4970)


def _as_value(kind, order):
    if kind == "opaque":
        return lambda module, n: f"job {order(n)}"
    if kind == "ordered":
        return lambda module, n: module.Job(_ending(order)(n))
    return lambda module, n: order(n)
