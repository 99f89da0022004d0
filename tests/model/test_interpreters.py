"""Every interpreter of terms agrees with the reference evaluator on random formulas.

To cover a new term class, draw it in `CollectionTerms`: a test here fails until then. To cover
a new sort, add it, with some symbols, to `tests.finite.vocabulary` and to `MODEL`. To cover a new
interpreter, add a function to `INTERPRETERS`. `prove.quorums.counting` reads only facts about
quorums, and is checked in `tests/prove/test_facts.py`.
"""

import math
from collections.abc import Iterator
from itertools import combinations, product
from random import Random
from typing import get_args

import pytest
import z3
from accordant.deadline import Deadline
from accordant.finite.domains.bounds import Span, spans
from accordant.finite.domains.integers import OTHER, lookup
from accordant.finite.domains.structure import Structure, Value
from accordant.finite.fast.compiled import compile_formula, known_sizes
from accordant.finite.reference.evaluator import carrier, evaluate
from accordant.inference.backward.samples import Samples
from accordant.inference.denial.states import Compiler, numbering, state_of
from accordant.inference.language.atom import Atom
from accordant.inference.sampling.samples import sample_of
from accordant.inference.sampling.table import CompiledTable, PlainTable, Table, Tables
from accordant.model.formulas.forms import (
    instantiate,
    lift_conditionals,
    members,
    negation_normal,
    numbered,
    rename,
)
from accordant.model.system import Action, Started, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Element,
    Equal,
    Function,
    Iff,
    Ite,
    Number,
    Operation,
    Quantified,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    disjunction,
    equal,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.circuits.ground import Grounder
from accordant.modelcheck.circuits.sat import FALSE_LITERAL, TRUE_LITERAL
from accordant.modelcheck.sizes.scope import Scope
from accordant.modelcheck.small_instance.instance import Instance
from accordant.modelcheck.small_instance.states import State
from accordant.native.engine import Engine, Limits
from accordant.native.source import write
from accordant.prove.encoding.rules import Signature
from accordant.prove.encoding.translate import Translator
from accordant.prove.solvers.instantiation import Instantiation
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from pysat.solvers import Solver

from tests.finite import collection_vocabulary, integer_vocabulary, vocabulary
from tests.finite.collection_vocabulary import DECLARED, CollectionTerms
from tests.finite.integer_vocabulary import IntegerTerms
from tests.finite.vocabulary import NODE, SORTS, RandomTerms
from tests.prove.graphs import MODEL
from tests.thorough import examples


def _nested_integers(term: Term) -> int:
    own = sum(variable.sort in (INT, *DECLARED) for variable in getattr(term, "variables", ()))
    return own + max(map(_nested_integers, children(term)), default=0)


class Case:
    """Formulas over `variables`, which have `values`, and states of one instance."""

    def __init__(self, seed: int, depth: int, integers: bool = False, lists: bool = False) -> None:
        rng = Random(seed)
        words = integer_vocabulary if integers else vocabulary
        self.model = integer_vocabulary.MODEL if integers else MODEL
        terms = IntegerTerms(rng) if integers else RandomTerms(rng)
        if lists:
            words, terms = collection_vocabulary, CollectionTerms(rng)
            self.model = words.MODEL
        self.variables = words.parameters(rng)
        self.formulas = [terms.formula(depth, self.variables) for _ in range(5)]
        self.formulas.append(terms.join(self.variables))
        for variable in self.variables:  # a term of each sort
            self.formulas.append(equal(terms.term(variable.sort, depth, self.variables), variable))
        if integers:  # the reference evaluator is exponential in this
            self.formulas = [formula for formula in self.formulas if _nested_integers(formula) <= 3]
        self.first = first = words.random_structure(rng)
        self.states = [first]
        for other in (words.random_structure(rng, first) for _ in range(2)):
            rigid = {s: table for s, table in first.functions.items() if not s.mutable}
            self.states.append(
                Structure(first.carriers, other.relations, {**other.functions, **rigid})
            )
        self.values = {v: rng.choice(carrier(first, v.sort)) for v in self.variables}
        self.places = [self.place(v.sort, value) for v, value in self.values.items()]

    def place(self, sort: Sort, value: Value) -> int:
        return carrier(self.first, sort).index(value)

    def facts(self, state: Structure) -> Iterator[tuple[Symbol, tuple[Value, ...], Value]]:
        """Yield each symbol with each row and its value there."""
        for symbol in MODEL.symbols:
            for row in product(*(carrier(state, sort) for sort in symbol.arguments)):
                if symbol.result == BOOL:
                    yield symbol, row, row in state.relations[symbol]
                else:
                    yield symbol, row, state.functions[symbol][row]

    def diagram(self, state: Structure, names: dict[tuple[Sort, Value], Term]) -> Term:
        """Return the formula that fixes all symbols and variables, given terms for the elements."""
        names = names | {(BOOL, truth): Truth(truth) for truth in (False, True)}
        parts = [equal(v, names[v.sort, value]) for v, value in self.values.items()]
        for symbol, row, value in self.facts(state):
            arguments = tuple(names[pair] for pair in zip(symbol.arguments, row, strict=True))
            parts.append(equal(Apply(symbol, arguments), names[symbol.result, value]))
        return conjunction(parts)


