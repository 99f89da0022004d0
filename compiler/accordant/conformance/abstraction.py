"""The code's values and variables in the terms of the model.

The abstraction keeps the model's state for a run, in carriers that hold the values which have
occurred in the run so far. A value that comes up for the first time is put into its carrier,
and then every symbol has its initial meaning there: the state is the one that there would be
if the value had been in the carrier all along. Where a step may have given a ghost a meaning at
values that had not occurred yet (`finite.runs.swept_ghosts`), all steps are taken again for that.
The
carrier of a counter has no gaps, and extends above the highest value for as many steps as a handler
can count in one step. That of a sort of sets has those that were in messages, requests and outputs,
as sets of rows. Integers, lists and maps are computed and need no carrier. A node's variables are
mapped by the layouts, which say where a variable lies in the model's symbols.
"""

import enum
from bisect import bisect_left
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations, product
from math import comb
from typing import Any, assert_never, cast

from accordant_common.errors import AccordantError
from accordant_runtime.contract import Message, Module, NodeId, Role
from accordant_runtime.integers import show
from accordant_runtime.membership import parameters
from accordant_runtime.shared import shared_constants
from accordant_runtime.simulation.mixed import ABSENT, mixture_of
from accordant_runtime.types import Types

from accordant.conformance.extents import integer_carrier, listed_quorums, spare_values
from accordant.conformance.shared import SharedRows, initial_integers
from accordant.finite.domains import OTHER, Met, Row, Structure, is_keyed, quorum_number
from accordant.finite.reference import carrier
from accordant.finite.runs import LiveState
from accordant.finite.steps import Change, Machine, initial_structure, rigid_structure
from accordant.model.formulas.pending import POSITIONS
from accordant.model.layout import (
    Flat,
    Leaf,
    Product,
    SignatureLayout,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    VariableLayout,
    Variant,
    leaves,
)
from accordant.model.layout import (
    symbols_in as symbols_in,
)
from accordant.model.sorts import (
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
from accordant.model.system import Action
from accordant.model.term import BOOL, INT, Sort, Symbol, Var

type Rows = dict[Symbol, dict[Row, Hashable]]
"""The meaning of symbols at some rows; of a relation the rows of which it holds, with True."""


_QUORUMS = 100_000
"""How many sets of nodes may be quorums of one kind: a run is begun with all of them."""

_LISTED = 5_000
"""How many quorums of things there may be where they are listed."""


def is_phase(variable: VariableLayout) -> bool:
    """Whether a variable is the node's phase, which only the model has."""
    return variable.is_phase


class CheckingError(AccordantError):
    """A run cannot be checked: the model is another protocol's, or there are too many nodes."""


class Foreign(Exception):
    """A value is not, and cannot become, an element of a sort."""


@dataclass(frozen=True, slots=True)
class Unnamed:
    """An element that stands for all values of a sort that a run has not spoken of."""

    sort: str

    def __repr__(self) -> str:
        return f"<another {self.sort}>"


@dataclass(slots=True)
class _Plain:
    """A sort whose elements are the code's values; what is in it needs nothing to be done.

    `highest`: of an ordered sort, the highest value that the run has spoken of.
    """

    members: set[Hashable]
    highest: Any


@dataclass(frozen=True, slots=True)
class Move:
    """A step and the changes that undo it. A tick has no action, and the clocks as arguments."""

    action: Action | None
    arguments: Any
    undo: Mapping[Symbol, Change]


class Abstraction:
    """The model's state for one run, and the way into it.

    `state` is the state; the monitor moves it on by `move`. `members` are its carriers as sets.
    """

    def __init__(
        self,
        machine: Machine,
        module: Module,
        cluster: Any,
        code: Mapping[NodeId, Role],
        swept: frozenset[Sort] = frozenset(),
        clocks: Rows | None = None,
    ) -> None:
        """`swept`: the sorts at all of whose values a step may give a ghost a meaning.

        `clocks`: their first values; those that are missing start at zero.
        """
        model = machine.model
        self._machine = machine
        self._swept = swept
        self.moves: list[Move] = []  # kept if `reversible`
        self.reversible = bool(swept)
        self._model = model
        self._initial = machine.initial
        self._kinds = {declaration.sort: declaration for declaration in model.sorts}
        self._layouts = {role.name: role for role in model.roles}
        # How far the carrier of a counter extends above the values in the run.
        self._spare = spare_values(machine)
        self._listed = listed_quorums(machine)
        self._size = 0  # how often a carrier has grown
        self.members: dict[Sort, set[Hashable]] = {}
        self._highest: dict[Sort, Any] = {Sort(n): zero for n, zero in module.ORDEREDS.items()}
        self._plain: dict[Sort, _Plain] = {}
        self._begun = False
        mixture = mixture_of(module)
        self._labels = {
            case.make: label
            for one in (module, *(v.module for v in (mixture.versions if mixture else ())))
            for union in Types(one).unions()
            for label, case in zip(union.names, union.cases, strict=True)
        }
        self._first: Mapping[Sort, tuple[Hashable, ...]] = {}  # the carriers at the start
        self._lists: dict[Sort, tuple[tuple[Any, ...], tuple[Row, ...]]] = {}  # the last one mapped
        declared = shared_constants(module)
        self._shared = [
            SharedRows(module, cluster, variable, declared[variable.name], self.rows_at)
            for variable in model.ghosts.variables
            if variable.kind == "const"
        ]
        self._free = max(
            ([v.sort for v in a.fresh].count(POSITIONS.sort) for a in model.actions), default=0
        )
        self.state = LiveState(machine, self._first_structure(module, cluster, code, clocks or {}))
        for shared in self._shared:
            shared.attach(self.state)
        self.members = self.state.members
        self._plain = {
            declaration.sort: _Plain(
                self.members[declaration.sort], self._highest.get(declaration.sort)
            )
            for declaration in model.sorts
            if declaration.atomic
        }
        self._begun = True
        # Constants that are maps, as far as a default has to stand where the code has no entry.
        self._tables = [
            symbol
            for role in model.roles
            for variable in role.variables
            if variable.kind == "const"
            for symbol in symbols_in(variable.stored)
            if symbol.result != BOOL and len(symbol.arguments) > 1
        ]
        for symbol in self._tables:
            self._complete(symbol, {})

    def move(
        self, action: Action, arguments: Mapping[Var, Hashable], change: Mapping[Symbol, Change]
    ) -> None:
        """Take a step: `change` is what the action changes in the present state."""
        if self.reversible:
            self.moves.append(Move(action, arguments, self.state.inverse(change)))
        self.state.move(change)
        if (sort := self._model.positions) is not None:  # keep some free for the next step
            used = [cast(int, arguments[v]) for v in action.fresh if v.sort == sort]
            for position in range(len(self.members[sort]), max(used, default=0) + self._free + 1):
                self.state.grow(sort, position)

    def set_clocks(self, values: Rows) -> None:
        """Let time pass."""
        change = {clock: Change(put=put) for clock, put in values.items()}
        if self.reversible:
            self.moves.append(Move(None, values, self.state.inverse(change)))
        self.state.move(change)

    def rewind(self, kept: int) -> list[Move]:
        """Undo all but the first `kept` moves, and return them. The carriers stay as they are."""
        undone, self.moves = self.moves[kept:], self.moves[:kept]
        for move in reversed(undone):
            self.state.move(move.undo)
        return undone

    # --- values --------------------------------------------------------------------------

    def columns(self, shape: Flat, value: Any) -> Row:
        """Return the columns of a flat value."""
        if isinstance(shape, Leaf):  # every value of every step comes here, and `match` is slower
            return (self.element(shape.sort, value),)
        if isinstance(shape, Product):
            row: Row = ()
            for part, part_value in zip(shape.parts, _parts(value), strict=True):
                row += self.columns(part, part_value)
            return row
        return self._variant(shape, value)

    def _variant(self, shape: Variant, value: Any) -> Row:
        tag: Hashable = value is not None
        if shape.name is not None:
            tag = self._labels.get(type(value))
            if tag not in shape.labels:
                raise Foreign(f"{show(value)} is not a case of {shape.name}")
        row = [tag]
        for label, case in zip(shape.labels, shape.cases, strict=True):
            row += (
                self.columns(case, value) if label == tag else map(self.some_element, leaves(case))
            )
        return tuple(row)

    def _list(self, declaration: ListSort, value: Any) -> tuple[Row, ...]:
        """Return the rows of a list. Logs share long prefixes, which are mapped only once."""
        if not isinstance(value, tuple):
            raise Foreign(f"{show(value):.80} is not a {declaration.sort}")
        last, rows = self._lists.get(declaration.sort, ((), ()))
        if value == last[: len(value)]:
            return rows[: len(value)]
        if value[: len(last)] != last:
            rows = ()
        rows += tuple([self.columns(declaration.element, part) for part in value[len(rows) :]])
        if self._begun and 2 * len(value) > len(last):  # a short batch does not displace the log
            self._lists[declaration.sort] = value, rows
        return rows

    def _map(self, declaration: MapSort, value: Any) -> frozenset[tuple[Row, Row]]:
        key, inner = declaration.key, declaration.value
        if inner is None:
            return frozenset([(self.columns(key, member), ()) for member in value])
        return frozenset([(self.columns(key, k), self.columns(inner, v)) for k, v in value.items()])

    def element(self, sort: Sort, value: Any) -> Hashable:
        """Return the element that `value` is, after growing the carrier if it is new."""
        element: Hashable = value
        plain = self._plain.get(sort)
        if plain is not None and value in plain.members:
            highest = plain.highest
            if highest is None or (type(value) is type(highest) and value <= highest):
                return element
        if sort == INT:
            if type(value) is not int:
                raise Foreign(f"{show(value)} is not an integer")
            return value
        if isinstance(value, enum.Enum):
            value = value.value
        if sort == BOOL:
            return bool(value)
        element = value
        declaration = self._kinds[sort]
        if isinstance(declaration, ListSort):
            return self._list(declaration, value)
        if isinstance(declaration, MapSort):
            return self._map(declaration, value)
        if isinstance(declaration, SetSort):
            element = frozenset([self.columns(declaration.element, member) for member in value])
        if sort in self._spare:
            self._count_to(sort, value)
        elif element not in self.members[sort]:
            self._grow(sort, element)
        if sort in self._highest and value > self._highest[sort]:
            self._highest[sort] = value
            if sort in self._plain:
                self._plain[sort].highest = value
        return element

    def some_element(self, sort: Sort) -> Hashable:
        """Return the first element of a sort; of integers, lists and maps, their default."""
        if sort == INT:
            return 0
        if sort == BOOL:
            return False
        declaration = self._kinds[sort]
        if isinstance(declaration, ListSort):
            return ()
        if isinstance(declaration, EnumSort):
            return declaration.elements[0]
        return self._first[sort][0] if sort in self._first else frozenset()

    def content(
        self, layout: SignatureLayout, message: Message
    ) -> tuple[tuple[bool | None, ...], Row]:
        """Return the `History.present` of a message, and the columns of its fields there."""
        present: list[bool | None] = []
        columns: list[Hashable] = []
        for field_, value in zip(layout.fields, field_values(message), strict=True):
            if field_.blanks:
                present.append(None)
                columns.append(value is not None)
                if value is None:
                    columns += map(self.some_element, leaves(field_.shape))
                    continue
            elif field_.optional:
                present.append(value is not None)
                if value is None:
                    continue
            columns += self.columns(field_.shape, value)
        return tuple(present), tuple(columns)

    # --- a node's variables ---------------------------------------------------------------

    def rows(self, code: Role) -> Rows:
        """Return the meaning of the role's symbols at all the rows of this node."""
        size = self._size
        rows = self._rows_of(code)
        if self._size != size:  # a value was new: the rows of maps have become more
            rows = self._rows_of(code)
        return rows

    def stored(self, role: str) -> list[tuple[str, Stored]]:
        """Return the variables of a role that code and model both have, and where they lie."""
        return [
            (variable.name, variable.stored)
            for variable in self._layouts[role].variables
            if variable.kind not in ("ghost", "const") and not is_phase(variable)
        ]

    def rows_at(self, stored: Stored, value: Any, prefix: Row) -> Rows:
        """Return the meaning of a variable, or of the entry of a map, at the rows of `prefix`."""
        rows: Rows = {}
        self._store(stored, value, prefix, rows)
        return rows

    def initial_rows_at(self, stored: Stored, prefix: Row) -> Rows:
        """Return what `rows_at` would for the initial value."""
        structure, below = self.state.structure, self._initial.below
        return {symbol: below(structure, symbol, prefix) for symbol in symbols_in(stored)}

    def _rows_of(self, code: Role, constants: bool = False) -> Rows:
        rows: Rows = {}
        for variable in self._layouts[code.ROLE].variables:
            if variable.kind == "ghost" or is_phase(variable):
                continue  # only the model has these
            if (variable.kind == "const") != constants:
                continue
            attribute = code.VARIABLES.get(variable.name)
            if attribute is None:
                raise CheckingError(f"the module's {code.ROLE} has no variable {variable.name}")
            if (value := getattr(code, attribute)) is not ABSENT:
                self._store(variable.stored, value, (code.id,), rows)
        return rows

    def _store(self, stored: Stored, value: Any, prefix: Row, rows: Rows) -> None:
        match stored:
            case StoredLeaf(symbol=symbol):
                table = rows.setdefault(symbol, {})
                element = self.element(symbol.result, value)
                if symbol.result != BOOL or element:
                    table[prefix] = element
            case StoredProduct(parts=parts):
                for part, part_value in zip(parts, _parts(value), strict=True):
                    self._store(part, part_value, prefix, rows)
            case StoredVariant(symbols=symbols, shape=variant):
                for symbol, column in zip(symbols, self.columns(variant, value), strict=True):
                    table = rows.setdefault(symbol, {})
                    if symbol.result != BOOL or column:
                        table[prefix] = column
            case StoredOption(symbol=symbol, content=content):
                table = rows.setdefault(symbol, {})
                if value is not None:
                    table[prefix + self.columns(content, value)] = True
            case StoredSet(symbol=symbol, element=shape):
                table = rows.setdefault(symbol, {})
                for element in value:
                    table[prefix + self.columns(shape, element)] = True
            case StoredMap(key=key, value=inner):
                assigned = set()
                for entry, entry_value in value.items():
                    row = prefix + self.columns(key, entry)
                    assigned.add(row)
                    self._store(inner, entry_value, row, rows)
                for symbol in symbols_in(inner):
                    table = rows.setdefault(symbol, {})
                    table |= self._defaults(symbol, prefix, len(prefix) + _width(key), assigned)
            case _:
                assert_never(stored)

    def _defaults(
        self, symbol: Symbol, prefix: Row, width: int, assigned: set[Row]
    ) -> dict[Row, Hashable]:
        """Return the initial rows below `prefix` of the keys of a map that are not assigned."""
        if not self._begun:
            return {}  # of a constant; `_complete` does it
        known = self._initial.below(self.state.structure, symbol, prefix)
        return {row: value for row, value in known.items() if row[:width] not in assigned}

    # --- carriers --------------------------------------------------------------------------

    def provide(self, variables: Iterable[Var], node: NodeId) -> None:
        """Have elements above all that the run has spoken of, for the `pick`s of the node.

        The model may always pick a higher one, and for each pick one that is higher than that of
        the pick before; the code's need not show in what it does.
        """
        picks: dict[Sort, int] = {}
        for variable in variables:
            declaration = self._kinds.get(sort := variable.sort)
            if not isinstance(declaration, OrderedSort):
                continue
            if declaration.next is not None:
                continue  # there is one already
            picks[sort] = picks.get(sort, 0) + 1
            number = self._highest[sort].number + picks[sort]
            if declaration.owner is None:
                spare = type(self._highest[sort])(number)
            elif node in self.members[declaration.owner.result]:
                spare = type(self._highest[sort])(number, node)
            else:
                continue
            if spare not in self.members[sort]:
                self._grow(sort, spare)

    def provide_all(self, variables: Iterable[Var], node: NodeId) -> None:
        """Have every element that the code of the node may pick above one that there is.

        It takes the next that it can make. Which one that was decides what else it does, where the
        handler compares it with another value and what it does reveals nothing of it.
        """
        for sort in [variable.sort for variable in variables]:
            declaration = self._kinds.get(sort)
            if not isinstance(declaration, OrderedSort) or declaration.next is not None:
                continue
            owner = declaration.owner
            if owner is not None and node not in self.members[owner.result]:
                continue
            make = type(self._highest[sort])
            for number in sorted({cast(Any, element).number for element in self.members[sort]}):
                above = make(number + 1) if owner is None else make(number + 1, node)
                if above not in self.members[sort]:
                    self._grow(sort, above)

    def _count_to(self, sort: Sort, value: Any) -> None:
        """Have the values of a counter up to `value`, and those that a step may count on to."""
        if not isinstance(value, int) or value < 0:
            raise Foreign(f"{value!r} is not a value of {sort}")
        size, wanted = len(self.members[sort]), value + self._spare[sort] + 1
        if wanted > size:
            # Each growth of a swept sort replays the run, so it must become ever rarer.
            ahead = size // 2 if sort in self._swept else 0
            self._grow(sort, *range(size, max(wanted, size + ahead)))

    def _grow(self, sort: Sort, *elements: Any) -> None:
        if not self._kinds[sort].grows:
            raise Foreign(f"{elements[0]!r} is not a value of {sort}")
        if not self._begun:
            self.members[sort].update(elements)
            return
        steps = self.rewind(0) if sort in self._swept else []
        try:
            for element in elements:
                self._add(sort, element)
        finally:
            for step in steps:
                if step.action is None:
                    self.set_clocks(step.arguments)
                    continue
                change = self._machine.changes(step.action, self.state.structure, step.arguments)
                self.move(step.action, step.arguments, change)

    def _add(self, sort: Sort, element: Any) -> None:
        declaration, position, owner = self._kinds[sort], None, None
        if isinstance(declaration, OrderedSort):
            position = bisect_left(cast(Any, self.state.structure.carriers[sort]), element)
        if isinstance(declaration, OrderedSort) and declaration.owner is not None:
            owner = element.owner
            if owner not in self.members[declaration.owner.result]:
                raise Foreign(f"{element!r} belongs to no {declaration.owner.result}")
        self._size += 1
        self.state.grow(sort, element, position, owner=owner)
        self._list_quorums(sort, element)
        for symbol in self._tables:
            for column, columns_sort in enumerate(symbol.arguments):
                if columns_sort == sort:
                    self._complete(symbol, {column: element})
        for shared in self._shared:
            shared.grown(sort, element)

    def _list_quorums(self, sort: Sort, element: Hashable) -> None:
        """List the quorums that have a new thing in them, where formulas speak of the sets."""
        for quorum in self._listed:
            if quorum.of != sort:
                continue
            assert quorum.met is not None
            met = self.state.structure.relations[quorum.met]
            assert isinstance(met, Met)
            others = [each for each in self.members[sort] if each != element]
            sizes = [size for size in range(len(others) + 1) if met.of(size + 1)]
            if len(met) + sum(comb(len(others), size) for size in sizes) > _LISTED:
                raise CheckingError(
                    f"a property or handler refers to individual {quorum.sort} sets, and "
                    f"{len(others) + 1} values of {sort} form too many sets to check this run; "
                    "use fewer steps"
                )
            for size in sizes:
                for chosen in combinations(others, size):
                    self.state.grow(quorum.sort, frozenset((*chosen, element)))

    def _complete(self, symbol: Symbol, known: Mapping[int, Hashable]) -> None:
        """Give a constant that is a map its default where it has no entry.

        `known` are columns of the rows to look at. A type without a default has some value there:
        the code fails if it reads such an entry.
        """
        structure = self.state.structure
        carriers = [
            (known[i],) if i in known else (OTHER,) if sort == INT else carrier(structure, sort)
            for i, sort in enumerate(symbol.arguments)
        ]
        default, values = self.some_element(symbol.result), structure.functions[symbol]
        put = {row: default for row in product(*carriers) if row not in values}
        self.state.move({symbol: Change(put=put)})

    def _first_structure(
        self, module: Module, cluster: Any, code: Mapping[NodeId, Role], clocks: Rows
    ) -> Structure:
        """Return the model's initial state on the cluster, with the constants of the nodes."""
        self.members = {}
        for sort, declaration in self._kinds.items():
            match declaration:
                case RoleSort():
                    self.members[sort] = set(getattr(cluster, module.CLUSTER_FIELDS[sort.name]))
                case OrderedSort() if sort == POSITIONS.sort:
                    self.members[sort] = set(range(self._free + 1))
                case OrderedSort():
                    zero = module.ORDEREDS[sort.name]
                    self.members[sort] = {zero}
                    if sort in self._spare:
                        self._count_to(sort, zero)
                case EnumSort():
                    self.members[sort] = set(declaration.elements)
                case SetSort():
                    self.members[sort] = {frozenset()}
                case OpaqueSort() | QuorumSort() | IntegerSort() | ListSort() | MapSort():
                    self.members[sort] = set()
                case _:
                    assert_never(declaration)
        values = parameters(module, cluster)
        self._count_quorums(values)
        self._constants(code)  # puts their values into `members`; blanks are not known yet
        for shared in self._shared:
            shared.results()
        carriers: dict[Sort, tuple[Any, ...]] = {}
        for sort, declaration in self._kinds.items():
            match declaration:
                case RoleSort():
                    carriers[sort] = getattr(cluster, module.CLUSTER_FIELDS[sort.name])
                case OrderedSort():
                    carriers[sort] = tuple(sorted(cast(Any, self.members[sort])))
                case OpaqueSort():
                    named = tuple(sorted(self.members[sort], key=repr))
                    carriers[sort] = named or (Unnamed(sort.name),)
                case EnumSort() | QuorumSort() | SetSort() | IntegerSort():
                    pass  # `rigid_structure` makes these
                case ListSort() | MapSort():
                    pass  # and the ranges of these
                case _:
                    assert_never(declaration)
        self._first = carriers
        constants = self._constants(code)
        for shared in self._shared:
            constants |= shared.first(
                {**carriers, **self._model.enums}, initial_integers(self._model)
            )
        if (layout := self._model.clocks) is not None:
            for clock, start in zip(layout.clocks, layout.starts, strict=True):
                nodes = carriers[clock.arguments[0]]
                constants[start] = {(node,): 0 for node in nodes} | clocks.get(clock, {})
        owners = {
            sort: {element: element.owner for element in carriers[sort][1:]}
            for sort in self._model.owners
        }
        # These lack their defaults until `_complete` has run.
        keyed = {symbol: rows for symbol, rows in constants.items() if is_keyed(symbol)}
        try:
            rigid = rigid_structure(
                self._model,
                {**carriers, **integer_carrier(self._machine, tuple(values.items()))},
                parameters=values,
                owners=owners,
                constants=constants | {symbol: {} for symbol in keyed},
                counting=True,
            )
        except ValueError as error:
            raise CheckingError(str(error)) from None
        return initial_structure(
            self._model, replace(rigid, functions={**rigid.functions, **keyed})
        )

    def _constants(self, code: Mapping[NodeId, Role]) -> dict[Symbol, Any]:
        constants: dict[Symbol, Any] = {}
        for node in code.values():
            for symbol, rows in self._rows_of(node, constants=True).items():
                constants.setdefault(symbol, {}).update(rows)
        return constants

    def _count_quorums(self, values: Mapping[str, int]) -> None:
        """Refuse a cluster with too many quorums: there are twice as many with each further node.

        `values`: of the protocol's parameters.
        """
        totals = {sort.name: len(nodes) for sort, nodes in self.members.items()}
        for quorum in self._model.quorums:
            if quorum.met is not None:
                continue
            if quorum.base is not None and not self._model.properties:
                continue  # handlers count the quorums of a set, so nothing lists them
            number = quorum_number(quorum, totals, values)
            if number > _QUORUMS:
                raise CheckingError(
                    f"{totals[quorum.of.name]} nodes of {quorum.of} form {number:,} {quorum.sort} "
                    "sets, too many to check a run; use fewer nodes"
                )


def field_values(message: Any) -> list[Any]:
    """Return the fields of a message or record."""
    return list(map(message.__getattribute__, message.__match_args__))


def _parts(value: Any) -> Sequence[Any]:
    """Return the parts of a tuple or record."""
    return value if isinstance(value, tuple) else field_values(value)


def _width(shape: Flat) -> int:
    return len(leaves(shape))
