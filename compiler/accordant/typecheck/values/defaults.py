"""Defaults: of fields, and of shared constants."""

from collections.abc import Iterator
from typing import Final

from accordant.diagnostics import Code, Diagnostic
from accordant.syntax import tree
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.types import Type
from accordant.typecheck.values import integers
from accordant.typecheck.values.expressions import Expressions

_LITERALS: Final = (
    *(checked.BoolValue, checked.IntValue, checked.Arithmetic, checked.EnumValue, checked.Zero),
    *(checked.Neighbour, checked.NoneValue, checked.SomeValue, checked.TupleValue),
    *(checked.RecordValue, checked.UnionValue, checked.SetValue, checked.ListValue),
    checked.EmptyMap,
)


def _is_literal(part: checked.Expression) -> bool:
    """Whether a part of a default may be written there. A call can make a divisor 0."""
    if isinstance(part, checked.Arithmetic) and part.operator in ("//", "%"):
        return integers.constant(part) is not None
    return isinstance(part, _LITERALS)


class Defaults:
    """Checks the defaults of one spec, each when it is first needed.

    Their errors are held until `finish`: a caller may be checking tentatively, and discard its own.
    """

    def __init__(self, symbols: Symbols) -> None:
        self._symbols = symbols
        self._checked: dict[int, checked.Expression | None] = {}
        self._open: set[int] = set()
        self._held: list[Diagnostic] = []

    def of_field(self, field: tree.Parameter) -> checked.Expression | None:
        """Return the default of a field; None if it has errors."""
        assert field.default is not None
        diagnostics = self._symbols.diagnostics
        if id(field) in self._open:
            message = f"the default of `{field.name.text}` refers to itself"
            diagnostics.error(Code.CIRCULAR_DEFINITION, message, field.default.span)
            return None
        if id(field) not in self._checked:
            self._open.add(id(field))
            outer, diagnostics.items = diagnostics.items, []
            type_ = self._symbols.types.resolve(field.type, "a field")
            self._checked[id(field)] = None
            if not diagnostics.has_errors:  # else it is reported with the declaration
                value = self._value(field.default, type_)
                if not diagnostics.has_errors and not all(map(_is_literal, walk.everything(value))):
                    message = f"the default of `{field.name.text}` is not a literal value"
                    help_ = "write a value such as `false`, `0`, `none`, `{}` or `Entry(0, none)`"
                    diagnostics.error(Code.BAD_INITIAL_VALUE, message, field.default.span, help_)
                self._checked[id(field)] = None if diagnostics.has_errors else value
                self._held += diagnostics.items
            diagnostics.items = outer
            self._open.remove(id(field))
        return self._checked[id(field)]

    def finish(self) -> tuple[checked.Default, ...]:
        """Return all defaults, and report the errors in them."""
        found = [*self._of_fields(), *self._of_constants()]
        self._symbols.diagnostics.items += self._held
        return tuple(found)

    def _of_fields(self) -> Iterator[checked.Default]:
        declarations = self._symbols.declarations
        for owner, fields in declarations.with_defaults:
            for field in fields:
                if field.default is not None and (value := self.of_field(field)) is not None:
                    yield checked.Default(owner, field.name.text, value)
        written = declarations.protocol.declarations
        for part in nodes(tuple(d for d in written if not isinstance(d, tree.PropertyDeclaration))):
            if type(part) is tree.Parameter and part.default and id(part) not in self._checked:
                self._symbols.diagnostics.error(
                    Code.BAD_INITIAL_VALUE,
                    f"`{part.name.text}` can't have a default",
                    part.default.span,
                    "only fields of messages, requests, outputs, records and unions can",
                )

    def _of_constants(self) -> Iterator[checked.Default]:
        symbols = self._symbols
        waiting = {
            name: d.default
            for name, d in symbols.declarations.names.items()
            if isinstance(d, tree.VariableDeclaration) and d.default is not None
        }
        for name, written in list(waiting.items()):
            if symbols.constants[name].arity:
                message, help_ = "a shared function can't have a default", "remove it"
                symbols.diagnostics.error(Code.BAD_INITIAL_VALUE, message, written.span, help_)
                continue
            value = self._value(written, symbols.constants[name].type)
            for part in checked.walk(value):
                if isinstance(part, checked.Read) and part.variable.name in waiting:
                    problem = f"reads `{part.variable.name}`, whose default is not known yet"
                    help_ = "a default can read the shared constants that are declared before it"
                elif isinstance(part, checked.Binding):
                    problem, help_ = "binds a variable", "give the value in the cluster file"
                else:
                    continue
                message = f"the default of `{name}` {problem}"
                symbols.diagnostics.error(Code.BAD_INITIAL_VALUE, message, written.span, help_)
                break
            del waiting[name]
            yield checked.Default("", name, value)

    def _value(self, written: tree.Expression, type_: Type) -> checked.Expression:
        place = Expressions(self._symbols, self._symbols.scope(None), Mode.INITIAL, None)
        return walk.rewritten(
            place.check(written, type_),
            lambda part: part.value if isinstance(part, checked.Call) else part,
        )
