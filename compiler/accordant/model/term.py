"""Many-sorted first-order terms; formulas are terms of sort `BOOL`.

Equality is structural. Build terms with the functions at the end of this module (`conjunction`,
`equal`, …): they fold constants and flatten, and nothing else; what they return is equal to
what was asked for in every structure.
"""

from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Literal, assert_never, final

from msgspec import Struct


class _Node(Struct, frozen=True, cache_hash=True, gc=False):
    """Compared and hashed in C; the hash, which goes through all of a term, only once."""


@final
class Sort(_Node, frozen=True):
    """A sort, by name. What kind of sort it is stands in the model's `DeclaredSort`."""

    name: str

    def __str__(self) -> str:
        return self.name


BOOL = Sort("Bool")
INT = Sort("int value")
"""The mathematical integers. The name is no identifier, since a spec may declare a type `int`."""


type SymbolKind = Literal[
    "less", "zero", "owner", "the", "member", "met", "parameter",  # the fields of a `DeclaredSort`
    "variable", "phase", "sent", "requested", "output", "counted", "repeated", "before", "other",
    "step",  # whether a property with `old` has held for all steps so far
    "pending", "clock", "start", "deadline",  # see `model.links` and `model.clocks`
    "base",  # the set that a quorum is a quorum of
    "constructor", "observer",  # the prover's symbols for an `Operation` or a `Join`
]  # fmt: skip


@final
class Symbol(_Node, frozen=True):
    """A function or relation symbol.

    A relation is a symbol of sort `BOOL`. `mutable`: its meaning changes from state to state.
    `unique`: of a relation, how many of its last arguments are determined by the others (it
    is a partial function from the others to them); 0 for a plain relation or a function.

    `name` identifies it and is shown; no meaning is read from it. `kind` says what it stands for.
    `declared` is the spec's name of the variable, message, request or output that it stores, and
    `holder` is the role of a variable or phase ("" for a ghost of the protocol).
    `lists`: those of its arguments' sorts that are lists in the key of a map.
    """

    name: str
    arguments: tuple[Sort, ...]
    result: Sort
    mutable: bool
    unique: int = 0
    kind: SymbolKind = "other"
    declared: str = ""
    holder: str = ""
    lists: tuple[Sort, ...] = ()

    def is_sparse_in(self, sort: Sort) -> bool:
        """Whether arguments of a sort are too many to list, so that few of them have entries."""
        return sort == INT or sort in self.lists

    @property
    def is_history(self) -> bool:
        """Whether it records messages, requests or outputs."""
        return self.kind in ("sent", "requested", "output")

    def __str__(self) -> str:
        return self.name


@final
class Var(_Node, frozen=True):
    """A variable: a parameter of an action, or bound by a quantifier or update."""

    name: str
    sort: Sort


@final
class Truth(_Node, frozen=True):
    """True or false."""

    value: bool

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Element(_Node, frozen=True):
    """A member of an enum sort, by its name."""

    name: str
    sort: Sort


@final
class Apply(_Node, frozen=True):
    """A symbol applied to arguments."""

    symbol: Symbol
    arguments: tuple[Term, ...]

    @property
    def sort(self) -> Sort:
        return self.symbol.result


@final
class Equal(_Node, frozen=True):
    """Two terms of one sort are equal."""

    left: Term
    right: Term

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Not(_Node, frozen=True):
    """Negation."""

    operand: Term

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class And(_Node, frozen=True):
    """Conjunction of two operands or more."""

    operands: tuple[Term, ...]

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Or(_Node, frozen=True):
    """Disjunction of two operands or more."""

    operands: tuple[Term, ...]

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Implies(_Node, frozen=True):
    """Implication."""

    left: Term
    right: Term

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Iff(_Node, frozen=True):
    """Equivalence."""

    left: Term
    right: Term

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Ite(_Node, frozen=True):
    """`then` if `condition` holds, else `otherwise`; of any sort."""

    condition: Term
    then: Term
    otherwise: Term

    @property
    def sort(self) -> Sort:
        return self.then.sort


@final
class Quantified(_Node, frozen=True):
    """`forall` or `exists` over one variable or more; variables of inner ones may shadow."""

    kind: Literal["forall", "exists"]
    variables: tuple[Var, ...]
    body: Term

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Number(_Node, frozen=True):
    """An integer literal."""

    value: int

    @property
    def sort(self) -> Sort:
        return INT


Operator = Literal["+", "-", "*", "//", "%"]


