"""Declarations of functions, named constants and procedures; `calls` has their uses.

Each is checked once, when it is first needed. None may be recursive, since the model inlines them.
"""

from accordant.diagnostics import Code, Diagnostic, Label, Span
from accordant.syntax import tree
from accordant.typecheck.code.loops import resolve_loops
from accordant.typecheck.code.statements import Statements
from accordant.typecheck.environment import groups
from accordant.typecheck.environment.channels import statements
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import Routine, is_object, routines_of
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.resolve import mentions_quorum
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tasks import control
from accordant.typecheck.tasks.statements import Sequential, result_type
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import RoleType
from accordant.typecheck.values.expressions import Expressions

_CHOICES = {tree.Require: "require", tree.Assume: "assume"}


class Routines:
    """Checks the functions and procedures of one spec.

    Their errors are held until `finish`: a caller may be checking tentatively, and discard its own.
    """

    def __init__(self, symbols: Symbols) -> None:
        self._symbols = symbols
        self._checked: dict[tuple[str, str], checked.Function | checked.Procedure | None] = {}
        self._open: list[tuple[str, str]] = []
        self._held: list[Diagnostic] = []

    @property
    def failed(self) -> bool:
        """Whether one that was checked so far has errors."""
        return None in self._checked.values()

    def finish(self) -> None:
        """Check those that nothing has used, and report the errors in all."""
        for declaration in self._symbols.declarations.names.values():
            if isinstance(declaration, tree.FunctionDeclaration):
                self.get(declaration, None, declaration.span)
            elif isinstance(declaration, tree.RoleDeclaration):
                for routine in routines_of(declaration):
                    self.get(
                        routine, RoleType(declaration.name.text, declaration.span), routine.span
                    )
        self._symbols.diagnostics.items += self._held

    def get(
        self, declaration: Routine, role: RoleType | None, use: Span
    ) -> checked.Function | checked.Procedure | None:
        """Return a function or procedure; None if it has errors."""
        key = ("" if role is None else role.name, declaration.name.text)
        diagnostics = self._symbols.diagnostics
        if key in self._open:
            circle = [name for _, name in (*self._open[self._open.index(key) :], key)]
            calls = " calls ".join(f"`{name}`" for name in circle) + "; " if len(circle) > 2 else ""
            diagnostics.error(
                Code.CIRCULAR_DEFINITION,
                f"`{key[1]}` is recursive",
                use,
                f"{calls}use `for` or `sum` over a set, or make each repetition a step that a "
                "message or timer triggers",
                (Label(declaration.name.span, "declared here"),),
            )
            return None
        if key not in self._checked:
            outer, diagnostics.items = diagnostics.items, []
            self._open.append(key)
            found: checked.Function | checked.Procedure
            if isinstance(declaration, tree.FunctionDeclaration):
                found = self._function(declaration, role)
            else:
                assert role is not None
                found = self._procedure(declaration, role)
            self._open.pop()
            self._checked[key] = None if diagnostics.has_errors else found
            self._held += diagnostics.items
            diagnostics.items = outer
        return self._checked[key]

    def _parameters(self, code: Expressions, declaration: Routine) -> tuple[checked.Binding, ...]:
        types = self._symbols.types
        return groups.parameters(code, declaration.name.span) + tuple(
            code.scope.bind(p.name, types.resolve(p.type, "a parameter"), code.diagnostics)
            for p in declaration.parameters
        )

    def _function(
        self, declaration: tree.FunctionDeclaration, role: RoleType | None
    ) -> checked.Function:
        symbols, constant = self._symbols, declaration.kind == "const"
        code = Expressions(
            symbols, symbols.scope(role), Mode.INITIAL if constant else Mode.CODE, role
        )
        parameters = self._parameters(code, declaration)
        written = declaration.result
        result = None if written is None else symbols.types.resolve(written, "a result")

        def body(place: Expressions) -> checked.Expression:
            if result is None:
                return place.infer(declaration.body)
            return place.check(declaration.body, result)

        mark = len(code.diagnostics.items)
        value = body(code)
        executable = constant or len(code.diagnostics.items) == mark
        if not executable:
            del code.diagnostics.items[mark:]
            value = body(code.as_formula())
        types = (result or ERROR, *(parameter.type for parameter in parameters))
        executable &= not any(mentions_quorum(type_) for type_ in types if not broken(type_))
        name, doc = declaration.name.text, declaration.doc
        return checked.Function(name, role, parameters, value, executable, doc, declaration.span)

    def _procedure(
        self, declaration: tree.ProcedureDeclaration, role: RoleType
    ) -> checked.Procedure:
        symbols = self._symbols
        code = Expressions(symbols, symbols.scope(role), Mode.CODE, role)
        parameters = self._parameters(code, declaration)
        choices = [(_CHOICES.get(type(s)), s.span) for s in statements(declaration.body)]
        choices += [
            ("ask", n.span) for n in nodes(declaration) if isinstance(n, tree.AskExpression)
        ]
        for word, span in choices:
            if word is not None:
                code.error(
                    Code.NOT_EXECUTABLE,
                    f"`{word}` is not allowed in a procedure",
                    span,
                    "a procedure only acts: move this to the handler, before the call",
                )
        for statement in statements(declaration.body):
            if isinstance(statement, tree.Reply):
                code.error(
                    Code.NO_REPLY,
                    "a procedure has no sender to reply to",
                    statement.span,
                    "pass the node as a parameter, and write `send … to n`",
                )
        nobody = code.scope.anonymous("_", ERROR, declaration.span)
        if declaration.asynchronous:
            result = result_type(symbols, declaration)
            body = Sequential(symbols, role, code, nobody, result=result).block(declaration.body)
        else:
            rebinds = not is_object(symbols.declarations.names.get(role.name))
            body = Statements(symbols, role, code, nobody, rebinds=rebinds).block(declaration.body)
            if not control.is_inlined(body):  # or else that is done in each step that calls it
                body = resolve_loops(body, code.scope, symbols.diagnostics)
        name = declaration.name.text
        return checked.Procedure(name, parameters, body, declaration.doc, declaration.span)
