"""Scopes: how many elements of each sort a grounded question looks at.

The sorts of enums are given by the model, a single role has one node, and a quorum sort has
as its elements all node sets that meet the threshold at the given number of nodes and the
given values of the parameters. Where the sets are *free* instead, a scope gives a number of
abstract quorums, of which only the facts are known.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, islice, product
from math import prod
from typing import NamedTuple, assert_never

from accordant.finite.domains import (
    LENGTH,
    RADIUS,
    Pair,
    Pairs,
    Structure,
    evaluate_condition,
    has_ticks,
    inputs,
    integer_range,
    intervals,
    needs_range,
    thresholds,
    with_ranges,
)
from accordant.finite.reference import element_names, prefixes
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import FaultyLayout, Model, QuorumLayout, Requested, Ticked
from accordant.model.term import BOOL, INT, Sort
from accordant.model.thresholds import Number, leaves, quantities

TICKS = "number of ticks"
"""The name in a scope of the most steps in which time passes in one execution."""

CRASHES, REQUESTS, DUPLICATES = "number of crashes", "number of requests", "number of duplicates"
BUDGETS = {CRASHES: "crash", REQUESTS: "request", DUPLICATES: "duplicate"}
"""The names in a scope of the bounds of `liveness.budget`, each with the word for one."""

OLDER = "number of older messages"
"""The name of the size for the older messages that may start an endless exchange when stable."""

_GREATEST = 16
"""The greatest value of a parameter that is tried where none up to the sizes is allowed."""

_DRAWS = 2
"""The most extra values of a type of `fresh`, one for each further statement that draws it."""

_FEW = 11
"""A parameter with at most so many allowed values, like those from 0 to 10, takes all of them."""

_COMBINATIONS = 40
"""The most combinations of their values."""

_MANY = 200
"""More nodes, and a greater value of a parameter, than any instance has."""

_LITERALS = 8
"""How many values at and above the spec's literals are tried for one parameter."""


@dataclass(frozen=True, slots=True)
class Scope:
    """The sizes of one grounding.

    `sizes`: of roles, opaque and ordered sorts and sorts of sets by name, and of quorum sorts if
    they are free. What is in the sets is left open. The size of `INT`, which is optional, is the
    radius of `integer_range`. That of a list sort, also optional, is the greatest length.
    `parameters`: the values of the spec's parameters, by name.
    """

    sizes: tuple[tuple[str, int], ...]
    parameters: tuple[tuple[str, int], ...] = ()
    free_quorums: bool = False

    @property
    def total(self) -> int:
        """The number of elements, as a measure of how small the scope is."""
        return sum(size for _, size in self.sizes)

    def size(self, name: str) -> int:
        """Return the size of the sort called `name`."""
        return dict(self.sizes)[name]

    def resized(self, name: str, size: int) -> Scope:
        """Return the scope with another size for one sort."""
        sizes = tuple((n, size if n == name else s) for n, s in self.sizes)
        return Scope(sizes, self.parameters, self.free_quorums)

    def is_within(self, other: Scope) -> bool:
        """Whether no sort that both scopes have is larger in this one."""
        sizes = dict(other.sizes)
        return all(size <= sizes.get(name, size) for name, size in self.sizes)

    def without(self, name: str) -> Scope:
        """Return the scope without the size of one sort."""
        sizes = tuple(pair for pair in self.sizes if pair[0] != name)
        return Scope(sizes, self.parameters, self.free_quorums)

    def named_sizes(self, model: Model) -> dict[str, int]:
        """Return the sizes under the names that `--size` has for them."""
        shown = {own: name for name, own in (size_names(model) | budget_names(model)).items()}
        return {shown.get(name, name): n for name, n in self.sizes}

    def integers(self, model: Model) -> tuple[int, ...]:
        """Return the range of the integers."""
        return integer_range(model, dict(self.parameters), dict(self.sizes).get(INT.name, RADIUS))

    def offered(self, model: Model) -> tuple[int, ...]:
        """Return the integers that the fields of requests take under a budget."""
        radius = min(RADIUS, dict(self.sizes).get(INT.name, RADIUS))
        return integer_range(model, dict(self.parameters), radius)

    def describe(self, model: Model) -> str:
        """Return the scope in words: `2 Acceptor, 1 Learner, 3 Ballot`."""
        lists = {d.sort.name for d in model.sorts_of(ListSort)}
        ticks = (a.trigger for a in model.actions if isinstance(a.trigger, Ticked))
        fast = {nodes.sort.name for tick in ticks for _, nodes in tick.fast}
        late = [model.call_sort.name] if model.call_sort else []
        special = {*size_names(model).values(), *lists, *fast, *late, *model.services, *BUDGETS}
        names = [f"{size} {name}" for name, size in self.sizes if name not in special]
        names += [
            f"up to {n} equal delayed call{'s' * (n != 1)}"
            for name, n in self.sizes
            if name in late
        ]
        names += [f"link capacity {n}" for name, n in self.sizes if Sort(name) == model.positions]
        lengths = {name: size for name, size in self.sizes if name in lists}
        if len(set(lengths.values())) == 1:
            lengths = {"lists": max(lengths.values())}
        names += [f"{name} up to length {size}" for name, size in lengths.items()]
        if INT.name in dict(self.sizes):
            names.append(f"integers {_ranges(self.integers(model))}")
            requests = (a for a in model.actions if isinstance(a.trigger, Requested))
            if REQUESTS in dict(self.sizes) and any(map(inputs, requests)):
                names[-1] += f" ({_ranges(self.offered(model))} in requests)"
        names += [f"up to {n} tick{'s' * (n != 1)}" for name, n in self.sizes if name == TICKS]
        names += [f"{name} = {value}" for name, value in self.parameters]
        return ", ".join(filter(None, (*names, budget_words(dict(self.sizes)))))