@final
class Arithmetic(_Node, frozen=True):
    """Integer arithmetic. A literal factor is the right operand.

    A divisor is a positive `Number`, or the term stands in a branch that is taken only if it is
    positive. So Python's floor division and SMT-LIB's `div` and `mod` agree. An evaluator may get
    to the term before its condition, and then divides by 1 instead of a smaller number.
    """

    operator: Operator
    left: Term
    right: Term

    @property
    def sort(self) -> Sort:
        return INT


@final
class AtMost(_Node, frozen=True):
    """`left <= right`, of integers."""

    left: Term
    right: Term

    @property
    def sort(self) -> Sort:
        return BOOL


@final
class Sum(_Node, frozen=True):
    """The sum of an integer `body` over all values of `variables`, which need not occur in it.

    The checker guarantees that only finitely many summands are not zero. A variable of sort `INT`
    is guarded, like that of a quantifier.
    """

    variables: tuple[Var, ...]
    body: Term

    @property
    def sort(self) -> Sort:
        return INT


Function = Literal[
    "empty", "unit", "entry", "+", "slice", "length", "at", "get", "contains", "prefix"
]  # fmt: skip


@final
class Operation(_Node, frozen=True):
    """An operation on lists and maps (`ListSort`, `MapSort`), with a result of `sort`.

    Elements, keys and values are given and read by their columns.

    - `empty()`: the empty list or map.
    - `unit(columns…)`: the list of one element.
    - `entry(columns…)`: the map with one entry; the first `position` columns are its key.
    - `+(a, b)`: lists concatenated; of maps, the entries of `b` and those of `a` for other keys.
    - `slice(xs, i, j)`: Python's `xs[max(i, 0):max(j, 0)]`.
    - `length(c)`: the number of elements or entries.
    - `at(xs, i)`: column `position` of element `i`, from 0. Out of range, it is a value of which
      nothing may be assumed; evaluators take false, 0, an empty value or a carrier's first element.
    - `get(m, key…, default)`: column `position` of the key's value, or `default` without an entry.
    - `contains(c, columns…)`: whether a list has that element, or a map an entry for that key.
    - `prefix(a, b)`: whether the list `b` starts with `a`.
    """

    operator: Function
    arguments: tuple[Term, ...]
    sort: Sort
    position: int = 0


@final
class Join(_Node, frozen=True):
    """The `+` of a list or map `body` over all values of `variables`: a comprehension.

    The variables are guarded like those of a `Sum`, so only finitely many bodies are not empty. A
    list has one variable, an integer, taken in ascending order. The bodies of a map agree wherever
    they share a key, so their order does not matter.
    """

    variables: tuple[Var, ...]
    body: Term

    @property
    def sort(self) -> Sort:
        return self.body.sort


Term = (
    Var | Truth | Element | Apply | Equal | Not | And | Or | Implies | Iff | Ite | Quantified
    | Number | Arithmetic | AtMost | Sum | Operation | Join
)  # fmt: skip

TRUE = Truth(True)
FALSE = Truth(False)
ZERO = Number(0)
ONE = Number(1)

_CACHED = 8192
"""For how many terms an analysis keeps its result. Most passes ask about the same few again."""


def conjunction(operands: Iterable[Term]) -> Term:
    """Return the conjunction of any number of formulas, flat."""
    flat: list[Term] = []
    for operand in operands:
        if type(operand) is And:
            flat += operand.operands
        elif type(operand) is not Truth:
            flat.append(operand)
        elif not operand.value:
            return FALSE
    unique = list(dict.fromkeys(flat))
    if not unique:
        return TRUE
    return unique[0] if len(unique) == 1 else And(tuple(unique))


def never(term: Term) -> Term:
    """Return a false formula that, unlike `FALSE`, does not absorb the other conjuncts."""
    return Not(Equal(term, term))


def conjuncts(term: Term) -> tuple[Term, ...]:
    """Return the operands of a conjunction, or the term itself; none for `true`."""
    if isinstance(term, And):
        return term.operands
    return () if term == TRUE else (term,)


def disjunction(operands: Iterable[Term]) -> Term:
    """Return the disjunction of any number of formulas, flat."""
    flat: list[Term] = []
    for operand in operands:
        if type(operand) is Or:
            flat += operand.operands
        elif type(operand) is not Truth:
            flat.append(operand)
        elif operand.value:
            return TRUE
    unique = list(dict.fromkeys(flat))
    if not unique:
        return FALSE
    return unique[0] if len(unique) == 1 else Or(tuple(unique))


def negation(operand: Term) -> Term:
    """Return the negation."""
    if type(operand) is Truth:
        return Truth(not operand.value)
    return operand.operand if type(operand) is Not else Not(operand)


