"""The transfer function: from what is known before a step to the facts of a holder that it makes.

The literals are first restated in the state after the step, with the earlier values of variables as
terms without a name. Then each is written with the holder's own values and the present state, as
far as equations and bounds allow. What another step could make false is left out.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import combinations, islice, permutations, product

from msgspec import structs

from accordant.inference.derived.analysis.afterwards import afterwards
from accordant.inference.derived.analysis.bounds import (
    Bound,
    Gaps,
    Orders,
    closed,
    offset_of,
    signs,
)
from accordant.inference.derived.analysis.holders import Holder, Rows, columns
from accordant.inference.derived.analysis.literals import (
    applications,
    canonical,
    is_bound,
    is_instance,
    is_set,
    rank,
    simplified,
    substituted,
    table_of,
)
from accordant.inference.derived.analysis.paths import Path
from accordant.inference.derived.analysis.stability import Move, Stability, threats
from accordant.model.formulas.forms import rebuild, transform
from accordant.model.formulas.operations import length, operation
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Equal,
    Iff,
    Ite,
    Join,
    Not,
    Quantified,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    equal,
    exists,
    free_variables,
    is_larger,
    negation,
    subterms,
    symbols_of,
)

_CACHED = 50_000
"""Each round of the analysis meets mostly the same terms, so functions of a term are cached."""

_VARIANTS = 8
"""The most ways of writing one term."""

_SIZE, _DEPTH = 80, 12
"""A larger or deeper literal is no fact."""


@dataclass(frozen=True, slots=True)
class Creation:
    """One way in which a `path` makes a holder: with `values` for its variables and parameters."""

    holder: Holder
    path: Path
    values: dict[Var, Term]
    literals: tuple[Term, ...]


@dataclass(frozen=True, slots=True, eq=False)
class Facts:
    """What holds of a holder: `literals`, and the `gaps` between ordered values."""

    literals: tuple[Term, ...]
    gaps: Gaps

    def meet(self, other: Facts) -> Facts:
        """Return what holds if either does."""
        literals = (*self._implied_by(other), *other._implied_by(self))
        gaps = {
            pair: min(g, other.gaps[pair]) for pair, g in self.gaps.items() if pair in other.gaps
        }
        return Facts(tuple(dict.fromkeys(literals)), gaps)

    def _implied_by(self, other: Facts) -> Iterator[Term]:
        """Yield the literals that the other has too, perhaps with values for a message's `_`."""
        common = {*other.literals}
        for literal in self.literals:
            if literal in common or (
                _is_recorded(literal) and any(is_instance(row, literal) for row in common)
            ):
                yield literal

    def formulas(self, orders: Orders) -> list[Term]:
        """Return all of them as formulas."""
        bounds = (Bound(low, high, gap) for (low, high), gap in self.gaps.items())
        return [*self.literals, *map(orders.formula, bounds)]


def _is_recorded(literal: Term) -> bool:
    row = literal.body if isinstance(literal, Quantified) else literal
    return isinstance(row, Apply) and row.symbol.is_history


def made(variable: Var) -> Var:
    """Return what stands in a `Creation` for a variable of its holder."""
    return Var(f"made {variable.name}", variable.sort)


