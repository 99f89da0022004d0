"""The derived model of a scenario: the product of a model and the scenario's lines.

The lines are the scenario's steps, after the starts of the nodes that it does not start itself. A
state also stores the next line, and the values of the scenario's names. A given step is a copy of
each action that it can be, enabled only on its line and with the given node and values; it advances
the line. An open step stays on its line. An open stretch can end at any time, so whatever is
enabled after it is enabled on its line too. Time may pass before any line. An execution matches
the scenario if it violates the claim `END`.

Nodes and names are stored in the state, so symmetry reduction still applies to the other elements
of their sorts (see `native.symmetry`).
"""

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, starmap
from typing import Final

from msgspec.structs import replace

from accordant.finite import Unbounded
from accordant.finite.domains import Row, Structure, Value, computed_sorts, inputs
from accordant.finite.reference import carrier, evaluate, settled_inputs
from accordant.finite.steps import HandlerPriority, event_fields
from accordant.model.formulas.forms import instantiate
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
    Scenario,
    Started,
    Ticked,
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
    free_variables,
    ite,
    negation,
    symbols_of,
)
from accordant.modelcheck.instances import Keys
from accordant.modelcheck.sizes import known_from_the_start, starting
from accordant.verdict import Step, Trace

END: Final = "end"
"""The claim that the expectation never holds after the last line."""

_LINE = Sort("scenario line")
NEXT = Symbol("next line", (), _LINE, mutable=True)


@dataclass(frozen=True, slots=True)
class Copy:
    """The `action` of a given step, which extends the model's action `origin`.

    `fixed`: the parameters that the scenario determines, as terms without variables.
    """

    action: Action
    origin: Action
    fixed: Mapping[Var, Term]

    def known(self, state: Structure) -> dict[Var, Value]:
        """Return the values of the fixed parameters."""
        return {parameter: evaluate(term, state, {}) for parameter, term in self.fixed.items()}


