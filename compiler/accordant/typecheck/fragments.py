"""Parts of a spec among the declarations that they refer to, so that a part can be checked alone.

Nothing refers to what is in a handler, a formula or a scenario. So all of these can go but those
that are to be checked, and what is left of a spec is small.
"""

from typing import Protocol

from msgspec.structs import replace

from accordant.syntax import tree
from accordant.typecheck.environment.channels import handlers


class _Named(Protocol):
    @property
    def name(self) -> tree.Name: ...


def among(fragment: tree.Protocol, whole: tree.Protocol) -> tree.Protocol:
    """Return the `fragment` with what it can refer to in the `whole`, whose place it takes."""
    parts = {_key(declaration): declaration for declaration in fragment.declarations}
    found: list[tree.Declaration] = []
    for declaration in whole.declarations:
        part = parts.pop(_key(declaration), None)
        match declaration, part:
            case tree.RoleDeclaration(), tree.RoleDeclaration() | None:
                found.append(_role(declaration, part))
            case tree.PropertyDeclaration(kind="linearizable"), None:
                found.append(declaration)
            case tree.PropertyDeclaration() | tree.ScenarioDeclaration(), None:
                pass
            case tree.DefinitionDeclaration(), None:
                found.append(
                    replace(declaration, body=tree.BoolLiteral(True, declaration.body.span))
                )
            case _:
                found.append(part or declaration)
    return replace(whole, declarations=(*found, *parts.values()))


def _key(declaration: tree.Declaration) -> tuple[str, str]:
    if isinstance(declaration, tree.ByzantineDeclaration):
        return "byzantine", declaration.role.text
    return type(declaration).__name__, declaration.name.text


def _role(whole: tree.RoleDeclaration, part: tree.RoleDeclaration | None) -> tree.RoleDeclaration:
    states = tuple(replace(state, handlers=()) for state in whole.states)
    if part is None:
        if any(handler.asynchronous for handler, _ in handlers(whole)):
            return whole  # formulas can read the variables of its tasks
        return replace(whole, states=states, handlers=(), procedures=())
    return replace(
        part,
        variables=_joined(whole.variables, part.variables),
        timers=_joined(whole.timers, part.timers),
        states=_joined(states, part.states),
        functions=_joined(whole.functions, part.functions),
        procedures=_joined(_bare(whole.procedures), part.procedures),
    )


def _bare(
    procedures: tuple[tree.ProcedureDeclaration, ...],
) -> tuple[tree.ProcedureDeclaration, ...]:
    return tuple(replace(procedure, body=()) for procedure in procedures)


def _joined[Part: _Named](whole: tuple[Part, ...], parts: tuple[Part, ...]) -> tuple[Part, ...]:
    names = {part.name.text for part in parts}
    return (*(part for part in whole if part.name.text not in names), *parts)