def scope_of(model: Model, state: Structure, parameters: tuple[tuple[str, int], ...]) -> Scope:
    """Return the numbers of nodes and values in a state."""
    sizes = tuple((d.sort.name, len(state.carriers[d.sort])) for d in model.sorts if d.atomic)
    return Scope(sizes, parameters)


def budget_words(sizes: Mapping[str, int]) -> str:
    """Return `up to 2 crashes and 3 requests`, or nothing if no size is one of the `BUDGETS`."""
    given = (
        (sizes[name], word, name.split()[-1]) for name, word in BUDGETS.items() if name in sizes
    )
    limits = [f"{n} {one if n == 1 else several}" for n, one, several in given]
    listed = " and ".join(filter(None, (", ".join(limits[:-1]), *limits[-1:])))
    return listed and f"up to {listed}"


def _ranges(values: Sequence[int]) -> str:
    return " and ".join(f"{low}..{high}" for low, high in intervals(values))


def _row_numbers(model: Model) -> Counter[Sort]:
    """Return the types of the numbers of new rows, each with the most that one step draws."""
    found = Counter[Sort]()
    for action in model.actions if model.row_numbers else ():
        found |= Counter(c.variables[0].sort for c in action.choices if c.name in model.row_numbers)
    return found


def drawn_sorts(model: Model) -> Counter[Sort]:
    """Return the types of `fresh`, each with the number of places in actions that draw a value."""
    found = Counter[Sort]()
    questions = model.fresh_questions
    for action in (one for one in model.actions if questions and not (one.skips or one.raises)):
        found.update(v.sort for c in action.choices if c.name in questions for v in c.variables)
        found.update(
            v.sort for v in action.fresh if isinstance(model.sort(v.sort.name), OpaqueSort)
        )
    return found


def integer_name(model: Model) -> str:
    """Return the user's name for the radius of the integers; a spec may declare its own `int`."""
    return _unused(model, "int")


def size_names(model: Model) -> dict[str, str]:
    """Return the user's names for the sizes that the spec does not name, with those in a scope."""
    names = {integer_name(model): INT.name}
    if model.positions is not None:
        names[_unused(model, "link")] = model.positions.name
    if has_ticks(model):
        names[_unused(model, "tick")] = TICKS
    return names