class _Step:
    """What a path does to terms. That is the same for all of its creations, in every round."""

    def __init__(self, path: Path, stability: Stability) -> None:
        self._path = path
        self._stability = stability
        self._aged: dict[Term, tuple[Term, list[Apply]]] = {}
        self._spared: dict[Term, bool] = {}
        self.afterwards = [*afterwards(path, path.literals)]

    def aged(self, term: Term) -> tuple[Term, list[Apply]]:
        """Return a term of the state before as one that can stand beside the present state.

        With it come the entries of functions that it reads and that the path may change.
        """
        found = self._aged.get(term)
        if found is None:
            found = self._aged[term] = self._with_earlier_symbols(term)
        return found

    def _with_earlier_symbols(self, term: Term) -> tuple[Term, list[Apply]]:
        updated = self._path.updates.keys()
        changed: list[Apply] = []

        def age(applied: Apply) -> Term:
            if applied.symbol not in updated:
                return applied
            if applied.sort != BOOL:
                changed.append(applied)
            return Apply(_earlier(applied.symbol), applied.arguments)

        if not updated.isdisjoint(symbols_of(term)):
            term = transform(term, age)
        return term, changed

    def spares(self, literal: Term) -> bool:
        """Whether the path cannot make a literal false."""
        found = self._spared.get(literal)
        if found is None:
            found = self._spared[literal] = not any(
                self._stability.can_falsify(self._path, literal, applied, move)
                for applied, move in threats(literal)
            )
        return found


