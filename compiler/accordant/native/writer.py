"""Compiles a conjunction to nested loops in C that enumerate its solutions: a greedy join planner.

Each conjunct is tested as soon as its variables are bound. The next variable is one that an
equation determines, or else the one with the lowest estimated cost. Where a large relation must
hold, the loop scans its rows. Independent components become separate existence tests.

This code is not trusted: the evaluator replays each counterexample, and tests compare the states.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

from accordant.finite.domains import contributes, spans, support
from accordant.finite.fast import Conjunct, components, parts_of
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Content
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    And,
    Apply,
    Equal,
    Iff,
    Join,
    Not,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    conjuncts,
    free_variables,
)
from accordant.native.guards import Guards
from accordant.native.integers import c_type
from accordant.native.layout import WORD, Cells, Layout
from accordant.native.terms import Names, Terms

_SELECTIVITY = 0.35
"""The estimated selectivity of a test: the fraction of cases that pass it."""

_DENSITY = 0.1
"""The estimated density of a large relation: the fraction of its rows that are true."""


_LIST = 3.0
"""The estimated number of positions or prefixes of a list."""

_GATHERED = 1e6
"""The cost of gathering the values of a variable from its guards: any other loop comes first."""

_UNTIMED = 1 << 10
"""Rounds of an action's loops up to which they do not look at the clock."""

_UNCOUNTED = 32
"""Rounds of any loops up to which their work is taken to be part of a step's."""


@dataclass(slots=True)
class _SolutionSearch:
    """What is left to do at one point of a search; see `Writer.solve`."""

    pending: list[Conjunct]
    unbound: list[Var]
    names: dict[Var, str]
    outputs: frozenset[Var]
    contents: list[Content]
    lines: list[str]
    depth: int = 0
    rounds: int = 1
    rows: int = 1

    def emit(self, line: str) -> None:
        self.lines.append(line)

    def loop(self, line: str) -> None:
        self.lines.append(line)
        self.depth += 1


