"""Where everything of a protocol is kept in the model: sorts, symbols and layouts.

First-order logic has no records, options or sets. So a variable is taken apart into functions and
relations, whose first argument is the node:

    promised: Ballot          promised(node), a ballot
    votes: set Voter          votes(node, voter), true of the members
    voted: option Candidate   voted(node, candidate), true of at most one
    due: map Job to int       due(node, job), an integer
    last: Entry               last.term(node) and last.value(node), one for each field

A *layout* records how that was done, so that reports can put the values together again. `shapes`
deals with values inside other values, and `histories` with messages.
"""

import dataclasses
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import product
from typing import Literal, assert_never

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.lower.state.shapes import Shapes, has_set_sort
from accordant.lower.terms.values import SymbolicValue
from accordant.model.formulas.pending import Query
from accordant.model.layout import (
    FieldLayout,
    Flat,
    History,
    Leaf,
    Product,
    RoleLayout,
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
    field_sorts,
    leaves,
    symbols_in,
)
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.term import BOOL, INT, Sort, Symbol, SymbolKind, Term, Var
from accordant.typecheck.names.suggestions import snake_case
from accordant.typecheck.tree import checked, find_nodes, types

PHASES = ("Fresh", "Down", "Up")
"""The phases of a node whose role handles `start` or `recover`: before its first step, after
a crash, and running."""

SPLIT_OPTIONS = 4
"""Up to this many option fields, a signature has a relation per combination of some and none.

Those have fewer rows in all, and keep an instance symmetric, which a blank does not. But their
number doubles with each option, so beyond this they are tagged (see `model.formulas.tags`)."""


def flat_shape(type_: types.Type) -> Flat:
    """Return the columns of a flat type; of a set, the one column of the sort of such sets."""
    return Shapes().alone(type_)


def set_sort(type_: types.SetType) -> Sort:
    """Return the sort whose elements stand for the sets of a type."""
    return Sort(str(type_))


def set_member(type_: types.SetType) -> Symbol:
    """Return the relation between the elements of sets of a type and the sets."""
    sort = set_sort(type_)
    columns = (*leaves(flat_shape(type_.element)), sort)
    return Symbol(f"{sort}.member", columns, BOOL, mutable=False, kind="member")


def store(
    name: str,
    type_: types.Type,
    prefix: tuple[Sort, ...],
    mutable: bool,
    declared: str = "",
    holder: str = "",
    shapes: Shapes | None = None,
) -> Stored:
    """Lay out a variable of `type_` whose symbols' first columns are `prefix`."""
    shapes = shapes or Shapes()
    lists = tuple(sort for sort in prefix if isinstance(shapes.sorts.get(sort), ListSort))

    def symbol(columns: tuple[Sort, ...], result: Sort = BOOL, unique: int = 0) -> Symbol:
        arguments = prefix + columns
        return Symbol(name, arguments, result, mutable, unique, "variable", declared, holder, lists)

    def part(suffix: str, inner: types.Type, keys: tuple[Sort, ...] = ()) -> Stored:
        return store(name + suffix, inner, prefix + keys, mutable, declared, holder, shapes)

    match type_:
        case types.OptionType(content=content):
            shape = shapes.of(content)
            return StoredOption(symbol(leaves(shape), unique=len(leaves(shape))), shape)
        case types.SetType(element=element):
            shape = shapes.of(element)
            return StoredSet(symbol(leaves(shape)), shape)
        case types.MapType(key=key, value=value):
            shape = shapes.of(key)
            return StoredMap(shape, part("", value, leaves(shape)))
        case types.RecordType(name=record, fields=fields):
            stored = tuple(part(f".{field}", t) for field, t in fields)
            return StoredProduct(stored, record, tuple(field for field, _ in fields))
        case types.TupleType(parts=parts):
            return StoredProduct(tuple(part(f".{i}", t) for i, t in enumerate(parts)))
        case types.UnionType():
            shape = shapes.of(type_)
            assert isinstance(shape, Variant)
            columns = zip(_column_names(name, shape), leaves(shape), strict=True)
            symbols = (replace(symbol((), sort), name=own) for own, sort in columns)
            return StoredVariant(tuple(symbols), shape)
        case (
            types.BoolType()
            | types.IntType()
            | types.EnumType()
            | types.RoleType()
            | types.OpaqueType()
            | types.OrderedType()
            | types.QuorumType()
            | types.ListType()
        ):
            shape = shapes.of(type_)
            assert isinstance(shape, Leaf)
            return StoredLeaf(symbol((), shape.sort))
        case _:
            assert_never(type_)


