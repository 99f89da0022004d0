"""Scenarios that are written from an execution of the interpreter, with known verdicts.

The interpreter follows every way to take the steps, so it also knows what cannot hold after them.
"""

from collections.abc import Sequence
from itertools import count, islice, product
from random import Random

from accordant.frontend import Compiled
from accordant.interpreter import Machine, domains
from accordant.interpreter.machine import Impossible, SpecStep
from accordant.interpreter.proposals import Proposer
from accordant.interpreter.spec import OF_CALLS
from accordant.interpreter.state import PHASE, SHARED, Choose, Instance, State
from accordant.interpreter.values import NUMBERS, Type, Value, show
from accordant.pipeline.checks.interpreted import _outcomes, spec_of

_STEPS, _STATES, _TRIES = 6, 12, 30
_OBSERVED = ("began", "done", "flag")


class _Code(Machine):
    """A step without a handler runs the first one that is enabled, as in a scenario."""

    def _ignore(self, state: State, step: SpecStep, choose: Choose) -> None:
        before, answers = state.successor(), dict[object, Value]()

        def once(word: str, type_: Type, options: Sequence[Value]) -> Value:
            """Code asks an equal question once per step."""
            return (
                options[0] if word.startswith("ask") and options else choose(word, type_, options)
            )

        for handler in self.handlers_for(state, step):
            if self._handle(state, step, handler, once, answers):
                # The code skips `assume`. In these specs none depends on a choice.
                if self._handle(before, step, handler, choose):
                    return
                raise Impossible("an assumption is false")
        if step.kind in ("request", "timeout") or (step.name and not self.spec.order(step.name)):
            raise Impossible("no handler accepts the event")


class Execution:
    """Random steps of a spec without clocks, and all the `states` that they can lead to."""

    def __init__(self, spec: Compiled, sizes: dict[str, int], random: Random) -> None:
        self._random, self._machine = random, _Code(spec_of(spec))
        self._spec, numbers = self._machine.spec, count()
        elements = {role: tuple(islice(numbers, size)) for role, size in sizes.items()}
        self._names = {
            node: role if self._spec.roles[role].single else f"{role.lower()}{node}"
            for role, nodes in elements.items()
            for node in nodes
        }
        elements |= {name: (next(numbers),) for name in self._spec.roles if name not in sizes}
        elements |= {"Token": (0,), "Call": (0,), "Id": (0, 1, 2)}
        parameters = {SHARED: {"spare": 0, "slack": 0}}
        self._instance = Instance(elements, parameters, {"Epoch": elements["A"]})
        self._instance.faulty = frozenset(elements[b.role.text][0] for b in self._spec.byzantine)
        proposer = Proposer(random, (0, 1), 0)
        proposer.configure(self._spec, self._instance)
        self.states, self.lines = [self._machine.initial(self._instance)], list[str]()
        for _ in range(_TRIES):
            step = proposer.step(self._machine, random.choice(self.states))
            if step and len(self.lines) < _STEPS and len(self.states) < _STATES:
                self._try(step)
        for node in self._names:  # or the scenario would start it before its first step
            self._try(SpecStep("start", node))

    @property
    def has_started(self) -> bool:
        """Whether all nodes have, as in every scenario. A false `assume` can prevent it."""
        return all(self.states[0].get(node, PHASE) != "new" for node in self._names)

    def _try(self, step: SpecStep) -> None:
        """Take a step in all ways, unless there is none."""

        def values(word: str, type_: Type) -> list[Value]:
            if word.startswith("ask"):
                return list(domains.finite(self._spec, self.states[0], type_) or (0, 2))
            if word == "lost":  # in a scenario, only a `delayed` call can land
                return [True]
            return [len(self.lines) + 1] * (type_.name == "Ballot")

        role = self._machine.role_of(self._instance, step.node).name.text
        if site := self._spec.sites[role].get(step.name):
            if site.operation is None:
                return  # the end of a `sleep`
            step = step._replace(arguments=step.arguments[: len(site.operation.parameters)])
        after = list[State]()
        for state in self.states:
            for one in _outcomes(self._machine, state, step, values):
                if isinstance(one, State) and not any(map(one.is_like, after)):
                    after.append(one)
        if after:
            self.states = after
            self.lines.append(self._line(step))

    def _line(self, step: SpecStep) -> str:
        role, event = self._machine.role_of(self._instance, step.node).name.text, step.name
        if step.name:
            kind = "message" if step.kind == "forge" else step.kind
            fields = zip(
                step.arguments, self._spec.event(role, kind, step.name).parts, strict=False
            )
            shown = [  # no handler reads a number or an identifier
                "_" if type_.kind in (*NUMBERS, "opaque") else show(value, type_)
                for value, type_ in fields
            ][step.kind == "lands" :]
            event += f"({', '.join(shown)})" * bool(shown)
        if step.kind == "lands":
            caller = next(name for name, sites in self._spec.sites.items() if sites)
            return f"{self._names[self._instance.elements[caller][0]]}: {role}.{event} lands"
        if step.kind == "message":
            return f"{self._names[step.node]}: {event} from {self._names[step.peer]}"
        words = (event, step.kind) if step.kind in OF_CALLS else (step.kind, event)
        return f"{self._names[step.node]}: {' '.join(words)}".rstrip()

    def _setting(self) -> str:
        found = [f"{name} = 0" for name in ("spare", "slack") if name in self._spec.declared]
        for node, name in self._names.items():
            role = self._machine.role_of(self._instance, node)
            found += [f"{name}: {role.name.text}"] * (not role.single)
            if (wary := self._instance.constants[node].get("wary")) is not None:
                found.append(f"{name}.wary = {str(wary).lower()}")
        return f"    with {', '.join(found)}\n" * bool(found)

    def scenarios(self) -> str:
        """Return scenarios. Those whose names begin with `can` have an execution, and no others."""
        random, node = self._random, self._random.choice(list(self._names))
        ends = sorted({tuple(s.get(node, name) for name in _OBSERVED) for s in self.states})
        others = [row for row in product((False, True), repeat=3) if row not in ends]
        end = random.choice(ends)
        other = min(others, key=lambda row: (sum(map(bool.__ne__, row, end)), random.random()))

        def formula(name: str, row: tuple[Value, ...]) -> str:
            pairs = zip(_OBSERVED, row, strict=True)
            return " and ".join(f"{'not ' * (not value)}{name}.{one}" for one, value in pairs)

        name, role = self._names[node], self._machine.role_of(self._instance, node).name.text
        gap, open_ = random.randrange(len(self.lines) + 1), list(self.lines)
        if gap == len(open_) or not open_[gap].endswith(("crash", "start")):
            by = open_[gap].partition(":")[0] if open_[gap:] else name
            open_[gap : gap + 1] = [random.choice(("...", f"... by {by}"))]
        correct = "n is correct and " * any(b.role.text == role for b in self._spec.byzantine)
        wanted = [formula(name, end), "violation of differs"][
            : 1 + (node not in self._instance.faulty)
        ]
        text = f"safety differs: forall n: {role}: not ({correct}{formula('n', end)})\n"
        for title, lines, expected in (
            ("can_end", self.lines, formula(name, end)),
            ("can_skip", open_, random.choice(wanted)),
            ("never", self.lines, formula(name, other)),
        ):
            steps = "".join(f"    {line}\n" for line in lines)
            text += f'scenario {title}:\n    """A run."""\n{self._setting()}{steps}'
            text += f"    expect {expected}\n"
        return text
