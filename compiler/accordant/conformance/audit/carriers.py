"""A finite structure in which a search has the same result as with all values of all types.

Every carrier has the values that are in rows. That suffices for anchored variables (`anchors.py`).
For the others, with `k` variables of a sort in the formula:

- An opaque sort gets `k` further values. Values that are in no row cannot be told apart, and the
  formula can hold at most `k` of them at a time.
- A counter gets all values up to `2k` away from a stored one. Any `k` values can be moved there
  without changing their order, or which are neighbours of each other and of stored values.
- A role whose nodes are not known gets `k` further nodes. A counterexample in any cluster is then
  one here. But one that is found here may need a node that does not exist.
- Any other ordered sort, and the argument of a shared function, gets nothing. A counterexample is
  then real, but one may be missed.
"""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from accordant.conformance.audit.anchors import Anchors
from accordant.conformance.audit.clauses import Unevaluable
from accordant.conformance.audit.tables import Tables
from accordant.finite.domains import Order, Structure, Value, computed_sorts, rigid_structure
from accordant.model.sorts import OpaqueSort, OrderedSort, QuorumSort, RoleSort, SetSort
from accordant.model.term import INT, Sort, Symbol, Term, Var, subterms, symbols_of

_MOST_NODES: Final = 17
"""The quorums of more nodes are not listed."""


@dataclass(frozen=True, slots=True)
class Further:
    """A value that is in no row."""

    sort: str
    number: int


class Limits(NamedTuple):
    """The sorts for which a search may give a counterexample too many, and one too few."""

    invents: set[Sort]
    misses: set[Sort]


def limits_of(search: Term, tables: Tables, arguments: Collection[Sort]) -> Limits:
    """Return how exact a search is. `arguments` are those of its shared functions.

    Raises `Unevaluable` if it could err in both ways.
    """
    model = tables.model
    computed = {INT, *computed_sorts(model)}
    opaque = {one.sort for one in model.sorts_of(OpaqueSort)}
    roles = {one.sort for one in model.sorts_of(RoleSort)} - tables.values.nodes.keys()
    unbounded = computed | opaque | roles | model.orders.keys()
    anchors = Anchors(unbounded, computed, opaque.difference(arguments), model.counters.values())
    loose = anchors.loose_sorts(search)
    sparse = {*arguments, *(model.orders.keys() - model.counters.keys())}
    return Limits(loose & roles, loose & sparse)


def carrier_of(tables: Tables, sort: Sort, variables: int) -> tuple[Value, ...]:
    """Return the carrier of a role, an opaque or an ordered sort, for so many variables."""
    values = tables.values
    if sort in values.nodes:
        if not values.seen[sort].issubset(values.nodes[sort]):
            raise Unevaluable(f"reads rows that name a node of {sort} which the cluster lacks")
        return values.nodes[sort]
    if values.spellings is not None and sort in values.spellings.doubled:
        raise Unevaluable(
            f"reads equal values of {sort} that are stored as different keys; list them with "
            "`accordant state`, and keep one spelling of each"
        )
    blank = values.blank(sort)
    if sort not in tables.model.orders:
        further = (Further(sort.name, number) for number in range(variables))
        return (blank, *values.seen[sort], *further)
    stored: set[Any] = {blank, *values.seen[sort]}
    if sort in tables.model.counters:
        steps = range(-2 * variables, 2 * variables + 1)
        stored = {value + step for value in stored for step in steps if value + step >= 0}
    return tuple(sorted(stored))


def variables_in(formula: Term) -> Counter[Sort]:
    """Return how many variables of each sort a formula has, if none is bound twice."""
    return Counter(variable.sort for variable in {t for t in subterms(formula) if type(t) is Var})


def structure_for(
    search: Term,
    tables: Tables,
    carriers: Mapping[Sort, tuple[Value, ...]],
    parameters: Mapping[str, int],
) -> Structure:
    """Return the rows and the symbols of the sorts. Raises `Unevaluable` if a search needs more.

    `carriers` has those of the atomic sorts in the search.
    """
    model = tables.model
    symbols = symbols_of(search)
    rigid = _small_structure(search, tables, parameters)
    relations = {**rigid.relations, **tables.rows}
    functions = dict(rigid.functions)
    for declared in model.sorts:
        elements: Any = carriers.get(declared.sort)
        if elements is not None and declared.blank is not None:
            functions[declared.blank] = {(): elements[0]}
        if elements is None or not isinstance(declared, OrderedSort):
            continue
        functions[declared.zero] = {(): elements[0]}
        if declared.less in symbols:
            relations[declared.less] = Order(elements)
        if declared.next is not None and declared.next in symbols:
            present = set(elements)
            relations[declared.next] = {(one, one + 1) for one in elements if one + 1 in present}
        if declared.owner is not None and declared.owner in symbols:
            nodes = _nodes(tables, declared.owner.result)
            owners = {(one,): one.owner for one in elements[1:]}
            functions[declared.owner] = {(elements[0],): nodes[0], **owners}
    for symbol in sorted(symbols, key=str):
        if symbol not in relations and symbol not in functions:
            raise Unevaluable(f"depends on `{symbol}`, whose value is not known{_advice(symbol)}")
    return Structure({**rigid.carriers, **carriers}, relations, functions)


def _advice(symbol: Symbol) -> str:
    if symbol.kind == "parameter":
        return "; give it with --parameters"
    is_shared = symbol.kind == "variable" and not symbol.holder
    return "; give it with --constants" if is_shared else ""


def _small_structure(search: Term, tables: Tables, parameters: Mapping[str, int]) -> Structure:
    """Return the enums, quorums, lists and parameters, with one value of each unbounded sort."""
    model = tables.model
    used = {term.sort for term in subterms(search)}
    if single := used & model.singles.keys() - tables.values.nodes.keys():
        raise Unevaluable(f"depends on the name of the {min(map(str, single))} node")
    for declared in model.sorts_of(SetSort):
        if declared.sort in used:
            raise Unevaluable(f"is about all values of {declared.sort}")
    quorums = tuple(quorum for quorum in model.quorums if quorum.sort in used)
    for quorum in quorums:
        nodes = _nodes(tables, quorum.of)
        if quorum.base is None and len(nodes) > _MOST_NODES:
            raise Unevaluable(f"is about each {quorum.sort}, and there are too many")
    sorts = tuple(d for d in model.sorts if d.sort in used or not isinstance(d, QuorumSort))
    carriers: dict[Sort, tuple[Value, ...]] = {d.sort: (0,) for d in model.sorts if d.atomic}
    return rigid_structure(
        replace(model, sorts=sorts, quorums=quorums, symbols=()),
        {**carriers, **tables.values.nodes, INT: (0,)},
        parameters=parameters,
        counting=True,
    )


def _nodes(tables: Tables, role: Sort) -> tuple[str, ...]:
    if role not in tables.values.nodes:
        raise Unevaluable(f"depends on all values of {role}, which are not known")
    return tables.values.nodes[role]
