"""The facts of each holder, by forward dataflow.

A holder has the facts that are common to all its creations. A step that finds a holder in its guard
knows these facts, and passes them on to the holders that it makes.
"""

import pickle
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence, Set
from functools import reduce

from accordant.cache import Cache, key_of
from accordant.deadline import Deadline
from accordant.inference.derived.analysis.bounds import Bound, Gaps, Orders, between
from accordant.inference.derived.analysis.holders import Holder, holders_of, tasks_of
from accordant.inference.derived.analysis.literals import (
    applications,
    is_contradictory,
    literals_of,
    matched,
    same_contents,
    solved,
    substituted,
)
from accordant.inference.derived.analysis.literals import cases as cases_of
from accordant.inference.derived.analysis.paths import Path, paths_of
from accordant.inference.derived.analysis.stability import Move, Stability
from accordant.inference.derived.analysis.stages import Stages
from accordant.inference.derived.analysis.transfer import Creation, Facts, Transfer, made
from accordant.model.clocks import rounded
from accordant.model.formulas.forms import instantiate, rebuild
from accordant.model.formulas.operations import contains
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    ZERO,
    Apply,
    Number,
    Operation,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    free_variables,
)

type _Premise = tuple[Holder, dict[Var, Term], list[Term]]
"""A holder, values for its variables, and its premise with these."""

_VISITS = 4
"""After so many changes the facts of a holder can only become fewer, so that the analysis ends."""


