"""The light encoding of sets inside other values means what the reference evaluator computes."""

from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.collections import with_ranges
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.model.formulas.forms import replace
from accordant.model.layout import Leaf, Product
from accordant.model.sorts import IntegerSort, MapSort
from accordant.model.system import Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    And,
    Apply,
    Equal,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Quantified,
    Sort,
    Symbol,
    Var,
    arithmetic,
)
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.light.light_encoding import LightEncoding
from accordant.prove.light.light_solver import LightSolver
from msgspec import structs

from tests.compiling import model_of
from tests.prove import graphs

SET = MapSort(Sort("set (int, bool)"), Product((Leaf(INT), Leaf(BOOL))))
MODEL = structs.replace(graphs.MODEL, sorts=(IntegerSort(), SET))
STATE = Structure(with_ranges(MODEL, {INT: (0, 1)}), {}, {})
EMPTY = Operation("empty", (), SET.sort)
STORED = Apply(Symbol("stored", (), SET.sort, mutable=True), ())


class Terms:
    """Random terms, built without the constructors that would fold them."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.count = 0

    def element(self):
        return Number(self.random.randrange(3)), self.random.choice((TRUE, FALSE))

    def variables(self):
        self.count += 1
        return Var(f"n{self.count}", INT), Var(f"b{self.count}", BOOL)

    def set(self, depth, leaves):
        if not depth:
            return self.random.choice((*leaves, single(self.element()), single(self.element())))
        left, right = (self.set(depth - 1, leaves) for _ in range(2))
        number, flag = row = self.variables()
        difference = And((has(left, row), Not(has(right, row))))
        moved = arithmetic("+", number, Number(1)), Not(flag)
        return self.random.choice(
            (
                Operation("+", (left, right), SET.sort),
                Ite(self.formula(depth - 1, leaves), left, right),
                Join(row, Ite(difference, single(row), EMPTY)),
                Join(row, Ite(has(left, row), single(moved), EMPTY)),
            )
        )

    def formula(self, depth, leaves):
        left, right = (self.set(depth, leaves) for _ in range(2))
        row = self.variables()
        overlap = Quantified("exists", row, And((has(left, row), has(right, row))))
        return self.random.choice((has(left, self.element()), Equal(left, right), overlap))


def single(element):
    return Operation("entry", tuple(element), SET.sort, 2)


def has(whole, element):
    return Operation("contains", (whole, *element), BOOL)


@pytest.mark.parametrize("seed", range(40))
def test_a_formula_after_a_step_has_the_value_that_the_evaluator_gives_it(seed):
    terms = Terms(seed)
    before = terms.set(1, [EMPTY])
    update = terms.set(1, [EMPTY, STORED, STORED])
    formula = terms.formula(1, [EMPTY, STORED, STORED])
    after = replace(update, {STORED: before})
    value = evaluate(replace(formula, {STORED: after}), STATE, {})

    encoding = LightEncoding(MODEL)
    known = encoding.formula(Equal(STORED, before))
    macros = {STORED.symbol: encoding.macro(Update(STORED.symbol, (), update), {})}
    written = encoding.formula(formula, {}, macros)
    assert written.is_exact or formula == Equal(STORED, STORED)

    def status(text):
        solver = LightSolver(encoding.declarations)
        return solver.check([known.text, text], [], 3_000_000, 60.0, model_based=True).status

    true, false = written.text, f"(not {written.text})"
    assert status(false if value else true) == "unsat"
    assert status(true if value else false) != "unsat"


TEAMS = """
protocol Teams
opaque Team
opaque User
record Entry(open: bool, members: set User)
request Found(team: Team)
request Join(team: Team, user: User)
request Leave(team: Team, user: User)
role Server single:
    durable teams: map Team to option Entry
    durable guests: map Team to option set User
    durable known: set User
    on request Found(team) when team not in teams:
        teams[team] := some Entry(true, {})
        guests[team] := some {}
    on request Join(team, user) when team in teams and team in guests:
        teams[team].members += user
        guests[team] := some teams[team].members
        known += user
    on request Leave(team, user) when team in teams:
        teams[team].members -= user
invariant members: forall t in Server.teams: forall u in Server.teams[t].members: u in Server.known
safety c: forall t: Team, u: User: Server.guests[t] is some s and u in s implies u in Server.known
"""


def proved(text):
    work = work_of(model_of(text), ())
    goals = (goal for goal in work.goals if goal.obligation.name in ("members", "c"))
    return {work.light.prove(goal, work.names, Deadline(None)) is not None for goal in goals}


def test_it_decides_claims_about_a_set_in_a_record_or_a_map():
    assert proved(TEAMS) == {True}
    assert proved(TEAMS.replace("known += user", "pass")) == {True, False}


def test_a_quantifier_over_sets_does_not_range_over_infinite_ones():
    whole, row = Var("whole", SET.sort), (Var("n", INT), Var("b", BOOL))
    is_finite = Quantified("forall", (whole,), Quantified("exists", row, Not(has(whole, row))))
    encoding = LightEncoding(MODEL)
    text = encoding.formula(is_finite).text
    solver = LightSolver(encoding.declarations)
    assert solver.check([text], [], 3_000_000, 60.0, model_based=True).status == "sat"
