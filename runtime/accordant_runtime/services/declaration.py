"""A service as its module declares it: its operations, its variables and their generated code."""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any, NamedTuple, cast
from uuid import uuid4

from accordant_runtime.calls import Calls, Public, Site, Values, buckets, fields, row_numbers
from accordant_runtime.codec import Codec, Json
from accordant_runtime.contract import Message, Module, NodeId, Role, Write, clock_drift
from accordant_runtime.effects import ContractError, Questions
from accordant_runtime.groups import group_of, service_of
from accordant_runtime.large_values import fingerprint
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.roster import by_role, parameters
from accordant_runtime.shared import build_cluster, decode_shared, encode_shared
from accordant_runtime.step import Request, call
from accordant_runtime.types import Shape


@dataclass(frozen=True, slots=True)
class Operation:
    """An operation that some role calls, or a public one. `result` is None if it returns nothing.

    It `changes` something if it writes, outputs or asserts; `clock` is whether it reads `now`.
    """

    name: str
    parameters: Mapping[str, Shape]
    result: Shape | None
    changes: bool
    clock: bool
    request: Callable[..., Message]

    @property
    def recorded(self) -> bool:
        """Whether its calls have a `Declaration.record`."""
        return self.changes or self.clock


class Ran(NamedTuple):
    """What an operation has returned, written and output, and what was chosen for it.

    `picked` includes the picks of the attempts that ended in a question for a `fresh` value.
    """

    result: Any
    writes: tuple[Write, ...]
    outputs: tuple[Message, ...]
    picked: Sequence[object] = ()
    answers: Mapping[str, object] = {}