def implication(left: Term, right: Term) -> Term:
    """Return `left implies right`."""
    if type(left) is Truth:
        return right if left.value else TRUE
    if type(right) is Truth:
        return TRUE if right.value else negation(left)
    return Implies(left, right)


def equivalence(left: Term, right: Term) -> Term:
    """Return `left iff right`."""
    if type(left) is Truth:
        return right if left.value else negation(right)
    if type(right) is Truth:
        return left if right.value else negation(left)
    return TRUE if left == right else Iff(left, right)


def equal(left: Term, right: Term) -> Term:
    """Return `left = right` (`iff` for formulas)."""
    if left.sort == BOOL:
        return equivalence(left, right)
    if left == right:
        return TRUE
    if type(left) in (Var, Apply) or type(right) in (Var, Apply):  # usual, and `match` is slow
        return Equal(left, right)
    match left, right:
        case (Element(), Element()) | (Number(), Number()):
            return FALSE
        case (Ite() as either, Element() as one) | (Element() as one, Ite() as either):
            then, otherwise = equal(either.then, one), equal(either.otherwise, one)
            return ite(either.condition, then, otherwise)
    return Equal(left, right)


def ite(condition: Term, then: Term, otherwise: Term) -> Term:
    """Return `then` if `condition` holds, else `otherwise`."""
    match condition:
        case Truth(value=value):
            return then if value else otherwise
        case Not(operand=inner):
            return ite(inner, otherwise, then)
    if then == otherwise:
        return then
    if then.sort == BOOL:
        match then, otherwise:
            case Truth(value=True), _:
                return disjunction((condition, otherwise))
            case Truth(value=False), _:
                return conjunction((negation(condition), otherwise))
            case _, Truth(value=True):
                return implication(condition, then)
            case _, Truth(value=False):
                return conjunction((condition, then))
        return _ite_of_formulas(condition, then, otherwise)
    match then:  # often both branches leave the same old value
        case Ite(condition=inner, then=new, otherwise=old) if old == otherwise:
            return ite(conjunction((condition, inner)), new, old)
        case Ite(condition=inner, then=old, otherwise=new) if old == otherwise:
            return ite(conjunction((condition, negation(inner))), new, old)
    return Ite(condition, then, otherwise)


def _ite_of_formulas(condition: Term, then: Term, otherwise: Term) -> Term:
    """Return `ite` with what both branches say said once.

    Else the formula of a set would double with each `if` that adds to it.
    """
    for kind, join in ((Or, disjunction), (And, conjunction)):
        left = then.operands if isinstance(then, kind) else (then,)
        right = otherwise.operands if isinstance(otherwise, kind) else (otherwise,)
        common = set(left).intersection(right)
        if common:
            rest = ite(
                condition,
                join(operand for operand in left if operand not in common),
                join(operand for operand in right if operand not in common),
            )
            return join((*(operand for operand in left if operand in common), rest))
    return Ite(condition, then, otherwise)


def forall(variables: Iterable[Var], body: Term) -> Term:
    """Return the universal closure over `variables` that are free in `body`.

    Sorts are never empty, so a variable that does not occur can be dropped. That there is a quorum
    of each kind is itself to be proved, by facts; so these keep what was dropped (see `Fact`).
    """
    return _quantified("forall", variables, body)


def exists(variables: Iterable[Var], body: Term) -> Term:
    """Return the existential closure over `variables` that are free in `body`."""
    return _quantified("exists", variables, body)


def _quantified(kind: Literal["forall", "exists"], variables: Iterable[Var], body: Term) -> Term:
    variables = tuple(variables)
    free = free_among(variables, body)
    if len(free) == len(variables):
        bound = variables
    else:
        bound = tuple(dict.fromkeys(v for v in variables if v in free))
    if not bound:
        return body
    if type(body) is Quantified and body.kind == kind and not set(bound) & set(body.variables):
        return Quantified(kind, bound + body.variables, body.body)
    return Quantified(kind, bound, body)


def calculate(operator: Operator, left: int, right: int) -> int:
    """Return the value of an arithmetic operation."""
    match operator:
        case "+":
            return left + right
        case "-":
            return left - right
        case "*":
            return left * right
        case "//":
            return left // max(right, 1)
        case "%":
            return left % max(right, 1)


