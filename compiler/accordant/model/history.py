"""History relations: `h(x)` holds if a formula of `x` holds now, or has held in an earlier state.

No guard reads the new relation unless the spec says so, so the protocol keeps its executions.

The exact update is `h(x) or body'(x)`, where `body'` is the body after the step. Since `body`
implies `h` in every reachable state, `body'` may be replaced by any *gain* `g` such that `g`
implies `body'`, and `body'` implies `body or g`, wherever the guard holds. That implication is
also added to the model as an invariant, so every engine can use it, and the prover proves it.
"""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.model.formulas import forms
from accordant.model.formulas.forms import Names, rename, transform
from accordant.model.formulas.substitute import exists_conjunction, substitute
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    Stored,
    StoredLeaf,
    StoredMap,
    VariableLayout,
)
from accordant.model.system import Action, Model, Property, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    And,
    Apply,
    Element,
    Equal,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    subterms,
    symbols_of,
)


def history_symbol(name: str, formals: Sequence[Var]) -> Symbol:
    """Return the relation of a history."""
    sorts = tuple(formal.sort for formal in formals)
    return Symbol(name, sorts, BOOL, mutable=True, kind="variable", declared=name)


def invariant_name(name: str) -> str:
    """Return the name of the invariant that a history's body implies the history."""
    return f"history {name}"


def has_histories(model: Model) -> bool:
    """Whether a model declares a history."""
    return any(one.name.startswith(invariant_name("")) for one in model.properties)


def with_history(
    model: Model,
    name: str,
    formals: Sequence[Var],
    body: Term,
    shapes: Sequence[Flat] | None = None,
    span: Span | None = None,
) -> tuple[Model, Symbol]:
    """Return the model with the history of `body`, a formula over `formals`, and its relation.

    The model gains a ghost and the invariant `invariant_name(name)`. `shapes` group the formals
    into parameters; by default each is one. The body must guard formals of computed sorts.
    """
    symbol = history_symbol(name, formals)
    actions = []
    for action in model.actions:
        names = Names(v.name for v in _variables(action))
        own, before = _apart(formals, body, names)
        gain = _Step(action, names).gain(before, own)
        update = Update(symbol, own, disjunction((Apply(symbol, own), gain)))
        actions.append(
            action if gain == FALSE else replace(action, updates=(*action.updates, update))
        )
    names = Names()
    own, body = _apart(formals, body, names)
    initial = Update(symbol, own, after_updates(body, {u.symbol: u for u in model.initial}, names))
    recorded = forall(own, implication(body, Apply(symbol, own)))
    shapes = [Leaf(formal.sort) for formal in formals] if shapes is None else shapes
    stored: Stored = StoredLeaf(symbol)
    if shapes:
        stored = StoredMap(shapes[0] if len(shapes) == 1 else Product(tuple(shapes)), stored)
    ghost = VariableLayout(name, "ghost", stored, span, len(shapes))
    extended = replace(
        model,
        symbols=(*model.symbols, symbol),
        initial=(*model.initial, initial),
        actions=tuple(actions),
        properties=(*model.properties, Property("invariant", invariant_name(name), recorded, span)),
        ghosts=replace(model.ghosts, variables=(*model.ghosts.variables, ghost)),
    )
    return extended, symbol


def _variables(action: Action) -> set[Var]:
    terms = [*action.parameters, action.guard]
    terms += (term for update in action.updates for term in (*update.formals, update.value))
    return {part for term in terms for part in subterms(term) if isinstance(part, Var)}


def _apart(formals: Sequence[Var], body: Term, names: Names) -> tuple[tuple[Var, ...], Term]:
    own = tuple(map(names.again, formals))
    return own, rename(body, names.again, dict(zip(formals, own, strict=True)))


def after_updates(formula: Term, updates: Mapping[Symbol, Update], names: Names) -> Term:
    """Return a formula about the state after some updates, in terms of the state before."""

    def value(atom: Apply) -> Term:
        if (update := updates.get(atom.symbol)) is None:
            return atom
        return rename(
            update.value, names.again, dict(zip(update.formals, atom.arguments, strict=True))
        )

    return transform(formula, value)


class _Step:
    """Computes the gains of formulas in one action."""

    def __init__(self, action: Action, names: Names) -> None:
        self._node, self._names = action.node, names
        self._updates = {update.symbol: update for update in action.updates}
        self._known = _values(conjuncts(action.guard))
        self._local = {u.symbol for u in action.updates if _is_local(u, action.node)}

    def gain(self, formula: Term, free: Sequence[Var]) -> Term:
        """Return a gain of a formula; any of the variables `free` may be the acting node."""
        if not self._changes(formula):
            return FALSE
        for variable in free:
            if self._is_only_about(formula, variable):
                own = self.gain(substitute(formula, {variable: self._node}), ())
                return conjunction((equal(variable, self._node), own))
        match formula:
            case Or(operands=cases):
                return disjunction(self.gain(case, free) for case in cases)
            case Quantified(kind="exists", variables=variables, body=body):
                inner = self.gain(body, (*variables, *free))
                if isinstance(inner, Or):
                    return exists(variables, inner)
                return exists_conjunction(variables, (inner,))
            case And(operands=parts) if sum(map(self._changes, parts)) == 1:
                new = [self.gain(part, free) if self._changes(part) else part for part in parts]
                after = self._simplified(conjunction(new))
            case _:
                after = self._simplified(after_updates(formula, self._updates, self._names))
        before = {*conjuncts(self._simplified(formula))}
        cases = after.operands if isinstance(after, Or) else (after,)
        return disjunction(case for case in cases if not before <= {*conjuncts(case)})

    def _changes(self, formula: Term) -> bool:
        return not symbols_of(formula).isdisjoint(self._updates)

    def _is_only_about(self, formula: Term, variable: Var) -> bool:
        """Whether the step leaves a formula as it is unless `variable` is the acting node."""
        return variable.sort == self._node.sort and all(
            part.symbol in self._local and part.arguments[0] == variable
            for part in subterms(formula)
            if isinstance(part, Apply) and part.symbol in self._updates
        )

    def _simplified(self, formula: Term) -> Term:
        """Return an equivalent formula, given the guard: each conjunct may assume the others."""
        parts = list(conjuncts(forms.replace(formula, self._known)))
        for place, part in enumerate(parts):
            parts[place] = forms.replace(part, _values((*parts[:place], *parts[place + 1 :])))
        return conjunction(parts)


def _values(facts: Sequence[Term]) -> dict[Term, Term]:
    """Return the constant values that some terms have if the facts hold."""
    found: dict[Term, Term] = {}
    for fact in (part for one in facts for part in conjuncts(one)):
        match fact:
            case Equal(left=Apply() as term, right=Element() as value):
                found[term] = value
            case Not(operand=operand):
                found[operand] = FALSE
            case _:
                found[fact] = TRUE
    return found


def _is_local(update: Update, node: Var) -> bool:
    """Whether an update changes only the rows whose first column is `node`."""
    if not update.formals or update.formals[0].sort != node.sort:
        return False
    first = update.formals[0]
    elsewhere = forms.replace(update.value, {Equal(first, node): FALSE, Equal(node, first): FALSE})
    return elsewhere == Apply(update.symbol, update.formals)
