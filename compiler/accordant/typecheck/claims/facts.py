"""Facts about quorums: the formulas that can be decided over the regions of a Venn diagram.

A fact is any formula over quorums and what is in them, nodes or other things: quantifiers over
both, `in`, equality, and connectives. Or it is `Q survives e`. A fact that quantifies over sets, or
over quorums of a set, can also combine and compare sets and their sizes.
"""

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.environment import thresholds
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import broken
from accordant.typecheck.tree.types import (
    BOOL,
    EnumType,
    OpaqueType,
    QuorumType,
    RoleType,
    SetType,
    Type,
)
from accordant.typecheck.values.expressions import Expressions


def fact(symbols: Symbols, body: tree.Expression) -> checked.Expression:
    """Return the body of a fact."""
    if isinstance(body, tree.SurvivesExpression):
        return thresholds.survives(symbols, body)
    before = len(symbols.diagnostics.items)
    found = Expressions(symbols, symbols.scope(None), Mode.FORMULA, None).check(body, BOOL)
    if len(symbols.diagnostics.items) == before:
        _require_shape(symbols, found, _has_sets(found))
    return found


def _has_sets(body: checked.Expression) -> bool:
    return any(
        isinstance(node, checked.QuorumOf)
        or (isinstance(node, checked.Local) and isinstance(node.type, SetType))
        for node in walk.everything(body)
    )


def _is_term(node: checked.Expression) -> bool:
    """Whether an expression is a member, a set of members or a number that regions can express."""
    kinds = checked.Local | checked.Changed | checked.SetValue | checked.Every | checked.Size
    numbers = checked.IntValue | checked.IntName | checked.Arithmetic
    if isinstance(node, checked.Arithmetic) and node.nonlinear:
        return False
    return isinstance(node, kinds | numbers) and all(map(_is_term, walk.parts(node)))


def _require_shape(symbols: Symbols, node: checked.Expression, sets: bool) -> None:
    """Report what a fact can't say; `sets`: it is about quorums of sets."""
    match node:
        case checked.Quantified(bindings=bindings, body=body):
            for binding in bindings:
                if broken(binding.type):
                    return
                type_ = binding.type
                if isinstance(type_, SetType):
                    allowed = _counted(symbols, type_.element)
                else:
                    allowed = isinstance(type_, RoleType | QuorumType) or _counted(symbols, type_)
                if not allowed:
                    what = f"a fact can quantify over quorums and their members, not over {type_}"
                    _bad(symbols, what, binding.span)
                    return
            _require_shape(symbols, body, sets)
        case checked.QuantifiedIn(domain=domain, body=body):
            quorum = isinstance(domain, checked.Local) and isinstance(domain.type, QuorumType)
            if not quorum and not (sets and _is_term(domain)):
                _bad(symbols, "in a fact, nodes are taken from quorums", domain.span)
                return
            _require_shape(symbols, body, sets)
        case checked.Logical(left=left, right=right):
            _require_shape(symbols, left, sets)
            _require_shape(symbols, right, sets)
        case checked.Not(operand=operand):
            _require_shape(symbols, operand, sets)
        case checked.QuorumOf() | checked.Member() | checked.Compare() if sets:
            for part in walk.parts(node):
                if isinstance(node, checked.Compare) and isinstance(part.type, QuorumType):
                    _bad(symbols, "a fact can't compare quorums", node.span)
                    return
                if not _is_term(part):
                    symbols.diagnostics.error(
                        Code.BAD_FACT,
                        "this is not allowed in a fact",
                        part.span,
                        "a fact holds of all sets: quantify with `forall s: set Node`, and use "
                        "`+`, `-`, `in`, `size` and comparisons",
                    )
                    return
        case (
            checked.Member(element=checked.Local(), set=checked.Local())
            | checked.IsFaulty(node=checked.Local())
            | checked.BoolValue()
        ):
            pass
        case checked.Compare(left=checked.Local() as left, right=checked.Local()) if isinstance(
            left.type, RoleType | EnumType | OpaqueType
        ) and node.operator in ("=", "!="):
            pass
        case _:
            _bad(symbols, "this is not allowed in a fact", node.span)


def _counted(symbols: Symbols, type_: Type) -> bool:
    """Whether there are quorums of values of a type."""
    return any(
        isinstance(declaration, tree.QuorumDeclaration) and declaration.role.text == str(type_)
        for declaration in symbols.declarations.names.values()
    )


def _bad(symbols: Symbols, message: str, span: Span) -> None:
    symbols.diagnostics.error(
        Code.BAD_FACT,
        message,
        span,
        "a fact is made of quantifiers over quorums and roles, `node in p` and equality of nodes; "
        "or it is `Quorum survives n`",
    )