# Each interpreter yields the value of every formula in the first state, then in the second, ...


def reference(case: Case) -> Iterator[Value]:
    for state, formula in product(case.states, case.formulas):
        yield evaluate(formula, state, case.values)


def python(case: Case) -> Iterator[Value]:
    sizes = known_sizes(case.model)
    compiled = [compile_formula(formula, case.variables, sizes=sizes) for formula in case.formulas]
    assert [one.footprint for one in compiled] == [*map(symbols_of, case.formulas)]
    for state, one in product(case.states, compiled):
        yield one(state, *case.values.values())


def native(case: Case) -> Iterator[Value]:
    """One action stores the value of each formula; the variables are constants."""
    constants = {v: Apply(Symbol(v.name, (), v.sort, True), ()) for v in case.variables}
    flags = [Symbol(f"flag {i}", (), BOOL, True) for i in range(len(case.formulas))]
    symbols = (*case.model.symbols, *(constant.symbol for constant in constants.values()))
    stores = [
        Update(s, (), instantiate(f, constants)) for s, f in zip(flags, case.formulas, strict=True)
    ]
    keeps = []  # only what some action changes is part of the state
    for symbol in (s for s in symbols if s.mutable):
        formals = tuple(Var(f"f{i}", sort) for i, sort in enumerate(symbol.arguments))
        keeps.append(Update(symbol, formals, Apply(symbol, formals)))
    node = Var("self", NODE)
    actions = tuple(
        Action(
            f"Node.{name}",
            "Node",
            name,
            node,
            Started(),
            (),
            (),
            (node,),
            guard,
            tuple(updates),
            (),
        )
        for name, guard, updates in (("store", TRUE, stores), ("never", FALSE, keeps))
    )
    relations = dict.fromkeys(flags, frozenset())
    functions = {}
    for variable, value in case.values.items():
        if variable.sort == BOOL:
            relations[constants[variable].symbol] = frozenset([()] if value else [])
        else:
            functions[constants[variable].symbol] = {(): value}
    states = [
        Structure(s.carriers, {**s.relations, **relations}, {**s.functions, **functions})
        for s in case.states
    ]
    program = write(
        replace(case.model, symbols=(*symbols, *flags), actions=actions), states[0], priority=False
    )
    with Engine(program, Limits(threads=1, unoptimized=True)) as engine:
        for state in states:
            (after,) = {bits for _, bits in engine.successors(program.layout.pack(state))}
            yield from (bool(program.layout.unpack(after).relations[flag]) for flag in flags)


def circuit(case: Case) -> Iterator[Value]:
    """All tables are variables, which a SAT solver is then told the values of."""
    sizes = tuple((sort.name, len(elements)) for sort, elements in case.first.carriers.items())
    ground = Grounder(MODEL, Scope(sizes))
    for symbol in MODEL.symbols:
        ground.add(symbol)
    for variable, place in zip(case.variables, case.places, strict=True):
        ground.bind(variable, place)
    roots = [ground.formula(formula)() for formula in case.formulas]
    with Solver(
        bootstrap_with=[[TRUE_LITERAL], *ground.circuit.definitions(roots, set())]
    ) as solver:
        for state in case.states:
            known = []
            for symbol, row, value in case.facts(state):
                at = tuple(map(case.place, symbol.arguments, row))
                if symbol.result == BOOL:
                    known.append(ground.relations[symbol][at] * (1 if value else -1))
                else:
                    place = case.place(symbol.result, value)
                    known += [x if p == place else -x for p, x in ground.functions[symbol][at]]
            for root in roots:
                holds = solver.solve([*known, root])
                assert holds != solver.solve([*known, -root])
                yield holds


