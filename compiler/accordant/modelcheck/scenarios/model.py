"""A scenario as a model of its own, so that whatever visits states can look for its execution.

A state says besides which line is next, and what names stand for. A given step is a copy of the
actions that it can be, possible on its line alone, with the node and the values that the scenario
gives it; it goes on to the next line. An open step leaves the line as it is. An open stretch can
end at any time, so what can happen behind it can happen on its line as well. The execution is there
if a state can be reached in which the claim `END` is broken.

The nodes and names are values that are kept in a state and never change. So the others of their
sort, of which no line speaks, can still change names (see `native.symmetry`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Final

from msgspec.structs import replace

from accordant.finite.evaluate import carrier
from accordant.finite.priority import HandlerPriority, event_fields
from accordant.finite.structure import Row, Structure, Value
from accordant.model.forms import instantiate
from accordant.model.slicing import relevant
from accordant.model.sorts import EnumSort
from accordant.model.system import (
    Action,
    Crashed,
    GivenStep,
    Model,
    OpenSteps,
    Property,
    Received,
    Update,
)
from accordant.model.term import (
    Apply,
    Element,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    disjunction,
    equal,
    ite,
    negation,
    symbols_of,
)
from accordant.modelcheck.scenarios.stages import Stage, Stages
from accordant.modelcheck.scenarios.usage import with_usage

END: Final = "end"
"""The claim that what is expected never comes about after the last line."""

_LINE = Sort("line")
_NEXT = Symbol("next line", (), _LINE, mutable=True)


@dataclass(frozen=True, slots=True)
class ScenarioModel:
    """A scenario as a model, from a stage on, with the state there.

    `origins`: the names of its actions, with those of the model's. `claims`: by name, the line that
    is not reached as long as the claim holds; `END` is not among them. `names`: where it says what
    names stand for. `kept`: see `Layout`. `used`: see `usage`.
    """

    model: Model
    start: Structure
    origins: Mapping[str, str]
    claims: Mapping[str, int]
    names: Mapping[Var, Symbol]
    rivals: HandlerPriority
    kept: frozenset[Symbol]
    used: Mapping[Sort, Symbol]

    def line(self, state: Structure) -> int:
        """Return which line is next in a state."""
        return int(str(state.functions[_NEXT][()]))

    def is_at(self, state: Structure, stage: Stage) -> bool:
        """Whether a state is that of a stage, and says the same of the scenario."""
        functions, own = state.functions, stage.state
        return (
            self.line(state) == stage.line
            and all(functions[self.names[v]][()] == value for v, value in stage.values.items())
            and all(functions[symbol] == rows for symbol, rows in own.functions.items())
            and all(state.relations[symbol] == rows for symbol, rows in own.relations.items())
        )


def scenario_model(
    stages: Stages, first: Stage, formula: Term, used: Collection[Sort] = ()
) -> ScenarioModel:
    """Return the model of a scenario that expects a formula, from the stage `first` on.

    `used`: ordered sorts of which a state is to say which values were used.
    """
    return _Writing(stages, first).model(formula, used)


class _Writing:
    def __init__(self, stages: Stages, first: Stage) -> None:
        self._stages = stages
        self._first = first
        self._lines = stages.lines
        scenario = stages.scenario
        names = (*scenario.nodes, *(v for columns in scenario.values for v in columns))
        self._symbols = {v: Symbol(f"named {v.name}", (), v.sort, mutable=True) for v in names}
        self._names: dict[Var, Term] = {v: Apply(s, ()) for v, s in self._symbols.items()}
        self._places = range(first.line, len(self._lines) + 1)

    def model(self, formula: Term, sorts: Collection[Sort]) -> ScenarioModel:
        """Return the whole."""
        model = self._stages.model
        actions, origins = list[Action](), dict[str, str]()
        for action, origin in (*self._open(), *self._given()):
            actions.append(action)
            origins[action.name] = origin
        if actions:  # what no action changes is not in a state
            same = (Update(s, (), Apply(s, ())) for s in self._symbols.values())
            actions[0] = _with(actions[0], same)
        lines = {f"line {n}": n for n in self._places[1:]}
        claims = {name: negation(self._at([n])) for name, n in lines.items()}
        expected = conjunction((self._at(self._before(len(self._lines))), self._put(formula)))
        claims[END] = negation(expected)
        elements = tuple(map(str, self._places))
        made = replace(
            model.without_instances,
            sorts=(*model.sorts, EnumSort(_LINE, elements)),
            symbols=(*model.symbols, _NEXT, *self._symbols.values()),
            initial=(*model.initial, Update(_NEXT, (), self._element(self._first.line))),
            actions=tuple(actions),
            properties=tuple(Property("invariant", name, f) for name, f in claims.items()),
        )
        rivals = HandlerPriority(model, origins)
        asked = {s for claim in claims.values() for s in symbols_of(claim)}
        takers = (t for earlier in rivals.earlier.values() for a in earlier for t in a.takers)
        asked.update(s for t in takers for f in _asked(t) for s in symbols_of(f))
        kept = relevant(made, asked)
        made, used = with_usage(made, kept, sorts)
        start = self._start(elements, used)
        every = kept.union(used.values())
        return ScenarioModel(made, start, origins, lines, self._symbols, rivals, every, used)

    def _start(self, elements: Sequence[Value], used: Mapping[Sort, Symbol]) -> Structure:
        """Return the state of the first stage, with what it says of the scenario."""
        state, values = self._first.state, {**self._stages.nodes, **self._first.values}
        functions: dict[Symbol, Mapping[Row, Value]] = {**state.functions}
        functions[_NEXT] = {(): elements[0]}
        for variable, symbol in self._symbols.items():
            functions[symbol] = {(): values.get(variable, carrier(state, variable.sort)[0])}
        carriers = {**state.carriers, _LINE: tuple(elements)}
        before = {
            symbol: frozenset((value,) for s, value in self._first.used if s == sort)
            for sort, symbol in used.items()
        }
        return Structure(carriers, {**state.relations, **before}, functions)

    # --- lines --------------------------------------------------------------------------------

    def _element(self, line: int) -> Term:
        return Element(str(line), _LINE)

    def _at(self, lines: Sequence[int]) -> Term:
        """Return that one of these lines is next."""
        return disjunction(equal(Apply(_NEXT, ()), self._element(line)) for line in lines)

    def _before(self, line: int) -> list[int]:
        """Return the line, and those of the open stretches before it."""
        first = line
        while first > self._places[0] and isinstance(self._lines[first - 1], OpenSteps):
            first -= 1
        return list(range(first, line + 1))

    # --- steps --------------------------------------------------------------------------------

    def _open(self) -> Iterator[tuple[Action, str]]:
        """Yield the actions of open steps, each with the name of the model's."""
        for action in self._stages.model.actions:
            if isinstance(action.trigger, Crashed):
                continue
            ways = list(self._ways(action))
            if not ways:
                continue
            guard = conjunction((disjunction(w for w, _, _ in ways), action.guard))
            now: Term = Apply(_NEXT, ())
            for condition, line, after in ways:
                if line != after:
                    now = ite(condition, self._element(after), now)
            moves = () if now == Apply(_NEXT, ()) else (Update(_NEXT, (), now),)
            yield _with(replace(action, guard=guard, assertions=()), moves), action.name

    def _ways(self, action: Action) -> Iterator[tuple[Term, int, int]]:
        """Yield when an action can be an open step: the condition, the line, and that after it.

        Of open stretches that follow each other it is one of the first that has the node.
        """
        every = [node for node in self._stages.scenario.nodes if node.sort.name == action.role]

        def is_one(nodes: list[Var]) -> Term:
            """Return that a node is one of these, and speak of as few as it takes."""
            others = [node for node in every if node not in nodes]
            few = min(nodes, others, key=len)
            found = disjunction(equal(action.node, self._names[node]) for node in few)
            return found if few is nodes else negation(found)

        for line in self._places:
            known: list[Var] = []
            for after in range(line, len(self._lines)):
                stretch = self._lines[after]
                if not isinstance(stretch, OpenSteps):
                    break
                nodes = [n for n in every if n in stretch.nodes and n not in known]
                if nodes:
                    known += nodes
                    yield conjunction((self._at([line]), is_one(nodes))), line, after

    def _given(self) -> Iterator[tuple[Action, str]]:
        """Yield the actions of given steps, each with the name of the model's."""
        known = {*self._stages.nodes, *self._first.values}
        for line in self._places[:-1]:
            step, new = self._lines[line], set[Var]()
            if not isinstance(step, GivenStep):
                continue
            for name in step.actions:
                action = self._stages.actions[name]
                bound, conditions = self._determined(step, action, known)
                new.update(bound)
                guard = conjunction(
                    (self._at(self._before(line)), *conditions, *self._distinct(bound, known))
                )
                updates = [Update(_NEXT, (), self._element(line + 1))]
                updates += [Update(self._symbols[v], (), value) for v, value in bound.items()]
                copy = replace(
                    action,
                    name=f"{name} on line {line}",
                    guard=conjunction((guard, action.guard)),
                    assertions=(),
                )
                yield _with(copy, updates), name
            known |= new

    def _determined(
        self, step: GivenStep, action: Action, known: set[Var]
    ) -> tuple[dict[Var, Var], list[Term]]:
        """Return the parameters that give names their values, and what holds of the others."""
        conditions = [equal(action.node, self._names[step.node])]
        if step.sender is not None:
            assert isinstance(action.trigger, Received)
            conditions.append(equal(action.trigger.sender, self._names[step.sender]))
        bound: dict[Var, Var] = {}
        for given, parameters in zip(step.fields, event_fields(action), strict=True):
            if given.present is not None and parameters.present is not None:
                conditions.append(equal(parameters.present, Truth(given.present)))
            for column, parameter in zip(given.columns, parameters.variables, strict=True):
                if isinstance(column, Var) and column not in known and column not in bound:
                    bound[column] = parameter
                elif column is not None:
                    conditions.append(equal(parameter, self._put(column, bound)))
        return bound, conditions

    def _distinct(self, bound: Mapping[Var, Var], known: set[Var]) -> Iterator[Term]:
        """Yield that names that get their values in a step stand for other ones than the rest."""
        whole = [
            columns
            for columns in self._stages.scenario.values
            if all(v in known or v in bound for v in columns)
        ]
        for one, other in combinations(whole, 2):
            alike = [v.sort for v in one] == [v.sort for v in other]
            if alike and any(v in bound for v in (*one, *other)):
                pairs = zip(one, other, strict=True)
                same = (equal(self._put(v, bound), self._put(w, bound)) for v, w in pairs)
                yield negation(conjunction(same))

    def _put(self, term: Term, bound: Mapping[Var, Var] | None = None) -> Term:
        """Return a term with what names stand for; `bound` ones have got that in this step."""
        return instantiate(term, {**self._names, **(bound or {})})


def _with(action: Action, updates: Iterator[Update] | Sequence[Update]) -> Action:
    return replace(action, updates=(*action.updates, *updates))


def _asked(action: Action) -> Iterator[Term]:
    yield action.guard
    yield from (content.formula for content in action.contents)
