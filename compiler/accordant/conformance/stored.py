"""Evaluating properties on stored state over the values that it has, for an unproved upgrade.

This tries the clauses that `audit/` leaves undecided. It lists whole carriers, so it is slower on
large data. It tries few values that are in no row, so a clause that holds here is not shown to
hold. An upgrade is refused for one that fails, which the operator can override.

Only durable variables and constants are known. Clauses that mention messages, outputs, ghosts or
volatile state are left out. Where only one node's data is at hand, a clause is evaluated for the
values of its variables that concern no other node.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from accordant_runtime.contract import Module, NodeId, Role

from accordant.conformance.abstraction import Abstraction
from accordant.conformance.audit.clauses import clauses_of
from accordant.finite.steps import Change, Machine
from accordant.model.layout import symbols_in
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    forall,
    free_variables,
    implication,
    subterms,
    symbols_of,
)


def evaluate_stored(
    model: Model,
    module: Module,
    cluster: Any,
    code: Mapping[NodeId, Role],
    only: NodeId | None,
    volatile: Mapping[str, Collection[str]],
) -> Iterator[tuple[str, bool]]:
    """Yield each property that can be evaluated at least in part, and whether that part holds.

    `code` has every node, for its constants. With `only`, the variables of the others are unknown.
    `volatile` names the variables that are not stored, by role.
    """
    machine = Machine(model)
    layouts = [(role.name, variable) for role in model.roles for variable in role.variables]
    stored = {
        symbol
        for role, variable in layouts
        if variable.kind not in ("ghost", "const")
        and variable.name in module.ROLES[role].VARIABLES
        and variable.name not in volatile.get(role, ())
        for symbol in symbols_in(variable.stored)
    }
    node = () if only is None else (Var("stored node", Sort(code[only].ROLE)),)
    formulas = {
        claim.name: conjunction(
            _restricted(variables, body, stored, node)
            for variables, body in clauses_of(claim.formula)
        )
        for claim in model.properties
    }
    formulas = {name: formula for name, formula in formulas.items() if formula != TRUE}
    if not formulas:
        return
    abstraction = Abstraction(machine, module, cluster, code)
    known = list(code.values()) if only is None else [code[only]]
    for each in known:
        abstraction.rows(each)  # the carriers must have all values before any row is set
    for each in known:
        _put(abstraction, each)
    arguments = () if only is None else (only,)
    for name, formula in formulas.items():
        yield name, bool(machine.compile(formula, node)(abstraction.state.structure, *arguments))


def _put(abstraction: Abstraction, code: Role) -> None:
    """Give a node in the model's state the values of its code."""
    for symbol, rows in abstraction.rows(code).items():
        change = Change(put=rows)
        if symbol.result == BOOL:
            relation = abstraction.state.structure.relations[symbol]
            now = {row for row in relation if row[0] == code.id}
            change = Change(rows.keys() - now, now - rows.keys())
        abstraction.state.move({symbol: change})


def _restricted(
    variables: tuple[Var, ...], body: Term, stored: Collection[Symbol], node: tuple[Var, ...]
) -> Term:
    """Return what can be evaluated of a clause, for the one `node` if there is one; else true."""
    mutable = {symbol for symbol in symbols_of(body) if symbol.mutable}
    if not mutable or not mutable.issubset(stored):
        return TRUE
    if node:
        terms = list(subterms(body))
        holders = {t.arguments[0] for t in terms if isinstance(t, Apply) and t.symbol in stored}
        inner = {v for t in terms for v in getattr(t, "variables", ())}
        if any(h.sort != node[0].sort or inner & free_variables(h) for h in holders):
            return TRUE
        body = implication(conjunction(equal(holder, node[0]) for holder in holders), body)
    return forall(variables, body)
