"""The text of an inferred invariant as a list of clauses, and such a list as text."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby, product

from accordant.diagnostics import Diagnostics, Source
from accordant.inference.printing import folded
from accordant.prove.lemmas import Declaration
from accordant.syntax import parse, tree
from accordant.typecheck.names.mentions import nodes

_CONNECTIVES = ("and", "or", "implies", "iff")
_NAME = re.compile(r"(?<![\w.])[A-Za-z_]\w*")
"""A name that is no field."""


@dataclass(frozen=True, slots=True)
class Clause:
    """For all `variables`, each with its type, the `premises` imply one of the `conclusions`."""

    variables: tuple[tuple[str, str], ...] = ()
    premises: tuple[str, ...] = ()
    conclusions: tuple[str, ...] = ()

    @property
    def literals(self) -> tuple[str, ...]:
        """The premises and the conclusions."""
        return (*self.premises, *self.conclusions)

    def with_values(self, values: Mapping[str, str]) -> Clause:
        """Return the clause with expressions in the place of some of its variables."""

        def changed(text: str) -> str:
            return _NAME.sub(lambda name: values.get(name[0], name[0]), text)

        variables = tuple(one for one in self.variables if one[0] not in values)
        premises, conclusions = (tuple(map(changed, x)) for x in (self.premises, self.conclusions))
        return Clause(variables, premises, conclusions)

    def __str__(self) -> str:
        premises, conclusions = self.premises, self.conclusions
        if not conclusions:
            conclusions = (_negated(premises[-1]),)
            premises = premises[:-1]
        body = " or ".join(conclusions)
        if premises:
            body = f"{' and '.join(premises)} implies {body}"
        names = set(_NAME.findall(body))
        used = groupby((one for one in self.variables if one[0] in names), lambda one: one[1])
        binders = [f"{', '.join(name for name, _ in group)}: {type_}" for type_, group in used]
        return f"forall {', '.join(binders)}: {body}" if binders else body


def _negated(text: str) -> str:
    if re.fullmatch(r"not [\w.]+(\(.*\))?", text):
        return text.removeprefix("not ")
    if equation := re.fullmatch(r"([\w.\[\]]+) (!?=) ((some )?[\w.\[\]]+)", text):
        return f"{equation[1]} {'=' if equation[2] == '!=' else '!='} {equation[3]}"
    return f"not {text}" if " " not in text else f"not ({text})"


def clauses_of(declaration: Declaration) -> tuple[Clause, ...]:
    """Return clauses that together say what an invariant says; none for other declarations."""
    parsed = parse(Source("inferred", f"protocol Inferred\n{declaration.text}"), Diagnostics())
    match parsed.declarations if parsed else ():
        case (tree.PropertyDeclaration(kind="invariant", body=body),):
            return tuple(dict.fromkeys(_clauses(body, Clause())))
        case _:
            return ()


def _clauses(node: tree.Expression, outer: Clause) -> Iterator[Clause]:
    match node:
        case tree.Quantifier(kind="forall") if (variables := _variables(node)) is not None:
            yield from _clauses(node.body, replace(outer, variables=outer.variables + variables))
        case tree.BinaryExpression(operator="and") if _binds(node.left):
            yield replace(outer, conclusions=(_on_one_line(node),))
        case tree.BinaryExpression(operator="and"):
            yield from _clauses(node.left, outer)
            yield from _clauses(node.right, outer)
        case tree.BinaryExpression(operator="implies"):
            for case in _cases(node.left):
                yield from _clauses(node.right, replace(outer, premises=outer.premises + case))
        case _:
            yield replace(outer, conclusions=tuple(map(_text, _disjuncts(node))))


def _binds(node: tree.Expression) -> bool:
    """Whether a condition has a pattern with names, which the rest of a conjunction may read."""
    return any(isinstance(one, tree.NamePattern) and one.name.text != "_" for one in nodes(node))


def _variables(node: tree.Quantifier) -> tuple[tuple[str, str], ...] | None:
    plain = [one for one in node.binders if isinstance(one, tree.Binder) and one.base is None]
    if len(plain) < len(node.binders):
        return None
    return tuple((name.text, one.type.span.text) for one in plain for name in one.names)


def _cases(node: tree.Expression) -> list[tuple[str, ...]]:
    """Return a condition as a disjunction of conjunctions."""
    match node:
        case tree.BinaryExpression(operator="or"):
            return _cases(node.left) + _cases(node.right)
        case tree.BinaryExpression(operator="and"):
            return [left + right for left, right in product(_cases(node.left), _cases(node.right))]
        case _:
            return [(_text(node),)]


def _disjuncts(node: tree.Expression) -> list[tree.Expression]:
    if isinstance(node, tree.BinaryExpression) and node.operator == "or":
        return _disjuncts(node.left) + _disjuncts(node.right)
    return [node]


def _on_one_line(node: tree.Expression) -> str:
    lines = list(node.span.source.lines[node.span.line - 1 : node.span.end_line])
    lines[-1] = lines[-1][: node.span.end_column - 1]
    lines[0] = lines[0][node.span.column - 1 :]
    return " ".join(" ".join(lines).split())


def _text(node: tree.Expression) -> str:
    """Return an expression on one line, in a form that can stand beside `and`."""
    text = _on_one_line(node)
    is_logical = isinstance(node, tree.BinaryExpression) and node.operator in _CONNECTIVES
    is_loose = isinstance(node, tree.Quantifier | tree.ConditionalExpression)
    return f"({text})" if is_logical or is_loose else text


def declared(name: str, clauses: Sequence[Clause]) -> Declaration:
    """Return the invariant that says all of some clauses."""
    if len(clauses) == 1:
        lines = [f"    {clauses[0]}"]
    else:
        lines = [f"    ({clauses[0]})", *(f"    and ({clause})" for clause in clauses[1:])]
    return Declaration(name, "\n".join([f"invariant {name}:", *map(folded, lines), ""]))
