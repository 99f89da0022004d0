"""What has to be shown of a model, so that its claims hold in every reachable state.

The argument is induction over executions. Each property holds initially. If all hold and an action
is enabled, then its assertions hold, each given the earlier ones, and every property holds after
its updates. A corollary instead follows from other properties in every state. Facts about quorums
hold in every state; `counting` decides them.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from accordant.model import term as t
from accordant.model.formulas.forms import uniqueness
from accordant.model.formulas.tags import padding_invariants
from accordant.model.system import Action, Fact, Model, Update
from accordant.model.term import Symbol, Term, Var
from accordant.proofcheck import laws
from accordant.proofcheck.certificate import Refused
from accordant.proofcheck.terms import substitute


@dataclass(frozen=True)
class Case:
    """Some of the states in which an action is taken: those with `known` Boolean symbols."""

    label: str = ""
    known: Mapping[Symbol, bool] = field(default_factory=dict)


@dataclass(frozen=True)
class Subject:
    """A model to check. An action with `cases` is taken in no other states than theirs.

    The `given` properties are proved in another part of the certificate.
    """

    model: Model
    cases: Mapping[str, tuple[Case, ...]] = field(default_factory=dict)
    given: frozenset[str] = frozenset()


class Step:
    """The initial state, one action, or any one state, with its parameters as constants."""

    def __init__(
        self,
        updates: Iterable[Update] = (),
        action: Action | None = None,
        case: Case | None = None,
    ) -> None:
        self.action = action
        self._updates = {update.symbol: update for update in updates}
        self._known = {
            symbol: Update(symbol, laws.variables("k", symbol.arguments), t.Truth(value))
            for symbol, value in (case.known if case else {}).items()
        }
        self._constants: dict[Var, Term] = {
            v: t.Apply(Symbol(f"input {v.name}: {v.sort}", (), v.sort, False), ())
            for v in (action.parameters if action else ())
        }
        self._before: dict[Term, Term] = {}

    def before(self, formula: Term) -> Term:
        """Return a formula about the parameters and the state before the step, as a closed one."""
        if formula not in self._before:
            self._before[formula] = substitute(formula, self._constants, self._known)
        return self._before[formula]

    def after(self, formula: Term) -> Term:
        """Return the weakest precondition of a closed formula.

        After `balance -= amount` on the node `self`, each `balance(a)` becomes
        `if a = self then balance(a) - amount else balance(a)`. So the result speaks only of the
        state before the step.
        """
        updated = substitute(formula, self._constants, self._updates)
        return substitute(updated, {}, self._known) if self._known else updated

    def changes(self, symbols: Iterable[Symbol]) -> bool:
        """Whether it updates one of some symbols."""
        return not self._updates.keys().isdisjoint(symbols)

    @cached_property
    def enabled(self) -> tuple[Term, ...]:
        """The guard, and that the parameters for an option are its content if it has one."""
        if self.action is None:
            return ()
        found = [self.action.guard]
        for content in self.action.contents:
            absent = t.negation(t.exists(content.variables, content.formula))
            defined = content.value is not None
            found.append(content.formula if defined else t.Or((content.formula, absent)))
        return tuple(part for formula in found for part in t.conjuncts(self.before(formula)))


@dataclass(frozen=True)
class Obligation:
    """That `formula` holds `after` a step, or before it, given some of the `hypotheses`."""

    name: str
    claim: str
    step: Step
    formula: Term
    after: bool
    hypotheses: Mapping[str, Term]

    @cached_property
    def goal(self) -> Term:
        """The closed formula to show."""
        return self.step.after(self.formula) if self.after else self.step.before(self.formula)


class Obligations:
    """All obligations of a subject, without the `omitted` claims.

    An omitted claim is also no hypothesis. So a certificate cannot leave out the proof of a lemma
    and still use it.
    """

    def __init__(
        self, subject: Subject, omitted: Iterable[str] = (), corollaries: Iterable[str] = ()
    ) -> None:
        self.subject, self._omitted = subject, frozenset(omitted)
        model = self.model = subject.model
        # These are proved like the spec's own properties, so a wrong one could do no harm.
        helpers = [(f"unique {s}", uniqueness(s)) for s in model.symbols if s.unique and s.mutable]
        helpers += [(p.name, p.formula) for p in padding_invariants(model)]
        helpers += model.clocks.invariants() if model.clocks else ()
        own = [(p.name, p.formula) for p in model.properties]
        self.properties = _named(one for one in (*own, *helpers) if one[0] not in self._omitted)
        self.facts = tuple(fact for fact in model.facts if fact.name not in self._omitted)
        self.axioms = _named(
            (
                *((axiom.name, axiom.formula) for axiom in model.axioms),
                *_formulas(self.facts),
                *laws.of_model(model),
            )
        )
        self.corollaries = tuple(dict.fromkeys(corollaries))
        for name in self.corollaries:
            if name not in self.properties:
                raise Refused(f"its corollary `{name}` is not a property of the spec")

    def __iter__(self) -> Iterator[Obligation]:
        model, properties = self.model, self.properties
        inductive = {name: f for name, f in properties.items() if name not in self.corollaries}
        symbols = {name: t.symbols_of(formula) for name, formula in inductive.items()}

        known, state = _named((*self.axioms.items(), *inductive.items())), Step()
        inductive = {name: f for name, f in inductive.items() if name not in self.subject.given}
        initial = Step(model.initial)
        for name, formula in inductive.items():
            yield Obligation(f"{name} initially", name, initial, formula, True, self.axioms)

        for name in self.corollaries:
            yield Obligation(f"{name} as a corollary", name, state, properties[name], False, known)
            # A corollary is known only after its own obligation. Otherwise two false ones could be
            # derived from each other.
            known = _named((*known.items(), (name, properties[name])))

        for action in model.actions:
            for case in self.subject.cases.get(action.name, (Case(),)):
                step, given = Step(action.updates, action, case), known
                where = f"in {action.name} {case.label}".rstrip()
                if t.FALSE in step.enabled:
                    continue
                for name, formula in _named((a.name, a.formula) for a in action.assertions).items():
                    if name not in self._omitted:
                        yield Obligation(f"{name} {where}", name, step, formula, False, given)
                        given = _named((*given.items(), (name, formula)))
                for name, formula in inductive.items():
                    if step.changes(symbols[name]):
                        yield Obligation(f"{name} {where}", name, step, formula, True, given)


def _formulas(facts: Iterable[Fact]) -> Iterator[tuple[str, Term]]:
    return ((fact.name, fact.formula) for fact in facts if fact.formula is not None)


def _named(formulas: Iterable[tuple[str, Term]]) -> dict[str, Term]:
    """Return formulas by name; those that share a name are conjoined."""
    found: dict[str, Term] = {}
    for name, formula in formulas:
        found[name] = t.And((found[name], formula)) if name in found else formula
    return found