def budget_names(model: Model) -> dict[str, str]:
    """Return the same as `size_names` for the budgets, which only an `eventually` has."""
    names = {_unused(model, name.split()[-1]): name for name in BUDGETS}
    if any(claim.stable for claim in model.eventualities):
        names[_unused(model, "older")] = OLDER
    return names


def _unused(model: Model, name: str) -> str:
    sorts = (d.sort.name for d in model.sorts if d.sort != model.positions)
    return f"{name}_" if name in (*sorts, *(a.parameter for a in model.assumptions)) else name


def length_names(model: Model) -> dict[str, tuple[str, ...]]:
    """Return the user's names for lengths, each with its list sorts: their own, and one for all."""
    lists = tuple(d.sort.name for d in model.sorts_of(ListSort))
    every = {_unused(model, "list"): lists} if lists else {}
    return every | {name: (name,) for name in lists}


def with_range(model: Model, scope: Scope, radius: int = RADIUS, length: int = LENGTH) -> Scope:
    """Return a scope that states its lengths of lists, and its range of integers if it matters."""
    sizes = dict(scope.sizes)
    for name, size in Sizes(0, 0, 0, integer=radius, length=length).by_name(model).items():
        sizes.setdefault(name, size)
    return Scope(tuple(sizes.items()), scope.parameters, scope.free_quorums)


def voters_of(model: Model) -> frozenset[str]:
    """Return the names of the sorts whose size decides which sets are quorums, or who is faulty."""
    return frozenset(quorum.of.name for quorum in model.quorums).union(
        byzantine.role.name for byzantine in model.byzantine
    )


def is_sized(declaration: DeclaredSort, free_quorums: bool = False) -> bool:
    """Whether a scope chooses the size of a sort."""
    return bool(Sizes(1, 1, 1, 1, free_quorums).of(declaration))


class Sizes(NamedTuple):
    """A number of elements for each kind of sort whose size is not fixed by the spec.

    `link`: the capacity of links, if not `ordered`. `ticks`: see `TICKS`; 0 for no limit. `fresh`
    and `call`: for `drawn_sorts` and `Model.call_sort`, if not `opaque`. The former get up to
    `_DRAWS` more, one for each further place that draws them.
    """

    role: int
    opaque: int
    ordered: int
    set: int = 0
    quorum: int = 0
    integer: int = 0
    length: int = 0
    link: int = 0
    ticks: int = 0
    fresh: int = 0
    call: int = 0

    def of(self, declaration: DeclaredSort) -> int:
        """Return the number for a sort; 0 for an enum or a map."""
        match declaration:
            case RoleSort():
                return self.role
            case OpaqueSort():
                return self.opaque
            case OrderedSort():
                return self.ordered
            case SetSort():
                return self.set
            case QuorumSort():
                return self.quorum
            case IntegerSort():
                return self.integer
            case ListSort():
                return self.length
            case EnumSort() | MapSort():
                return 0
        assert_never(declaration)

    def by_name(self, model: Model, given: Mapping[str, int] = {}) -> dict[str, int]:
        """Return the size of each sort that has a number: the `given` one, or 1 if it is single."""
        sizes = {
            d.sort.name: given.get(d.sort.name, 1 if d.sort in model.singles else self.of(d))
            for d in model.sorts
            if self.of(d) and (d.sort != INT or needs_range(model))
        }
        if self.link and model.positions is not None:
            name = model.positions.name
            sizes[name] = given.get(name, self.link)
        for sort, places in drawn_sorts(model).items() if self.fresh else ():
            sizes[sort.name] = given.get(sort.name, self.fresh + min(places - 1, _DRAWS))
        for sort, draws in _row_numbers(model).items():  # each call needs so many that no row has
            sizes[sort.name] = given.get(sort.name, draws * max(1, self.opaque, self.fresh))
        if self.call and (late := model.call_sort) is not None:
            sizes[late.name] = given.get(late.name, self.call)
        if self.ticks and has_ticks(model):
            sizes[TICKS] = given.get(TICKS, self.ticks)
        return sizes


