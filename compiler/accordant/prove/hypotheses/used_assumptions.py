"""Tracks which of a spec's assumptions a proof uses, with selector literals and unsat cores.

Assumptions are conjuncts of guards, and a core does not show which parts of a guard were used. So
in the encoded model each assuming line has a *switch*: a Boolean constant, which the guard requires
to imply the assumption. An axiom, named after the line, says that the switch is on. With all these
axioms the guards are unchanged, and an assumption whose axiom is in no core was not needed.
"""

from collections.abc import Container, Sequence, Set

from msgspec import structs

from accordant.diagnostics import Span
from accordant.model.formulas.membership import mentioned
from accordant.model.formulas.tags import padding_invariants
from accordant.model.probes import guard_parts
from accordant.model.system import Action, Axiom, Model
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Symbol,
    Term,
    conjunction,
    conjuncts,
    disjunction,
    implication,
    negation,
    symbols_of,
)
from accordant.prove.encoding import relationalise, with_fixed_keys, with_quorum_tests
from accordant.prove.light import Columns
from accordant.prove.obligations import Encodings, Generator, Obligations


def work_of(
    model: Model,
    facts: Sequence[Axiom],
    *,
    lemmas: bool = True,
    counted: bool = False,
    only: Container[str] | None = None,
) -> Obligations:
    """Return a model's obligations; see `obligations`, and `sizes_as_quorums` for the flag."""
    return generator_of(model, facts, lemmas=lemmas, counted=counted)(only)


def generator_of(
    model: Model, facts: Sequence[Axiom], *, lemmas: bool = True, counted: bool = False
) -> Generator:
    """Return what gives `work_of` for any value of `only`."""
    switched = with_fixed_keys(_with_named_guards(_switched(model)))
    # A proof whose properties mention no quorum needs its sizes as numbers, unless it has facts
    # about quorums that no handler uses: those can only be meant for the sizes.
    members = {quorum.member for quorum in model.quorums}
    mixed = any(not members.isdisjoint(symbols_of(p.formula)) for p in model.properties)
    stated = {s for fact in model.facts if fact.formula for s in symbols_of(fact.formula)}
    mixed = mixed or bool((members & stated).difference(*map(symbols_of, mentioned(model))))
    read = with_quorum_tests(switched) if counted and mixed else switched
    columns = Columns(read)
    encoded = relationalise(columns.model, map(columns.property, padding_invariants(read)))
    return Generator(model, Encodings(read, columns.model, encoded), facts, lemmas=lemmas)


def assumptions(model: Model, names: Set[str]) -> tuple[Span, ...]:
    """Return the places of the assumptions among the `names` of what a proof has used."""
    of_constants = (a for a in model.axioms if a.origin == "assumption" and a.name in names)
    return (
        *(axiom.span for axiom in of_constants if axiom.span is not None),
        *(span for span, switch in _switches(model).items() if switch.name in names),
    )


def _switches(model: Model) -> dict[Span, Symbol]:
    """Return the switch for each place that assumes something."""
    found: dict[Span, Symbol] = {}
    for action in model.actions:
        for number, span in enumerate(action.assumed, 1):
            name = f"assumption {number} of {action.name}"
            found.setdefault(span, Symbol(name, (), BOOL, mutable=False))
    return found


def _switched(model: Model) -> Model:
    """Return the model with a switch for each of its assumptions; itself if it has none."""
    switches = _switches(model)
    if not switches:
        return model
    return structs.replace(
        model,
        symbols=(*model.symbols, *switches.values()),
        axioms=(
            *model.axioms,
            *(Axiom(s.name, Apply(s, ()), "assumption", span) for span, s in switches.items()),
        ),
        actions=tuple(_weakened(action, switches) for action in model.actions),
    )


def _with_named_guards(model: Model) -> Model:
    """Return the model with a switch for each of its `guard_parts`; itself if it has none."""
    if not (named := guard_parts(model)):
        return model
    names = (name for parts in named.values() for name in parts.values())
    switches = {name: Symbol(name, (), BOOL, mutable=False) for name in names}

    def switched(action: Action) -> Action:
        on = {part: Apply(switches[name], ()) for part, name in named.get(action.name, {}).items()}
        parts = (implication(on.get(part, TRUE), part) for part in conjuncts(action.guard))
        return structs.replace(action, guard=conjunction(parts)) if on else action

    return structs.replace(
        model,
        symbols=(*model.symbols, *switches.values()),
        axioms=(*model.axioms, *(Axiom(n, Apply(s, ()), "fact") for n, s in switches.items())),
        actions=tuple(map(switched, model.actions)),
    )


def _weakened(action: Action, switches: dict[Span, Symbol]) -> Action:
    """Return the action with each of its assumptions in force only if its switch is on."""
    if action.assumption == TRUE:
        return action
    given = set(conjuncts(action.assumption))
    places = {part: span for part, span in action.conditions if part in given}

    def weakened(part: Term) -> Term:
        if part not in places:
            return part
        return disjunction((negation(Apply(switches[places[part]], ())), part))

    return structs.replace(action, guard=conjunction(map(weakened, conjuncts(action.guard))))