class Transfer:
    """Computes the facts of creations."""

    def __init__(self, model: Model, orders: Orders, stability: Stability) -> None:
        self._orders, self._stability = orders, stability
        self._model = model
        self._rows = Rows(model)
        self._symbols = {*model.symbols}
        self._lists = {declaration.sort for declaration in model.sorts_of(ListSort)}
        self._blanks = {declaration.blank for declaration in model.sorts}
        self._steps: dict[Path, _Step] = {}

    def facts(self, creation: Creation, known: Sequence[Term]) -> Facts:
        """Return the facts of a new holder, if some literals are `known` before the step."""
        holder = creation.holder
        after = [*dict.fromkeys(map(canonical, self._after(creation, known)))]
        after += self._stability.stages.passed(after)
        naming = _Naming(holder, after, self._symbols)
        literals = dict.fromkeys(
            canonical(fact)
            for literal in after
            if not self._orders.is_comparison(literal)
            if (type(literal) is Apply and _is_recorded(literal))
            or not _is_larger(literal, _SIZE, _DEPTH)
            for fact in self._restated(literal, naming)
        )
        literals |= dict.fromkeys(self._equations(naming))
        kept = (
            literal
            for literal in literals
            if type(literal) is not Truth
            and literal not in holder.premise
            and not any(map(holder.is_its_entry, applications([literal])))
            and not self._is_about_blank(literal)
            and self._stability.is_stable(literal, holder)
        )
        return Facts(tuple(kept), self._gaps(holder, after, naming))

    def _after(self, creation: Creation, known: Sequence[Term]) -> Iterator[Term]:
        """Yield literals that hold after the step."""
        path, values, table = creation.path, creation.values, table_of(known)
        if path not in self._steps:
            self._steps[path] = _Step(path, self._stability)
        step = self._steps[path]
        earlier: list[Apply] = []

        def aged(term: Term) -> Term:
            found, changed = step.aged(substituted(term, values))
            for applied in changed:
                if applied not in earlier:
                    earlier.append(applied)
            return found

        def keyed(applied: Apply) -> Term:
            """Return the present entry at the key that it had before the step."""
            return Apply(applied.symbol, tuple(map(aged, applied.arguments)))

        def updated(term: Term) -> Term:
            return simplified(substituted(path.after(term), values), table)

        for literal in known:
            yield aged(literal)
            if step.spares(literal):
                yield literal
        for literal in step.afterwards:
            yield substituted(literal, values)
        for literal in self._stability.stages.passed(known):
            yield transform(substituted(literal, values), keyed)
        for variable in creation.holder.variables:
            yield equal(variable, aged(made(variable)))
        for symbol, writes in path.gains.items():
            for write in writes:
                if all(substituted(one, values) in known for one in write.literals):
                    row = tuple(map(aged, write.row))
                    if write.open:
                        continue
                    if symbol.result == BOOL:
                        yield Apply(symbol, row)
                    else:
                        yield equal(Apply(symbol, row[:-1]), row[-1])
        for added, conditions in path.recorded:
            if all(substituted(one, values) in known for one in conditions):
                yield Apply(added.symbol, tuple(map(aged, added.arguments)))
        for symbol, writes in path.losses.items():
            for write in (write for write in writes if not write.literals):
                yield negation(exists(write.open, Apply(symbol, tuple(map(aged, write.row)))))
        for applied in earlier:  # the list grows meanwhile
            old = Apply(_earlier(applied.symbol), applied.arguments)
            if any(map(is_bound, free_variables(applied))):
                continue
            if not symbols_of(applied) <= self._symbols:
                continue
            if not isinstance(value := updated(applied), Ite):
                yield equal(applied, aged(value))
                if applied.sort in self._lists:
                    yield equal(length(applied), length(aged(value)))
            elif self._orders.has(applied.sort) and not self._stability.can_move(
                path, applied.symbol, Move.FALL
            ):
                yield self._orders.formula(Bound(old, applied, 0))

    def _restated(self, literal: Term, naming: _Naming) -> Iterator[Term]:
        """Yield a literal in a holder's terms. A row may leave open the columns without a name."""
        if type(literal) is Equal:
            return
        yield from naming.variants(literal)
        if type(literal) is not Apply or not literal.symbol.mutable:
            return
        if literal.symbol not in self._symbols:
            return
        if literal.symbol.unique:
            yield from naming.variants(is_set(literal))
        hidden = frozenset(one for one in literal.arguments if not naming.names(one))
        if hidden and (literal.symbol.is_history or literal.arguments[0] not in hidden):
            yield from naming.variants(_for_some(literal, hidden))
        if untagged := self._without_options(literal, hidden):
            yield from naming.variants(untagged)

    def _without_options(self, row: Apply, hidden: frozenset[Term]) -> Term | None:
        """Return that there is a row of a history like this one, whatever its options are.

        Their tags differ from path to path, so only this is common to all creations of a holder.
        """
        if not row.symbol.is_history:
            return None
        any_ = Apply(row.symbol, columns(self._model, row.symbol.arguments, "hidden"))
        cases = self._rows.cases(any_)
        if len(cases) == 1:
            return None
        arguments = tuple(
            own if own not in hidden and all(case[n] == free for case in cases) else free
            for n, (own, free) in enumerate(zip(row.arguments, any_.arguments, strict=True))
        )
        variables = (one for one in any_.arguments if isinstance(one, Var))
        return canonical(exists(variables, Apply(row.symbol, arguments)))

    def _equations(self, naming: _Naming) -> Iterator[Term]:
        for names in map(naming.names, naming.classes):
            yield from (canonical(equal(*pair)) for pair in combinations(names, 2))
            if names and names[0].sort in self._lists:
                for pair in permutations(names, 2):
                    yield operation("prefix", pair, BOOL, 0)

    def _is_about_blank(self, literal: Term) -> bool:
        if self._blanks.isdisjoint(symbols_of(literal)):
            return False
        equations = (part for part in subterms(literal) if isinstance(part, Equal))
        sides = (side for equation in equations for side in children(equation))
        return any(isinstance(side, Apply) and side.symbol in self._blanks for side in sides)

    def _gaps(self, holder: Holder, after: Iterable[Term], naming: _Naming) -> Gaps:
        bounds = [bound for literal in after for bound in self._orders.bounds(literal)]
        found: Gaps = {}
        gaps = closed(bounds)
        if more := [*signs(gaps)]:
            gaps = closed((*bounds, *more))
        every = [*gaps.items()]
        every += (((one, one), 0) for one in naming.classes if self._orders.has(one.sort))
        for (lower, higher), gap in every:
            if lower.sort != INT and gap < 0:
                continue
            gap = gap if lower.sort == INT else min(gap, 1)
            for low, high in product(naming.bases(lower), naming.bases(higher)):
                if low == high or (
                    isinstance(low, Apply) and low.symbol.kind == "zero" and not gap
                ):
                    continue
                fact = self._orders.formula(Bound(low, high, 0))
                if self._stability.is_stable(fact, holder):
                    found[low, high] = max(gap, found.get((low, high), gap))
        return found


