"""Classes of integers that can share a sort, by unification-based flow analysis (Steensgaard).

A *slot* is a variable or a column of a symbol, and a *class* is a set of slots in a union-find
structure. `finite.domains.integer_classes` joins two slots if a value is copied between them. Here
they are also joined if their values are compared, or if one is assigned the other's value plus a
literal. Parameters and the contents of lists and maps belong to no class. The classes only guide
inference, whose lemmas are verified.
"""

from collections.abc import Iterable, Iterator
from itertools import pairwise

from msgspec.structs import replace

from accordant.finite.domains import IntegerClasses, Place, Slot, inputs, result_of
from accordant.inference.numeric.linear import coefficients, difference
from accordant.model.layout import (
    Stored,
    StoredMap,
    StoredProduct,
    StoredVariant,
    leaves,
    symbols_in,
)
from accordant.model.system import Model
from accordant.model.term import (
    INT,
    ONE,
    Apply,
    AtMost,
    Equal,
    Ite,
    Sort,
    Symbol,
    Term,
    Var,
    children,
)


def offset(term: Term) -> tuple[Term | None, int] | None:
    """Return `(x, k)` for a term `x + k` where `x` has a slot; `x` is None for a literal."""
    parts = coefficients(term)
    constant = parts.pop(ONE, 0)
    if not parts:
        return None, constant
    (base, factor), *others = parts.items()
    return (base, constant) if factor == 1 and not others and has_slot(base) else None


def has_slot(term: Term) -> bool:
    """Whether an integer term is a variable, a conditional or a stored value, but no parameter."""
    return isinstance(term, Var | Ite) or (
        isinstance(term, Apply) and term.symbol.kind != "parameter"
    )


def compared(atom: AtMost | Equal) -> tuple[Term | None, int, Term | None] | None:
    """Return `(a, k, b)` for a difference constraint between `a + k` and `b`; None stands for 0."""
    parts = difference(atom.left, atom.right)
    constant = parts.pop(ONE, 0)
    sides = {factor: term for term, factor in parts.items() if has_slot(term)}
    if not parts or len(sides) < len(parts) or not sides.keys() <= {1, -1}:
        return None
    return sides.get(1), constant, sides.get(-1)


def assignment(atom: Term, targets: Iterable[Var]) -> tuple[Var, Term] | None:
    """Return the variable and value of an equation that defines one of `targets`."""
    if isinstance(atom, Equal):
        for side, other in ((atom.left, atom.right), (atom.right, atom.left)):
            if isinstance(side, Var) and side in targets:
                return side, other
    return None


def node_constants(model: Model) -> list[Symbol]:
    """Return the integer constants that have one value for each node, such as identifiers."""
    constants = (s for s in model.symbols if not s.mutable and s.result == INT)
    return [symbol for symbol in constants if symbol.holder and len(symbol.arguments) == 1]


def _external_slots(model: Model) -> Iterator[Slot]:
    """Yield the slots of inputs and constants."""
    yield from ((action.name, v) for action in model.actions for v in inputs(action))
    for symbol in model.symbols:
        if not symbol.mutable and symbol.kind != "member":
            yield from ((symbol, column) for column in range(len(symbol.arguments) + 1))


