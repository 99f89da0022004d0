"""Places: what an assignment may assign to."""

from dataclasses import dataclass

from accordant.diagnostics import Code, Label
from accordant.syntax import tree
from accordant.typecheck.environment import clocks, groups
from accordant.typecheck.names.suggestions import suggest
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import MapType, RoleType, Type
from accordant.typecheck.values import access
from accordant.typecheck.values.expressions import Expressions


@dataclass(frozen=True, slots=True)
class Place:
    """A variable, or the entry of a map in it that `keys` lead to, of type `type`."""

    variable: checked.Variable
    keys: tuple[checked.Expression, ...]
    type: Type

    @property
    def is_whole(self) -> bool:
        """Whether it is the whole variable, as the spec has declared it."""
        return len(self.keys) == (1 if self.variable.grouped else 0)


def place_of(code: Expressions, target: tree.Expression) -> Place | None:
    """Return the place that `target` is; report it and return None if it is none."""
    match target:
        case tree.NameExpression(name=name):
            return _variable(code, name)
        case tree.FieldExpression(
            subject=tree.NameExpression(name=tree.Name(text="self")), field=name
        ):
            return _variable(code, name)
        case tree.IndexExpression():
            return _entry(code, target)
        case tree.FieldExpression():
            return _field(code, target)
        case tree.SliceExpression(subject=subject, start=start, stop=stop):
            xs = subject.span.text
            before = "" if start is None else f"{xs}[:{start.span.text}] + "
            after = "" if stop is None else f" + {xs}[{stop.span.text}:]"
            _refuse(code, target, "a slice can't be assigned", f"write `{xs} := {before}…{after}`")
            return None
        case _:
            message = "only a variable, or an entry, element or field of one, can be assigned"
            _refuse(code, target, message, None)
            return None


def _variable(code: Expressions, name: tree.Name) -> Place | None:
    role = code.role
    own = {} if role is None else code.symbols.variables.get(role.name, {})
    local = code.scope.find(name.text)
    if name.text in own and role is not None:
        code.symbols.declarations.note_part(name, role.name)
    else:
        code.symbols.declarations.note(name)
    variable = own.get(name.text) or code.symbols.ghosts.get(name.text)
    if local is not None and variable is None:  # or else it was reported that it hides the variable
        message = f"`{name.text}` is a local name, and is immutable"
        help_ = (
            "assign a variable, or a copy that a `let` binds; in an object or a migration, bind "
        )
        help_ += "a new name instead"
        if local in code.scope.assignable:
            message = f"the local `{name.text}` can't be assigned in a `for` without `await`"
            help_ = "such a loop covers all elements at once: use `sum`, `any` or a comprehension"
        code.error(
            Code.NOT_ASSIGNABLE, message, name.span, help_, (Label(local.span, "bound here"),)
        )
        return None
    if variable is None:
        owned = code.symbols.declarations.role_variable(name.text)
        if owned is not None:
            other, declaration = owned
            code.error(
                Code.FOREIGN_VARIABLE,
                f"`{name.text}` is a variable of {other.name.text}, not of {role}",
                name.span,
                "a node assigns only its own variables; send it a message",
                (Label(declaration.name.span, "declared here"),),
            )
            return None
        declared = code.symbols.declarations.names.get(name.text)
        if declared is not None or name.text in code.symbols.declarations.members:
            labels = () if declared is None else (Label(declared.name.span, "declared here"),)
            code.error(
                Code.NOT_ASSIGNABLE, f"`{name.text}` is not a variable", name.span, labels=labels
            )
            return None
        code.symbols.declarations.uses.unknown(name, [*own, *code.symbols.ghosts])
        code.error(
            Code.UNKNOWN_NAME,
            f"{role} has no variable `{name.text}`",
            name.span,
            suggest(name.text, [*own, *code.symbols.ghosts])
            or (
                "a node changes its state with `become`"
                if name.text == "state"
                else "a node can't set its clock: keep an offset or a deadline in a variable"
                if name.text == "now" and clocks.are_declared(code)
                else f"to name a value within this handler, write `let {name.text} = …`"
            ),
        )
        return None
    if variable.kind == "const":
        code.error(
            Code.ASSIGN_TO_CONSTANT,
            f"`{name.text}` is constant",
            name.span,
            "declare it without `const` to assign it"
            if variable.role is not None
            else f"copy it into a variable of the role: `durable mine: TYPE = {name.text}`",
            (Label(variable.span, "declared here"),),
        )
        return None
    if variable.grouped:
        assert isinstance(variable.type, MapType)
        return Place(variable, groups.own(code, name.span), variable.type.value)
    return Place(variable, (), variable.type)


def _entry(code: Expressions, target: tree.IndexExpression) -> Place | None:
    outer = place_of(code, target.subject)
    if outer is None:
        for index in target.indices:
            code.infer(index, ERROR)
        return None
    values = code.as_formula() if outer.variable.kind == "ghost" else code
    if not isinstance(outer.type, MapType):
        for index in target.indices:
            values.infer(index, ERROR)
        if not broken(outer.type):
            code.error(
                Code.NOT_A_MAP,
                f"only a map, list or tuple can be indexed, and this is of type {outer.type}",
                target.subject.span,
            )
        return None
    key = access.key(values, target, outer.type)
    return Place(outer.variable, (*outer.keys, key), outer.type.value)


def _field(code: Expressions, target: tree.FieldExpression) -> Place | None:
    subject = groups.instance(code, target.subject) or code.as_formula().infer(target.subject)
    if isinstance(subject.type, RoleType):
        code.symbols.declarations.note_part(target.field, subject.type.name)
        name = target.field.text
        variable = code.symbols.variables.get(subject.type.name, {}).get(name)
        labels = () if variable is None else (Label(variable.span, "declared here"),)
        code.error(
            Code.FOREIGN_VARIABLE,
            f"`{name}` is a variable of another node",
            target.span,
            f"only the operations of an instance assign its variables, as `{name}`"
            if subject.type.name in code.symbols.groups
            else "a node assigns only its own variables; send it a message",
            labels,
        )
    elif not broken(subject.type):
        _refuse(
            code,
            target,
            "a part of a value can't be assigned separately",
            "assign the whole value",
        )
    return None


def _refuse(code: Expressions, target: tree.Expression, message: str, help_: str | None) -> None:
    code.error(Code.NOT_ASSIGNABLE, message, target.span, help_)