_is_larger = lru_cache(_CACHED)(is_larger)


@lru_cache(_CACHED)
def _for_some(row: Apply, hidden: frozenset[Term]) -> Term:
    """Return that there is a row like this one, with any values for the `hidden` arguments."""
    variables = {
        argument: Var(f"hidden {number}", argument.sort)
        for number, argument in enumerate(row.arguments)
        if argument in hidden
    }
    arguments = tuple(variables.get(argument, argument) for argument in row.arguments)
    return canonical(exists(variables.values(), Apply(row.symbol, arguments)))


@lru_cache(_CACHED)
def _with_children(term: Term, chosen: tuple[Term, ...]) -> Term:
    return rebuild(term, dict(zip(children(term), chosen, strict=True)).__getitem__)


@lru_cache(_CACHED)
def _earlier(symbol: Symbol) -> Symbol:
    """Return a symbol for the value that another had before the step."""
    return structs.replace(symbol, name=f"earlier {symbol.name}", mutable=False, kind="other")


@lru_cache(_CACHED)
def _equated(literal: Term) -> tuple[Term, ...]:
    """Return the two values that a literal says are equal, if it does."""
    match literal:
        case Equal() | Iff(left=Var()):
            return children(literal)
        case Var():
            return literal, TRUE
        case Not(operand=Var() as flag):
            return flag, FALSE
        case _:
            return ()


class _Naming:
    """The ways to write a term with the variables of a holder and the `symbols` of the model."""

    def __init__(self, holder: Holder, literals: Iterable[Term], symbols: set[Symbol]) -> None:
        self._holder, self._symbols = holder, symbols
        self._equal: dict[Term, list[Term]] = {}
        for literal in literals:
            if pair := _equated(literal):
                sides = (self._equal.get(side, [side]) for side in pair)
                merged = [*dict.fromkeys(term for side in sides for term in side)]
                self._equal |= dict.fromkeys(merged, merged)
        self.classes = [*dict.fromkeys(members[0] for members in self._equal.values())]
        self._names: dict[Term, list[Term]] = {}

    def names(self, term: Term) -> list[Term]:
        """Return the ways to write a term or one that equals it."""
        if (known := self._names.get(term)) is not None:
            return known
        members = self._equal.get(term, [term])
        plain = [name for one in members if not children(one) for name in self.variants(one)]
        self._names |= dict.fromkeys(members, plain)  # for terms that contain an equal one
        found = {name for one in members for name in self.variants(one)}
        small = [name for name in found if not _is_larger(name, _SIZE // 4, _DEPTH // 3)]
        names = sorted(small, key=rank)[:_VARIANTS]
        self._names |= dict.fromkeys(members, names)
        return names

    def bases(self, term: Term) -> Iterator[Term]:
        """Yield the names of a term that are not sums with a literal; gaps say that."""
        return (name for name in self.names(term) if offset_of(name)[0] == name)

    def variants(self, term: Term) -> list[Term]:
        """Return the ways to write a term with other names for its parts."""
        if type(term) is Var:
            return [term] if is_bound(term) or term in self._holder.variables else []
        if type(term) is Apply and term.symbol not in self._symbols:
            return []
        if type(term) is Sum or type(term) is Join:
            return [*self._of_sum(term)]
        parts = children(term)
        are_values = type(term) is Apply
        choices = [
            self.names(p) if are_values or p.sort != BOOL else self.variants(p) for p in parts
        ]
        return [_with_children(term, chosen) for chosen in islice(product(*choices), _VARIANTS)]

    def _of_sum(self, term: Sum | Join) -> Iterator[Term]:
        free = {variable: self.names(variable) for variable in free_variables(term)}
        if all(free.values()) and symbols_of(term) <= self._symbols:
            yield substituted(term, {variable: names[0] for variable, names in free.items()})
