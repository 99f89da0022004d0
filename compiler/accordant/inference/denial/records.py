"""Records: the rows that lemmas quantify over, and the rows that they say exist.

A record is a sent message, an output, a node, or an entry of one of its maps or sets. It may be
extended by the successor of a field, an element of a set in it, or the message that it answers.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property
from itertools import product

from accordant.inference.denial.acknowledgements import (
    Acknowledgement,
    acknowledgements,
    comparisons,
    received,
    terms_of,
)
from accordant.inference.denial.flow import RESULT, Column, related_columns
from accordant.inference.denial.states import Compiler, Row, State
from accordant.inference.language import cone, formals_for, occurrences, records
from accordant.inference.language import variables as variables_in
from accordant.model.formulas.forms import instantiate
from accordant.model.sorts import RoleSort, SetSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    exists,
    free_variables,
    subterms,
)

ABSENT = -1
"""The value of the variables of an extension that a row lacks."""


@dataclass(frozen=True, eq=False)
class Record:
    """The values of `variables` of which the `conditions` hold.

    Each of the `extensions` is an atom with further variables. `held`: the first variable is a
    node, and its state belongs to the record. `alone`: it is not paired with other records.
    """

    compiler: Compiler
    variables: tuple[Var, ...]
    conditions: tuple[Term, ...]
    extensions: tuple[Apply, ...] = ()
    held: bool = False
    alone: bool = False
    required: tuple[frozenset[Var], ...] = ()
    """A lemma that says such a record exists must name a column from each of these sets."""

    @cached_property
    def columns(self) -> tuple[Var, ...]:
        """The variables, then those of the extensions."""
        more = (v for atom in self.extensions for v in occurrences(atom))
        return tuple(dict.fromkeys((*self.variables, *more)))

    @property
    def atom(self) -> Apply | None:
        """The row of a relation that it starts from."""
        first = self.conditions[0] if self.conditions else None
        return first if isinstance(first, Apply) else None

    def renamed(self, prefix: str) -> Record:
        """Return it with other names for its variables."""
        names = {v: Var(prefix + v.name, v.sort) for v in self.columns}
        return replace(
            self,
            variables=tuple(names[v] for v in self.variables),
            conditions=tuple(instantiate(term, names) for term in self.conditions),
            extensions=tuple(
                Apply(a.symbol, tuple(instantiate(x, names) for x in a.arguments))
                for a in self.extensions
            ),
        )

    def parts(self, used: Collection[Var]) -> list[Term]:
        """Return the conditions, and the extensions that give a meaning to `used` variables."""
        more = {*used}.difference(self.variables)
        return [*self.conditions, *(a for a in self.extensions if more & free_variables(a))]

    def some(self, given: Mapping[Var, Term]) -> Term:
        """Return that there is such a record, with the `given` values in some columns."""
        parts = self.parts(given)
        shared = [v for v in self.columns if sum(v in free_variables(p) for p in parts) > 1]
        named = {*given, *shared}
        body = conjunction(exists((v for v in self.columns if v not in named), p) for p in parts)
        return instantiate(exists((v for v in shared if v not in given), body), given)

    def rows(self, state: State) -> list[Row]:
        """Return the values of the columns in a state."""
        found = state.rows.get(self)
        if found is None:
            found = state.rows[self] = [*self._rows(state)]
        return found

    @cached_property
    def _rows(self) -> Callable[[State], Iterator[Row]]:
        compiler = self.compiler
        names: dict[Term, str] = {v: f"v{i}" for i, v in enumerate(self.columns)}
        bound: set[Term] = set()
        lines: list[str] = []

        def loop(atom: Apply, otherwise: bool) -> None:
            row = "".join(f"x{i}," for i in range(len(atom.arguments)))
            new = {x: i for i, x in enumerate(atom.arguments) if x not in bound}
            tests = [f"x{i} == {names[x]}" for i, x in enumerate(atom.arguments) if x in bound]
            rows = (
                f"[({''.join(f'x{i},' for i in new.values())}) for ({row}) "
                f"in T[{compiler.index[atom.symbol]}] if {' and '.join(tests) or 1}]"
            ) + f" or [{(ABSENT,) * len(new)}]" * otherwise
            lines.append(f"for ({''.join(f'{names[x]},' for x in new)}) in {rows}:")
            bound.update(new)

        for condition in self.conditions:
            if isinstance(condition, Apply):
                loop(condition, False)
        lines += [
            f"for {names[v]} in {compiler.range(v)}:" for v in self.variables if v not in bound
        ]
        bound.update(self.variables)
        tests = (term for term in self.conditions if not isinstance(term, Apply))
        lines += [f"if {compiler.text(term, names)}:" for term in tests]
        for atom in self.extensions:
            loop(atom, True)
        lines.append(f"yield ({''.join(f'{names[v]},' for v in self.columns)})")
        return compiler.function((), [" " * depth + line for depth, line in enumerate(lines)])


@dataclass(frozen=True, slots=True)
class Slice:
    """A part of the language: without `hidden` symbols and sorts, and perhaps without `joins` of
    two records, as in origins."""

    hidden: Collection[Symbol | Sort] = ()
    joins: bool = True


WHOLE = Slice()


class Records:
    """The records of a model. Some reachable `states` show which fields belong together.

    `subjects`: what lemmas quantify over. `origins`: what they may say exists. `symbols`: the
    variables, constants and histories that the properties depend on, as far as the `part` has them.
    """

    def __init__(self, model: Model, states: Sequence[State], part: Slice = WHOLE) -> None:
        self.model, self.compiler, self._states = model, Compiler(model), states
        self.hidden = part.hidden
        self.symbols = [symbol for symbol in cone(model) if symbol not in part.hidden]
        self.related = related_columns(model)
        self._below = cache(self._find_below)
        self._requests = cache(lambda reply: [*self._find_requests(reply)])
        every = acknowledgements(model, self._is_bounded) if part.joins else []
        self.acknowledgements = [one for one in every if one.message not in part.hidden]
        self._plain = {
            atom.symbol: self._history(atom)
            for atom in self._atoms((s for s in self.symbols if s.is_history), "c")
        }
        self.subjects = [
            *(replace(self._with_request(r)) for r in self._plain.values()),
            *self._stored(),
        ]
        stored = (
            replace(r) for r in self.subjects if r.atom and not (r.held or r.atom.symbol.is_history)
        )
        certificates = (r for one in self.acknowledgements for r in self._certificates(one))
        origins = [*map(self._as_origin, self._plain.values()), *stored, *certificates]
        self.origins = origins if part.joins else []

    def state_columns(self, record: Record, term: Term) -> set[Column]:
        """Return the columns of the state that hold the value of a term of a record."""
        if isinstance(term, Apply):
            return {(term.symbol, RESULT)}
        atoms = [
            atom
            for whole in (*record.conditions, *record.extensions)
            for atom in subterms(whole)
            if isinstance(atom, Apply)
        ]
        if not atoms:
            sorts = tuple(variable.sort for variable in record.variables)
            atoms = [Apply(s, record.variables) for s in self.symbols if s.arguments == sorts]
        rigid = (a.arguments for a in atoms if not a.symbol.mutable and a.symbol.kind != "member")
        same = {term}.union(*(row for row in rigid if term in row))
        return {(a.symbol, i) for a in atoms for i, x in enumerate(a.arguments) if x in same}

    def _is_bounded(self, message: Symbol, column: int, variable: Symbol) -> bool:
        rows, values = self.compiler.index[message], self.compiler.index[variable]
        return all(
            row[column] <= state.tables[values][row[:1]]
            for state in self._states
            for row in state.tables[rows]
        )

    def _atoms(self, symbols: Iterable[Symbol], prefix: str) -> Iterator[Apply]:
        """Yield the rows of some symbols. Their tags are columns like any other here."""
        return records(self.model, symbols, lambda i, sort: Var(f"{prefix}{i}", sort), split="")

    def _history(self, atom: Apply) -> Record:
        symbol, row = atom.symbol, variables_in(atom.arguments)
        extensions = []
        for column, field in enumerate(row):
            successor = self.model.counters.get(field.sort)
            if successor is not None and self._is_incremented(symbol, column, successor):
                extensions.append(Apply(successor, (field, Var(f"n{column}", field.sort))))
            for one in (d for d in self.model.sorts_of(SetSort) if d.sort == field.sort):
                element = formals_for(one.member.arguments[:-1], f"e{column}_")
                extensions.append(Apply(one.member, (*element, field)))
        return Record(self.compiler, row, (atom,), tuple(extensions))

    def _is_incremented(self, message: Symbol, column: int, successor: Symbol) -> bool:
        """Whether a receiver takes the successor of a field."""
        return any(
            isinstance(term, Apply)
            and term.symbol == successor
            and term.arguments[0] == row.arguments[column]
            for action in self.model.actions
            for row in received(action)
            if row.symbol == message
            for whole in terms_of(action)
            for term in subterms(whole)
        )

    def _find_requests(self, reply: Symbol) -> Iterator[tuple[Record, dict[int, int], set[int]]]:
        """Yield the messages that a reply answers, the reply's column for those columns that it
        repeats, and the columns whose order decides whether it is sent."""
        for action in self.model.actions:
            for update, row in product(action.updates, received(action)):
                if update.symbol == reply and row.symbol in self._plain and row.symbol != reply:
                    pairs = comparisons(action.unfolded(action.guard, update.value))
                    ordered = {left for left, _, is_order in pairs if is_order}
                    request = self._plain[row.symbol]
                    deciding = {i for i, field in enumerate(row.arguments) if field in ordered}
                    yield request, self._repeated(self._plain[reply], request), deciding

    def _repeated(self, reply: Record, request: Record) -> dict[int, int]:
        """Return the most columns of a request that each sampled reply repeats, and where."""
        pairs = [
            (i, k)
            for (i, x), (k, y) in product(enumerate(request.columns), enumerate(reply.variables))
            if x.sort == y.sort
        ]
        common = {frozenset(pairs)}
        for state in self._states:
            for row in reply.rows(state):
                here = ({(i, k) for i, k in pairs if x[i] == row[k]} for x in request.rows(state))
                meets = {known.intersection(one) for one in here for known in common}
                common = {one for one in meets if not any(one < other for other in meets)} or common
        return dict(sorted(max(common, key=lambda one: (len(one), sorted(one))), reverse=True))

    def _as_origin(self, record: Record) -> Record:
        """That somebody has sent an acknowledgement says less than its request or certificate."""
        for one in self.acknowledgements:
            if record.atom is not None and record.atom.symbol == one.message:
                own = (v for i, v in enumerate(record.columns) if i not in one.columns)
                return replace(record, required=(frozenset(own),))
        return record

    def descends(self, subject: Record, used: Collection[Var]) -> bool:
        """Whether some columns of a message are always below another one that is not among them.

        Origins of such columns form chains, which end only in a finite instance.
        """
        if subject.atom is None or not subject.atom.symbol.is_history:
            return False
        return any(low in used and high not in used for low, high in self._below(subject))

    def _find_below(self, subject: Record) -> list[tuple[Var, Var]]:
        rows = {row for state in self._states for row in subject.rows(state)}
        return [
            (low, high)
            for (i, low), (k, high) in product(enumerate(subject.variables), repeat=2)
            if low.sort == high.sort and low.sort in self.model.orders
            if all(row[i] <= row[k] for row in rows) and any(row[i] < row[k] for row in rows)
        ]

    def _with_request(self, reply: Record) -> Record:
        """Extend an acknowledgement by the fields of its request that its sender has compared."""
        assert reply.atom is not None
        if all(one.message != reply.atom.symbol for one in self.acknowledgements):
            return reply
        for request, repeated, deciding in self._requests(reply.atom.symbol):
            known = {request.columns[i] for i in repeated}
            known.update(
                *(free_variables(a) for a in request.extensions if a.arguments[-1] in known)
            )
            if repeated and any(request.columns[i] not in known for i in deciding):
                assert request.atom is not None
                row = tuple(
                    reply.variables[repeated[i]] if i in repeated else Var(f"r{i}", field.sort)
                    for i, field in enumerate(request.variables)
                )
                return replace(
                    reply, extensions=(*reply.extensions, Apply(request.atom.symbol, row))
                )
        return reply

    def asks(self, subject: Record, one: Acknowledgement) -> list[dict[Var, int]]:
        """Return where a record has the columns of an acknowledgement, if that answers it.

        An acknowledgement without a request stands for itself.
        """
        if subject.atom is None:
            return []
        requests = self._requests(one.message)
        if not requests and subject.atom.symbol == one.message:
            return [{variable: column for column, variable in one.columns.items()}]
        return [
            {one.columns[k]: i for i, k in repeated.items() if k in one.columns}
            for request, repeated, _ in requests
            if request.atom == subject.atom
        ][:1]

    def _certificates(self, one: Acknowledgement) -> Iterator[Record]:
        """Yield the certificate, and each request that has one."""
        requests = {request: repeated for request, repeated, _ in self._requests(one.message)}
        columns = tuple(one.columns.values())
        named = tuple(frozenset([v]) for v in columns if requests and v.sort in self.model.orders)
        yield Record(self.compiler, columns, (one.certified,), required=named)
        for request, repeated in requests.items():
            fields = {k: request.columns[i] for i, k in sorted(repeated.items(), reverse=True)}
            given: dict[Var, Term] = {v: fields[k] for k, v in one.columns.items() if k in fields}
            rest = [v for v in one.columns.values() if v not in given]
            if sum(field.sort in self.model.orders for field in given) + len(rest) > 1 or any(
                field.sort not in self.model.orders for field in request.variables[2:]
            ):
                parts = request.parts([fields[k] for k in one.columns if k in fields])
                variables = dict.fromkeys(v for part in parts for v in occurrences(part))
                conditions = (*parts, instantiate(one.certified, given))
                yield Record(self.compiler, (*variables, *rest), conditions)

    def _stored(self) -> Iterator[Record]:
        """Yield the nodes, the keys of their maps, and the rows of their sets and options."""
        roles = {declaration.sort for declaration in self.model.sorts_of(RoleSort)}
        keyed = {}
        for atom in self._atoms((s for s in self.symbols if not s.is_history), "k"):
            symbol, row = atom.symbol, variables_in(atom.arguments)
            held = bool(symbol.holder)
            alone = not roles.isdisjoint(symbol.arguments[held:])
            if symbol.result == BOOL and len(row) > held:
                yield Record(self.compiler, row, (atom,), (), held, alone)
                row = row[:held]
            for keys in filter(None, (row[:held], row)):
                alone = not roles.isdisjoint(v.sort for v in keys[held:])
                keyed[keys, held] = Record(self.compiler, keys, (), (), held, alone)
        yield from keyed.values()
