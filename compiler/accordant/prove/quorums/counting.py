"""Decides facts about quorums by reduction to Presburger arithmetic over Venn regions (BAPA).

A fact such as "two majorities intersect" is about sets of nodes of any size. Its truth depends only
on the cardinalities of the 2^k regions of the Venn diagram of its k sets, and thresholds are linear
in these. So the negated fact becomes a formula of linear integer arithmetic with one variable per
region: a set's size is a sum of them, and `exists a: p` says that some region that satisfies `p` is
not empty. If the formula is unsatisfiable, the fact holds for every number of nodes. Otherwise its
solution is minimized, and checked by evaluating the fact on concrete sets, without the translation.

Nodes are counted exactly, also where a fact quantifies over several and compares them. A quantified
node is either one that is already in scope or a new one from some region, which must then have
more elements than have been taken from it.

The outermost existential quorums of the negated fact are the sets of the diagram. A quorum that
depends on other sets or nodes splits each region in two, and the sizes of the parts are quantified.
Each node in scope is then either in it or not.

A quorum may also consist of values other than nodes, whose sort may be infinite. Quorums are
finite, so only the region outside all sets is infinite then, and it always has further elements.
A fact about such a sort must hold both when the sort is finite and when it is infinite.

A fact may also quantify over sets of nodes, compare their sizes, and take quorums of them: see
`counting_sets`. Regions that are empty by the negated fact, such as the members of a quorum outside
its set, are left out of the diagram.

The reduction is from Viktor Kuncak, Huu Hai Nguyen and Martin Rinard, Deciding Boolean Algebra with
Presburger Arithmetic, 2006.
"""

import itertools
import operator
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, assert_never

import z3

from accordant.deadline import GRACE, OutOfTime, time_left
from accordant.finite.domains import COMPARE, COMPUTE, evaluate_condition, evaluate_linear
from accordant.model import term as terms
from accordant.model.formulas.forms import negation_normal, quantified, rename
from accordant.model.system import (
    Arithmetic,
    Boolean,
    Comparison,
    Condition,
    Fact,
    Linear,
    Model,
    Number,
    Quantity,
    QuorumLayout,
)
from accordant.model.term import (
    INT,
    And,
    Apply,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Or,
    Quantified,
    Sort,
    Term,
    Truth,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    free_variables,
    subterms,
    symbols_of,
)
from accordant.prove.quorums.counting_refutations import (
    ConcreteNodes,
    CountedSet,
    Member,
    Solution,
    are,
    describe_quorums,
    describe_sets,
    listed,
    member_count,
    node_count,
)
from accordant.prove.quorums.counting_sets import PlainSets, any_set
from accordant.verdict import Cause, FactProved, FactRefuted, Unknown

_SETS = 6
"""The most quorums in one fact, whose Venn diagram then has 64 regions."""

_PLAIN_SETS, _REGIONS = 12, 256
"""The most sets, and regions, in a fact about sets. Many of its regions are empty, and dropped."""


class Unsupported(Exception):
    """The fact is outside what counting can decide; the message says why."""


class Contradictory(Unsupported):
    """No numbers meet the assumptions."""


_COMPUTE = {**COMPUTE, "//": operator.truediv}


@dataclass(frozen=True, slots=True)
class _Node:
    """The `number`th node or value that a quantifier introduced, and the sets that it is in."""

    role: Sort
    region: frozenset[Var]
    number: int


def _check(solver: Any) -> Any:
    """Return the solver's answer. Raises `OutOfTime` at the enclosing time limit."""
    solver.set("timeout", int(min((time_left() + GRACE) * 1000, 2**32 - 1)))
    answer = solver.check()
    if answer == z3.unknown and time_left() <= 0:
        raise OutOfTime
    return answer


