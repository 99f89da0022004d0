"""Checking what a spec says about upgrades: migrations, and invariants of the mixed cluster."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from dataclasses import replace as changed
from itertools import count

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Source, Span
from accordant.emit.code.effects import is_stored
from accordant.frontend import Compiled
from accordant.syntax import parse, tree
from accordant.typecheck.code.loops import resolve_loops
from accordant.typecheck.code.statements import Statements
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.names.imports import resolve
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.protocol import vocabulary
from accordant.typecheck.rules.neighbours import check_handler_counting
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.error_type import ERROR
from accordant.typecheck.values.expressions import Expressions
from accordant.typecheck.values.extremes import check_extremes
from accordant.upgrade.extension import named_types
from accordant.upgrade.outlines import stripped, without_outlines
from accordant.upgrade.pairing import Place, state_variable
from accordant.upgrade.renaming import OTHER, owner_of

Block = tuple[checked.Statement, ...]

_ALLOWED = (
    *(checked.Assign, checked.Clear, checked.If, checked.Let, checked.For),
    *(checked.Become, checked.Assert, checked.Perform),
)
_ELSEWHERE = (checked.Sent, checked.InPhase, checked.Now, checked.Deadline, checked.Operation)


@dataclass(frozen=True, slots=True)
class Spec:
    """A version: its checked protocol, and its syntax tree with what it imports."""

    protocol: checked.Protocol
    tree: tree.Protocol

    @staticmethod
    def of(compiled: Compiled) -> Spec:
        """Return the version that was compiled."""
        parsed = parse(compiled.source, Diagnostics())
        assert parsed is not None
        imports = compiled.protocol.imports
        whole = resolve(parsed, compiled.source, Diagnostics(), imports).protocol
        return Spec(without_outlines(compiled.protocol), whole)


def migration(
    written: tree.Migration,
    source: Spec,
    target: Spec,
    embed: Callable[[checked.Expression], checked.Expression],
    numbers: count[int],
    diagnostics: Diagnostics,
) -> Block:
    """Check a migration in the names of its `target` version, and `old(e)` in those of `source`.

    What `old(e)` reads is marked with `OTHER`, and then given to `embed` for its types.
    """
    symbols, _ = vocabulary(target.tree, target.protocol)
    earlier, _ = vocabulary(source.tree, source.protocol)
    symbols.numbers = earlier.numbers = numbers
    errors = earlier.diagnostics = earlier.types.diagnostics = symbols.diagnostics
    name = written.role or target.protocol.roles[0].type.name
    if written.role and (name not in earlier.variables or name not in symbols.variables):
        message = f"the previous version has no role {name}, so there is nothing to migrate"
        diagnostics.warning(
            Code.DROPPED_STATE, message, written.span, f"remove `on {written.kind}`"
        )
        return ()
    role = types.RoleType(name, written.span)
    own = role if written.role else None

    def old(scope: Scope, mode: Mode, argument: tree.Expression) -> checked.Expression:
        mark = len(errors.items)
        value = Expressions(earlier, scope, mode, own).container(argument)
        if len(errors.items) == mark:
            _check_reads(value, source.protocol, own, errors)
        return value if len(errors.items) > mark else embed(walk.mapped(value, _marked))

    symbols.earlier = old
    code = Expressions(symbols, symbols.scope(own), Mode.CODE, role)
    nobody = code.scope.anonymous("_", ERROR, written.span)
    body = stripped(Statements(symbols, role, code, nobody).block(written.body))
    for node in nodes(written.body):
        if isinstance(node, tree.Assert) and node.outline:
            help_ = "write `assert`, or an `upgrade invariant` at the top level"
            errors.error(Code.BAD_MIGRATION, "a migration can't have an outline", node.span, help_)
    if not errors.has_errors:
        _check_body(body, target.protocol, own, errors)
    if not errors.has_errors:
        check_extremes(None, body, errors)
        body = resolve_loops(body, code.scope, errors)
        check_handler_counting(None, body, errors)
    others = {"old", *earlier.variables.get(name, ())}
    advice = "read a variable of the version that the node leaves as `old(NAME)`"
    diagnostics.items += (
        changed(one, help=advice)
        if one.code is Code.UNKNOWN_NAME and one.span.text in others
        else one
        for one in errors.items
    )
    return body


def _marked(node: object) -> object:
    if isinstance(node, checked.Variable) or (
        isinstance(node, checked.IntName) and node.kind == "parameter"
    ):
        return replace(node, name=OTHER + node.name)
    if isinstance(node, checked.Call):  # the function is one of the other version
        return node.value
    return replace(node, state=OTHER + node.state) if isinstance(node, checked.InState) else node


def _check_body(
    body: Block, target: checked.Protocol, role: types.RoleType | None, errors: Diagnostics
) -> None:
    def refuse(message: str, span: Span, help_: str) -> None:
        errors.error(Code.BAD_MIGRATION, message, span, help_)

    for statement in walk.all_statements(body):
        written = _written(statement, target, role)
        if not isinstance(statement, (*_ALLOWED, checked.Assume) if role is None else _ALLOWED):
            help_ = "it only assigns; send messages and arm timers in `on recover`, which follows"
            refuse("a migration can't have this statement", statement.span, help_)
        elif written is not None and written.role != role:
            help_ = "a role's migration assigns its variables, and the top-level one global ghosts"
            refuse(f"this migration can't assign `{written.name}`", statement.span, help_)
        elif written is not None and not is_stored(target, written):
            help_ = "an upgrade is a restart: set it in `on recover`"
            refuse(
                f"`{written.name}` is volatile, so a migration can't set it", statement.span, help_
            )
        for part in walk.own_expressions(statement):
            _check_reads(part, target, role, errors)


def _written(
    statement: checked.Statement, protocol: checked.Protocol, role: types.RoleType | None
) -> checked.Variable | None:
    if isinstance(statement, checked.Become):
        return state_variable(next(r for r in protocol.roles if role in (r.type, None)))
    return statement.variable if isinstance(statement, checked.Assign | checked.Clear) else None


def _check_reads(
    value: checked.Expression,
    protocol: checked.Protocol,
    role: types.RoleType | None,
    errors: Diagnostics,
) -> None:
    """Report what a migration can't know. That of a role has only its node's stored state."""
    for part in walk.everything(value):
        read = part.variable if isinstance(part, checked.Read) else None
        if isinstance(part, checked.InState) and role and not part.state.startswith(OTHER):
            read = state_variable(next(one for one in protocol.roles if one.type == role))
        node = part.node if isinstance(part, checked.Read | checked.InState) else None
        foreign = read is not None and not isinstance(node, checked.SelfNode)
        if isinstance(part, checked.AskValue):
            message = "a migration can't ask the application"
        elif role is None:
            if not isinstance(part, checked.SelfNode):
                continue
            message = "the top-level `on upgrade` runs at no node"
        elif isinstance(part, _ELSEWHERE) or (foreign and read and read.kind != "const"):
            message = "a role's migration can read only its own node's variables and constants"
        elif read and not read.name.startswith(OTHER) and not is_stored(protocol, read):
            message = f"`{read.name}` is volatile, so it is lost before the migration"
        else:
            continue
        errors.error(Code.BAD_MIGRATION, message, part.span)
        return


def assigned(role: str, body: Block) -> Iterator[Place]:
    """Yield the variables that a block writes."""
    for statement in walk.all_statements(body):
        if isinstance(statement, checked.Become):
            yield role, "state"
        elif isinstance(statement, checked.Assign | checked.Clear):
            yield owner_of(statement.variable), statement.variable.name


def invariants(
    declared: Sequence[tree.PropertyDeclaration],
    new: tree.Protocol,
    composed: checked.Protocol,
    flag: str,
    numbers: count[int],
) -> tuple[checked.Property, ...]:
    """Check properties in the names of a composition. Raises `SpecError`."""
    if not declared:
        return ()
    symbols, claim = vocabulary(_skeleton(new, composed), composed)
    symbols.numbers, symbols.upgraded = numbers, flag
    symbols.diagnostics.items.clear()  # the old version may use a name in another way
    found = tuple(map(claim, declared))
    symbols.diagnostics.raise_errors()
    return found


def _skeleton(new: tree.Protocol, composed: checked.Protocol) -> tree.Protocol:
    """Return the new version's tree with the types, roles and phases that a composition adds."""
    roles = {role.type.name: role for role in composed.roles}
    kept = [
        d
        for d in new.declarations
        if not isinstance(d, tree.RoleDeclaration) or d.name.text not in roles
    ]
    known = {d.name.text for d in kept if not isinstance(d, tree.ByzantineDeclaration)}
    lines = ["protocol Composed"]
    known |= {f"{task.role}.{task.name}" for task in composed.tasks}  # the enums of `awaits`
    lines += (_declaration(type_) for type_ in named_types(composed) if str(type_) not in known)
    requests = {request.name: request for request in composed.requests}
    lines += (f"parameter {p.name}" for p in composed.parameters if p.name not in known)
    for constant in composed.constants:
        if constant.arity and constant.name not in known:
            assert isinstance(constant.type, types.MapType)
            key = constant.type.key
            keys = key.parts if constant.arity > 1 and isinstance(key, types.TupleType) else (key,)
            parameters = _fields([(f"x{index}", type_) for index, type_ in enumerate(keys)])
            lines.append(f"const {constant.name}{parameters}: {constant.type.value}")
    for name, role in roles.items():
        if role.service:  # formulas name an operation only in `delayed(…)`, as `f` or `f_old`
            lands = {
                site.lands.removeprefix(f"{name}.").replace(".lands", ""): site.lands
                for site in composed.calls
                if site.service == name and site.lands
            }
            by = "" if role.group is None else f" by {role.group}"
            lines += f"service {name}{by}:", "    unused: bool"
            for operation, request in lands.items():
                fields = [
                    (one.name, one.type) for one in requests[request].fields[2 if by else 1 :]
                ]
                lines.append(f"    operation {operation}{_fields(fields)}: pass")
            continue
        lines.append(f"role {name}{' single' * role.single}{' stops' * role.stops}:")
        events = {type(handler.event) for handler in role.handlers}
        lines += ["    on start: pass"] * (checked.StartEvent in events)
        lines += ["    on recover: pass"] * (checked.RecoverEvent in events)
        lines.append("    timer unused")
    lines += ["clocks drift 0"] * (composed.clocks is not None)
    added = parse(Source("the previous version", "\n".join(lines) + "\n"), Diagnostics())
    assert added is not None
    functions = {
        d.name.text: d.functions for d in new.declarations if isinstance(d, tree.RoleDeclaration)
    }
    more = (
        replace(d, functions=functions.get(d.name.text, ()))
        if isinstance(d, tree.RoleDeclaration)
        else d
        for d in added.declarations
    )
    return replace(new, declarations=(*kept, *more), clocks=added.clocks)


def _declaration(type_: types.Type) -> str:
    match type_:
        case types.EnumType():
            return f"enum {type_}: {', '.join(type_.members)}"
        case types.OrderedType(counts=True):
            return f"counter {type_}"
        case types.OrderedType():
            return f"ordered {type_}" + (f" owned by {type_.owner}" if type_.owner else "")
        case types.RecordType():
            return f"record {type_}{_fields(type_.fields)}"
        case types.UnionType():
            return f"union {type_}: {', '.join(c.name + _fields(c.fields) for c in type_.cases)}"
        case types.QuorumType():
            return f"quorum {type_} of {type_.of}: true"
        case _:
            return f"opaque {type_}"


def _fields(fields: Sequence[tuple[str, types.Type]]) -> str:
    return f"({', '.join(f'{name}: {type_}' for name, type_ in fields)})"