def sized_sorts(model: Model, free_quorums: bool = False) -> tuple[str, ...]:
    """Return the names of the sorts whose size a scope chooses, single roles included."""
    return tuple(d.sort.name for d in model.sorts if is_sized(d, free_quorums))


def is_single(model: Model, name: str) -> bool:
    """Whether the sort called `name` is a role with exactly one node."""
    return model.sort(name).sort in model.singles


def has_several_nodes(model: Model, scope: Scope) -> bool:
    """Whether nodes can conflict in an instance, as far as the spec has such nodes.

    That takes two voters of each kind, and without voters two nodes of some role.
    """
    roles = {d.sort for d in model.sorts_of(RoleSort)} - {*model.singles}
    sizes = {name: size for name, size in scope.sizes if Sort(name) in roles}
    if voters := voters_of(model) & sizes.keys():
        return all(sizes[name] > 1 for name in voters)
    return max(sizes.values(), default=2) > 1


def uniform_scopes(model: Model, size: int, free_quorums: bool = False) -> Iterator[Scope]:
    """Yield the scopes with `size` elements of every sort, one for each value of the parameters."""
    sizes = tuple(
        (name, 1 if is_single(model, name) else size) for name in sized_sorts(model, free_quorums)
    )
    yield from with_parameters(model, sizes, free_quorums)


def with_parameters(
    model: Model,
    sizes: tuple[tuple[str, int], ...],
    free_quorums: bool = False,
    given: Mapping[str, int] = {},
) -> Iterator[Scope]:
    """Yield scopes of these sizes for all values of the parameters that the spec assumes.

    Scopes in which a quorum sort would be empty are left out, and so are those with the same
    quorums and numbers of faulty nodes as one before. Greater parameters (more faults) come first:
    they are where a wrong threshold shows. They are no greater than the largest sort, unless the
    spec assumes that: then the least that it allows are taken. Every value of a parameter that is
    used as an integer makes another scope, and so does each threshold of a quorum of values. A
    parameter can be `given` any value.
    """
    if free_quorums or not model.assumptions:
        candidate = Scope(sizes, (), free_quorums)
        if free_quorums or all(quorum_sets(quorum, candidate) for quorum in model.quorums):
            yield candidate
        return
    most = max((size for _, size in sizes), default=1)
    own = _own_parameters(model)
    fixed = {a.parameter: given[a.parameter] for a in model.assumptions if a.parameter in given}
    assumed = list(_assumed(model, sizes, range(most, -1, -1), fixed))
    greater: Sequence[int] = range(_GREATEST + 1)
    if not assumed:
        parts = (leaf for assumption in model.assumptions for leaf in leaves(assumption.condition))
        literals = {leaf.value for leaf in parts if isinstance(leaf, Number)}
        near = (abs(n) + d for n in (*literals, *fixed.values()) for d in (0, 1))
        greater = sorted({*greater, *near})
    seen: set[tuple[object, ...]] = set()
    for candidate in assumed or islice(_assumed(model, sizes, greater, fixed), 1):
        quorums = tuple(quorum_sets(quorum, candidate) for quorum in model.quorums)
        faulty = tuple(most_faulty(byzantine, candidate) for byzantine in model.byzantine)
        values = tuple(value for name, value in candidate.parameters if name in own)
        if all(quorums) and (quorums, faulty, values) not in seen:
            seen.add((quorums, faulty, values))
            yield candidate


def integer_parameters(model: Model) -> set[str]:
    """Return the names of the parameters that are used as integers."""
    return {s.declared for d in model.sorts_of(IntegerSort) for s in d.parameters}


def _own_parameters(model: Model) -> set[str]:
    """Return the parameters whose values differ in more than the quorums that an instance lists."""
    counted = (q for one in model.quorums if one.met is not None for q in quantities(one.threshold))
    return integer_parameters(model).union(q.name for q in counted if q.kind == "parameter")