class ScenarioModel:
    """The derived `model` of a scenario that expects a `formula` in the model `base`.

    `given`: the actions of each given line. `open`, `ticks`: those of all open stretches, and of
    time. `priority`: of the derived actions.
    """

    def __init__(self, base: Model, scenario: Scenario, formula: Term) -> None:
        self.base, self.scenario = base, scenario
        self.actions = {action.name: action for action in base.actions}
        self.lines = (*self._starts(), *scenario.steps)
        names = (*scenario.nodes, *(v for columns in scenario.values for v in columns))
        self._symbols = {v: Symbol(f"named {v.name}", (), v.sort, mutable=True) for v in names}
        self._names: dict[Var, Term] = {v: Apply(s, ()) for v, s in self._symbols.items()}
        self._preset = (*scenario.nodes, *known_from_the_start(base, scenario))
        self._places = range(len(self.lines) + 1)
        self._free = tuple(v for v in names if v in free_variables(formula))
        self._expected = Unbounded(base, formula, self._free, more_opaque=False)
        self._keys = Keys(base)
        self.given, self.open = dict(self._given()), tuple(self._open())
        self.deciding = tuple(one for one in self.open if one.changed & symbols_of(formula))
        unfinished = negation(self._at([len(self.lines)]))
        self.ticks = tuple(
            replace(action, guard=conjunction((action.guard, unfinished)))
            for action in base.actions
            if isinstance(action.trigger, Ticked)
        )
        copies = [copy for line in self.given.values() for copy in line]
        self._origins = self.actions | {copy.action.name: copy.origin for copy in copies}
        self.priority = HandlerPriority(base, {n: a.name for n, a in self._origins.items()})
        end = conjunction((self._at(self._before(len(self.lines))), self._put(formula)))
        self.model = replace(
            base.without_instances,
            sorts=(*base.sorts, EnumSort(_LINE, tuple(map(str, self._places)))),
            symbols=(*base.symbols, NEXT, *self._symbols.values()),
            initial=(*base.initial, Update(NEXT, (), self._element(0))),
            actions=(*self.open, *self.ticks, *(copy.action for copy in copies)),
            properties=(Property("invariant", END, negation(end)),),
        )

    def remainder(self, state: Structure) -> tuple[Model, frozenset[Symbol]]:
        """Return the model for the native engine from a state on, and the symbols that matter.

        It has one more claim for each later line: that no execution gets there.
        """
        first = self.line(state)
        passed = {c.action.name for n, line in self.given.items() if n < first for c in line}
        actions = [action for action in self.model.actions if action.name not in passed]
        if actions:  # what no action changes is not in a state
            updated = actions[0].changed
            same = (Update(s, (), Apply(s, ())) for s in self._symbols.values() if s not in updated)
            actions[0] = _with(actions[0], same)
        later = self._places[first + 1 :]
        unreached = (Property("invariant", f"line {n}", negation(self._at([n]))) for n in later)
        claims = (*unreached, *self.model.properties)
        model = replace(self.model, actions=tuple(actions), properties=claims)
        asked = {s for claim in claims for s in symbols_of(claim.formula)}
        takers = (t for a in actions for one in self.priority.earlier[a.name] for t in one.takers)
        asked.update(s for t in takers for f in _asked(t) for s in symbols_of(f))
        return model, relevant(model, asked)

    # --- states -------------------------------------------------------------------------------

    def start(self, state: Structure) -> Structure:
        """Return the initial state that extends one of the base model."""
        functions: dict[Symbol, Mapping[Row, Value]] = {**state.functions, NEXT: {(): "0"}}
        for v, symbol in self._symbols.items():
            functions[symbol] = {(): v.name if v in self._preset else carrier(state, v.sort)[0]}
        carriers = {**state.carriers, _LINE: tuple(map(str, self._places))}
        return Structure(carriers, state.relations, functions)

    def key(self, state: Structure) -> Hashable:
        """Return a key that is unique within the instance."""
        own = (state.functions[symbol][()] for symbol in (NEXT, *self._symbols.values()))
        return self._keys(state), *own

    def line(self, state: Structure) -> int:
        """Return the next line."""
        return int(str(state.functions[NEXT][()]))

    def reached(self, state: Structure) -> int:
        """Return the next line that is not open, or the number of lines if there is none."""
        line = self.line(state)
        while line < len(self.lines) and line not in self.given:
            line += 1
        return line

    def matches(self, state: Structure) -> bool:
        """Whether a state violates `END`, whatever further values the spec's types have."""
        values = (state.functions[self._symbols[v]][()] for v in self._free)
        return self.reached(state) == len(self.lines) and self._expected(state, *values) is True

    def projected(self, trace: Trace) -> Trace:
        """Return the execution of the base model that one of the derived model extends."""
        own = {NEXT, *self._symbols.values()}
        states = (
            Structure(
                {s: values for s, values in state.carriers.items() if s != _LINE},
                {s: rows for s, rows in state.relations.items() if s in trace.states[0].relations},
                {s: rows for s, rows in state.functions.items() if s not in own},
            )
            for state in trace.states
        )
        steps = (Step(self._origins[step.action.name], step.arguments) for step in trace.steps)
        return Trace(tuple(states), tuple(steps))

    def has_open_inputs(self, last: int, integers: Collection[int]) -> bool:
        """Whether some line up to `last` leaves an integer, list or map to the environment.

        A setting does not count if the `integers` have a value of each of its kinds.
        """
        computed, lines = computed_sorts(self.base), range(min(last + 1, len(self.lines)))
        tried = [(c.origin, {*c.fixed}) for n in lines for c in self.given.get(n, ())]
        for step in (self.lines[n] for n in lines):
            if isinstance(step, OpenSteps):
                roles = {node.sort.name for node in step.nodes}
                tried += ((action, set[Var]()) for action in self.open if action.role in roles)
        return any(
            not fixed.union(settled_inputs(self.base, action, integers)).issuperset(
                inputs(action, computed)
            )
            for action, fixed in tried
        )

    # --- lines --------------------------------------------------------------------------------

    def _starts(self) -> Iterator[GivenStep]:
        """Yield the starts of the nodes that are not said to start later."""
        later = {
            step.node
            for step in self.scenario.steps
            if isinstance(step, GivenStep)
            and any(isinstance(self.actions[a].trigger, Started) for a in step.actions)
        }
        for node in self.scenario.nodes:
            names = tuple(action.name for action in starting(self.base, node))
            if names and node not in later:
                yield GivenStep(node, names, None, ())

    def _element(self, line: int) -> Term:
        return Element(str(line), _LINE)

    def _at(self, lines: Sequence[int]) -> Term:
        """Return that one of these lines is next."""
        return disjunction(equal(Apply(NEXT, ()), self._element(line)) for line in lines)

    def _before(self, line: int) -> list[int]:
        """Return the line, and those of the open stretches before it."""
        first = line
        while first > 0 and isinstance(self.lines[first - 1], OpenSteps):
            first -= 1
        return list(range(first, line + 1))

    # --- steps --------------------------------------------------------------------------------

    def _open(self) -> Iterator[Action]:
        """Yield the actions of open steps, which keep their names."""
        for action in self.base.actions:
            if isinstance(action.trigger, Crashed):
                continue
            ways = list(self._ways(action))
            if not ways:
                continue
            guard = conjunction((disjunction(w for w, _, _ in ways), action.guard))
            now: Term = Apply(NEXT, ())
            for condition, line, after in ways:
                if line != after:
                    now = ite(condition, self._element(after), now)
            moves = () if now == Apply(NEXT, ()) else (Update(NEXT, (), now),)
            yield _with(replace(action, guard=guard, assertions=()), moves)

    def _ways(self, action: Action) -> Iterator[tuple[Term, int, int]]:
        """Yield when an action can be an open step: the condition, the line, and that after it.

        Of open stretches that follow each other it is one of the first that has the node.
        """
        every = [node for node in self.scenario.nodes if node.sort.name == action.role]

        def is_one(nodes: list[Var]) -> Term:
            """Return that a node is one of these, with as few names as possible."""
            others = [node for node in every if node not in nodes]
            few = min(nodes, others, key=len)
            found = disjunction(equal(action.node, self._names[node]) for node in few)
            return found if few is nodes else negation(found)

        for line in self._places:
            known: list[Var] = []
            for after in range(line, len(self.lines)):
                stretch = self.lines[after]
                if not isinstance(stretch, OpenSteps):
                    break
                nodes = [n for n in every if n in stretch.nodes and n not in known]
                if nodes:
                    known += nodes
                    yield conjunction((self._at([line]), is_one(nodes))), line, after

    def _given(self) -> Iterator[tuple[int, list[Copy]]]:
        """Yield each given line with its actions."""
        known = set(self._preset)
        for line, step in enumerate(self.lines):
            if not isinstance(step, GivenStep):
                continue
            copies, new = list[Copy](), set[Var]()
            for action in map(self.actions.__getitem__, step.actions):
                bound, values = self._determined(step, action, known)
                new.update(bound)
                given = (*starmap(equal, values.items()), *self._distinct(bound, known))
                guard = conjunction((self._at(self._before(line)), *given, action.guard))
                updates = [Update(NEXT, (), self._element(line + 1))]
                updates += [Update(self._symbols[v], (), value) for v, value in bound.items()]
                name = f"{action.name} on line {line}"
                copy = _with(replace(action, name=name, guard=guard, assertions=()), updates)
                fixed = {p: term for p, term in values.items() if not free_variables(term)}
                copies.append(Copy(copy, action, fixed))
            yield line, copies
            known |= new

    def _determined(
        self, step: GivenStep, action: Action, known: set[Var]
    ) -> tuple[dict[Var, Var], dict[Var, Term]]:
        """Return the parameters that give names their values, and the values of the others."""
        values = {action.node: self._names[step.node]}
        if step.sender is not None:
            assert isinstance(action.trigger, Received)
            values[action.trigger.sender] = self._names[step.sender]
        bound: dict[Var, Var] = {}
        for given, parameters in zip(
            step.fields_of(action.name), event_fields(action), strict=True
        ):
            if given.present is not None and parameters.present is not None:
                values[parameters.present] = Truth(given.present)
            for column, parameter in zip(given.columns, parameters.variables, strict=True):
                if isinstance(column, Var) and column not in known and column not in bound:
                    bound[column] = parameter
                elif column is not None:
                    values[parameter] = self._put(column, bound)
        return bound, values

    def _distinct(self, bound: Mapping[Var, Var], known: set[Var]) -> Iterator[Term]:
        """Yield that names that get their values in a step stand for other ones than the rest."""
        whole = [
            columns
            for columns in self.scenario.values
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