class Flow:
    """The analysis of one model. Raises `OutOfTime` at the `deadline`.

    `facts` has no entry for a holder that no step makes. `cases` has those of each creation.
    `always` has for the holder of a variable's value the facts that hold of its initial value too.
    `steps` are the paths through the code of each task, with the labels at which they may end.
    """

    def __init__(self, model: Model, deadline: Deadline, cache: Cache | None = None) -> None:
        self.model, self.orders, self.deadline = model, Orders(model), deadline
        self.tasks = tasks_of(model)
        self.paths: list[Path] = []
        for action in (action for action in model.actions if not action.raises):
            deadline.check()
            self.paths += paths_of(model, action)
        self.steps = {
            task: {path: task.ends(path) for path in self.paths if task.is_continued_by(path)}
            for task in self.tasks
        }
        self.holders = [*holders_of(model, self.paths, self.steps)]
        self._about: dict[Symbol, list[Holder]] = {}
        for holder in self.holders:
            self._about.setdefault(holder.row.symbol, []).append(holder)
        self._premises: dict[Term, list[_Premise]] = {}
        self._instances: dict[tuple[Facts, tuple[tuple[Var, Term], ...]], list[Term]] = {}
        self._written: dict[int, list[Term]] = {}
        self._subjects: dict[Apply, list[tuple[Holder, dict[Var, Term]]]] = {}
        self._creations = {holder: [*self._creations_of(holder)] for holder in self.holders}
        self.facts: dict[Holder, Facts] = {}
        self.cases: dict[Holder, list[Facts]] = {}
        self.always: dict[Holder, Facts] = {}
        stages = Stages(model, self.paths, {s for task in self.tasks for s in task.symbols})
        self.stability = Stability(self.orders, stages, self.paths, self.known)
        self._recall_or_solve(cache, "first facts")
        # That a variable only grows may follow from a fact, such as that it is below a clock.
        better = Stability(self.orders, stages, self.paths, self.known)
        if better.moves != self.stability.moves:
            self.stability = better
            self._recall_or_solve(cache, "refined facts")

    def _recall_or_solve(self, cache: Cache | None, label: str) -> None:
        """Find the facts. No claim affects them, so they outlast an edit of the invariants."""
        if cache is None:
            self._solve()
            return
        key = key_of(label, self.model.without_claims)
        if (stored := cache.get(key, bytes)) is None:
            self._solve()
            numbers = {holder: number for number, holder in enumerate(self.holders)}
            rows = [
                (numbers[holder], facts, self.cases[holder], self.always.get(holder))
                for holder, facts in self.facts.items()
            ]
            cache.put(key, pickle.dumps(rows))
            return
        self.facts = {}
        self.cases = {}
        self.always = {}
        for number, facts, cases, always in pickle.loads(stored):
            holder = self.holders[number]
            self.facts[holder] = facts
            self.cases[holder] = cases
            if always is not None:
                self.always[holder] = always

    def _creations_of(self, holder: Holder) -> Iterator[Creation]:
        task, renaming = holder.task, {variable: made(variable) for variable in holder.variables}
        for path in self._paths_to(holder):
            self.deadline.check()
            values: dict[Var, Term] = {**renaming}
            if task is not None:
                who = zip(task.who, task.instance(path) or (), strict=True)
                values |= {column: term for column, term in who if isinstance(column, Var)}
            premise = [substituted(literal, values) for literal in holder.premise]
            making = path.making([*renaming.values()], premise, kept=task is not None)
            for own, rest in ((own, one) for own, whole in making for one in _by_element(whole)):
                given = (*path.literals, *rest, *_rewritten_rows(holder, rest))
                unknown = (*path.action.parameters[::-1], *renaming.values())
                further, literals = solved(unknown, (*given, *same_contents(given)))
                whole = {
                    made(variable): substituted(substituted(value, own), further)
                    for variable, value in values.items()
                }
                if not is_contradictory({*literals}):
                    yield Creation(holder, path, further | whole, literals)

    def _paths_to(self, holder: Holder) -> Iterator[Path]:
        """Yield the paths that may make a holder."""
        task = holder.task
        if task is None:
            read = {applied.symbol for applied in applications(holder.premise)}
            yield from (path for path in self.paths if not read.isdisjoint(path.updates))
        elif holder.answered:
            answering = (path for path in self.paths if task.flags[0] in path.updates)
            own = (path for path in answering if path.gains[task.flags[0]])
            yield from (path for path in own if task.origin(path) == holder.label)
        else:
            yield from (path for path, ends in self.steps[task].items() if holder.label in ends)

    def _solve(self) -> None:
        transfer = Transfer(self.model, self.orders, self.stability)
        self.facts, self.cases = {}, {}
        self.always = {one: Facts((), gaps) for one in self.holders if (gaps := self._least(one))}
        last: dict[int, tuple[list[Term], Facts]] = {}
        changes, before = Counter[Holder](), -1
        while before != changes.total():
            before = changes.total()
            for holder in self.holders:
                self.deadline.check()
                cases = []
                for creation in self._creations[holder]:
                    if (known := self._before(creation)) is None:
                        continue
                    if id(creation) not in last or last[id(creation)][0] != known:
                        self.deadline.check(1e-4 * len(known))
                        last[id(creation)] = known, transfer.facts(creation, known)
                    cases.append(last[id(creation)][1])
                if cases and self._update(holder, cases, widens=changes[holder] >= _VISITS):
                    changes[holder] += 1

    def _update(self, holder: Holder, cases: list[Facts], *, widens: bool) -> bool:
        """Give a holder the facts of some cases; return whether that is a change."""
        old, new = self.facts.get(holder), reduce(Facts.meet, cases)
        if old is not None and widens:
            same = {
                pair: gap for pair, gap in old.gaps.items() if new.gaps.get(pair, gap - 1) >= gap
            }
            new = Facts(old.meet(new).literals, same)
        self.cases[holder] = cases
        if old is not None and ({*old.literals}, old.gaps) == ({*new.literals}, new.gaps):
            return False
        self.facts[holder] = new
        if holder.subject is not None:
            gaps = {
                pair: gap
                for pair, whole in new.gaps.items()
                if holder.subject in pair
                for gap in dict.fromkeys((min(whole, 0), whole))
                if self._holds_initially(Bound(*pair, gap))
            }
            self.always[holder] = Facts((), gaps | self._least(holder))
        return True

    def _least(self, holder: Holder) -> Gaps:
        """Return that an integer which never falls is at least its initial value."""
        if (subject := holder.subject) is None:
            return {}
        first = next(one.value for one in self.model.initial if one.symbol == subject.symbol)
        moves = {*self.stability.moves.get(subject.symbol, {}).values()} - {Move(0)}
        is_rising = moves == {Move.RISE}
        return {(ZERO, subject): first.value} if is_rising and isinstance(first, Number) else {}

    def _holds_initially(self, bound: Bound) -> bool:
        """Whether a bound holds in the initial state, with the clocks at zero."""
        initial = {update.symbol: update for update in self.model.initial}

        def value(term: Term) -> Term:
            if rounded(term) is not None:
                return ZERO
            if isinstance(term, Apply) and (update := initial.get(term.symbol)):
                return instantiate(
                    update.value, dict(zip(update.formals, term.arguments, strict=True))
                )
            return rebuild(term, value)

        low, high = value(bound.low), value(bound.high)
        is_least = low == high or (isinstance(low, Apply) and low.symbol.kind == "zero")
        if is_least and bound.gap <= 0:
            return True
        return self.orders.formula(between(low, high, bound.gap)) == TRUE

    def _before(self, creation: Creation) -> list[Term] | None:
        """Return what is known before a creation; None if it needs a holder that nothing makes."""
        if any(holder not in self.facts for holder, _ in self._found(creation.literals)):
            return None
        if id(creation) not in self._written:
            self._written[id(creation)] = _written_values(creation)
        known = self.known([*creation.literals, *self._written[id(creation)]])
        return None if is_contradictory({*known}) else known

    def known(self, terms: Sequence[Term], without: Holder | None = None) -> list[Term]:
        """Return the literals among some terms, and the facts of the other holders in them."""
        self.deadline.check(3e-5 * len(terms))
        known = dict.fromkeys(term for term in terms if term.sort == BOOL)
        for _ in range(2):  # the facts of a task name the locals that have facts of their own
            for holder, values in [*self._found([*known])]:
                if holder in self.facts and holder is not without:
                    known |= dict.fromkeys(self._instance(self.facts[holder], values))
        known |= dict.fromkeys(self.always_of([*terms, *known]))
        return [literal for literal in known if literal != TRUE]

    def always_of(self, terms: Sequence[Term]) -> Iterator[Term]:
        """Yield what always holds of the values of variables that some terms read."""
        free = set[Var]().union(*map(free_variables, terms))
        for applied in applications(terms):
            for holder, values in self._holders_of_value(applied):
                if holder in self.always and free_variables(applied) <= free:
                    yield from self._instance(self.always[holder], values)

    def _holders_of_value(self, applied: Apply) -> list[tuple[Holder, dict[Var, Term]]]:
        """Return the holders whose subject is an entry, with the values of their variables."""
        found = self._subjects.get(applied)
        if found is None:
            found = self._subjects[applied] = [
                (holder, values)
                for holder in self._about.get(applied.symbol, ())
                if holder.subject is not None
                and (values := matched(holder.row, applied, holder.variables)) is not None
            ]
        return found

    def _instance(self, facts: Facts, values: dict[Var, Term]) -> list[Term]:
        if (key := (facts, (*values.items(),))) not in self._instances:
            self._instances[key] = [substituted(one, values) for one in facts.formulas(self.orders)]
        return self._instances[key]

    def _found(self, literals: Sequence[Term]) -> Iterator[tuple[Holder, dict[Var, Term]]]:
        """Yield the holders whose premises are among some literals, each with its values."""
        known = {*literals}
        rows: dict[Symbol, list[Term]] = {}
        for literal in literals:
            if type(literal) is Apply:
                rows.setdefault(literal.symbol, []).append(literal)
        for literal in literals:
            if literal not in self._premises:
                self._premises[literal] = [*self._ending_with(literal)]
            for holder, values, premise in self._premises[literal]:
                if holder.is_joint:
                    yield from _completed(holder, values, premise, known, rows)
                elif known.issuperset(premise):
                    yield holder, values
                elif type(test := premise[0]) is Operation:  # an element of a field
                    unknown = [one for one in holder.variables if one not in values]
                    elements = (matched(test, one, unknown) for one in literals)
                    yield from ((holder, values | one) for one in elements if one is not None)

    def _ending_with(self, literal: Term) -> Iterator[_Premise]:
        """Yield the premises of which a literal can be the last part."""
        for applied in applications([literal]):
            for holder in self._about.get(applied.symbol, ()):
                found = matched(holder.row, applied, free_variables(holder.row))
                if found is not None:
                    values = {v: term for v, term in found.items() if v in holder.variables}
                    premise = [substituted(part, values) for part in holder.premise]
                    if premise[-1] == literal:
                        yield holder, values, premise


