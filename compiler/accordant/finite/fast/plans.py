"""The plan of a term: quantifiers as nested-loop joins, whatever language they are printed in.

A quantifier becomes a function that searches the rows of its relations for a witness or
counterexample, in the order that `joins` chooses. `compiled` prints a plan as Python, and
`native/concrete/printer.py` as C. In both, a line opens a block if the next one is indented more.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import assert_never

from accordant.finite.domains import Normalizer, contributes, support, supported
from accordant.finite.fast.candidates import Candidates, Carrier, Source
from accordant.finite.fast.joins import (
    Assign,
    Conjunct,
    Elements,
    Gather,
    Members,
    Others,
    Planner,
    Rows,
    Split,
    components,
    cost_of_test,
    open_conjuncts,
)
from accordant.model.term import FALSE, TRUE, Join, Sort, Sum, Term, Var, free_variables

_MAX_SPLITS = 4
"""How often one search may be divided by disjuncts; the code grows with each."""

_MAX_WIDE_SPLITS = 24
"""The same where the alternative is to try all values of a row, which can be millions."""

type Pattern = Sequence[str | None]
"""For each column of a row, the name that gets its value, if any."""

type Body = Callable[[str], list[str]]
"""Returns the indented lines of a search that runs a given line at each solution."""


@dataclass(frozen=True, slots=True)
class Determined:
    """Variables that are the one row of which `formula` holds, or anything if there is none.

    In a search they take the first elements of their carriers if there is no row.
    """

    variables: tuple[Var, ...]
    formula: Term
    inputs: frozenset[Var]


@dataclass(slots=True)
class JoinSearch:
    """The state of the code generator at one point of a search.

    `outputs` are the variables that `leaf`, the code at a solution, needs. `fail` leaves the
    present point without a solution. `locked` may be bound through `determined` alone. `present`:
    see `Planner.choose`. `loops` are open in the function that is written; `end` is how it ends
    without a solution, None if it continues to all of them.
    """

    pending: list[Conjunct]
    unbound: list[Var]
    bound: set[Var]
    outputs: frozenset[Var]
    leaf: Callable[[], list[str]]
    fail: str
    lines: list[str]
    indent: int
    splits: int = 0
    determined: list[Determined] = field(default_factory=list)
    locked: frozenset[Var] = frozenset()
    present: Term | None = None
    loops: int = 0
    end: str | None = None

    def emit(self, line: str) -> None:
        """Write a line at the present point."""
        self.lines.append("    " * self.indent + line)

    def loop(self, line: str) -> None:
        """Write the head of a loop, and continue inside it."""
        self.emit(line)
        self.indent += 1
        self.loops += 1
        self.fail = "continue"


class Plan(ABC):
    """A function of a state and some parameters, under construction. `lines` are its body."""

    once: str
    """The head of a loop that runs once, so that `continue` leaves it."""

    def __init__(
        self, parameters: Sequence[Var], sizes: Mapping[Sort, int], planner: Planner | None = None
    ) -> None:
        self._planner = planner or Planner(sizes)
        self.normalizer = Normalizer(counting=True, computed=self._planner.computed)
        self.lines: list[str] = []
        self.idle: dict[Var, Var] = {}  # variables that matter only where another one is true
        self.scanned: set[Var] = set()  # variables that take every value of their carrier
        self.integers = Candidates(self._planner.computed)
        self._parameters = tuple(parameters)
        self._names: dict[Var, str] = {}
        self._searches: dict[object, str] = {}  # the cases of a split share the searches in them
        self._numbers = 0
        for parameter in self._parameters:
            self.name(parameter)

    def name(self, variable: Var) -> str:
        """Return the name of a variable."""
        return self._names.setdefault(variable, f"v{len(self._names)}")

    def _fresh(self, letter: str) -> str:
        self._numbers += 1
        return f"{letter}{self._numbers}"

    # --- what a printer supplies --------------------------------------------------------

    @abstractmethod
    def expression(self, term: Term) -> str:
        """Return the code of a term in normal form, whose variables are bound."""

    @abstractmethod
    def new_list(self, number: int) -> str:
        """Return the line that begins a list of results."""

    @abstractmethod
    def append(self, number: int, row: Sequence[Term], value: Term | None = None) -> str:
        """Return the line that adds a row to such a list, perhaps with a function's value there."""

    @abstractmethod
    def _define(self, arguments: Sequence[Var], lines: Sequence[str]) -> str:
        """Write a function with an indented body, and return a call of it."""

    @abstractmethod
    def _require(self, search: JoinSearch, tests: Sequence[str]) -> None:
        """Write that a search fails unless all tests hold."""

    @abstractmethod
    def _each_value(
        self, search: JoinSearch, variable: Var, source: Source, flag: Var | None
    ) -> None:
        """Open a loop over some values. Where the `flag` is false, the first one is enough."""

    @abstractmethod
    def _each_row(self, search: JoinSearch, rows: Rows, pattern: Pattern) -> None:
        """Open a loop over the rows that have some keys."""

    @abstractmethod
    def _each_other(self, search: JoinSearch, others: Others, pattern: Pattern) -> None:
        """Open a loop over the arguments at which a function does not have some value."""

    @abstractmethod
    def _each_member(self, search: JoinSearch, whole: Term) -> str:
        """Open a loop over the elements or keys of a collection; return the name of the row."""

    @abstractmethod
    def _each_solution(
        self, search: JoinSearch, inputs: Sequence[Var], row: Sequence[str], body: Body
    ) -> None:
        """Open a loop over the values that some names have at the solutions of a `body`."""

    @abstractmethod
    def _return_row(self, row: Sequence[Var]) -> list[str]:
        """Return the lines that end a function with a row. Without one it returns false."""

    @abstractmethod
    def _take_row(self, search: JoinSearch, call: str, variables: Sequence[Var]) -> None:
        """Bind variables to the row of such a call, and compare those that are bound with it."""

    def _some_row(self, pending: Sequence[Conjunct], unbound: Sequence[Var]) -> str | None:
        """Return a plain look-up that can replace a search, if there is one."""
        return None

    def _continues_elsewhere(self, search: JoinSearch) -> bool:
        """Write the rest of a search as a function, if the language allows no further loop."""
        return False

    # --- searches -----------------------------------------------------------------------

    def _tests(self, operands: Iterable[Term]) -> list[str]:
        return [self.expression(operand) for operand in sorted(operands, key=cost_of_test)]

    def _exists(self, variables: Sequence[Var], terms: Sequence[Term]) -> str:
        """Return the code of `exists variables. terms`, of which the other variables are bound."""
        if (key := (tuple(variables), tuple(terms))) in self._searches:
            return self._searches[key]
        pending, unbound = open_conjuncts(terms, variables, self.normalizer)
        free = sorted(
            frozenset().union(*(c.free for c in pending)) - set(unbound), key=lambda v: v.name
        )
        self._searches[key] = self._some_row(pending, unbound) or self._search_function(
            free, pending, unbound, frozenset(), lambda: [f"return {self.expression(TRUE)}"]
        )
        return self._searches[key]

    def _search_function(
        self,
        arguments: Sequence[Var],
        pending: list[Conjunct],
        unbound: list[Var],
        outputs: frozenset[Var],
        leaf: Callable[[], list[str]],
    ) -> str:
        """Write a search as a function of `arguments` and return a call of it."""
        lines, fail = list[str](), f"return {self.expression(FALSE)}"
        self.search(
            JoinSearch(pending, unbound, set(arguments), outputs, leaf, fail, lines, 1, end=fail)
        )
        return self._define(arguments, [*lines, f"    {fail}"])

    def _summands(
        self, term: Sum | Join, leaf: Callable[[Term], str]
    ) -> tuple[list[Var], list[str]]:
        """Return the arguments and the body of a function that runs `leaf` for each summand.

        A search may reach the same values of the variables more than once.
        """
        free, summand = sorted(free_variables(term), key=lambda v: v.name), supported(term.body)
        self.integers.also_in(term.variables, term.body)
        self.integers.relevant |= dict.fromkeys(term.variables, contributes(summand))
        pending, unbound = open_conjuncts([support(term.body)], term.variables, self.normalizer)
        lines, outputs = [f"    {self.once}"], frozenset(term.variables)

        def found() -> list[str]:
            return [leaf(summand)]

        self.search(
            JoinSearch(pending, unbound, set(free), outputs, found, "continue", lines, 2, loops=1)
        )
        return free, lines

    def collect(
        self,
        variables: Sequence[Var],
        terms: Sequence[Term],
        bound: Iterable[Var],
        leaf: Callable[[], list[str]],
        determined: Sequence[Determined] = (),
        present: Term | None = None,
    ) -> None:
        """Add code that runs `leaf` at least once for every solution for `variables`.

        `terms`, in normal form, may mention `variables` and `bound`; so may the code of `leaf`.
        `present` is one of them that holds of few rows; see `Planner.choose`.
        """
        self.integers.in_range.update(variables)
        pending, unbound = open_conjuncts(terms, variables, self.normalizer)
        search = JoinSearch(
            pending,
            unbound,
            set(bound),
            frozenset(variables),
            leaf,
            "continue",
            self.lines,
            1,
            determined=list(determined),
            locked=frozenset(v for d in determined for v in d.variables),
            present=present,
            loops=1,
        )
        self.lines.append(self.once)
        self.search(search)

    def search(self, search: JoinSearch) -> None:
        """Write the code of a search from the present point on."""
        while True:
            if self._continues_elsewhere(search):
                return
            self._test_ready(search)
            if self._bind_determined(search):
                continue
            search.unbound = [
                v
                for v in search.unbound
                if v in search.outputs or any(v in c.free for c in search.pending)
            ]
            if self._separate(search):
                continue
            if not search.unbound:
                for line in search.leaf():
                    search.emit(line)
                return
            free = [v for v in search.unbound if v not in search.locked]
            binder = self._planner.choose(
                search.pending,
                free,
                search.bound,
                search.splits < _MAX_SPLITS,
                search.present,
            )
            if isinstance(binder, Elements) and _MAX_SPLITS <= search.splits < _MAX_WIDE_SPLITS:
                binder = self._planner.wide_split(search.pending, free, search.bound) or binder
            match binder:
                case Assign(conjunct=conjunct, variable=variable, value=value):
                    search.pending.remove(conjunct)
                    search.emit(f"{self.name(variable)} = {self.expression(value)}")
                    self._bind(search, variable)
                case Rows() | Others():
                    self._rows(search, binder)
                case Members():
                    self._members(search, binder)
                case Elements(variable=variable):
                    if variable.sort in self.integers.computed:
                        terms = [c.term for c in search.pending]
                        read = [d.formula for d in search.determined]
                        elements = self.integers.of(variable, terms, search.bound, read)
                    else:
                        elements = Carrier(variable.sort)
                        self.scanned.add(variable)
                    flag = self.idle[variable] if self.idle.get(variable) in search.bound else None
                    self._each_value(search, variable, elements, flag)
                    self._bind(search, variable)
                case Gather():
                    self._gather(search, binder)
                case Split(conjunct=conjunct, disjuncts=disjuncts):
                    self._split(search, conjunct, disjuncts)
                    return
                case _:
                    assert_never(binder)

    def _bind(self, search: JoinSearch, variable: Var) -> None:
        search.unbound.remove(variable)
        search.bound.add(variable)

    def _test_ready(self, search: JoinSearch) -> None:
        ready = [c.term for c in search.pending if c.free <= search.bound]
        if ready:
            search.pending = [c for c in search.pending if not c.free <= search.bound]
            self._require(search, self._tests(ready))

    def _separate(self, search: JoinSearch) -> bool:
        """Turn each connected component without outputs into a separate existence test."""
        groups = components(search.pending, set(search.unbound))
        apart = [
            (conjuncts, variables)
            for conjuncts, variables in groups
            if not search.outputs & set(variables)
        ]
        # A search for one solution continues with a single group where it stands.
        if not apart or (not search.outputs and len(groups) == 1):
            return False
        for conjuncts, variables in apart:
            for conjunct in conjuncts:
                search.pending.remove(conjunct)
            search.unbound = [v for v in search.unbound if v not in variables]
            self._require(search, [self._exists(variables, [c.term for c in conjuncts])])
        return True

    def _split(self, search: JoinSearch, conjunct: Conjunct, disjuncts: Sequence[Term]) -> None:
        rest = [c for c in search.pending if c is not conjunct]
        for disjunct in disjuncts:
            pending, unbound = open_conjuncts((disjunct,), search.unbound, self.normalizer)
            search.emit(self.once)
            self.search(
                JoinSearch(
                    [*pending, *rest],
                    unbound,
                    set(search.bound),
                    search.outputs,
                    search.leaf,
                    "continue",
                    search.lines,
                    search.indent + 1,
                    search.splits + bool(rest),  # only repeated conjuncts multiply the code
                    list(search.determined),
                    search.locked,
                    search.present,
                    search.loops + 1,
                    search.end,
                )
            )

    def _gather(self, search: JoinSearch, cases: Gather) -> None:
        conjunct = cases.conjunct
        row = [v for v in search.unbound if v in conjunct.free]
        inputs = sorted(conjunct.free & search.bound, key=lambda v: v.name)

        def body(leaf: str) -> list[str]:
            lines = list[str]()
            own = JoinSearch([], row, set(inputs), frozenset(row), lambda: [leaf], "", lines, 1)
            self._split(own, conjunct, cases.disjuncts)
            return lines

        search.pending.remove(conjunct)
        self._each_solution(search, inputs, [self.name(v) for v in row], body)
        for variable in row:
            self._bind(search, variable)

    def _bind_determined(self, search: JoinSearch) -> bool:
        for determined in search.determined:
            if determined.inputs <= search.bound:
                break
        else:
            return False
        search.determined.remove(determined)
        row = determined.variables
        pending, unbound = open_conjuncts((determined.formula,), row, self.normalizer)
        inputs = sorted(determined.inputs, key=lambda v: v.name)
        call = self._search_function(
            inputs, pending, unbound, frozenset(row), lambda: self._return_row(row)
        )
        self._take_row(search, call, row)
        for variable in row:
            if variable not in search.bound:
                self._bind(search, variable)
        return True

    def _rows(self, search: JoinSearch, rows: Rows | Others) -> None:
        if isinstance(rows, Others) or rows.complete:
            search.pending.remove(rows.conjunct)
        pattern: list[str | None] = []
        again: list[str] = []
        for i, column in enumerate(rows.columns):
            if i not in rows.targets:
                pattern.append(None)
                continue
            assert isinstance(column, Var)
            if column in search.bound:
                copy = self._fresh("w")
                again.append(f"{copy} == {self.name(column)}")
                pattern.append(copy)
            else:
                pattern.append(self.name(column))
                self._bind(search, column)
        if isinstance(rows, Others):
            self._each_other(search, rows, pattern)
        else:
            self._each_row(search, rows, pattern)
        if again:
            self._require(search, again)

    def _members(self, search: JoinSearch, found: Members) -> None:
        row, tests = self._each_member(search, found.whole), []
        for i, column in enumerate(found.columns):
            if isinstance(column, Var) and column in search.unbound and column not in search.locked:
                search.emit(f"{self.name(column)} = {row}[{i}]")
                self._bind(search, column)
            elif free_variables(column) <= search.bound:
                tests.append(f"{row}[{i}] == {self.expression(column)}")
        if tests:
            self._require(search, tests)
        if found.complete:
            search.pending.remove(found.conjunct)