class Classes(IntegerClasses):
    """The classes of a model's actions and initial state. The scope of the latter is "".

    `erased`: the classes that hold results of arithmetic other than adding a literal, and whose
    values the abstraction drops. `least`: a lower bound of 0 and of each class's literals.

    `with_claims`: claims join classes too, and a value may also be decremented. Then `values` has
    the values of each class that is assigned only literals, and `opaque` has the classes whose
    values are inputs or constants and are only tested for equality. `unbounded` has those that hold
    a constant of each node, and whose values are only copied and compared with each other.
    """

    def __init__(self, model: Model, *, with_claims: bool = False) -> None:
        self._min_offset = -1 if with_claims else 0
        self._shifted: list[Slot] = []
        self._ordered: list[Slot] = []
        self._measured: list[Slot] = []
        """The slots that are compared with a literal, or with another one plus a literal."""
        self._literals: list[tuple[Slot, int]] = []
        timed = ("clock", "start") if model.clocks else ()
        self._computed = [result_of(symbol) for symbol in model.symbols if symbol.kind in timed]
        self._targets = {"": {v for update in model.initial for v in update.formals}}
        for action in model.actions:
            formals = (v for update in action.updates for v in update.formals)
            self._targets[action.name] = {*action.definitions, *formals}
        actions = model.actions
        if not (with_claims or model.positions):
            actions = tuple(replace(action, assertions=()) for action in actions)
        claims = model.properties if with_claims else ()
        super().__init__(replace(model, initial=(), axioms=(), actions=actions, properties=claims))
        self._read("", model.initial, ())
        for signature in (*model.messages, *model.requests, *model.outputs):
            for history in signature.histories:
                columns = range(len(history.symbol.arguments))
                for field, _, payload in signature.split(history, columns):
                    for leaf, column in enumerate(payload):
                        self.join((history.symbol, column), ((signature.name, field.name), leaf))
        for variable in (v for role in (*model.roles, model.ghosts) for v in role.variables):
            self._share_keys(variable.stored, int(bool(next(symbols_in(variable.stored)).holder)))
        self.erased = {*map(self.find, self._computed)}
        self.least: dict[Slot, int] = {}
        self.values: dict[Slot, set[int]] = {}
        shifted = {*self.erased, *map(self.find, self._shifted)}
        external = {*map(self.find, _external_slots(model))} if with_claims else set()
        self.opaque = external - shifted - {*map(self.find, self._ordered)}
        for slot, value in self._literals:
            if with_claims and self.find(slot) not in shifted | external:
                self.values.setdefault(self.find(slot), set()).add(value)
            self.least[self.find(slot)] = min(value, self.least.get(self.find(slot), 0))
        identifiers = {self.find(result_of(symbol)) for symbol in node_constants(model)}
        numbers = {*shifted, *self.least, *map(self.find, self._measured)}
        self.unbounded = (identifiers & external) - self.opaque - numbers

    def _share_keys(self, stored: Stored, columns: int) -> None:
        """Put the key columns of all parts of a map's entry into the same classes."""
        if isinstance(stored, StoredMap):
            self._share_keys(stored.value, columns + len(leaves(stored.key)))
        elif isinstance(stored, StoredProduct | StoredVariant):
            for part in stored.parts if isinstance(stored, StoredProduct) else ():
                self._share_keys(part, columns)
            for one, other in pairwise(symbols_in(stored)):
                for column in range(columns):
                    self.join((one, column), (other, column))

    def _parts(self, term: Term) -> Iterator[Term]:
        """Yield the subterms, except inside arithmetic that `Abstraction` does not translate."""
        yield term
        if isinstance(term, AtMost | Equal) and term.left.sort == INT and not compared(term):
            return
        if term.sort != INT or offset(term):
            yield from (part for child in children(term) for part in self._parts(child))

    def _slot(self, place: Place, term: Term) -> Slot:
        """Return the slot of a term that `has_slot`. A conditional has one of its own."""
        for branch in (term.then, term.otherwise) if isinstance(term, Ite) else ():
            self._flow((place, term), place, branch)
        return result_of(term.symbol) if isinstance(term, Apply) else (place, term)

    def _flow(self, slot: Slot, place: Place, term: Term) -> None:
        if isinstance(slot[0], Sort):
            return
        base, step = offset(term) or (term, self._min_offset - 1)
        if base is None:
            self._literals.append((slot, step))
        elif step < self._min_offset:
            self._computed.append(slot)
        else:
            self._shifted += [slot] * bool(step)
            self.join(slot, self._slot(place, base))

    def _compared(self, place: Place, atom: Equal | AtMost) -> None:
        if (assigned := assignment(atom, self._targets.get(place, ()))) is not None:
            self._flow((place, assigned[0]), place, assigned[1])
        elif (sides := compared(atom)) is not None:
            left, constant, right = sides
            first, *others = (self._slot(place, t) for t in (left, right) if t is not None)
            if isinstance(atom, AtMost) or (others and constant):
                self._ordered.append(first)
            if constant or not others:
                self._measured.append(first)
            for other in others:
                self.join(first, other)
