"""Makes explicit the comparisons of readings that a lookup in an option hides.

Zones look up a row by the form of its readings: a clock, an instant and an offset. That is right
only for the row from which a variable has its value, its *home*. Readings of different forms may be
equal, and two vague ones of the same form may differ. So any other lookup `R(x)` becomes
`exists y. R(y) and y = x`, whose equation the zone decides.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import TypeAlias

from msgspec.structs import replace

from accordant.finite.domains.integer_classes import IntegerClasses
from accordant.model.formulas import forms
from accordant.model.system import (
    Action,
    Model,
)
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    Apply,
    Equal,
    Join,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    exists,
    forall,
    free_variables,
    implication,
    subterms,
    symbols_of,
)
from accordant.modelcheck.liveness.reductions import keeps_all_executions
from accordant.native.zones import Unsupported, located

_Homes: TypeAlias = Mapping[Var, Term | None]
"""The home of each variable; None if that is a message or the like. Formals have no entry."""


@keeps_all_executions("its formulas are equivalent")
def with_explicit_comparisons(model: Model, stores: Collection[Symbol]) -> Model:
    """Return the model that looks up no reading in some relations. Raises `Unsupported`."""
    classes = IntegerClasses(model)
    actions = []
    for action in model.actions:
        with located(action.span):
            actions.append(_Lookups(classes, stores, action).explicit())
    return replace(model, actions=tuple(actions))


class _Lookups:
    def __init__(self, classes: IntegerClasses, stores: Collection[Symbol], action: Action) -> None:
        self._classes = classes
        self._stores = stores
        self._action = action
        self._fresh = forms.numbered("compared ")

    def explicit(self) -> Action:
        """Return the action with explicit comparisons."""
        action = self._action
        homes = dict[Var, Term | None]()
        for variable in filter(self._is_timed, action.parameters):
            own = [c.formula for c in action.contents if variable in c.variables]
            sources = self._sources((variable,), conjunction(own) if own else action.guard)
            homes[variable] = sources[0] if sources and all(map(self._is_stored, sources)) else None
        return replace(
            action,
            guard=self._term(action.guard, homes),
            contents=tuple(
                replace(c, formula=self._term(c.formula, homes)) for c in action.contents
            ),
            updates=tuple(replace(u, value=self._term(u.value, homes)) for u in action.updates),
        )

    def _is_timed(self, variable: Var) -> bool:
        return variable.sort == INT and self._classes.is_timed(self._action.name, variable)

    def _is_stored(self, term: Term) -> bool:
        return isinstance(term, Apply) and term.symbol in self._stores

    def _sources(self, variables: Collection[Var], formula: Term) -> list[Term]:
        """Return the rows and equations from which some variables may have their values."""
        found = (
            part
            for part in subterms(formula)
            if (isinstance(part, Apply) and not set(variables).isdisjoint(part.arguments))
            or self._classes.bindings.get((self._action.name, part)) in variables
        )
        return list(dict.fromkeys(found))

    def _term(self, term: Term, homes: _Homes) -> Term:
        if symbols_of(term).isdisjoint(self._stores):
            return term
        match term:
            case Apply() if self._is_stored(term):
                return self._row(term, homes)
            case Quantified() if any(map(self._is_timed, term.variables)):
                return self._quantified(term, homes)
            case Sum() | Join() if any(map(self._is_timed, term.variables)):
                raise Unsupported("readings are counted or collected")
            case _:
                return forms.rebuild(term, lambda child: self._term(child, homes))

    def _row(self, atom: Apply, homes: _Homes) -> Term:
        row = list[Term]()
        compared = dict[Var, Term]()
        for column, argument in enumerate(atom.arguments):
            is_timed = self._classes.find((atom.symbol, column)) in self._classes.timed
            if is_timed and not (isinstance(argument, Var) and homes.get(argument, atom) == atom):
                stored = self._fresh(Var("", INT))
                compared[stored] = self._term(argument, homes)
                row.append(stored)
            else:
                row.append(self._term(argument, homes))
        tests = (Equal(stored, value) for stored, value in compared.items())
        return exists(compared, conjunction((Apply(atom.symbol, tuple(row)), *tests)))

    def _quantified(self, term: Quantified, homes: _Homes) -> Term:
        """Return a formula with one quantifier for each source of its readings."""
        timed = [variable for variable in term.variables if self._is_timed(variable)]
        own = dict(homes)
        for variable in timed:
            sources = self._sources((variable,), term.body)
            if any(isinstance(one, Apply) and not self._is_stored(one) for one in sources):
                own[variable] = None
            elif len(sources) > 1:
                break
            else:
                own[variable] = sources[0] if sources else None
        else:
            return forms.quantified(term.kind, term.variables, self._term(term.body, own))
        sources = self._sources(timed, term.body)
        universal = term.kind == "forall"
        known = free_variables(term).union(term.variables)
        elsewhere = forms.replace(term.body, dict.fromkeys(sources, FALSE))
        if elsewhere != (TRUE if universal else FALSE) or not all(
            set(timed) <= free_variables(one) <= known for one in sources
        ):
            raise Unsupported("readings in several options are compared at once")
        cases = [self._case(term, timed, source, homes) for source in sources]
        others = [variable for variable in term.variables if variable not in timed]
        return (
            forall(others, conjunction(cases)) if universal else exists(others, disjunction(cases))
        )

    def _case(self, term: Quantified, timed: Sequence[Var], source: Term, homes: _Homes) -> Term:
        """Return what a quantified formula says of the readings from one source."""
        body = forms.replace(term.body, {source: TRUE})
        if isinstance(source, Equal):
            if len(timed) > 1:
                raise Unsupported("readings in several options are compared at once")
            value = source.right if source.left == timed[0] else source.left
            return self._term(forms.instantiate(body, {timed[0]: value}), homes)
        body = self._term(body, {**homes, **dict.fromkeys(timed)})
        names = {variable: self._fresh(variable) for variable in timed}
        home = self._term(source, {**homes, **dict.fromkeys(timed, source)})
        whole = implication(home, body) if term.kind == "forall" else conjunction((home, body))
        return forms.quantified(term.kind, names.values(), forms.instantiate(whole, names))