def varied(
    model: Model, sizes: tuple[tuple[str, int], ...], given: Mapping[str, int] = {}
) -> dict[Scope, bool]:
    """Return the scopes of `with_parameters`, and more for the parameters that are not `given`.

    Those that count integers or values take their two least values in all combinations; such scopes
    are *basic*, and map to true. So are those with each value of a parameter that has only a few:
    in all combinations, or else one at a time and all the greatest together. Any other parameter
    also takes its third value, and those at and above the `thresholds`.
    """
    found = dict.fromkeys(with_parameters(model, sizes, given=given), True)
    names = sorted(_own_parameters(model) - given.keys()) if found else []

    def scopes(values: Mapping[str, int]) -> list[Scope]:
        return list(with_parameters(model, sizes, given={**given, **values}))

    least, every, further = list[list[int]](), list[list[int]](), list[Scope]()
    for name in names:
        low = min(dict(scope.parameters)[name] for scope in found)
        allowed = [*islice((n for n in range(low, low + _GREATEST) if scopes({name: n})), _FEW + 1)]
        least.append(allowed[:2])
        every.append(allowed if len(allowed) <= _FEW else allowed[:2])
        if len(allowed) <= _FEW:
            found |= {scopes({name: value})[-1]: True for value in allowed}
        near = sorted({n + d for n in thresholds(model) for d in (0, 1) if n + d > low})
        for value in (*allowed[:3], *near[:_LITERALS]):
            further += scopes({name: value})[-1:]
    rows = [*product(*least), tuple(values[-1] for values in every)]
    if prod(map(len, every)) <= _COMBINATIONS:
        rows += product(*every)
    for row in rows if names else ():
        found |= dict.fromkeys(scopes(dict(zip(names, row, strict=True))), True)
    return found | {scope: False for scope in further if scope not in found}


def faults(model: Model, scope: Scope) -> set[str]:
    """Return what some instance of a check has to have, as far as this one has it.

    These are a faulty node of each role, a positive value of each parameter, and every value of a
    parameter that has only a few.
    """
    faulty = {one.role.name for one in model.byzantine if most_faulty(one, scope)}
    values = {f"{name} = {n}" for name, n in scope.parameters if _has_few_values(model, name)}
    return faulty | values | {name for name, value in scope.parameters if value > 0}


def _has_few_values(model: Model, name: str) -> bool:
    """Whether a parameter's own condition allows only few values, with any number of nodes."""
    (condition,) = (one.condition for one in model.assumptions if one.parameter == name)
    if any(q.kind == "parameter" and q.name != name for q in quantities(condition)):
        return False
    totals = {q.name: _MANY for q in quantities(condition) if q.kind == "total"}
    allowed = (n for n in range(_MANY) if evaluate_condition(condition, 0, totals, {name: n}))
    return len([*islice(allowed, _FEW + 1)]) <= _FEW


def counted_roles(model: Model) -> frozenset[str]:
    """Return the roles on whose number of nodes a quorum, a fault or a parameter depends."""
    totals = (q for one in model.assumptions for q in quantities(one.condition))
    return voters_of(model).union(q.name for q in totals if q.kind == "total")


def size_option(model: Model, scope: Scope, given: Mapping[str, int] = {}) -> tuple[str, str]:
    """Return the command-line option that selects an instance, with the other sizes `given`."""
    sizes = scope.named_sizes(model) | dict(scope.parameters)
    left_out = {*(sort.name for sort in model.singles), *length_names(model), integer_name(model)}
    shown = Scope(tuple(given.items())).named_sizes(model)
    shown |= {name: n for name, n in sizes.items() if name not in left_out}
    return "--size", ",".join(f"{name}={n}" for name, n in shown.items())