class Writer(Terms):
    """Writes C for one instance. `sparse`: whether its relations have few of their rows.

    `read_by`: terms in which a guarded variable has sources, besides the conjuncts of its search.
    """

    def __init__(self, layout: Layout, sparse: bool = False) -> None:
        super().__init__(layout)
        self._sparse = sparse
        self.read_by: dict[Var, Term] = {}
        self.guards = Guards(self)
        self.keys = self.guards.keys
        self._relevant: dict[Var, Term] = {}

    # --- searches -----------------------------------------------------------------------------

    def search(self, variables: Sequence[Var], terms: Sequence[Term], names: Names) -> str:
        """Return C that looks for a witness and stops at the first."""
        result, out = self.fresh("r"), self.fresh("L")
        loops = self.solve(terms, variables, names, lambda _: f"{result}=1;goto {out};")
        return f"({{int {result}=0;{loops}{out}:;{result};}})"

    def total(self, term: Sum | Join, names: Names) -> str:
        """Return C for a sum or a join."""
        result, body = self.fresh("r"), term.body
        self.read_by |= dict.fromkeys(term.variables, body)
        self._relevant |= dict.fromkeys(term.variables, contributes(body))
        # A search through the witnesses of a quantifier would count a summand more than once.
        guides = [part for part in conjuncts(support(body)) if not isinstance(part, Quantified)]

        def add(inner: Names) -> str:
            value = self.expression(body, inner)
            if isinstance(term, Sum):
                return f"{result}+={value};"
            return f"PUSH({inner[term.variables[0]]});PUSH({value});"

        loops = self.solve(guides, term.variables, names, add, term.variables)
        if isinstance(term, Sum):
            return f"({{Int {result}=0;{loops}{result};}})"
        self.integers.length(term)
        whole = f"joined({self.collections.range(term.sort)},{result})"
        return f"({{const u32 {result}=TOP;{loops}{whole};}})"

    def solve(
        self,
        terms: Sequence[Term],
        variables: Sequence[Var],
        names: Names,
        leaf: Callable[[Names], str],
        outputs: Collection[Var] = (),
        contents: Sequence[Content] = (),
        timed: bool = False,
    ) -> str:
        """Return a statement that runs the code of `leaf` at every solution for `variables`.

        `terms` are in normal form. Of variables that are not among the `outputs` it is only asked
        whether there are some. `contents` determine some of the variables. `timed`: long loops
        look at the clock, and may be left when time is up.
        """
        pending, unbound = self._conjuncts(terms, variables, names)
        # A content needs values of the variables that it mentions, even if nothing else does.
        needed = frozenset(outputs).union(*(free_variables(c.formula) for c in contents))
        search = _SolutionSearch(pending, unbound, dict(names), needed, list(contents), ["do{"], 1)
        while True:
            self._test(search)
            if self._determined(search):
                continue
            search.unbound = [
                v
                for v in search.unbound
                if v in search.outputs or any(v in c.free for c in search.pending)
            ]
            if self._separate(search):
                continue
            if not search.unbound:
                break
            if not self._assign(search):
                self._loop(search)
                if timed and search.rounds > _UNTIMED:
                    search.emit("tick(w);")
                elif search.rounds * search.rows > _UNCOUNTED and not self.layout.any_size:
                    search.emit("ROUNDS(1);")
        assert not search.pending, "a condition has a variable that nothing binds"
        search.emit(leaf(search.names))
        return "".join(search.lines) + "}" * (search.depth - 1) + "}while(0);"

    def _conjuncts(
        self, terms: Sequence[Term], variables: Sequence[Var], names: Names
    ) -> tuple[list[Conjunct], list[Var]]:
        """Return the conjuncts of `terms`, and `variables` with those of inner quantifiers."""
        parts, inner = parts_of(And(tuple(terms)))
        found: dict[Term, Conjunct] = {}
        for term in (part.term for part in parts if part.term != TRUE):
            free = free_variables(term)
            named = [self.definitions[v] for v in free if v in self.definitions and v not in names]
            found[term] = Conjunct(term, free.union(*map(free_variables, named)))
        return list(found.values()), [*variables, *inner]

    def bind(self, variable: Var, value: str, search: _SolutionSearch) -> None:
        """Give a variable its value."""
        name = self.fresh()
        search.emit(f"const {c_type(variable)} {name}={value};")
        self._bound(variable, name, search)

    def _bound(self, variable: Var, name: str, search: _SolutionSearch) -> None:
        search.names[variable] = name
        search.unbound.remove(variable)

    def _define(self, search: _SolutionSearch) -> None:
        """Compute the named formulas that a conjunct needs and whose variables have values."""
        for conjunct in search.pending:
            for variable in conjunct.free:
                formula = self.definitions.get(variable)
                if formula is None or variable in search.names:
                    continue
                if free_variables(formula) <= search.names.keys():
                    name = self.fresh()
                    search.emit(f"const int {name}={self.formula(formula, search.names)};")
                    search.names[variable] = name

    def _test(self, search: _SolutionSearch) -> None:
        self._define(search)
        ready = [c for c in search.pending if c.free <= search.names.keys()]
        if ready:
            search.pending = [c for c in search.pending if c not in ready]
            tests = self._tests([c.term for c in ready], search.names)
            search.emit(f"if(!({'&&'.join(tests)}))continue;")

    def _determined(self, search: _SolutionSearch) -> bool:
        """Bind an option's content once its inputs are bound. An empty option gives place 0."""
        for content in search.contents:
            inputs = free_variables(content.formula) - set(content.variables)
            if inputs <= search.names.keys():
                break
        else:
            return False
        search.contents.remove(content)
        found = {v: self.fresh() for v in content.variables}
        out = self.fresh("L")
        search.emit("".join(f"{c_type(v)} {name}=0;" for v, name in found.items()))

        def read(names: Names) -> str:
            return "".join(f"{name}={names[v]};" for v, name in found.items()) + f"goto {out};"

        formula = self.normalizer.formula(content.formula)
        names = {v: name for v, name in search.names.items() if v not in found}
        search.emit(self.solve([formula], content.variables, names, read, content.variables))
        search.emit(f"{out}:;")
        for variable, name in found.items():
            if variable in search.names:  # it was given from outside: the content has to be this
                raise AssertionError("a content is read, not given")
            self._bound(variable, name, search)
        return True

    def _separate(self, search: _SolutionSearch) -> bool:
        """Turn the components that have no output variable into separate existence tests."""
        groups = components(search.pending, set(search.unbound))
        apart = [g for g in groups if not search.outputs & set(g[1])]
        if not apart or (not search.outputs and len(groups) == 1):
            return False
        for group, variables in apart:
            search.pending = [c for c in search.pending if c not in group]
            search.unbound = [v for v in search.unbound if v not in variables]
            test = self.exists(variables, [c.term for c in group], search.names)
            search.emit(f"if(!{test})continue;")
        return True

    def _locked(self, search: _SolutionSearch) -> set[Var]:
        return {v for content in search.contents for v in content.variables}

    def _assign(self, search: _SolutionSearch) -> bool:
        """Bind a variable that has one value at most, if a conjunct says which."""
        locked, known = self._locked(search), search.names.keys()

        def free(term: Term) -> bool:
            return isinstance(term, Var) and term in search.unbound and term not in locked

        for conjunct in search.pending:
            match conjunct.term:
                case Var() as variable if free(variable):
                    value = "1"
                case Not(operand=Var() as variable) if free(variable):
                    value = "0"
                case Equal(left=left, right=right) | Iff(left=left, right=right):
                    sides = ((left, right), (right, left))
                    pair = next(
                        (p for p in sides if free(p[0]) and free_variables(p[1]) <= known), None
                    )
                    if pair is None:
                        continue
                    variable = pair[0]  # type: ignore[assignment]  # `free` says that it is one
                    value = self.expression(pair[1], search.names)
                    self.integers.note(variable, pair[1])
                case Apply(symbol=symbol, arguments=(low, high)) if self._is_next(symbol):
                    if free(high) and free_variables(low) <= known:
                        value = f"{self.expression(low, search.names)}+1"
                        test = f"<{self.layout.size(high.sort)}"
                        variable = high  # type: ignore[assignment]  # the same
                    elif free(low) and free_variables(high) <= known:
                        value, test = f"{self.expression(high, search.names)}-1", ">=0"
                        variable = low  # type: ignore[assignment]  # the same
                    else:
                        continue
                    search.pending.remove(conjunct)
                    self.bind(variable, value, search)
                    search.emit(f"if(!({search.names[variable]}{test}))continue;")
                    return True
                case _:
                    continue
            search.pending.remove(conjunct)
            self.bind(variable, value, search)
            return True
        return False

    def _is_next(self, symbol: Symbol) -> bool:
        return symbol in self.layout.model.counters.values()

    def _loop(self, search: _SolutionSearch) -> None:
        """Open the cheapest loop: over a variable's sort, or over the rows of a relation."""
        locked, known = self._locked(search), search.names.keys()
        best: tuple[float, Var | Conjunct] | None = None
        for variable in search.unbound:
            if variable in locked:
                continue
            now = {*known, variable}
            tests = sum(self._ready(c, now) for c in search.pending)
            cost = self._cost(variable, search) * _SELECTIVITY**tests
            if best is None or cost < best[0]:
                best = (cost, variable)
        for conjunct in search.pending:
            cost_ = self._cost_of_rows(conjunct, search, locked)
            if cost_ is not None and (best is None or cost_ < best[0]):
                best = (cost_, conjunct)
        assert best is not None, "only contents are left, and none of them can be read"
        if isinstance(best[1], Conjunct):
            self._rows(best[1], search)
            return
        search.rounds *= self.layout.planned(best[1].sort)
        if best[1].sort in self.layout.computed:
            terms = [c.term for c in search.pending]
            formulas = (*self.definitions.values(), *(c.formula for c in search.contents))
            terms += map(self.normalizer.formula, formulas)
            terms += [self.read_by[v] for v in search.unbound if v in self.read_by]
            name = self.fresh()
            holding = self._holding(best[1], search)
            search.loop(self.guards.loop(best[1], name, terms, holding, search.names))
            search.rounds = max(search.rounds, self.integers.counts[best[1]])
            self._bound(best[1], name, search)
        else:
            self._elements(best[1], search)

    def _holding(self, variable: Var, search: _SolutionSearch) -> list[Term]:
        """Return the formulas that every solution for a variable satisfies."""
        found = [c.term for c in search.pending]
        named = {v: f for v, f in self.definitions.items() if variable in free_variables(f)}
        if named:
            found = [self.normalizer.formula(instantiate(term, named)) for term in found]
        return [*found, *([self._relevant[variable]] if variable in self._relevant else ())]

    def _cost(self, variable: Var, search: _SolutionSearch) -> float:
        """Return the estimated number of iterations of a loop over a variable."""
        size, known = self.layout.planned(variable.sort), search.names.keys()
        if variable.sort not in self.layout.computed:
            return size
        holding = self._holding(variable, search)
        if self.guards.is_limited(variable, holding, known):
            return _LIST
        if variable.sort == INT and variable in self.guards.inputs:
            return size
        if variable.sort == INT:
            far = spans(variable, holding, known, self.layout.computed)
            return _GATHERED if any(not span.free <= known for span in far) else size
        return max(size, _GATHERED) if variable in self.guards.inputs else _GATHERED

    def _ready(self, conjunct: Conjunct, known: Collection[Var]) -> bool:
        return all(
            v in known
            or (v in self.definitions and free_variables(self.definitions[v]) <= set(known))
            for v in conjunct.free
        )

    def _elements(self, variable: Var, search: _SolutionSearch) -> None:
        name = self.fresh()
        size = self.layout.size(variable.sort)
        now = {*search.names, variable}
        masks = []
        for conjunct in list(search.pending):
            if variable in conjunct.free and conjunct.free <= now:
                whole = self.mask(variable, conjunct.term, search.names)
                if whole is not None:
                    masks.append(whole)
                    search.pending.remove(conjunct)
        if masks:
            left = self.fresh("m")
            search.loop(f"for(u64 {left}={'&'.join(masks)};{left};{left}&={left}-1){{")
            search.emit(f"const int {name}=FIRST({left});")
        else:
            search.loop(f"for(int {name}=0;{name}<{size};{name}++){{")
        self._bound(variable, name, search)

    def _cost_of_rows(
        self, conjunct: Conjunct, search: _SolutionSearch, locked: Collection[Var]
    ) -> float | None:
        """Return the estimated cost of scanning the relation of a conjunct; None if it cannot."""
        term = conjunct.term
        if not isinstance(term, Apply) or term.symbol not in self.layout.cells:
            return None
        if term.symbol.result != BOOL or conjunct.free & (set(locked) - search.names.keys()):
            return None
        targets = [a for a in term.arguments if a in search.unbound]
        least = 1 if any(target.sort in self.layout.computed for target in targets) else 2
        if len(set(targets)) < max(least, len(targets)):
            return None
        for argument in term.arguments:
            if argument not in targets and not free_variables(argument) <= search.names.keys():
                return None
        _, rows = self._range(term, search, self.layout.planned_cells(term.symbol))
        if self._sparse and rows > WORD:
            return 1.0 + rows / WORD**3
        combinations = 1
        for target in targets:
            combinations *= self.layout.planned(target.sort)
        # With any size, each row that is looked at takes divisions by variables.
        looked_at = rows if self.layout.any_size else combinations
        cost = max(1.0, looked_at * _DENSITY) + rows / WORD
        return min(cost, _LIST) if any(t.sort in self.layout.ranged for t in targets) else cost

    def _range(self, term: Apply, search: _SolutionSearch, cells: Cells) -> tuple[list[int], int]:
        """Return the arguments that are known and vary slowest, and how many rows they leave."""
        plan = self.layout.planned_cells(term.symbol)
        order = sorted(range(len(plan.sizes)), key=lambda i: (-plan.strides[i], plan.sizes[i] == 1))
        fixed: list[int] = []
        rows = cells.count
        for column in order:
            if not free_variables(term.arguments[column]) <= search.names.keys():
                break
            fixed.append(column)
            rows //= cells.sizes[column]
        return fixed, rows

    def _rows(self, conjunct: Conjunct, search: _SolutionSearch) -> None:
        """Open a loop over the rows of a relation, and bind variables to their columns."""
        term = conjunct.term
        assert isinstance(term, Apply)
        search.pending.remove(conjunct)
        cells = self.layout.cells[term.symbol]
        fixed, rows = self._range(term, search, cells)
        known = {
            i: self.expression(a, search.names)
            for i, a in enumerate(term.arguments)
            if a not in search.unbound
        }
        for column in known:
            if (sort := term.arguments[column].sort) in self.layout.computed:
                place = self.fresh("p")
                search.emit(f"const int {place}={self.place(sort, known[column])};")
                search.emit(f"if({place}>={self.layout.size(sort)})continue;")
                known[column] = place
        row = [known[i] if i in fixed else "0" for i in range(len(term.arguments))]
        begin, at = self.fresh("b"), self.fresh("i")
        search.emit(f"const u32 {begin}={self.bit(term.symbol, row)};")
        limit = f"{begin}+{rows}"
        search.rows *= rows
        scanned = rows // (WORD**2 if self._sparse else WORD)
        if scanned > _UNCOUNTED and not self.layout.any_size:
            search.emit(f"ROUNDS({scanned});")
        if rows <= WORD and not self.layout.any_size:
            left = self.fresh("m")
            search.loop(f"for(u64 {left}=BITS({begin},{rows});{left};{left}&={left}-1){{")
            search.emit(f"const u32 {at}={begin}+FIRST({left});")
        else:
            search.loop(
                f"for(u32 {at}=next_bit(s,{begin},{limit});{at}<{limit};"
                f"{at}=next_bit(s,{at}+1,{limit})){{"
            )
        for column, argument in sorted(enumerate(term.arguments), key=lambda c: c[0] not in known):
            if column in fixed:
                continue
            value = f"(int)(({at}-{begin})/{cells.strides[column]}%{cells.sizes[column]})"
            if column in known:
                search.emit(f"if({value}!={known[column]})continue;")
            else:
                assert isinstance(argument, Var)
                self.bind(argument, f"value_at({value})" if argument.sort == INT else value, search)
                size = self.layout.size(argument.sort)
                self.integers.counts[argument] = max(size, self.integers.counts.get(argument, 0))
