"""Random instances, values and steps. Nothing here gives a spec its meaning: `machine` tests each.

Each execution draws its own small pool of numbers and its own weights for the kinds of steps, so
that values coincide, and some executions are calm and others full of faults.
"""

from collections.abc import Sequence
from fractions import Fraction
from itertools import count, islice
from random import Random

from accordant.interpreter import domains
from accordant.interpreter.machine import Machine, SpecStep, deliverable
from accordant.interpreter.scope import Scope
from accordant.interpreter.spec import Spec, walk
from accordant.interpreter.state import CLOCK, PHASE, SHARED, Frame, Holder, Instance, Meter, State
from accordant.interpreter.values import (
    INT,
    NUMBERS,
    Map,
    Type,
    Undecided,
    Value,
    components,
    default,
)
from accordant.syntax import tree

_FAULTS = ("unknown", "delayed", "lands")


def literals(specs: Sequence[Spec]) -> list[int]:
    """Return the integers that the specs mention."""
    parts = [[s.tree, *s.declared.values()] for s in specs]
    found = {literal.value for literal in walk(parts, tree.IntLiteral)}
    found |= {pattern.value for pattern in walk(parts, tree.LiteralPattern)}
    return sorted({int(number) for number in found} | {0, 1})


class Proposer:
    """The source of randomness of one execution. `scale`, from 0 to 1, favours large instances."""

    def __init__(self, random: Random, numbers: Sequence[int], scale: float) -> None:
        self.random, self.numbers, self.scale = random, numbers, scale
        self.pool = [self._number() for _ in range(random.randint(2, 5))]
        self.weights: dict[object, float] = {}
        self.delivered: set[object] = set()

    def _number(self) -> int:
        near = self.random.choice(self.numbers) + self.random.choice((0, 0, 1, -1))
        return self.random.choice((near, near, near, -near, self.random.randint(-2, 4)))

    def _size(self, most: int) -> int:
        return self.random.randint(1, 2 + round((most - 2) * self.scale))

    # --- values ------------------------------------------------------------------------

    def value(self, spec: Spec, state: State, type_: Type) -> Value:
        """Return a value of a type."""
        random = self.random
        state.instance.meter.spend(1)
        if type_.kind == "int":
            return random.choice(self.pool) if random.random() < 0.7 else self._number()
        if type_.kind in NUMBERS and type_.name not in state.instance.elements:
            return random.choice((0, 1, 1, 2, 2, 3, min(abs(random.choice(self.pool)), 20)))
        if type_.kind == "tuple":
            return tuple(self.value(spec, state, part) for part in type_.parts)
        if type_.kind == "union":
            number = random.randrange(len(type_.parts))
            return (number, *self.value(spec, state, type_.parts[number]))
        if not type_.parts:
            return random.choice(domains.finite(spec, state, type_) or ())
        length = random.choice((0, 1, 1, 2, 2, 3, 5))
        firsts = [self.value(spec, state, type_.parts[0]) for _ in range(length)]
        if type_.kind != "map":
            return tuple(firsts) if type_.kind == "list" else frozenset(firsts)
        rest = default(type_.parts[1])
        keys = [*firsts, *(domains.finite(spec, state, type_.parts[0]) or ())[:9]]
        entries = [(key, self.value(spec, state, type_.parts[1])) for key in keys[: length * 9]]
        return Map(entries, self.value(spec, state, type_.parts[1]) if rest is None else rest)

    def _argument(self, machine: Machine, state: State, node: int, type_: Type) -> Value:
        """Return a value that is new, or else next to one that the node has."""
        spec, random = machine.spec, self.random
        role = machine.role_of(state.instance, node)
        variables = () if role.group else role.variables
        if variables and random.random() < 0.3:
            variable = random.choice(variables)
            value, found = state.variables[node][variable.name.text], spec.type(variable.type)
            while found != type_ and not isinstance(value, Undecided):
                parts = list(components(value, found))
                if found.kind in ("list", "set") and type_ == INT:
                    parts.append((len(value), INT))
                if not parts:
                    break
                value, found = random.choice(parts)
            if found == type_ and not isinstance(value, Undecided):
                if type_.kind in NUMBERS:
                    value += random.choice((0, 0, 1, -1 if value or type_ == INT else 0))
                return value
        return self.value(spec, state, type_)

    # --- instances ---------------------------------------------------------------------

    def sizes(self, specs: Sequence[Spec], meter: Meter) -> Instance:
        """Return an instance without constants, for one spec or for its versions."""
        instance, random, nodes = Instance({}, {SHARED: {}}, meter=meter), self.random, count()
        declared = {name: one for spec in specs for name, one in spec.declared.items()}
        byzantine = {bound.role.text for spec in specs for bound in spec.byzantine}
        counted = {q.role.text for spec in specs for q in spec.all(tree.QuorumDeclaration)}
        for name, one in declared.items():
            if isinstance(one, tree.RoleDeclaration) and not one.sequential:
                size = 1 if one.single else self._size(5 if name in counted else 3)
                size += random.choice((0, 2, 3)) if name in byzantine and not one.single else 0
                instance.elements[name] = members = tuple(islice(nodes, size))
                if name in byzantine:
                    instance.faulty |= set(random.sample(members, random.randint(0, 1 + size // 5)))
            elif isinstance(one, tree.OpaqueDeclaration):
                size = max(self._size(4), self._size(3))
                size += 3 * any(name in (spec.call, *spec.drawn) for spec in specs)
                instance.elements[name] = tuple(range(size))
        for name, one in declared.items():
            if isinstance(one, tree.OrderedDeclaration) and one.owner:
                owners = instance.elements[one.owner.text]
                instance.owners[name] = (*random.sample(owners, len(owners)), random.choice(owners))
        everyone = range(next(nodes))
        instance.born = frozenset(node for node in everyone if specs[1:] and random.random() < 0.2)
        if any(spec.drift is not None for spec in specs):
            starts = (0, 0, Fraction(1, 2), Fraction(999, 1000), abs(self._number()), 100_000)
            instance.clocks = {n: Fraction(random.choice(starts)) for n in everyone}
            if skew := min(filter(None, (spec.skew for spec in specs)), default=0):
                first = Fraction(random.choice(starts))
                instance.clocks = {n: first + random.choice((0, skew)) for n in everyone}
        return instance

    def configure(self, spec: Spec, instance: Instance) -> None:
        """Give values to the parameters and constants that have none."""
        state, random = State(instance, instance.constants), self.random
        for parameter in spec.all(tree.ParameterDeclaration):
            number = random.choice((0, 1, 1, 2, 3, abs(self._number())))
            instance.constants[SHARED].setdefault(parameter.name.text, number)
        holders: list[tuple[Holder, Sequence[tree.VariableDeclaration]]] = [
            (SHARED, spec.all(tree.VariableDeclaration))
        ]
        holders += [
            (n, r.variables) for name, r in spec.roles.items() for n in instance.elements[name]
        ]
        for holder, variables in holders:
            values = instance.constants.setdefault(holder, {})
            for variable in variables:
                if variable.kind != "const" or variable.name.text in values:
                    continue
                type_ = constant_type(spec, variable)
                if variable.default and not variable.parameters and random.random() < 0.5:
                    value = Scope(spec).value(variable.default, type_).run(Frame(state))
                elif type_.kind in NUMBERS and random.random() < 0.5:
                    value = random.randint(0, 9)  # often distinct, as identifiers are
                else:
                    value = self.value(spec, state, type_)
                values[variable.name.text] = value

    # --- steps -------------------------------------------------------------------------

    def weight(self, key: object) -> float:
        """Return how much this execution likes a kind of step."""
        if key not in self.weights:
            self.weights[key] = self.random.choice((0.1, 1, 1, 3))
        return self.weights[key]

    def step(self, machine: Machine, state: State) -> SpecStep | None:
        """Return a step that may be possible, without its handler."""
        spec, random, instance = machine.spec, self.random, state.instance
        instance.meter.spend(6)
        nodes = [node for role in spec.roles for node in instance.elements[role]]
        waiting = [node for node in nodes if state.variables[node][PHASE] != "up"]
        inputs = [key for key in machine.handlers if key[1] in ("request", "timeout")]
        inputs += [(service, "public", name) for service, name in spec.public]
        calls = list(machine.tasks.possible(state))
        kinds = {
            **({"call": 12} if calls else {}),
            "message": 8 * any(kind == "sent" for kind, _ in state.events),
            "input": 3 * bool(inputs),
            "resume": 6 * bool(waiting),
            "crash": 0.4 * any(not role.never_crashes for role in spec.roles.values()),
            "forge": 2 * bool(instance.faulty),
            "tick": 3 * (spec.drift is not None),
            "": 0.01,
        }
        match random.choices(list(kinds), [w * self.weight(k) for k, w in kinds.items()])[0]:
            case "call":
                weights = [
                    self.weight(kind) * (0.4 if kind in _FAULTS else 1) for kind, *_ in calls
                ]
                return SpecStep(*random.choices(calls, weights)[0])
            case "message":
                return self._delivery(spec, state)
            case "input":
                key = random.choices(inputs, list(map(self.weight, inputs)))[0]
                return self._input(machine, state, *key)
            case "resume":
                node = random.choice(waiting)
                return SpecStep(
                    "start" if state.variables[node][PHASE] == "new" else "recover", node
                )
            case "crash":
                return SpecStep("crash", random.choice(nodes))
            case "forge":
                return self._forgery(machine, state)
            case "tick":
                return self._tick(spec, state, nodes)
        return None

    def _delivery(self, spec: Spec, state: State) -> SpecStep | None:
        sent = [
            (name, event.row, event.step)
            for (kind, name), events in state.events.items()
            if kind == "sent" and not spec.order(name)
            for event in events
        ]
        state.instance.meter.spend(len(sent) // 8)
        fresh = [message for message in sent if message not in self.delivered]
        if self.random.random() < 0.25 * self.weight("duplicates") or not (fresh or state.pending):
            fresh = sent
        fresh += [(copy.name, copy.row, -1) for copy in deliverable(state)]
        if not fresh:
            return None
        name, (sender, receiver, *values), _ = message = self.random.choice(fresh)
        self.delivered.add(message)
        return SpecStep("message", receiver, name, tuple(values), sender)

    def _input(self, machine: Machine, state: State, role: str, kind: str, name: str) -> SpecStep:
        nodes = state.instance.elements[role]
        if kind == "timeout" and (machine.spec.drift is not None or self.random.random() < 0.6):
            timers = {n: state.variables[n][f"timer {name}"] for n in nodes}
            armed = [(n, key) for n in nodes for key in getattr(timers[n], "entries", ())]
            if armed:
                node, arguments = self.random.choice(armed)
                return SpecStep(kind, node, name, arguments)
        node = self.random.choices(nodes, list(map(self.weight, nodes)))[0]
        fields = machine.spec.event(role, kind, name).parts
        return SpecStep(
            kind, node, name, tuple(self._argument(machine, state, node, t) for t in fields)
        )

    def _forgery(self, machine: Machine, state: State) -> SpecStep | None:
        instance, random = state.instance, self.random
        channels = [
            (node, name, receiving)
            for sending, name, receiving in machine.spec.channels
            for node in instance.elements[sending]
            if node in instance.faulty
        ]
        if not channels:
            return None
        node, name, receiving = random.choice(channels)
        peer = random.choice(instance.elements[receiving])
        fields = machine.spec.named(name).parts
        arguments = tuple(self._argument(machine, state, peer, t) for t in fields)
        return SpecStep("forge", node, name, arguments, peer)

    def _tick(self, spec: Spec, state: State, nodes: Sequence[int]) -> SpecStep:
        """Return a tick that takes some clock to about a deadline, or to a number that it has."""
        random, drift = self.random, spec.drift or 0
        everyone = range(max(nodes) + 1)
        rates = [1 + drift * random.choice((-1, 1)) for _ in everyone]
        if spec.skew and random.random() < 0.7:  # drift seldom has room
            rates = rates[:1] * len(rates)
        node = random.choice(nodes)
        clock, marks = state.get(node, CLOCK), list[int]()
        for name, value in state.variables[node].items():
            if name.startswith("timer "):
                marks += [due for _, due in getattr(value, "entries", {}).values()]
            elif type(value) is int or isinstance(value, tuple):
                marks += [
                    n for n in (value if isinstance(value, tuple) else [value]) if type(n) is int
                ]
        gains = [mark - clock for mark in marks if mark > clock] * 3
        bounds = [bound for bound in (spec.late, spec.within) if bound]
        gains += [gain + bound for bound in bounds for gain in (0, *gains)]
        gain = random.choice([*gains, abs(random.choice(self.pool)), 1, Fraction(1, 2)])
        gain += random.choice((0, 0, 0, Fraction(-1, 1000), 1))
        nanoseconds = max(1, -(-gain * 10**6 // rates[node]))
        state.instance.meter.spend(3 * len(rates))
        time = Fraction(nanoseconds, 10**6)
        return SpecStep("tick", arguments=tuple(time * rate for rate in rates), time=time)


def constant_type(spec: Spec, constant: tree.VariableDeclaration) -> Type:
    """Return the type of a variable or constant. A function is a map from tuples of arguments."""
    type_ = spec.type(constant.type)
    if constant.parameters:
        return Type("map", "", (spec.record("", constant.parameters), type_))
    return type_