class Declaration:
    """The service `name` of a module, whose `Cluster` is `cluster`.

    For one `group` of a service, the name is given as its `label`, such as `Store.a` (groups.py).

    `variables` has the shapes by the spec's names. All values are packed (payloads.py). `brief`
    encodes them as traces do. `founding` is what a cluster file says about the nodes, as far as the
    proof needs all callers to agree on it. With an `override`, which says how the state has been
    checked, a place accepts an upgrade that has no proof.
    """

    def __init__(
        self, module: Module, name: str, cluster: Any, founding: Mapping[str, str] | None = None
    ) -> None:
        self.module = module
        self.cluster = cluster
        self.label = name
        self.group = group_of(name)
        self.name = name = service_of(name)
        self.founding = dict(founding or {})
        self.override: str | None = None
        self.is_bucket = name in buckets(module)
        self.codec, self.brief = Codec(module), Codec(module, fingerprint)
        self._calls, self._questions = Calls(module), Questions(module)
        role = module.ROLES[name]
        shapes = self.codec.types.variables(role)
        self.variables: Mapping[str, Shape] = {n: shapes[a] for n, a in role.VARIABLES.items()}
        sites = (site for site in self._calls.sites.values() if site.service == name)
        self.operations: Mapping[str, Operation] = {s.operation: self._operation(s) for s in sites}
        public = (one for one in self._calls.public.values() if one.service == name)
        self.operations = {**self.operations, **{p.operation: self._public(p) for p in public}}
        self.numbered: Mapping[str, Sequence[str]] = row_numbers(module, name)
        self._class: Any = type(role.__name__, (_Choosing, role), {})

    def _operation(self, site: Site) -> Operation:
        types = self.codec.types
        runs, returns = types.of_class(site.runs), types.of_class(site.returns)
        # The code ignores the caller and its task's keys, which only the model needs.
        nodes, random = by_role(self.module, self.cluster), Random(0)
        first = [drawer(shape, nodes, Pool())(random) for shape in runs.parts[: 1 + site.keys]]
        return Operation(
            site.operation,
            dict(list(zip(runs.names, runs.parts, strict=True))[len(first) :]),
            returns.parts[0] if returns.parts else None,
            site.lands is not None,
            site.clock,
            lambda *arguments: site.runs(*first, *arguments),
        )

    def _public(self, public: Public) -> Operation:
        runs, returns = map(self.codec.types.of_class, (public.runs, public.returns))
        parameters, result = (
            dict(zip(runs.names, runs.parts, strict=True)),
            next(iter(returns.parts), None),
        )
        return Operation(
            public.operation, parameters, result, public.changes, public.clock, public.runs
        )

    @property
    def is_silent(self) -> bool:
        """Whether no operation that is called has a result."""
        return all(one.result is None for one in self.operations.values())

    @property
    def settings(self) -> str:
        """The parameters and shared constants as text, on which all callers must agree."""
        module, cluster = self.module, self.cluster
        return json.dumps(
            parameters(module, cluster) | encode_shared(module, cluster), sort_keys=True
        )

    def code(self, rows: Iterable[Write] = ()) -> Role:
        """Return the generated code in the state that these writes lead to."""
        code: Role = self._class(self.name, self.cluster, rows)
        return code

    def run(
        self,
        code: Role,
        operation: str,
        arguments: Values,
        *,
        now: int = 0,
        pick: Callable[[Sequence[Any]], Any] = lambda choices: choices[0],
        fresh: Callable[..., object] = lambda *_: str(uuid4()),
    ) -> Ran:
        """Run an operation on what `code` has returned.

        If it raises, the call has never run, and `code` must be discarded. For the number of a new
        row, `fresh` gets the names of the variables that have such rows.
        """
        request = self.operations[operation].request(*arguments)
        step = Request(self.name, request, now=None if clock_drift(self.module) is None else now)
        picked, answers = list[object](), dict[str, object]()
        cast(_Choosing, code)._choose = pick, picked

        def draw(question: str, _: Message) -> object:
            if (tables := self.numbered.get(question)) is None:
                return fresh()
            return self._number(
                code, tables, fresh, [answers[q] for q in answers if self.numbered.get(q) == tables]
            )

        effects: Any = self._questions.settle(code, step, call(code, step, {}), answers, draw)
        writes = [w for one in effects or () if hasattr(one, "writes") for w in one.writes]
        outputs = [one.output for one in effects or () if hasattr(one, "output")]
        returned = [one for one in outputs if type(one) in self._calls.returns]
        if len(returned) != 1:
            raise ContractError(f"{self.name}.{operation} has not returned")
        outputs.remove(returned[0])
        result = next(iter(fields(returned[0])), None)
        return Ran(result, tuple(writes), tuple(outputs), picked, answers)

    def _number(
        self, code: Role, tables: Sequence[str], fresh: Callable[..., object], drawn: list[object]
    ) -> object:
        """Return a value that is no key of some `tables`, and is not among those just `drawn`.

        The proof assumes just this. It reads the keys like any others, so the test is isolated.
        """
        variables = [getattr(code, code.VARIABLES[name]) for name in tables]
        while True:
            number = fresh(*tables)
            if number not in drawn and not any(_has_key(one, number) for one in variables):
                return number

    def record(self, operation: str, arguments: Values, now: int, ran: Ran) -> Json:
        """Return what `check-trace` needs to repeat a call; None if it only reads the state."""
        if not self.operations[operation].recorded:
            return None
        return self.brief.encode((operation, arguments, now, ran.picked, [*ran.answers.values()]))


def _has_key(variable: Any, key: object) -> bool:
    return variable.get(key) is not None if hasattr(variable, "get") else key in variable


def declared_with(
    module: Module, name: str, settings: str, nodes: Mapping[str, Sequence[NodeId]]
) -> Declaration:
    """Return a service with the `Declaration.settings` that a place has recorded for its module."""
    values = json.loads(settings)
    given = {
        field: tuple(nodes[own]) if own in module.ROLES else values.pop(own)
        for own, field in module.CLUSTER_FIELDS.items()
    }
    return Declaration(module, name, build_cluster(module, given, decode_shared(module, values)))


class _Choosing:
    """Lets the driver decide a `pick`."""

    _choose: tuple[Callable[[Sequence[Any]], Any], list[object]]

    def _pick(self, choices: Sequence[Any]) -> Any:
        pick, picked = self._choose
        picked.append(pick(choices))
        return picked[-1]