def circuit_with_integers(case: Case) -> Iterator[Value]:
    """The tables are those of a state, so that every gate and node folds to a constant."""
    sizes = tuple((s.name, len(values)) for s, values in case.first.carriers.items() if s != INT)
    model = replace(case.model, symbols=tuple(s for s in MODEL.symbols if not s.mutable))
    for state in case.states:
        instance = Instance(model, Scope(sizes), 4, Deadline(None))
        known = _Known(instance, state)
        given = {v: known.cell(v.sort, value) for v, value in case.values.items()}
        for formula in case.formulas:
            yield {TRUE_LITERAL: True, FALSE_LITERAL: False}[known.holds(formula, given)]


class _Known(State):
    """A state of an instance whose tables are those of a structure."""

    def __init__(self, instance: Instance, structure: Structure) -> None:
        super().__init__(instance, None, ())
        self._structure = structure

    def cell(self, sort, value):
        if sort in (BOOL, INT):
            return self.instance.values.constant(sort, value)
        return carrier(self._structure, sort).index(value)

    def _value(self, sort, cell):
        if sort == INT:
            circuit = self.instance.circuit
            return OTHER if cell == circuit.far else circuit.value_of(cell)
        return cell == TRUE_LITERAL if sort == BOOL else carrier(self._structure, sort)[cell]

    def _apply(self, symbol, arguments):
        row = tuple(map(self._value, symbol.arguments, arguments))
        if symbol.result == BOOL:
            return self.cell(BOOL, row in self._structure.relations[symbol])
        return self.cell(symbol.result, lookup(symbol, self._structure.functions[symbol], row))

    def _rows(self, symbol):
        tables = self._structure.relations if symbol.result == BOOL else self._structure.functions
        rows = (row for row in tables[symbol] if OTHER not in row)
        return [(TRUE_LITERAL, tuple(map(self.cell, symbol.arguments, row))) for row in rows]


def _columns(case: Case, table: Table) -> Iterator[Value]:
    columns = [table.column(number, case.places) for number in range(len(case.formulas))]
    assert all(0 <= column <= table.all for column in columns)
    return (bool(column >> i & 1) for i in range(len(case.states)) for column in columns)


def columns_in_python(case: Case) -> Iterator[Value]:
    words = [Atom(case.variables, formula, 0) for formula in case.formulas]
    return _columns(case, PlainTable(MODEL, words, sample_of(MODEL, case.states)))


def columns_in_c(case: Case) -> Iterator[Value]:
    words = [Atom(case.variables, formula, 0) for formula in case.formulas]
    table = Tables(MODEL, words)(sample_of(MODEL, case.states))
    assert isinstance(table, CompiledTable)
    return _columns(case, table)


def numbered_states(case: Case) -> Iterator[Value]:
    """This translator refuses `Iff` and `Ite`, so formulas with them are rewritten first."""
    compiler = Compiler(MODEL)
    names = {variable: f"x{i}" for i, variable in enumerate(case.variables)}
    functions = []
    for formula in case.formulas:
        if any(isinstance(term, Iff | Ite) for term in subterms(formula)):
            formula = negation_normal(lift_conditionals(formula))
        distinct = rename(formula, numbered("bound "), {})  # as in a lowered model
        body = f"return {compiler.text(distinct, names)}"
        functions.append(compiler.function([*names.values()], [body]))
    for structure in case.states:
        numbers = numbering(MODEL, structure)
        values = [numbers[variable.sort][value] for variable, value in case.values.items()]
        state = state_of(MODEL, structure)
        yield from (bool(function(state, *values)) for function in functions)


def sample_queries(case: Case) -> Iterator[Value]:
    """The formulas are the literals of a query, whose variables already have values."""
    samples = Samples(case.model, Deadline(None), None)
    truths = samples._growing(case.formulas)
    for structure in case.states:
        samples.states = [samples.state(structure)]
        yield from truths(dict(case.values))


def z3_terms(case: Case) -> Iterator[Value]:
    """Every carrier is an enumeration, so Z3 decides the quantifiers."""
    carriers = case.first.carriers
    names = {(sort, one): Element(str(one), sort) for sort in carriers for one in carriers[sort]}
    translator = Translator({s: [names[s, one] for one in carriers[s]] for s in carriers})
    for state in case.states:
        diagram = translator.term(case.diagram(state, names))
        for formula in case.formulas:
            solver = z3.SimpleSolver(ctx=translator.context)
            solver.add(diagram, translator.term(formula))
            yield {"sat": True, "unsat": False}[str(solver.check())]