def _by_element(literals: tuple[Term, ...]) -> Sequence[tuple[Term, ...]]:
    """Return the cases in which a field's new set has an element: it had it, or has gained it."""

    def spelled(term: Term) -> Term:
        match term:
            case Operation(operator="contains", arguments=(Operation() as whole, *element)):
                if whole.operator == "+":
                    return disjunction(spelled(contains(one, element)) for one in whole.arguments)
                if whole.operator == "entry" and len(whole.arguments) == len(element):
                    return conjunction(map(equal, element, whole.arguments))
                return FALSE if whole.operator == "empty" else term
            case _:
                return term

    plain = (*map(spelled, literals),)
    if plain == literals:
        return [literals]
    others = [one for one in literals if one in plain]
    tests = conjunction(one for one in plain if one not in literals)
    return [(*others, *case) for case in cases_of(tests)]


def _rewritten_rows(holder: Holder, literals: Sequence[Term]) -> Iterator[Term]:
    """Yield the rows from which a loop makes a holder's, with names for the fields that it sets."""
    for number, literal in enumerate(literals):
        if isinstance(literal, Quantified) and literal.kind == "exists":
            names = {old: Var(f"old {number} {old.name}", old.sort) for old in literal.variables}
            opened = [*literals_of(substituted(literal.body, {**names}))]
            if any(isinstance(row, Apply) and row.symbol == holder.row.symbol for row in opened):
                yield from opened if holder.row.symbol.unique else ()


def _written_values(creation: Creation) -> list[Term]:
    """Return the keys and values in the rows that a creation's step writes."""
    rows = (write.row for writes in creation.path.gains.values() for write in writes)
    terms = (term for row in rows for term in row if term.sort != BOOL)
    return [substituted(term, creation.values) for term in terms]


def _completed(
    holder: Holder,
    values: dict[Var, Term],
    premise: Sequence[Term],
    known: Set[Term],
    rows: Mapping[Symbol, Sequence[Term]],
) -> Iterator[tuple[Holder, dict[Var, Term]]]:
    """Yield a joint holder with values for all its variables, if its premise is `known`.

    `rows` has the known atoms by their symbol, since only an atom gives values to variables.
    """
    if not all(type(part) is Apply or part in known for part in premise):
        return
    found = {**values}
    unknown = [variable for variable in holder.variables if variable not in values]
    for part in premise:
        if isinstance(part, Apply):
            matches = (matched(part, row, unknown) for row in rows.get(part.symbol, ()))
            if (more := next((one for one in matches if one is not None), None)) is None:
                return
            found |= more
    yield holder, found