def _column_names(name: str, shape: Flat) -> Iterator[str]:
    match shape:
        case Leaf():
            yield name
        case Product(parts=parts, names=names):
            for index, part in enumerate(parts):
                yield from _column_names(f"{name}.{names[index] if names else index}", part)
        case Variant(cases=cases, labels=labels):
            yield name
            for label, case in zip(labels, cases, strict=True):
                yield from _column_names(f"{name}.{'some' if label is True else label}", case)
        case _:
            assert_never(shape)


@dataclass(frozen=True, slots=True)
class Placeholder:
    """A `pending` in a formula: see `pending.py`.

    In a handler, it stands after the first `records` additions to the histories of messages.
    """

    query: Query
    old: bool
    records: int
    span: Span


@dataclass(frozen=True, slots=True)
class DeclaredHistory:
    """The lowered body of a `history`, over the columns of its parameters."""

    formals: tuple[Var, ...]
    body: Term
    shapes: tuple[Flat, ...]
    span: Span


@dataclass(frozen=True)
class Storage:
    """All sorts, layouts and symbols of one protocol.

    `variables`: by the role's name ("" for the protocol's ghosts) and the variable's. The
    present state of a role is its variable `state`, which is a reserved name. `histories` only
    hold what can be sent or is spoken of. Lowering may need more `sorts`, which `shapes` then has.
    `earlier` and `recalled` collect the symbols of `temporal_symbols`.
    """

    sorts: tuple[DeclaredSort, ...]
    roles: tuple[RoleLayout, ...]
    ghosts: RoleLayout
    messages: tuple[SignatureLayout, ...]
    requests: tuple[SignatureLayout, ...]
    outputs: tuple[SignatureLayout, ...]
    faulty: tuple[Symbol, ...] = ()
    compares_sets: bool = False  # whether `membership` applies
    shapes: Shapes = dataclasses.field(default_factory=Shapes, compare=False)
    earlier: dict[Symbol, Symbol] = dataclasses.field(default_factory=dict, compare=False)
    recalled: dict[Symbol, checked.Recalled] = dataclasses.field(
        default_factory=dict, compare=False
    )
    clocks: checked.Clocks | None = None
    declared_histories: dict[Symbol, DeclaredHistory] = dataclasses.field(
        default_factory=dict, compare=False
    )
    placeholders: dict[Symbol, Placeholder] = dataclasses.field(default_factory=dict, compare=False)

    @cached_property
    def before_steps(self) -> dict[tuple[str, Var], dict[tuple[str, str], SymbolicValue]]:
        """A cache, by role and stepping node, of the variables' values before a step."""
        return {}

    @cached_property
    def _variables(self) -> dict[tuple[str, str], tuple[int, VariableLayout]]:
        found = ((one.name, v) for one in (*self.roles, self.ghosts) for v in one.variables)
        return {(role, v.name): (number, v) for number, (role, v) in enumerate(found)}

    @cached_property
    def _signatures(self) -> dict[tuple[str, str], SignatureLayout]:
        layouts = {"message": self.messages, "request": self.requests, "output": self.outputs}
        return {(kind, layout.name): layout for kind in layouts for layout in layouts[kind]}

    def declaration(self, name: str) -> DeclaredSort:
        """Return the declaration of a sort."""
        return next(d for d in self.sorts if d.sort.name == name)

    def declared[SortKind: DeclaredSort](self, kind: type[SortKind], name: str) -> SortKind:
        """Return the declaration of a sort whose kind is known."""
        found = self.declaration(name)
        assert isinstance(found, kind)
        return found

    def variable(self, role: str, name: str) -> VariableLayout:
        """Return the layout of a variable; `role` is "" for the protocol's ghosts."""
        return self._variables[role, name][1]

    def in_order(self, variables: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
        """Sort variables, given by role and name, as they are laid out."""
        return sorted(variables, key=lambda variable: self._variables[variable][0])

    def phase(self, role: str) -> tuple[str, str]:
        """Return the role and name of the variable with a node's phase, if it has one."""
        own = (one.variables for one in self.roles if one.name == role)
        declared = {v.name for variables in own for v in variables if v.kind != "control"}
        return role, _own_name("phase", declared)

    def signature(
        self, kind: Literal["message", "request", "output"], name: str
    ) -> SignatureLayout:
        """Return the layout of a message, request or output."""
        return self._signatures[kind, name]

    @property
    def symbols(self) -> tuple[Symbol, ...]:
        """All symbols, rigid ones first."""
        found: dict[Symbol, None] = dict.fromkeys(self.faulty)
        for declaration in (*self.shapes.sorts.values(), *self.sorts):
            found.update(dict.fromkeys(declaration.symbols))
        for layout in (*self.roles, self.ghosts):
            for variable in layout.variables:
                found.update(dict.fromkeys(symbols_in(variable.stored)))
        for signature in (*self.messages, *self.requests, *self.outputs):
            found.update(dict.fromkeys(history.symbol for history in signature.histories))
        return tuple(sorted(found, key=lambda symbol: symbol.mutable))


def build_storage(protocol: checked.Protocol, recorded: frozenset[tuple[str, str]]) -> Storage:
    """Lay out a protocol; `recorded` are the requests and outputs that properties speak of.

    They are given as `("request", name)` and `("output", name)`.
    """
    shapes = Shapes(_sorts(protocol))
    messages = tuple(_message_layout(message, shapes) for message in protocol.messages)
    requests = tuple(
        _spoken_layout("requested", request, ("request", request.name) in recorded, shapes)
        for request in protocol.requests
    )
    outputs = tuple(
        _spoken_layout("output", output, ("output", output.name) in recorded, shapes)
        for output in protocol.outputs
    )
    roles = tuple(_role_layout(role, _phase_sort(protocol), shapes) for role in protocol.roles)
    ghosts = tuple(_variable_layout(v, (), shapes) for v in (*protocol.constants, *protocol.ghosts))
    return Storage(
        sorts=tuple(shapes.sorts.values()),
        roles=roles,
        ghosts=RoleLayout("", None, False, ghosts),
        messages=messages,
        requests=requests,
        outputs=outputs,
        faulty=tuple(faulty_symbol(byzantine.role.name) for byzantine in protocol.byzantine),
        compares_sets=bool(relative_quorums(protocol) or _facts_about_sets(protocol)),
        shapes=shapes,
        clocks=protocol.clocks,
    )


def faulty_symbol(role: str) -> Symbol:
    """Return the relation that holds of the faulty nodes of a role."""
    return Symbol(f"faulty {role}", (Sort(role),), BOOL, mutable=False)


def _sorts(protocol: checked.Protocol) -> Iterator[DeclaredSort]:
    for role in protocol.roles:
        sort = Sort(role.type.name)
        name = _own_name("the", {variable.name for variable in role.variables})
        the = Symbol(f"{_prefix(sort.name)}.{name}", (), sort, False, kind="the")
        yield RoleSort(sort, the=the if role.single else None, span=role.span)
    for opaque in protocol.opaques:
        yield OpaqueSort(Sort(opaque.name), span=opaque.span)
    for ordered in protocol.ordereds:
        sort = Sort(ordered.name)
        owner = (
            Symbol(f"{sort}.owner", (sort,), Sort(ordered.owner.name), False, kind="owner")
            if ordered.owner is not None
            else None
        )
        yield OrderedSort(
            sort,
            less=Symbol(f"{sort}.<", (sort, sort), BOOL, False, kind="less"),
            zero=Symbol(f"{sort}.zero", (), sort, False, kind="zero"),
            owner=owner,
            next=Symbol(f"{sort}.next", (sort, sort), BOOL, mutable=False, unique=1)
            if ordered.counts
            else None,
            span=ordered.span,
        )
    for quorum in protocol.quorums:
        sort = Sort(quorum.type.name)
        member = Symbol(
            f"{sort}.member", (Sort(str(quorum.type.of)), sort), BOOL, False, kind="member"
        )
        met = None
        if not isinstance(quorum.type.of, types.RoleType):
            met = Symbol(f"quorum {sort}", (sort,), BOOL, False, kind="met")
        yield QuorumSort(sort, member=member, span=quorum.span, met=met)
    for quorum in relative_quorums(protocol):
        sort = relative_sort(quorum.type)
        columns = (Sort(str(quorum.type.of)), sort)
        member = Symbol(f"{sort}.member", columns, BOOL, False, kind="member")
        base = Symbol(
            f"{quorum.type.name}.base", columns, BOOL, False, kind="base", declared=quorum.type.name
        )
        yield QuorumSort(sort, member=member, span=quorum.span, base=base)
    for enum in protocol.enums:
        # Code sorts by `repr`, in which a colon follows the member's name in upper case.
        order = tuple(sorted(enum.members, key=lambda member: f"{snake_case(member).upper()}:"))
        yield EnumSort(Sort(enum.name), enum.members, span=enum.span, pick_order=order)
    for union in protocol.unions:
        labels = tuple(case.name for case in union.cases)
        yield EnumSort(Sort(union.name), labels, span=union.span, pick_order=tuple(sorted(labels)))
    for role in protocol.roles:
        if role.states:
            members = tuple(state.name for state in role.states)
            yield EnumSort(_state_sort(role), members, span=role.span)
    if any(_has_phase(role) for role in protocol.roles):
        yield EnumSort(_phase_sort(protocol), PHASES)
    for type_ in _set_types(protocol):
        yield SetSort(set_sort(type_), set_member(type_), flat_shape(type_.element))
    if protocol.integers or _facts_about_sets(protocol):
        yield IntegerSort(INT, tuple(map(parameter_symbol, _integer_parameters(protocol))))


def relative_sort(quorum: types.QuorumType) -> Sort:
    """Return the sort of the pairs of a set and a quorum of that set."""
    return Sort(str(replace(quorum, relative=True)))


def relative_quorums(protocol: checked.Protocol) -> list[checked.Quorum]:
    """Return the quorums that are used with `of`."""
    used = set[str]()
    for test in find_nodes.find(checked.Includes, protocol):
        if test.base is not None:
            used.add(test.quorum.name)
    for node in find_nodes.find(checked.QuorumOf, protocol):
        assert isinstance(node.quorum.type, types.QuorumType)
        used.add(node.quorum.type.name)
    return [quorum for quorum in protocol.quorums if quorum.type.name in used]


def _facts_about_sets(protocol: checked.Protocol) -> tuple[checked.Property, ...]:
    """Return the facts that have sets or integers, and not only quorums and their members."""
    return tuple(
        fact
        for fact in protocol.facts
        if not isinstance(fact.body, checked.Survives)
        and any(
            isinstance(getattr(node, "type", None), types.SetType | types.IntType)
            for node in checked.walk(fact)
        )
    )


def parameter_symbol(name: str) -> Symbol:
    """Return the constant for a parameter that is used as an integer."""
    return Symbol(f"parameter {name}", (), INT, False, kind="parameter", declared=name)


def _integer_parameters(protocol: checked.Protocol) -> list[str]:
    """Return the parameters that are used as integers, and those that assumptions tie to them."""

    def named(*roots: object) -> set[str]:
        names = find_nodes.find(checked.IntName, *roots)
        return {name.name for name in names if name.kind == "parameter"}

    p = protocol
    used = named(p.ghosts, p.roles, p.properties, p.assumptions, p.scenarios, _facts_about_sets(p))
    tied = [named(parameter.assumption) for parameter in p.parameters]
    while more := {name for names in tied if names & used for name in names} - used:
        used |= more
    return [parameter.name for parameter in p.parameters if parameter.name in used]


def _set_types(protocol: checked.Protocol) -> tuple[types.SetType, ...]:
    """Return the types of the sets that are sent, asked for, told or quantified over."""
    found: dict[types.SetType, None] = {}
    for node in find_nodes.nodes(protocol):
        if type(node) is checked.Quantified or type(node) is checked.ProofStep:
            typed = [binding.type for binding in node.bindings]
        elif (
            type(node) is checked.Message
            or type(node) is checked.Request
            or type(node) is checked.Output
        ):
            typed = [part.type for part in node.fields]
        else:
            continue
        found.update(dict.fromkeys(t for t in typed if isinstance(t, types.SetType)))
    return tuple(filter(has_set_sort, found))


def _own_name(word: str, declared: Collection[str]) -> str:
    """Return the model's name for something of its own. No declared name has a space.

    It is the plain word where that is free, since certificates and reports have it.
    """
    return f"node {word}" if word in declared else word


def _prefix(role: str) -> str:
    """Return how the symbols of a role begin. Those of histories and ghosts begin with a word."""
    return f"role {role}" if role in ("sent", "requested", "output", "ghost", "const") else role


def _phase_sort(protocol: checked.Protocol) -> Sort:
    p = protocol
    others = (*(role.type for role in p.roles), *(quorum.type for quorum in p.quorums))
    declared = (*p.enums, *p.opaques, *p.ordereds, *p.records, *p.unions, *others)
    return Sort(_own_name("phase", set(map(str, declared))))


def _state_sort(role: checked.Role) -> Sort:
    return Sort(f"{role.type.name}.state")


def _has_phase(role: checked.Role) -> bool:
    return role.stops or any(
        isinstance(handler.event, checked.StartEvent | checked.RecoverEvent)
        for handler in role.handlers
    )


def _variable_layout(
    variable: checked.Variable, prefix: tuple[Sort, ...], shapes: Shapes
) -> VariableLayout:
    role, name = "" if variable.role is None else variable.role.name, variable.name
    mutable = variable.kind != "const"
    prefixed = f"{_prefix(role) or ('ghost' if mutable else 'const')}.{name}"
    stored = store(prefixed, variable.type, prefix, mutable, name, role, shapes)
    return VariableLayout(
        variable.name, variable.kind, stored, variable.span, variable.arity, variable.grouped
    )


def _role_layout(role: checked.Role, phase_sort: Sort, shapes: Shapes) -> RoleLayout:
    sort = Sort(role.type.name)
    variables = [_variable_layout(variable, (sort,), shapes) for variable in role.variables]
    controls: list[tuple[str, Sort]] = []
    if role.states:
        controls.append(("state", _state_sort(role)))
    if _has_phase(role):
        controls.append((_own_name("phase", {one.name for one in variables}), phase_sort))
    for name, value_sort in controls:
        kind: SymbolKind = "phase" if value_sort == phase_sort else "variable"
        whole = f"{_prefix(sort.name)}.{name}"
        symbol = Symbol(whole, (sort,), value_sort, True, 0, kind, name, sort.name)
        variables.append(VariableLayout(name, "control", StoredLeaf(symbol)))
    return RoleLayout(role.type.name, sort, role.single, tuple(variables), _failure(role))


def _failure(role: checked.Role) -> Literal["restarts", "stops", "never crashes"]:
    if role.never_crashes:
        return "never crashes"
    return "stops" if role.stops else "restarts"


def _field_layouts(fields: tuple[checked.Field, ...], shapes: Shapes) -> tuple[FieldLayout, ...]:
    def layout(name: str, type_: types.Type) -> FieldLayout:
        if isinstance(type_, types.OptionType):
            return FieldLayout(name, shapes.of(type_.content), optional=True)
        if isinstance(type_, types.SetType) and has_set_sort(type_):
            return FieldLayout(name, shapes.alone(type_), optional=False, member=set_member(type_))
        return FieldLayout(name, shapes.of(type_), optional=False)

    return tuple(layout(field.name, field.type) for field in fields)


def _with_blanks(fields: tuple[FieldLayout, ...], shapes: Shapes) -> tuple[FieldLayout, ...]:
    """Give blanks to the options if they are to be tagged."""
    if sum(field.optional for field in fields) <= SPLIT_OPTIONS:
        return fields
    return tuple(
        replace(field, blanks=shapes.blanks(field.shape)) if field.optional else field
        for field in fields
    )


def _histories(
    kind: SymbolKind,
    name: str,
    channel: str,
    fields: tuple[FieldLayout, ...],
    sender: Sort,
    receiver: Sort | None,
    broadcast_to: Sort | None,
) -> Iterator[History]:
    cases: list[tuple[bool | None, ...]]
    cases = [(None,) if field.blanks else (False, True) for field in fields if field.optional]
    for present in product(*cases):
        suffix = "".join(".some" if some else ".none" for some in present if some is not None)
        columns = [sender] if receiver is None else [sender, receiver]
        columns += field_sorts(fields, present)
        symbol = Symbol(
            f"{kind}.{name}{channel}{suffix}", tuple(columns), BOOL, True, 0, kind, name
        )
        yield History(symbol, sender, receiver, broadcast_to, present)


def _message_layout(message: checked.Message, shapes: Shapes) -> SignatureLayout:
    fields = _with_blanks(_field_layouts(message.fields, shapes), shapes)
    histories: list[History] = []
    for channel in message.channels:
        sender, receiver = Sort(channel.sender.name), Sort(channel.receiver.name)
        roles = f".{sender}.{receiver}" if len(message.channels) > 1 else ""
        to = (None, receiver) if channel.broadcast_only else (receiver, None)
        histories.extend(_histories("sent", message.name, roles, fields, sender, *to))
    return SignatureLayout(message.name, fields, tuple(histories), message.span)


def _spoken_layout(
    kind: SymbolKind,
    signature: checked.Request | checked.Output,
    recorded: bool,
    shapes: Shapes,
) -> SignatureLayout:
    fields = _field_layouts(signature.fields, shapes)
    histories: list[History] = []
    if recorded:
        fields = _with_blanks(fields, shapes)
        for role in signature.roles:
            sort, of = Sort(role.name), f".{role.name}" if len(signature.roles) > 1 else ""
            histories.extend(_histories(kind, signature.name, of, fields, sort, None, None))
    return SignatureLayout(signature.name, fields, tuple(histories), signature.span)
