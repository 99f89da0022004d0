"""The finite instances that each check looks at, and their order.

Each check has one generator here. It chooses a number for each kind of sort (`Sizes`), and `scope`
supplies the values of the parameters that go with them. Reports list the instances, and some
verdicts depend on them, so a change here changes results. `agenda` shares work among them.
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from itertools import combinations_with_replacement, islice, product
from operator import mul
from typing import Final

from accordant.finite.domains import burst, quorum_number
from accordant.model.sorts import OpaqueSort, RoleSort
from accordant.model.system import Linearizability, Model, QuorumLayout
from accordant.model.thresholds import quantities
from accordant.modelcheck.executions import claims, untimed
from accordant.modelcheck.instances.needs import Needs, least_quorum, value_quorums
from accordant.modelcheck.instances.needs import meets as meets_needs
from accordant.modelcheck.instances.slots import (
    OPERATIONS,
    begins_operation,
    identifier_sorts,
)
from accordant.modelcheck.sizes import (
    Scope,
    Sizes,
    counted_roles,
    faults,
    is_single,
    longest,
    sized_sorts,
    uniform_scopes,
    varied,
    voters_of,
    with_parameters,
    with_range,
)

type _Named = tuple[tuple[str, int], ...]

LEAST: Final = Sizes(1, 1, ordered=2, integer=1, length=1, link=1, ticks=1, fresh=1, call=1)
"""The smallest instance."""

GREATEST: Final = Sizes(
    role=6, opaque=3, ordered=8, integer=6, length=6, link=6, ticks=12, fresh=6, call=2
)
"""The limit to which instances grow where the user gives no sizes."""

_LATENESS: Final = Sizes(1, 1, 1, 1, 1, 1, 1, link=3, ticks=1, fresh=1, call=4)
"""How much later an instance is explored for each element. Few bugs need more room on a link, or
equal delayed calls."""

LIVENESS_CAPACITY: Final = 2
"""The capacity of links for liveness. A required instance with a full link is rerun with more."""


_MOST_VALUES, _MOST_SETS = 16, 1024
"""A type that a quorum counts is not enlarged beyond these: each of its quorums is listed."""

_LARGER: Final = range(4, 8)
"""Numbers of nodes that are tried if fewer allow no instance, or none with one of the `faults`."""

_PLANS: Final = ((1, 2), (1, OPERATIONS), (2, 2), (3, 2), (2, OPERATIONS), (3, OPERATIONS))
"""Nodes of a role and operations, in the order in which linearizability is checked."""

_UNEVEN: Final = 256
"""How many combinations of sizes are tried for a counterexample to induction."""

_CLIENTS: Final = 2
"""The most nodes of a role that takes requests and has no quorum."""


def _named(model: Model, sizes: Sizes, given: Mapping[str, int]) -> _Named:
    return tuple(sizes.by_name(model, given).items())


def enlarged(model: Model, sizes: _Named, needs: Needs, parameters: _Named = ()) -> _Named:
    """Return sizes that meet the `needs`, except those that give too many quorums of values."""
    wanted = {name: max(n, needs.get(name, n)) for name, n in sizes}
    counted = (q for q in model.quorums if q.met is not None and q.of.name in needs.keys() & wanted)
    beyond = {q.of.name for q in counted if not can_list(q, wanted, dict(parameters))}
    return tuple((name, n if name in beyond else wanted[name]) for name, n in sizes)


def can_list(quorum: QuorumLayout, sizes: Mapping[str, int], known: Mapping[str, int]) -> bool:
    """Whether a search can afford the sets of a quorum. Parameters not `known` may be anything."""
    size = sizes[quorum.of.name]
    if size > _MOST_VALUES:
        return False
    named = {one.name for one in quantities(quorum.threshold) if one.kind == "parameter"}
    sets = quorum_number(quorum, sizes, known) if named <= known.keys() else 2**size
    return (sets if quorum.base is None else 3**size) <= _MOST_SETS


# --- safety ------------------------------------------------------------------------------------


def search_scopes(model: Model, needs: Iterable[Needs] = ()) -> Iterator[tuple[int, Scope]]:
    """Yield the instances to search with their ranks, small ones first.

    Roles with a quorum or Byzantine faults have 1 to 4 nodes (an even number shows thresholds that
    count half as a majority), others 2; opaque sorts have 2 elements, ordered ones and sorts of
    sets 3, then 4, then 5, and so has the capacity of links. The solver finds which sets these are.
    Types of `fresh` have one element fewer. With 3 nodes, two equal calls can be delayed.
    If none of them meets one of the `needs`, they follow once more, enlarged to meet it.
    """
    voters = voters_of(model)
    ordered = bool(model.orders or model.fresh_questions)

    def sizes(voting: int, others: int, ranks: int) -> _Named:
        roles = (d.sort.name for d in model.sorts_of(RoleSort) if d.the is None)
        given = {name: voting for name in roles if name in voters}
        own = Sizes(others, 2, ranks, ranks, link=max(ranks, burst(model)))
        return _named(model, own._replace(fresh=ranks - 1, call=others - 1), given)

    plans = [(voting, 2, 3) for voting in ((1, 2, 3, 4) if voters else (2,))]
    if ordered:
        plans.append((3, 2, 4))
    plans.append((3, 3, 4 if ordered else 3))
    if ordered:
        plans.append((3, 2, 5))
    planned = [(rank, sizes(*plan)) for rank, plan in enumerate(plans)]
    usual = planned.copy()
    for need in needs:
        if not any(meets_needs(Scope(own), need) for _, own in planned):
            planned += [(rank, enlarged(model, own, need)) for rank, own in usual]
    for rank, own in sorted(planned, key=lambda plan: plan[0]):
        for scope in with_parameters(model, own):
            yield rank, scope


def quorum_scopes(
    model: Model,
    quorums: Sequence[QuorumLayout],
    scope: Scope,
    given: Container[str] = (),
    beyond: int = GREATEST.opaque,
) -> Iterator[Scope]:
    """Yield variants of an instance with enough values for the `quorums`: each, and all together.

    A handler that waits for one does nothing with fewer. They have just enough, then one more, as a
    guard that is off by one needs, and then enough for two quorums that do not intersect.
    Only sizes `beyond` the usual ones are yielded.
    """
    least = [(q.of.name, least_quorum(q, scope) or 0) for q in quorums if q.of.name not in given]
    for times, more in ((1, 0), (1, 1), (2, 0)):
        for some in (*([one] for one in least), sorted(least)):
            needs = {name: times * n + more for name, n in some if times * n + more > beyond}
            if (sizes := enlarged(model, scope.sizes, needs, scope.parameters)) != scope.sizes:
                yield Scope(sizes, scope.parameters)


def run_scope(model: Model, needs: Sequence[Needs], given: Mapping[str, int] = {}) -> Scope | None:
    """Return the instance whose runs are enumerated: three voters, and two nodes of other roles.

    Tasks interact most on one key, so with them it has only the keys that the claims need.
    """
    voters = voters_of(model) & LEAST.by_name(model).keys()
    most = {name: max(need.get(name, 1) for need in needs) for need in needs for name in need}
    fixed = {name: 3 for name in voters if not is_single(model, name)} | {**given}
    sizes = Sizes(2, 1 if model.tasks else 2, 6, 3, link=max(2, burst(model)), fresh=8, call=2)
    named = enlarged(model, _named(model, sizes, fixed), {n: most[n] for n in most.keys() - given})
    return next(with_parameters(model, named, given=given), None)


def with_fewer_voters(model: Model, scope: Scope) -> Iterator[Scope]:
    """Yield the instances with fewer voters than one has, and then itself.

    What can be done with fewer of the others can be done in it as well.
    """
    voters = voters_of(model) & dict(scope.sizes).keys()
    for voting in range(1, max((scope.size(name) for name in voters), default=1)):
        sizes = ((n, min(size, voting) if n in voters else size) for n, size in scope.sizes)
        yield from with_parameters(model, tuple(sizes))
    yield scope


def growing_scopes(
    model: Model, sizes: Mapping[str, int] | None = None, needs: Mapping[str, int] = {}
) -> Iterator[Scope]:
    """Yield instances with these sizes, the others growing: one more node, value or rank a time.

    They end where nothing grows any more. Sizes that grow start at `needs`. Each instance is
    followed by its `quorum_scopes`.
    """
    given = dict(sizes or {})
    model = untimed(model, claims(model)) or model
    needs = {name: size for name, size in needs.items() if name not in given}
    ranges = []
    for kind, low, high in zip(Sizes._fields, LEAST, GREATEST, strict=True):
        # Numbers that `needs` makes alike count as one, or else their kind would grow late.
        grown = {n: LEAST._replace(**{kind: n}) for n in range(low, high + 1)}
        named = {n: enlarged(model, _named(model, one, given), needs) for n, one in grown.items()}
        ranges.append(range(max(n for n in named if named[n] == named[low]), high + 1))
    quorums, yielded = value_quorums(model), set[Scope]()
    tried = set[_Named]()
    # There can be 100,000, so name them lazily.
    for numbers in sorted(product(*ranges), key=lambda row: sum(map(mul, row, _LATENESS))):
        chosen = enlarged(model, _named(model, Sizes(*numbers), given), needs)
        if chosen not in tried:
            tried.add(chosen)
            for scope in varied(model, chosen, given):
                for one in (scope, *quorum_scopes(model, quorums, scope, given)):
                    if one not in yielded:
                        yielded.add(one)
                        yield one


# --- counterexamples to induction --------------------------------------------------------------


def small_instance(model: Model) -> tuple[Scope, int] | None:
    """Return the sizes of the instance that is asked first about a step, and its number of rows.

    A step needs an ordered value on either side of one that is stored, so those have one more.
    """
    for nodes in range(2, _LARGER[-1]):
        sizes = Sizes(nodes, 2, 3, set=2).by_name(model)
        if scope := next(with_parameters(model, (*sizes.items(),)), None):
            return scope, 2
    return None


def induction_instances(model: Model, sums: bool) -> Iterator[tuple[Scope, int]]:
    """Yield instances of up to three elements of each sort, and then those with abstract quorums.

    `sums` can count the elements of a sort and compare two sorts, which needs further instances.
    """
    yield from ((scope, 2) for scope in uniform_scopes(model, 1))
    yield from filter(None, [small_instance(model)])
    yield from ((scope, 3) for scope in uniform_scopes(model, 2))
    yield from ((scope, 4) for scope in uniform_scopes(model, 3))
    if sums:
        for scope in uniform_scopes(model, 1):
            for name in (name for name, _ in scope.sizes if not is_single(model, name)):
                yield from (
                    (one, 3) for one in with_parameters(model, scope.resized(name, 2).sizes)
                )
        yield from ((scope, size) for size in (4, 5) for scope in uniform_scopes(model, size))
    if (length := longest(model)) > 4:
        yield from ((scope, length) for scope in uniform_scopes(model, 2))
    for size in (1, 2, 3) if model.quorums else ():
        yield from ((scope, size + 1) for scope in uniform_scopes(model, size, free_quorums=True))


def uneven_scopes(model: Model, needs: Needs, free_quorums: bool) -> Iterator[Scope]:
    """Yield instances of up to four elements of each sort that `induction_instances` may lack.

    First one sort or all have four. Then come the smallest combinations of sizes, which serve
    where assumptions tie sizes together, or the even instances are too large. All meet the `needs`.
    """
    names = sized_sorts(model, free_quorums)
    free = [name for name in names if not is_single(model, name)]
    plans = [{**dict.fromkeys(free, 2), name: 4} for name in free]
    plans.append(dict.fromkeys(free, 4))
    grown = (c for n in range(3 * len(free)) for c in combinations_with_replacement(free, n))
    plans += ({name: 1 + some.count(name) for name in free} for some in islice(grown, _UNEVEN))
    named = (tuple((name, min(4, plan.get(name, 1))) for name in names) for plan in plans)
    for sizes in dict.fromkeys(enlarged(model, one, needs) for one in named):
        yield from with_parameters(model, sizes, free_quorums)


# --- liveness ----------------------------------------------------------------------------------


def small_instances(model: Model, given: Mapping[str, int] = {}) -> Iterator[tuple[bool, Scope]]:
    """Yield instances with the `given` sizes, small ones first, and whether a verdict needs them.

    It needs those of the first two numbers of nodes that the spec's assumptions allow, and of the
    first one also with three ordered values: what can be done once may not be possible again. It
    also needs one with each of the `faults`, even if that takes more nodes.
    """
    allowed: list[int] = []
    seen: set[Scope] = set()
    firsts: list[Scope] = []
    parametric = [quorum for quorum in value_quorums(model) if not quorum.is_fixed]
    for nodes, values, ordered in product((1, 2, 3), (1, 2), (2, 3)):
        sizes = _small(nodes, values, ordered)
        for scope, basic in _ranged(model, sizes, given):
            if nodes not in allowed:
                allowed.append(nodes)
            needed = nodes in allowed[:2] if ordered == 2 else nodes == allowed[0]
            needed &= values == 1
            firsts += [scope] * (needed and basic and nodes == allowed[0] and ordered == 2)
            if scope not in seen and (basic or needed):
                seen.add(scope)
                yield needed and basic, scope
    for scope in firsts:  # so that a quorum is formed with each value of its parameters
        for larger in islice(quorum_scopes(model, parametric, scope, given, beyond=2), 1):
            if larger not in seen:
                seen.add(larger)
                yield False, larger
    covered = {fault for scope in seen for fault in faults(model, scope)}
    roles = {d.sort.name for d in model.sorts_of(RoleSort)}
    others = dict.fromkeys(roles - counted_roles(model), 1)
    for nodes in _LARGER:
        sizes = _small(nodes)
        first = not seen
        for scope, basic in _ranged(model, sizes, {**others, **given}):
            if scope not in seen and (first or (basic and not faults(model, scope) <= covered)):
                seen.add(scope)
                covered |= faults(model, scope)
                yield basic, scope


def paired_scopes(model: Model, given: Mapping[str, int], ranks: int = 3) -> Iterator[Scope]:
    """Yield small instances with two of everything that a quorum, a loop or a pick ranges over."""
    ranged = {quorum.of for quorum in model.quorums}
    for action in model.actions:
        ranged.update(v.sort for effect in action.effects for v in effect.rounds)
        ranged.update(v.sort for one in action.choices if one.kind == "pick" for v in one.variables)
    counted = (d.sort for d in model.sorts if isinstance(d, RoleSort | OpaqueSort))
    pairs = {sort.name: 2 for sort in counted if sort in ranged and sort not in model.singles}
    scopes = _ranged(model, _small(1, 1, ranks), {**pairs, **given})
    return (scope for scope, basic in scopes if basic and pairs)


def probe_scopes(model: Model, given: Mapping[str, int], ranks: int) -> Iterator[Scope]:
    """Yield instances for the search from deep states, the most useful one first.

    It has so many `ranks`, and three voters, or three nodes if none votes and none runs tasks.
    It has more nodes if the spec assumes that.
    """
    sized = LEAST.by_name(model).keys()
    voters = voters_of(model) & sized
    counted = [
        name for name in voters | (counted_roles(model) & sized) if not is_single(model, name)
    ]
    others = 2 if voters or model.tasks else 3
    plans = ((others, 2, ranks), (others, 1, ranks), (others - 1, 1, ranks), (others - 1, 1, 3))
    for nodes, values, ordered in dict.fromkeys(plans):
        sizes = _small(nodes, values, ordered)._replace(link=max(3, burst(model)))
        for number in (3, *_LARGER, 2, 1):
            fixed = {**dict.fromkeys(counted, number), **given}
            scopes = [scope for scope, basic in _ranged(model, sizes, fixed) if basic]
            if scopes:
                yield max(scopes, key=lambda scope: len(faults(model, scope)))
                break


def _ranged(model: Model, sizes: Sizes, given: Mapping[str, int]) -> Iterator[tuple[Scope, bool]]:
    """Yield the scopes of `varied`, with their ranges of integers and lists."""
    for scope, basic in varied(model, _named(model, sizes, given), given).items():
        ranged = tuple((n, given.get(n, size)) for n, size in with_range(model, scope).sizes)
        yield Scope(ranged, scope.parameters), basic


def _small(nodes: int, values: int = 1, ordered: int = 2) -> Sizes:
    return Sizes(nodes, values, ordered, link=LIVENESS_CAPACITY, fresh=ordered, call=1)


# --- linearizability ---------------------------------------------------------------------------


def operation_scopes(
    model: Model, claim: Linearizability, fixed: Mapping[str, int] = {}
) -> Iterator[tuple[Scope, int]]:
    """Yield the instances to check, with the `fixed` sizes, each with its number of operations.

    Each operation can have an identifier of its own and take a new value of each ordered type,
    and of each type of `fresh`.
    """
    clients = {a.role for a in model.actions if begins_operation(claim, a)} - voters_of(model)
    roles = [d.sort.name for d in model.sorts_of(RoleSort) if d.the is None]
    opaque = {d.sort for d in model.sorts_of(OpaqueSort)}

    def scopes(nodes: int, count: int, given: dict[str, int]) -> Iterator[Scope]:
        given |= {sort.name: count for sort in identifier_sorts(model, claim) if sort in opaque}
        sizes = Sizes(
            nodes, 2, count + 1, integer=count, length=count, link=count, fresh=count, call=1
        )
        named = _named(model, sizes, {**given, **fixed})
        return (s for s, basic in varied(model, named, fixed).items() if basic or count == 2)

    seen: set[tuple[Scope, int]] = set()
    for nodes, count in _PLANS:
        for scope in scopes(nodes, count, {r: min(nodes, _CLIENTS) for r in roles if r in clients}):
            if (scope, count) not in seen:
                seen.add((scope, count))
                yield scope, count
    counted = counted_roles(model)
    covered = {fault for scope, _ in seen for fault in faults(model, scope)}
    for nodes in _LARGER:
        for scope in scopes(nodes, 2, {role: 1 for role in roles if role not in counted}):
            if (scope, 2) not in seen and (not seen or not faults(model, scope) <= covered):
                seen.add((scope, 2))
                covered |= faults(model, scope)
                yield scope, 2