def _assumed(
    model: Model,
    sizes: tuple[tuple[str, int], ...],
    values: Sequence[int],
    fixed: Mapping[str, int],
    chosen: tuple[tuple[str, int], ...] = (),
) -> Iterator[Scope]:
    """Yield scopes of these sizes with such `values` of the parameters as the spec assumes."""
    known = dict(chosen)
    for condition in (assumption.condition for assumption in model.assumptions):
        decided = all(q.name in known for q in quantities(condition) if q.kind == "parameter")
        if decided and not evaluate_condition(condition, 0, dict(sizes), known):
            return
    if len(chosen) == len(model.assumptions):
        yield Scope(sizes, chosen)
        return
    name = model.assumptions[len(chosen)].parameter
    for value in (fixed[name],) if name in fixed else values:
        yield from _assumed(model, sizes, values, fixed, (*chosen, (name, value)))


def quorum_sets(quorum: QuorumLayout, scope: Scope) -> tuple[tuple[int, ...], ...]:
    """Return the quorums of a scope as tuples of indices of elements, smaller ones first.

    If a sort may have no quorum, the empty set is always included. The quorums of a set are the
    members of the `quorum_pairs`, in that order.
    """
    if quorum.base is not None:
        places = range(scope.size(quorum.of.name))
        pairs = quorum_pairs(quorum, scope)
        return tuple(tuple(place for place in places if place in pair.members) for pair in pairs)
    totals, parameters = dict(scope.sizes), dict(scope.parameters)
    total = quorum.number or scope.size(quorum.of.name)
    found = tuple(
        members
        for size in range(total + 1)
        if evaluate_condition(quorum.threshold, size, totals, parameters)
        for members in combinations(range(total), size)
    )
    return ((), *found) if quorum.met is not None and () not in found else found


def quorum_pairs(
    quorum: QuorumLayout, scope: Scope, nodes: Sequence[Hashable] | None = None
) -> tuple[Pair, ...]:
    """Return the quorums of all sets of `nodes`, or of their indices."""
    among = range(scope.size(quorum.of.name)) if nodes is None else nodes
    return Pairs.of(quorum, among, dict(scope.sizes), dict(scope.parameters)).listed


def meets(quorum: QuorumLayout, scope: Scope, size: int) -> bool:
    """Whether sets of that size are quorums."""
    return evaluate_condition(quorum.threshold, size, dict(scope.sizes), dict(scope.parameters))


def most_faulty(byzantine: FaultyLayout, scope: Scope) -> int:
    """Return how many nodes of a role are faulty at most."""
    totals, parameters = dict(scope.sizes), dict(scope.parameters)
    return max(
        size
        for size in range(scope.size(byzantine.role.name) + 1)
        if evaluate_condition(byzantine.limit, size, totals, parameters)
    )


def carriers(model: Model, scope: Scope) -> dict[Sort, tuple[Hashable, ...]]:
    """Return the carriers of a scope. Quorums that are not free are frozensets of nodes."""
    found: dict[Sort, tuple[Hashable, ...]] = {BOOL: (False, True)}
    for declaration in model.sorts:
        sort = declaration.sort
        match declaration:
            case EnumSort():
                found[sort] = declaration.elements
            case SetSort() if sort.name not in dict(scope.sizes):
                found[sort] = ()  # the caller supplies the sets
            case RoleSort() | OpaqueSort() | OrderedSort() | SetSort():
                found[sort] = element_names(model, sort, scope.size(sort.name))
            case IntegerSort():
                found[sort] = scope.integers(model)
            case QuorumSort() | ListSort() | MapSort():
                pass  # made of the other carriers, below
            case _:
                assert_never(declaration)
    names = prefixes(model)
    for quorum in model.quorums:
        if scope.free_quorums:
            count = scope.size(quorum.sort.name)
            found[quorum.sort] = tuple(f"{names[quorum.sort]}{i}" for i in range(count))
        elif quorum.base is not None:
            found[quorum.sort] = quorum_pairs(quorum, scope, found[quorum.of])
        else:
            nodes = found[quorum.of]
            found[quorum.sort] = tuple(
                frozenset(nodes[place] for place in members)
                for members in quorum_sets(quorum, scope)
            )
    return with_ranges(model, found, dict(scope.sizes))