class Counting:
    """One claim as a question of linear integer arithmetic."""

    def __init__(self, model: Model, infinite: frozenset[Sort] = frozenset()) -> None:
        """`infinite`: the sorts that are taken to be infinite."""
        self.model = model
        self.infinite = infinite
        self.any_sets = [any_set(role) for role, _ in model.role_sorts()]
        self.quorums = {layout.sort: layout for layout in (*model.quorums, *self.any_sets)}
        self.members = {layout.member: layout for layout in self.quorums.values()}
        # The faulty nodes are one more set, which every fact is about.
        self.faulty = {
            b.faulty: CountedSet(
                Var(str(b.faulty), b.role), QuorumLayout(b.role, b.role, b.faulty, b.limit)
            )
            for b in model.byzantine
        }
        self.met = frozenset(layout.met for layout in model.quorums if layout.met is not None)
        # The counted sorts, each with its size if that is fixed.
        self.roles: dict[Sort, int | None] = {
            role: 1 if single else None for role, single in model.role_sorts()
        }
        self.roles |= {q.of: q.number for q in model.quorums if q.met is not None}
        self.totals = {role.name: z3.Int(f"total {role}") for role in self.roles}
        names = [assumption.parameter for assumption in model.assumptions]
        self.parameters = {name: z3.Int(f"parameter {name}") for name in names}
        self.regions: dict[tuple[Sort, frozenset[Var]], Any] = {}
        self._inner = 0  # quorums that depend on others
        # The roles whose number of nodes the claim depends on, as far as it has been translated.
        self.counted = {layout.of.name for layout in model.quorums if layout.met is None}
        self.base: list[Any] = [
            self.totals[role.name] >= 1 if number is None else self.totals[role.name] == number
            for role, number in self.roles.items()
        ]
        self.base += [parameter >= 0 for parameter in self.parameters.values()]
        self.base += [
            self.condition(assumption.condition, z3.IntVal(0)) for assumption in model.assumptions
        ]
        solver = z3.Solver()
        solver.add(self.base)
        if _check(solver) == z3.unsat:
            raise Contradictory("the assumptions allow no number of nodes at all")

    # --- the four kinds of claim ---------------------------------------------------------

    def available(self, quorum: QuorumLayout) -> FactProved | FactRefuted | Unknown:
        """The set of all nodes is a quorum; for other values, some set is."""
        if quorum.met is not None:
            return self._attainable(quorum)
        total = self.totals[quorum.of.name]
        sizes = self.solve([z3.Not(self.condition(quorum.threshold, total))], ())
        if not isinstance(sizes, Solution):
            return sizes
        count = sizes.totals[quorum.of.name]
        if self.meets(quorum, count, sizes):
            return _SPURIOUS
        who = "a single node is" if count == 1 else f"the set of all {count} nodes is"
        return self.refuted(sizes, {}, f"{who} not a {quorum.sort}")

    def _attainable(self, quorum: QuorumLayout) -> FactProved | FactRefuted | Unknown:
        """Some number of values is a quorum, whatever the parameters are."""
        size = z3.Int("size")
        possible = z3.And(size >= 0, self.condition(quorum.threshold, size))
        if quorum.number is not None:
            possible = z3.And(possible, size <= quorum.number)
        self._inner += 1
        sizes = self.solve([z3.Not(z3.Exists([size], possible))], ())
        if not isinstance(sizes, Solution):
            return sizes
        return self.refuted(sizes, {}, f"no number of {quorum.of} is a {quorum.sort}")

    def monotone(self, quorum: QuorumLayout) -> FactProved | FactRefuted | Unknown:
        """Every superset of a quorum is a quorum."""
        if quorum.base is not None:
            return self._monotone_in_sets(quorum)
        fewer, more = z3.Int("fewer"), z3.Int("more")
        within = z3.And(fewer >= 0, fewer < more, more <= self.totals[quorum.of.name])
        enough = self.condition(quorum.threshold, fewer)
        too_many = z3.Not(self.condition(quorum.threshold, more))
        sizes = self.solve([within, enough, too_many], (fewer, more))
        if not isinstance(sizes, Solution):
            return sizes
        small, large = sizes.extra
        if not self.meets(quorum, small, sizes) or self.meets(quorum, large, sizes):
            return _SPURIOUS
        few, many = member_count(small, quorum), member_count(large, quorum)
        text = f"{few} {are(small)} a {quorum.sort} and {many} are not"
        return self.refuted(sizes, {}, text)

    def _monotone_in_sets(self, quorum: QuorumLayout) -> FactProved | FactRefuted | Unknown:
        """The same holds within every set, also one of a size that the cluster may not have."""
        fewer, more, whole = z3.Ints("fewer more whole")
        total = self.totals[quorum.of.name]
        enough, too_many = (
            z3.substitute(self.condition(quorum.threshold, size), (total, whole))
            for size in (fewer, more)
        )
        within = z3.And(fewer >= 0, fewer < more, more <= whole, whole <= total)
        sizes = self.solve([within, enough, z3.Not(too_many)], (whole, fewer, more))
        if not isinstance(sizes, Solution):
            return sizes
        count, small, large = sizes.extra
        inside = replace(sizes, totals={**sizes.totals, quorum.of.name: count})
        if not self.meets(quorum, small, inside) or self.meets(quorum, large, inside):
            return _SPURIOUS
        few = f"{node_count(small)} {are(small)} a {quorum.name} of a set of {count}"
        return self.refuted(sizes, {}, f"{few} and {node_count(large)} {are(large)} not")

    def survival(self, fact: Fact) -> FactProved | FactRefuted | Unknown:
        """The nodes that remain after the given number of crashes are a quorum."""
        assert fact.quorum is not None
        assert fact.crashes is not None
        quorum = self.quorums[fact.quorum]
        total = self.totals[quorum.of.name]
        crashes = self.linear(fact.crashes, z3.IntVal(0))
        left = z3.If(crashes > total, 0, total - crashes)
        wrong = [crashes >= 0, z3.Not(self.condition(quorum.threshold, left))]
        sizes = self.solve(wrong, ())
        if not isinstance(sizes, Solution):
            return sizes
        count = sizes.totals[quorum.of.name]
        gone = evaluate_linear(fact.crashes, 0, sizes.totals, sizes.parameters)
        rest = max(0, count - gone)
        if gone < 0 or self.meets(quorum, rest, sizes):
            return _SPURIOUS
        crash = "crashes" if gone == 1 else "crash"
        remain = "no node is left" if rest == 0 else f"the {rest} left {are(rest)} not"
        remain += f" to be a {quorum.sort}" if rest == 0 else f" a {quorum.sort}"
        return self.refuted(sizes, {}, f"if {gone} {crash}, {remain}")

    def fact(self, fact: Fact) -> FactProved | FactRefuted | Unknown:
        """A formula over members of quorums."""
        assert fact.formula is not None
        plain = PlainSets(self.model)
        apart = plain.fact(_apart(fact.formula))
        quorums, body = self.outer_sets(negation_normal(apart, False))
        quorums += tuple(
            CountedSet(Var(f"any {sort}", sort), self.quorums[sort])
            for sort in fact.vacuous_without
        )
        mentioned = symbols_of(fact.formula)
        sets = (*quorums, *(s for symbol, s in self.faulty.items() if symbol in mentioned))
        self.counted |= {each.layout.of.name for each in sets}
        of_sets = any(each.layout in self.any_sets for each in sets)
        if len(sets) > (_PLAIN_SETS if of_sets else _SETS):
            many = f"{_PLAIN_SETS} sets" if of_sets else f"{_SETS} quorums"
            raise Unsupported(f"it mentions more than {many} at once")
        constraints: list[Any] = []
        for role in self.roles:
            own = [s.variable for s in sets if s.layout.of == role]
            for inside in itertools.product((False, True), repeat=len(own)):
                region = frozenset(v for v, is_in in zip(own, inside, strict=True) if is_in)
                if of_sets and self._is_empty(role, region, own, body):
                    continue
                label = " ".join(sorted(v.name for v in region))
                self.regions[role, region] = z3.Int(f"region {role} {label}")
            counts = [count for (r, _), count in self.regions.items() if r == role]
            if len(counts) > _REGIONS:
                raise Unsupported(f"its sets overlap in more than {_REGIONS} ways")
            constraints += [count >= 0 for count in counts]
            if role not in self.infinite:
                constraints.append(_sum(counts) == self.totals[role.name])
        for each in sets:
            size = _sum([c for (_, r), c in self.regions.items() if each.variable in r])
            constraints.append(self.condition(each.layout.threshold, size))
        constraints.append(self.holds(body, {}))
        sizes = self.solve(constraints, ())
        if not isinstance(sizes, Solution):
            return sizes
        if self.infinite:
            without = listed([sort.name for sort in self.infinite])
            return Unknown(
                f"it does not hold if there are infinitely many {without}", cause=Cause.UNSUPPORTED
            )
        if not self.recheck(sets, body, sizes):
            return _SPURIOUS
        names = [s.variable.name for s in sets]
        shown = {
            tuple(n for n in names if n in {v.name for v in region}): count
            for (_, region), count in sizes.regions.items()
            if count and region
        }
        if of_sets:
            text = describe_sets(fact.name, quorums, plain.pairs, self._actual(sets, sizes)[1])
        else:
            text = describe_quorums(fact.name, quorums, sizes)
        return self.refuted(sizes, shown, text + self.faulty_note(sizes))

    def _is_empty(self, role: Sort, region: frozenset[Var], sets: list[Var], body: Term) -> bool:
        """Whether `body` says something of every node that is false of the nodes of a region."""
        node, concrete = (role.name, 0), ConcreteNodes({}, {}, lambda _: iter(()))
        content = {variable: {node} if variable in region else set() for variable in sets}
        while isinstance(body, Quantified) and body.kind == "exists":
            body = body.body
        return any(
            not concrete.value(part.body, {part.variables[0]: node}, content)
            for part in conjuncts(body)
            if isinstance(part, Quantified)
            and (part.kind, [v.sort for v in part.variables]) == ("forall", [role])
            and free_variables(part) <= content.keys()
            and all(
                isinstance(t, And | Or | Not | Var)
                or (isinstance(t, Apply) and t.symbol in self.members)
                for t in subterms(part.body)
            )
        )

    def faulty_note(self, sizes: Solution) -> str:
        """Say how many nodes are faulty in a solution, if any are."""
        counts = (
            sum(count for (_, region), count in sizes.regions.items() if each.variable in region)
            for each in self.faulty.values()
        )
        return "".join(f" ({node_count(count)} {are(count)} faulty)" for count in counts if count)

    # --- formulas to arithmetic ----------------------------------------------------------

    def outer_sets(self, formula: Term) -> tuple[tuple[CountedSet, ...], Term]:
        """Return the existentially quantified quorums of a negated fact, and the rest of it."""
        sets: list[CountedSet] = []

        def visit(term: Term, outer: bool) -> Term:
            match term:
                case And(operands=operands):
                    return conjunction([visit(operand, outer) for operand in operands])
                case Or(operands=operands):
                    # There may be a quorum of one kind and none of the other.
                    return disjunction([visit(operand, False) for operand in operands])
                case Quantified(kind=kind, variables=variables, body=body):
                    quorums = [v for v in variables if v.sort in self.quorums]
                    nodes = [v for v in variables if v.sort not in self.quorums]
                    if quorums and (kind == "forall" or not outer):
                        return term
                    sets.extend(CountedSet(v, self.quorums[v.sort]) for v in quorums)
                    inner = visit(body, outer and kind == "exists")
                    return quantified(kind, nodes, inner)
                case _:
                    return term

        rest = visit(formula, True)
        return tuple(sets), rest

    def holds(self, formula: Term, scope: Mapping[Var, _Node]) -> Any:
        """Return the arithmetic formula that says that `formula` holds of the nodes in scope."""
        match formula:
            case Truth(value=value):
                return z3.BoolVal(value)
            case Not(operand=operand):
                return z3.Not(self.holds(operand, scope))
            case And(operands=operands):
                return z3.And([self.holds(operand, scope) for operand in operands])
            case Or(operands=operands):
                return z3.Or([self.holds(operand, scope) for operand in operands])
            case Equal(left=left, right=right) if left.sort == INT:
                return self.number(left, scope) == self.number(right, scope)
            case terms.AtMost(left=left, right=right):
                return self.number(left, scope) <= self.number(right, scope)
            case Equal(left=left, right=right):
                return z3.BoolVal(self.node(left, scope) == self.node(right, scope))
            case Apply(symbol=symbol, arguments=(element, quorum)) if symbol in self.members:
                return z3.BoolVal(quorum in self.node(element, scope).region)
            case Apply(symbol=symbol) if symbol in self.met:
                return z3.BoolVal(True)  # quantifiers range over quorums alone here
            case Apply(symbol=symbol, arguments=(element,)) if symbol in self.faulty:
                return z3.BoolVal(self.faulty[symbol].variable in self.node(element, scope).region)
            case Quantified(kind=kind, variables=variables, body=body):
                first, *rest = variables
                inner = quantified(kind, rest, body)
                if first.sort in self.quorums:
                    return self.each_quorum(kind == "forall", first, inner, scope)
                return self.each_node(kind == "forall", first, inner, scope)
            case Apply(symbol=symbol):
                raise Unsupported(f"it mentions {symbol.name}, not only quorum membership")
            case Var() | Element() | Implies() | Iff() | Ite():
                raise Unsupported("it is not about quorum membership")
            case terms.Number() | terms.Arithmetic() | terms.Sum():
                raise Unsupported("it has integers")
            case terms.Operation() | terms.Join():
                raise Unsupported("it has lists or maps")
            case _:
                assert_never(formula)

    def number(self, term: Term, scope: Mapping[Var, _Node], times: Any = 1) -> Any:
        """Return an integer term; `times` a count if it is the summand of a size."""
        match term:
            case terms.Number(value=value):
                return z3.IntVal(value) * times
            case Ite(condition=condition, then=then, otherwise=otherwise):
                sides = (self.number(side, scope, times) for side in (then, otherwise))
                return z3.If(self.holds(negation_normal(condition), scope), *sides)
            case _ if not isinstance(times, int):
                pass  # the product of two unknowns is not linear
            case terms.Arithmetic(operator=symbol, left=left, right=right):
                compute = operator.mod if symbol == "%" else _COMPUTE[symbol]
                return compute(self.number(left, scope), self.number(right, scope))
            case Apply(symbol=symbol) if symbol.kind == "parameter":
                return self.parameters[symbol.declared]
            case terms.Sum(variables=(variable,), body=body) if (
                variable.sort in self.roles.keys() - self.infinite
            ):
                self.counted.add(variable.sort.name)
                known = dict.fromkeys(n for n in scope.values() if n.role == variable.sort)
                parts = [self.number(body, {**scope, variable: node}) for node in known]
                for (role, region), count in self.regions.items():
                    if role == variable.sort:
                        others = count - sum(node.region == region for node in known)
                        another = _Node(role, region, len(scope))
                        parts.append(self.number(body, {**scope, variable: another}, others))
                return _sum(parts)
        raise Unsupported("it has integers other than the sizes of sets of nodes")

    def each_node(
        self, universal: bool, variable: Var, body: Term, scope: Mapping[Var, _Node]
    ) -> Any:
        """Quantify over the nodes of a role: those in scope, and another one of each region."""
        self.counted.add(variable.sort.name)
        known = dict.fromkeys(node for node in scope.values() if node.role == variable.sort)
        parts = [self.holds(body, {**scope, variable: node}) for node in known]
        for (role, region), count in self.regions.items():
            if role != variable.sort:
                continue
            taken = sum(node.region == region for node in known)
            another = _Node(role, region, len(scope))
            inside = self.holds(body, {**scope, variable: another})
            there = self._has(role, region, count, taken + 1)
            parts.append(z3.Or(z3.Not(there), inside) if universal else z3.And(there, inside))
        if variable.sort not in self.roles:
            raise Unsupported(f"it quantifies over {variable.sort}, which is not a role")
        return z3.And(parts) if universal else z3.Or(parts)

    def _has(self, role: Sort, region: frozenset[Var], count: Any, least: Any) -> Any:
        """Return the formula that a region, which has `count` elements, has at least so many."""
        return z3.BoolVal(True) if role in self.infinite and not region else count >= least

    def each_quorum(
        self, universal: bool, variable: Var, body: Term, scope: Mapping[Var, _Node]
    ) -> Any:
        """Quantify over quorums that may depend on the sets and nodes that are known."""
        if universal:
            return z3.Not(self.each_quorum(False, variable, negation_normal(body, False), scope))
        self._inner += 1
        if self._inner > _SETS:
            raise Unsupported(
                f"an inner quantifier over quorums has more than {_SETS} cases; "
                "state it with fewer variables for nodes and sets"
            )
        layout, outer = self.quorums[variable.sort], self.regions
        inside = {
            region: z3.Int(f"inner {self._inner} {index}")
            for index, region in enumerate(r for r in outer if r[0] == layout.of)
        }
        divided = {region: count for region, count in outer.items() if region not in inside}
        for (role, region), count in inside.items():
            divided[role, region | {variable}] = count
            divided[role, region] = outer[role, region] - count
        possible = [
            z3.And(count >= 0, self._has(*region, outer[region], count))
            for region, count in inside.items()
        ]
        possible.append(self.condition(layout.threshold, _sum(list(inside.values()))))
        known = list(dict.fromkeys(n for n in scope.values() if n.role == layout.of))
        ways: list[Any] = []
        self.regions = divided
        for chosen in itertools.product((False, True), repeat=len(known)):
            moved = {
                node: replace(node, region=node.region | {variable}) if is_in else node
                for node, is_in in zip(known, chosen, strict=True)
            }
            there = [
                self._has(
                    role,
                    region,
                    divided[role, region],
                    sum(node.region == region for node in moved.values()),
                )
                for role, region in {(node.role, node.region) for node in moved.values()}
            ]
            placed = {v: moved.get(node, node) for v, node in scope.items()}
            ways.append(z3.And(*there, self.holds(body, placed)))
        self.regions = outer
        found = z3.And(*possible, z3.Or(ways))
        return z3.Exists(list(inside.values()), found) if inside else found

    def node(self, term: Term, scope: Mapping[Var, _Node]) -> _Node:
        """Return the node that a variable stands for."""
        found = scope.get(term) if isinstance(term, Var) else None
        if found is None:
            raise Unsupported("it compares quorums, or mentions a particular node")
        return found

    def condition(self, condition: Condition, size: Any) -> Any:
        """Translate a threshold or assumption, with `size` for the size of the set."""
        match condition:
            case Comparison(operator=symbol, left=left, right=right):
                return COMPARE[symbol](self.linear(left, size), self.linear(right, size))
            case Boolean(operator=connective, operands=operands):
                parts = [self.condition(operand, size) for operand in operands]
                if connective == "not":
                    return z3.Not(parts[0])
                return z3.Or(parts) if connective == "or" else z3.And(parts)
        assert_never(condition)

    def linear(self, term: Linear, size: Any) -> Any:
        """Translate a linear term; Z3's division by a positive number rounds down, as ours."""
        match term:
            case Number(value=value):
                return z3.IntVal(value)
            case Quantity(kind=kind, name=name):
                if kind == "size":
                    return size
                if kind == "parameter":
                    return self.parameters[name]
                self.counted.add(name)
                return self.totals[name]
            case Arithmetic(operator=symbol, left=left, right=right):
                return _COMPUTE[symbol](self.linear(left, size), self.linear(right, size))
        assert_never(term)

    # --- solutions -----------------------------------------------------------------------

    def solve(
        self, constraints: Sequence[Any], extra: Sequence[Any]
    ) -> Solution | FactProved | Unknown:
        """Return the smallest solution: fewest nodes, then the least parameters and regions."""
        # The usual solver does not always decide quantified arithmetic.
        solver = z3.SolverFor("LIA") if self._inner else z3.Solver()
        solver.add(self.base)
        solver.add(list(constraints))
        answer = _check(solver)
        if answer == z3.unsat:
            return FactProved()
        if answer != z3.sat:
            return Unknown(
                f"the solver gave up ({solver.reason_unknown()})", cause=Cause.SOLVER_GAVE_UP
            )
        numbers = [*self.totals.values(), *self.parameters.values(), *extra]
        numbers += self.regions.values()
        nodes = z3.Sum(list(self.totals.values()))
        for quantity in (nodes, *numbers):
            best = solver.model().eval(quantity, model_completion=True).as_long()
            while best > 0:
                solver.push()
                solver.add(quantity < best)
                smaller = _check(solver) == z3.sat
                if smaller:
                    best = solver.model().eval(quantity, model_completion=True).as_long()
                solver.pop()
                if not smaller:
                    break
            solver.add(quantity == best)
            if _check(solver) != z3.sat:
                return Unknown(
                    "the solver gave up while looking for small sizes", cause=Cause.SOLVER_GAVE_UP
                )
        model = solver.model()

        def value(number: Any) -> int:
            return int(model.eval(number, model_completion=True).as_long())

        return Solution(
            {name: value(number) for name, number in self.totals.items()},
            {name: value(number) for name, number in self.parameters.items()},
            {key: value(number) for key, number in self.regions.items()},
            tuple(value(number) for number in extra),
        )

    def meets(self, quorum: QuorumLayout, size: int, sizes: Solution) -> bool:
        """Whether `size` nodes are a quorum, by evaluating the threshold."""
        return evaluate_condition(quorum.threshold, size, sizes.totals, sizes.parameters)

    def _actual(
        self, sets: Iterable[CountedSet], sizes: Solution
    ) -> tuple[dict[Sort, list[Member]], dict[Var, set[Member]]]:
        """Return actual nodes, and the members of each set, with these sizes."""
        nodes: dict[Sort, list[tuple[str, int]]] = {role: [] for role in self.roles}
        content: dict[Var, set[tuple[str, int]]] = {each.variable: set() for each in sets}
        for (role, region), count in sizes.regions.items():
            for _ in range(count):
                node = (role.name, len(nodes[role]))
                nodes[role].append(node)
                for variable in region:
                    content[variable].add(node)
        return nodes, content

    def recheck(self, sets: Sequence[CountedSet], body: Term, sizes: Solution) -> bool:
        """Whether real sets of these sizes are quorums and satisfy the negated fact `body`."""
        nodes, content = self._actual(sets, sizes)
        concrete = ConcreteNodes(nodes, sizes.parameters, self._all_quorums(sizes, nodes))
        return (
            all(
                evaluate_condition(a.condition, 0, sizes.totals, sizes.parameters)
                for a in self.model.assumptions
            )
            and all(len(nodes[role]) == sizes.totals[role.name] for role in self.roles)
            and all(self.meets(each.layout, len(content[each.variable]), sizes) for each in sets)
            and bool(concrete.value(body, {}, content))
        )

    def _all_quorums(
        self, sizes: Solution, nodes: Mapping[Sort, Sequence[Member]]
    ) -> Callable[[Sort], Iterator[set[Member]]]:
        """Return a function that enumerates the quorums of a sort among these nodes."""

        def every(sort: Sort) -> Iterator[set[Member]]:
            layout = self.quorums[sort]
            members = nodes[layout.of]
            for size in range(len(members) + 1):
                if self.meets(layout, size, sizes):
                    yield from map(set, itertools.combinations(members, size))

        return every

    def refuted(
        self, sizes: Solution, regions: Mapping[tuple[str, ...], int], text: str
    ) -> FactRefuted:
        """Return the refutation, the quantities named as in the spec."""
        quantities = {name: n for name, n in sizes.totals.items() if name in self.counted}
        nodes = {role.name for role, _ in self.model.role_sorts()}
        with_ = [
            f"{node_count(count) if name in nodes else count} of {name}"
            for name, count in quantities.items()
        ]
        with_ += [f"{name} = {value}" for name, value in sizes.parameters.items()]
        explanation = f"with {listed(with_)}, {text}" if with_ else text
        return FactRefuted({**quantities, **sizes.parameters}, regions, explanation)


_SPURIOUS = Unknown(
    "the solver's sizes do not refute it when they are evaluated", cause=Cause.UNCONFIRMED
)


def _sum(parts: Sequence[Any]) -> Any:
    return z3.Sum(parts) if parts else z3.IntVal(0)


def _apart(formula: Term) -> Term:
    """Give each bound variable a name of its own, close to the one it had."""
    taken: set[str] = set()

    def fresh(variable: Var) -> Var:
        name, number = variable.name, 1
        while name in taken:
            number += 1
            name = f"{variable.name}{number}"
        taken.add(name)
        return Var(name, variable.sort)

    return rename(formula, fresh, {})
