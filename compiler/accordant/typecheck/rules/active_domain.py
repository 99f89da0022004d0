"""Guards for quantified variables that are only compared and looked up.

Evaluators need a guard for a variable of an infinite type; see `finiteness`. A proof that is
written for an opaque type has none, and should still compile when that type becomes `int`. So such
a quantifier is restricted to the *active domain*, as in the collapse of natural semantics in
databases (Richard Hull and Jianwen Su, Domain Independence and the Relational Calculus, 1994).

Suppose that `v` occurs only in atoms and map entries that have one usual value for all but finitely
many `v`, as `sent M(v)`, `v != w` and `m[v]` do. Let `G(v)` say that one of them has another value,
for some values of the variables that are bound further in. Let `F'` be `F` with the usual values.
If `G(v)` is false then `F(v)` is `F'`, and there is such a `v`, since the type is infinite. Hence

    forall v: F(v)   iff   F' and forall v: G(v) implies F(v)

and dually for `exists`. Lowering applies this, so a type that has become opaque is left alone.
`G` must be finite for every value of the constants, and `f(v) = v` may hold of all `v`: so guards
come from the strict analysis.
"""

from collections.abc import Iterator
from functools import reduce
from typing import Any, Literal

from msgspec.structs import replace

from accordant.typecheck.rules import undefined
from accordant.typecheck.rules.finiteness import Analysis
from accordant.typecheck.tree import checked, find_nodes, terms, walk
from accordant.typecheck.tree.checked import Binding, Expression
from accordant.typecheck.tree.types import IntType, ListType, MapType, components, has_default
from accordant.typecheck.values.maps import variable_of


def with_guards(protocol: checked.Protocol) -> checked.Protocol:
    """Return an equivalent protocol, in which quantifiers have the guards that can be added.

    Facts and `eventually` claims stay as they are, since their form has a meaning of its own.
    """
    if not protocol.integers:
        return protocol
    analysis, strict = Analysis.of(protocol), Analysis.of(protocol, strict=True)
    claims = [claim for claim in protocol.properties if claim.kind == "eventually"]
    claims += protocol.facts
    roots = [claim.body for claim in claims] + [s.body for claim in claims for s in claim.proof]
    for root in roots:
        roots += walk.parts(root)
    fixed = {root.span for root in roots}

    def lacks_guard(node: object) -> bool:
        return (
            isinstance(node, checked.Quantified)
            and node.span not in fixed
            and bool(analysis.unguarded(node))
        )

    def rule(node: Any) -> object:
        return _guarded(node, analysis, strict) or node if lacks_guard(node) else node

    needed = any(map(lacks_guard, find_nodes.find(checked.Quantified, protocol)))
    return walk.mapped(protocol, rule) if needed else protocol


def _guarded(node: checked.Quantified, analysis: Analysis, strict: Analysis) -> Expression | None:
    """Return the quantifier with guards for all its variables; None if one can have none."""
    lacking, body, span = analysis.unguarded(node), node.body, node.span
    if not lacking:
        return node
    is_all = node.kind == "forall"
    joined: Literal["and", "or"] = "and" if is_all else "or"
    if isinstance(body, checked.Logical) and body.operator == joined:
        halves = (replace(node, body=part) for part in (body.left, body.right))
        left, right = (_guarded(half, analysis, strict) for half in halves)
        return left and right and replace(body, left=left, right=right)
    variable = lacking[-1]
    if not any(isinstance(part, IntType | ListType) for part in components(variable.type)):
        return None  # it may have finitely many values
    collapse = _Collapse(variable, strict)
    try:
        body = collapse.usual(body, ())
    except _Unrestricted:
        return None
    if analysis.is_never(body, is_all):  # the state does not matter, so this is a mistake
        return None
    if collapse.guards:
        guard = reduce(lambda a, b: checked.Logical("or", a, b, span), collapse.guards)
        within = checked.Logical("implies" if is_all else "and", guard, node.body, span)
        body = checked.Logical(joined, body, replace(node, bindings=(variable,), body=within), span)
    others = tuple(binding for binding in node.bindings if binding != variable)
    return _guarded(replace(node, bindings=others, body=body), analysis, strict) if others else body


class _Unrestricted(Exception):
    """An atom may have either truth value for infinitely many values of the variable."""


class _Collapse:
    """Computes `F'` for one variable, and collects the disjuncts of `G` in `guards`."""

    def __init__(self, variable: Binding, analysis: Analysis) -> None:
        self._variable, self._analysis = variable, analysis
        self.guards: dict[Expression, None] = {}

    def usual(self, node: Expression, inner: tuple[Binding, ...]) -> Expression:
        """Return a formula without the variable; `inner` are bound between it and the formula."""
        if self._variable not in _bindings(node):
            return node
        match node:
            case checked.Not():
                return replace(node, operand=self.usual(node.operand, inner))
            case checked.Logical():
                left, right = self.usual(node.left, inner), self.usual(node.right, inner)
                return replace(node, left=left, right=right)
            case checked.Quantified() | checked.QuantifiedIn() if all(
                self._variable not in _bindings(domain) for domain in walk.parts(node)[:-1]
            ):
                return replace(node, body=self.usual(node.body, (*inner, *walk.binders(node))))
            case checked.Call() | checked.CallDefinition() if not any(
                map(undefined.is_possible, node.arguments)
            ):
                if isinstance(node, checked.Call):
                    return self.usual(node.value, inner)
                if not node.definition.history:
                    return self.usual(walk.expanded(node), inner)
        for value, other in ((False, node), (True, checked.Not(node, node.span))):
            if self._is_rare(other, inner):
                return checked.BoolValue(value, node.span)
        inner += tuple(binding for part in walk.everything(node) for binding in walk.binders(part))
        simpler = walk.rewritten(node, lambda part: self._entry(part, inner))
        if self._variable in _bindings(simpler):
            raise _Unrestricted
        return simpler

    def _entry(self, node: Any, inner: tuple[Binding, ...]) -> object:
        """Return the initial value in place of an entry that has it for almost all keys."""
        if not isinstance(node, checked.Lookup) or self._variable not in _bindings(node):
            return node
        variable = variable_of(node)
        if variable is None or isinstance(node.type, MapType) or undefined.is_possible(node):
            return node
        if variable.initial is None and not has_default(node.type):
            return node
        initial = variable.initial or terms.default_of(node.type, node.span)
        differs = checked.Compare("!=", node, initial, node.span)
        return initial if initial.type == node.type and self._is_rare(differs, inner) else node

    def _is_rare(self, condition: Expression, inner: tuple[Binding, ...]) -> bool:
        """Whether a condition holds for finitely many values. If so, it is one of the guards."""
        span, used = condition.span, {*_bindings(condition)}
        own = {binding for part in walk.everything(condition) for binding in walk.binders(part)}
        if bound := tuple(dict.fromkeys(b for b in inner if b in used - own)):
            condition = checked.Quantified("exists", bound, condition, span)
            if self._analysis.unguarded(condition):
                return False
        if self._analysis.unguarded(
            checked.Quantified("exists", (self._variable,), condition, span)
        ):
            return False
        self.guards[condition] = None
        return True


def _bindings(node: Expression) -> Iterator[Binding]:
    """Yield the variables that an expression reads."""
    if isinstance(node, checked.Local):
        yield node.binding
    for part in walk.parts(node):
        yield from _bindings(part)