def arithmetic(operator: Operator, left: Term, right: Term) -> Term:
    """Return `left operator right`. The literal factor of a product may be on either side."""
    if type(left) is Number and type(right) is Number:
        return Number(calculate(operator, left.value, right.value))
    if operator in ("//", "%") and type(right) is Number and right.value < 1:
        right = ONE
    if type(left) is Number and (operator == "*" or (operator == "+" and left == ZERO)):
        left, right = right, left
    if (operator, right) in (("+", ZERO), ("-", ZERO), ("*", ONE), ("//", ONE)):
        return left
    return Arithmetic(operator, left, right)


def is_nonlinear(term: Term) -> bool:
    """Whether a term is a product without a literal factor, or has a divisor that is none."""
    if type(term) is not Arithmetic or term.operator in ("+", "-"):
        return False
    return type(term.right) is not Number


def python_operation(term: Arithmetic, left: str, right: str) -> str:
    """Return Python's expression for what `calculate` returns, given those for the operands."""
    if term.operator != "*" and is_nonlinear(term):
        right = f"max({right}, 1)"
    return f"({left} {term.operator} {right})"


def at_most(left: Term, right: Term) -> Term:
    """Return `left <= right`."""
    if type(left) is Number and type(right) is Number:
        return Truth(left.value <= right.value)
    return TRUE if left == right else AtMost(left, right)


def summation(variables: Iterable[Var], body: Term) -> Term:
    """Return the sum of `body` over all values of `variables`."""
    variables = tuple(variables)
    return Sum(variables, body) if variables and body != ZERO else body


def children(term: Term) -> tuple[Term, ...]:
    """Return the direct subterms. All walks through terms come here, and `match` is far slower."""
    if type(term) is Var:
        return ()
    if type(term) is Apply:
        return term.arguments
    if type(term) is And or type(term) is Or:
        return term.operands
    if type(term) is Not:
        return (term.operand,)
    if type(term) is Equal or type(term) is Implies or type(term) is Iff:
        return (term.left, term.right)
    if type(term) is Quantified:
        return (term.body,)
    if type(term) is Ite:
        return (term.condition, term.then, term.otherwise)
    if type(term) is Truth or type(term) is Element or type(term) is Number:
        return ()
    if type(term) is Arithmetic or type(term) is AtMost:
        return (term.left, term.right)
    if type(term) is Sum or type(term) is Join:
        return (term.body,)
    if type(term) is Operation:
        return term.arguments
    assert_never(term)


def subterms(term: Term) -> Iterator[Term]:
    """Yield a term and every occurrence of a term in it, outermost first, from left to right."""
    stack = [term]
    while stack:
        current = stack.pop()
        yield current
        if type(current) is not Var:
            stack += children(current)[::-1]


def size_of(term: Term) -> int:
    """Return the number of subterms, each counted where it occurs."""
    return sum(1 for _ in subterms(term))


def is_larger(term: Term, size: int, depth: int) -> bool:
    """Whether a term has more subterms, each counted where it occurs, or more levels than that."""
    level = [term]
    count = 1
    for _ in range(depth):
        below: list[Term] = []
        for current in level:
            if type(current) is not Var:
                below += children(current)
        count += len(below)
        if count > size or not below:
            return count > size
        level = below
    return True


@lru_cache(_CACHED)
def free_variables(term: Term) -> frozenset[Var]:
    """Return the variables that occur free."""
    found: set[Var] = set()
    terms = [term]
    for current in terms:
        if type(current) is Var:
            found.add(current)
        elif type(current) is Apply:
            terms += current.arguments
        elif type(current) is Quantified or type(current) is Sum or type(current) is Join:
            found |= free_variables(current.body).difference(current.variables)
        else:
            terms += children(current)
    return frozenset(found)


def free_among(variables: Iterable[Var], term: Term) -> set[Var]:
    """Return those of `variables` that occur free; the search ends when all have been met."""
    missing = set(variables)
    found: set[Var] = set()
    stack: list[Term] = [term]
    while stack and missing:
        current = stack.pop()
        if type(current) is Var:
            if current in missing:
                missing.discard(current)
                found.add(current)
        elif type(current) is Apply:
            stack += current.arguments
        elif (
            type(current) is Quantified or type(current) is Sum or type(current) is Join
        ) and not missing.isdisjoint(current.variables):
            inner = free_among(missing.difference(current.variables), current.body)
            found |= inner
            missing -= inner
        else:
            stack.extend(children(current))
    return found


@lru_cache(_CACHED)
def symbols_of(term: Term) -> frozenset[Symbol]:
    """Return the symbols that occur."""
    terms = [term]
    for current in terms:
        if type(current) is not Var:
            terms += children(current)
    return frozenset([current.symbol for current in terms if type(current) is Apply])
