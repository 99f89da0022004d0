"""A query without quantifiers, from the instances that a certificate lists.

Formulas are put into negation normal form. An existential quantifier gets Skolem functions. A
universal one becomes an atom, with a `Rule`: the atom implies the body, for all values. A
quantifier inside a term becomes an atom that is defined to be equivalent to it. Every model of the
formulas extends to one of the result and of all instances of the rules, so if some instances are
unsatisfiable, so are the formulas.

For example, the hypothesis `forall a: balance(a) >= 0` becomes an atom `A`. The certificate names
the account `c` at which the proof needs it, and the query gets `A implies balance(c) >= 0`. The
solver thus need not guess instances, which is where a second solver would often give up.

New symbols are named after the digest of their formula, so equal formulas share them.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, cast

from accordant.proofcheck import smtlib
from accordant.proofcheck.encoding import BadEvidence
from accordant.proofcheck.smtlib import QUANTIFIERS, Binding, Expr, Signature

_DEPTH: Final = 150
"""How deeply a term of a certificate may be nested."""

_BUILT_IN: Final = {
    **dict.fromkeys(("+", "-", "*", "div", "mod"), (("Int", "Int"), "Int")),
    **dict.fromkeys(("and", "or", "iff", "=>"), (("Bool", "Bool"), "Bool")),
    **dict.fromkeys(("true", "false"), ((), "Bool")),
    "not": (("Bool",), "Bool"),
    "<=": (("Int", "Int"), "Bool"),
}


@dataclass(frozen=True)
class Rule:
    """`atom` implies `body`, for all values of the `variables`. Neither has a quantifier."""

    variables: Binding
    atom: Expr
    body: Expr


class Ground:
    """Some formulas as `facts` without quantifiers, and the `rules` for the atoms in these."""

    def __init__(self, signature: Signature, formulas: Iterable[Expr]) -> None:
        self._signature = signature
        self.rules: dict[str, Rule] = {}
        self.facts: list[Expr] = []
        self._defined: set[str] = set()
        for formula in formulas:
            self.facts.append(self._normal(formula, True, {}))
        names = smtlib.atoms((*self.facts, *((r.atom, r.body) for r in self.rules.values())))
        self._ranks = {n: signature.functions[n] for n in names if n in signature.functions}

    def instance(self, hint: list[object]) -> Expr:
        """Return the instance of a rule that a certificate asks for. Raises `BadEvidence`."""
        rule = self.rules.get(hint[0]) if hint and isinstance(hint[0], str) else None
        if rule is None:
            raise BadEvidence("it has an instance of a quantifier that is not in the obligation")
        terms = [self._sorted(term) for term in hint[1:]]
        if [sort for _, sort in terms] != [sort for _, sort in rule.variables]:
            raise BadEvidence("it has an instance with terms of the wrong sorts")
        values = {name: term for (name, _), (term, _) in zip(rule.variables, terms, strict=True)}
        return smtlib.replaced(("=>", rule.atom, rule.body), values)

    def _sorted(self, data: object, depth: int = 0) -> tuple[Expr, str]:
        """Return a closed term of a certificate, and its sort.

        These terms go from an untrusted file into the solver's script. So each name must be a known
        function with arguments of its sorts, and cannot smuggle in an assertion.
        """
        signature = self._signature
        match data:
            case int() if not isinstance(data, bool):
                return smtlib.number(data), "Int"
            case str() if data in signature.elements:
                return data, signature.elements[data]
            case ["any", str(sort), int(number)] if sort in signature.sorts:
                return signature.declare(smtlib.name_of("any", f"{sort}{number}"), (), sort), sort
            case str():
                return self._sorted([data])
            case [str(head), *rest] if depth < _DEPTH:
                pairs = [self._sorted(part, depth + 1) for part in rest]
                sorts = tuple(sort for _, sort in pairs)
                last = sorts[-1] if sorts else ""
                generic = {"=": ((last, last), "Bool"), "ite": (("Bool", last, last), last)}
                rank = self._ranks.get(head) or _BUILT_IN.get(head) or generic.get(head)
                if rank is not None and rank[0] == sorts:
                    return smtlib.call(head, [term for term, _ in pairs]), rank[1]
        raise BadEvidence("it has an instance with a term that is not well formed")

    def _normal(self, formula: Expr, sign: bool, scope: Mapping[str, str]) -> Expr:
        """Return a formula, or for a false `sign` its negation. `scope`: the variables' sorts."""
        if isinstance(formula, str) or not any(q in smtlib.atoms(formula) for q in QUANTIFIERS):
            return formula if sign else ("not", formula)
        head, *parts = formula
        match head:
            case "not":
                return self._normal(parts[0], not sign, scope)
            case "and" | "or":
                join = "and" if (head == "and") == sign else "or"
                return (join, *(self._normal(part, sign, scope) for part in parts))
            case "=>":
                return self._normal(("or", ("not", parts[0]), parts[1]), sign, scope)
            case "iff":
                return self._normal(("ite", *parts, ("not", parts[1])), sign, scope)
            case "ite":
                yes, no = (self._normal(parts[0], truth, scope) for truth in (True, False))
                then, otherwise = (self._normal(part, sign, scope) for part in parts[1:])
                return ("and", ("or", no, then), ("or", yes, otherwise))
            case "forall" | "exists":
                return self._quantifier(formula, sign, scope)
        atom = self._term(formula, scope)
        return atom if sign else ("not", atom)

    def _quantifier(self, formula: Expr, sign: bool, scope: Mapping[str, str]) -> Expr:
        canonical, free, key = _canonical(formula, scope)
        assert isinstance(canonical, tuple)
        kind, binding, body = canonical
        own, bound = tuple(free.values()), cast(Binding, binding)
        sorts, names = [sort for _, sort in own], [name for name, _ in own]
        key, inner = f"{sign} {key}", dict((*own, *bound))
        if (kind == "forall") == sign:
            name = self._signature.declare(smtlib.name_of("all", key), sorts, "Bool")
            if name not in self.rules:
                atom = smtlib.call(name, names)
                self.rules[name] = Rule((*own, *bound), atom, self._normal(body, sign, inner))
            return smtlib.call(name, list(free))
        values: dict[str, Expr] = dict(zip(names, free, strict=True))
        for variable, sort in bound:
            name = self._signature.declare(smtlib.name_of("some", f"{variable} {key}"), sorts, sort)
            values[variable] = smtlib.call(name, list(free))
        return smtlib.replaced(self._normal(body, sign, inner), values)

    def _term(self, term: Expr, scope: Mapping[str, str]) -> Expr:
        if isinstance(term, str):
            return term
        if term[0] not in QUANTIFIERS:
            return tuple([self._term(part, scope) for part in term])
        formula, free, key = _canonical(term, scope)
        own = tuple(free.values())
        name = self._signature.declare(smtlib.name_of("is", key), [s for _, s in own], "Bool")
        if name not in self._defined:
            self._defined.add(name)
            meaning: Expr = ("iff", smtlib.call(name, [variable for variable, _ in own]), formula)
            self.facts.append(self._normal(("forall", own, meaning) if own else meaning, True, {}))
        return smtlib.call(name, list(free))


def _canonical(
    formula: Expr, scope: Mapping[str, str]
) -> tuple[Expr, dict[str, tuple[str, str]], str]:
    """Number the variables of a formula by their first occurrence.

    Return the result, the new name and the sort of each free variable, and a text of both.
    """
    free: dict[str, tuple[str, str]] = {}

    def walk(part: Expr, bound: Mapping[str, str], depth: int) -> Expr:
        if isinstance(part, str):
            if part in bound or part not in scope:
                return bound.get(part, part)
            return free.setdefault(part, (f"y{len(free)}", scope[part]))[0]
        if part[0] not in QUANTIFIERS:
            return tuple([walk(one, bound, depth) for one in part])
        binding = cast(Binding, part[1])
        own = {name: f"x{depth + number}" for number, (name, _) in enumerate(binding)}
        renamed = tuple((own[name], sort) for name, sort in binding)
        return (part[0], renamed, walk(part[2], {**bound, **own}, depth + len(own)))

    result = walk(formula, {}, 0)
    return result, free, smtlib.text((tuple(free.values()), result))
