"""Where a spec reads and assigns a variable of a role."""

from collections.abc import Iterator

from accordant.syntax import tree
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import Type

from benchmarks.rewrites.editor import Editor, every

Use = tree.NameExpression | tree.FieldExpression


class Variable:
    """A variable's `declaration` and `type`, its `assignments`, and its `uses` as `v` or `n.v`.

    The uses include the targets of assignments. `in_loop`: whether a loop may assign it.
    """

    def __init__(
        self, spec: Editor, role: tree.RoleDeclaration, declaration: tree.VariableDeclaration
    ) -> None:
        self.declaration, self.name = declaration, declaration.name.text
        owner = next(one for one in spec.checked.roles if one.type.name == role.name.text)
        variable = next(one for one in owner.variables if one.name == self.name)
        self.type: Type = variable.type
        self.assignments = [a for a in every(tree.Assign, role) if self._is(_root(a.target))]
        reads = [read for read in spec.meanings(checked.Read) if read.variable == variable]
        uses: list[Use] = [*spec.written(tree.NameExpression, reads)]
        uses += spec.written(tree.FieldExpression, reads)
        roots = (_root(assignment.target) for assignment in self.assignments)
        uses += (root for root in roots if isinstance(root, tree.NameExpression))
        self.uses = [use for use in dict.fromkeys(uses) if self._is(use)]
        self.in_loop = any(
            isinstance(one, checked.Assign) and one.variable == variable
            for loop in spec.meanings(checked.For)
            for one in checked.walk(loop.body)
        )

    def _is(self, node: tree.Expression) -> bool:
        name = node.field if isinstance(node, tree.FieldExpression) else getattr(node, "name", None)
        return name is not None and name.text == self.name


def stored(spec: Editor, role: tree.RoleDeclaration) -> Iterator[Variable]:
    """Yield the variables of a role that are neither constants nor ghosts."""
    for declaration in role.variables:
        if declaration.kind in ("durable", "volatile"):
            yield Variable(spec, role, declaration)


def name_in(use: Use) -> tree.Name:
    """Return the variable's name in a use."""
    return use.name if isinstance(use, tree.NameExpression) else use.field


def _root(target: tree.Expression) -> tree.Expression:
    while isinstance(target, tree.FieldExpression | tree.IndexExpression):
        target = target.subject
    return target