def smt_rules(case: Case) -> Iterator[Value]:
    """Carriers are fixed by formulas, so that sorts are declared as they are in a proof."""
    enums, names, closure = members(MODEL), {}, []
    for sort, elements in case.first.carriers.items():
        terms = enums.get(sort) or [Var(f"{sort}{i}", sort) for i in range(len(elements))]
        names |= {(sort, one): term for one, term in zip(elements, terms, strict=True)}
        closure += [negation(equal(*pair)) for pair in combinations(terms, 2)]
        x = Var("x", sort)
        closure.append(Quantified("forall", (x,), disjunction(Equal(x, term) for term in terms)))
    signature = Signature(MODEL.symbols, (), enums)
    for state in case.states:
        fixed = [*closure, case.diagram(state, names)]
        for formula in case.formulas:
            normal = negation_normal(lift_conditionals(formula))
            result = Instantiation(signature, [*fixed, normal], []).run(math.inf, horizon=100)
            yield {"sat": True, "unsat": False}[result.status]


INTERPRETERS = {
    python: 100,
    native: 8,
    circuit: 100,
    columns_in_python: 100,
    columns_in_c: 100,
    numbered_states: 60,
    sample_queries: 60,
    z3_terms: 8,
    smt_rules: 4,
}
"""Each with its number of cases, for a few seconds at most."""


WITH_INTEGERS = {python: 150, native: 8, circuit_with_integers: 20, sample_queries: 30}
"""The same for formulas with integers."""

WITH_LISTS = {python: 60, native: 3, sample_queries: 30}
"""The same for formulas with lists and maps."""


@pytest.mark.ci
@pytest.mark.slow(but=["columns_in_c", "native", "numbered_states"])
@pytest.mark.parametrize("interpreter", INTERPRETERS)
def test_it_agrees_with_the_reference_evaluator(interpreter) -> None:
    _compare(interpreter, INTERPRETERS[interpreter], integers=False)


@pytest.mark.ci
@pytest.mark.slow(but=["native"])
@pytest.mark.parametrize("interpreter", WITH_INTEGERS)
def test_it_agrees_on_integers(interpreter) -> None:
    _compare(interpreter, WITH_INTEGERS[interpreter], integers=True)


@pytest.mark.ci
@pytest.mark.slow(only=["python"])
@pytest.mark.parametrize("interpreter", WITH_LISTS)
def test_it_agrees_on_lists_and_maps(interpreter) -> None:
    _compare(interpreter, WITH_LISTS[interpreter], integers=True, lists=True)


@pytest.mark.slow
def test_the_guards_give_every_value_that_matters(monkeypatch) -> None:
    """All interpreters rely on `spans`. Here the reference tries a wide interval in their place."""
    wide = [Span(Number(-20), Number(20))]
    for seed in range(examples(40)):
        case = Case(seed, 1, integers=True, lists=True)
        case.formulas = [f for f in case.formulas if _nested_integers(f) <= 2]
        case.states = case.states[:1]
        expected = list(reference(case))
        with monkeypatch.context() as patch:
            patch.setattr(
                "accordant.finite.reference.evaluator.spans",
                lambda variable, *rest: spans(variable, *rest) + wide * (variable.sort == INT),
            )
            assert list(reference(case)) == expected, seed


def _compare(interpreter, cases: int, integers: bool, lists: bool = False) -> None:
    @settings(derandomize=True, deadline=None, max_examples=examples(cases))
    @given(seed=st.integers(0, 2**32))
    def check(seed: int) -> None:
        case = Case(seed, 1 + seed % (2 if integers else 5), integers, lists)
        questions = product(range(len(case.states)), case.formulas)
        answers = zip(questions, interpreter(case), reference(case), strict=True)
        for question, found, expected in answers:
            assert found is expected, question

    check()


def test_the_formulas_have_every_term_class_and_sort() -> None:
    cases = [Case(seed, 3, integers=True, lists=True) for seed in range(10)]
    drawn = [t for case in cases for one in case.formulas for t in subterms(one)]
    assert {type(term) for term in drawn} == set(get_args(Term))
    assert {t.operator for t in drawn if isinstance(t, Operation)} == set(get_args(Function))
    assert (
        {term.sort for term in drawn}
        == {*SORTS, INT, *DECLARED}
        == {BOOL, *(d.sort for d in cases[0].model.sorts)}
    )
