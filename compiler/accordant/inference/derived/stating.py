"""Candidates as named lemmas: terms for the prover, and text where the language has one."""

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Set
from contextlib import suppress
from dataclasses import replace
from functools import cache
from itertools import count

from accordant.finite.domains import computed_sorts, guarding
from accordant.inference.derived.analysis import Candidate, Rows, canonical, substituted
from accordant.inference.printing import FormulaPrinter, Inexpressible, folded
from accordant.model.formulas.forms import lift_conditionals, members, quantified, rebuild
from accordant.model.system import Crashed, Model, Recovered, Started
from accordant.model.term import (
    BOOL,
    Apply,
    Element,
    Equal,
    Iff,
    Ite,
    Quantified,
    Sort,
    Term,
    Truth,
    Var,
    conjunction,
    disjunction,
    forall,
    free_variables,
    implication,
    is_larger,
    negation,
    subterms,
    symbols_of,
)
from accordant.model.term_json import FormulaReader, to_json
from accordant.prove.lemmas import Declaration

_SIZE, _DEPTH = 1500, 40
"""A larger or deeper formula is not stated."""


class Writer:
    """Rewrites formulas of a model into equivalent ones that its printer can express."""

    def __init__(self, model: Model) -> None:
        self.printer, self._rows, self._members = FormulaPrinter(model), Rows(model), members(model)
        self._phases: dict[Sort, dict[str, None]] = {}
        for action in model.actions:
            if isinstance(action.trigger, Started):
                self._phases.setdefault(action.node.sort, {})["Fresh"] = None
            elif action.trigger in (Recovered(), Crashed(stops=True)):
                self._phases.setdefault(action.node.sort, {})["Down"] = None

    def plain(self, formula: Term) -> Term:
        """Return a formula without conditionals, and with a case for each tag of a union."""
        is_about_links = any(symbol.kind == "pending" for symbol in symbols_of(formula))
        if is_about_links and self.printer.can_express(formula):
            return formula  # the printer would not recognize `pending` in another form
        return self._visit(canonical(lift_conditionals(formula)))

    def text(self, plain: Term) -> str:
        """Return a plain formula in the language; empty if that cannot express it."""
        try:
            return self.printer.render(plain, {})
        except Inexpressible:
            return ""

    def _visit(self, term: Term) -> Term:
        match term:
            case Ite(condition=test, then=then, otherwise=otherwise) if term.sort == BOOL:
                both = implication(test, then), implication(negation(test), otherwise)
                return self._visit(conjunction(both))
            case Equal(left=Apply() as phase, right=Element(name="Up", sort=sort)) if (
                phase.symbol.kind == "phase"
            ):
                others = self._phases.get(phase.arguments[0].sort, ())
                return conjunction(negation(Equal(phase, Element(name, sort))) for name in others)
            case Quantified(kind="forall", body=Iff(left=left, right=right)):  # each has a guard
                both = implication(left, right), implication(right, left)
                return self._visit(conjunction(forall(term.variables, one) for one in both))
            case Quantified():
                return self._by_cases(term)
            case _:
                return rebuild(term, self._visit)

    def _by_cases(self, term: Quantified) -> Term:
        if isinstance(term.body, Apply) and self.printer.can_express(term):
            return term  # as in `x is some`
        for row in (part for part in subterms(term.body) if isinstance(part, Apply)):
            cases = [*self._instances(row, term.variables)]
            # A case that binds nothing, as when an outer quantifier has the tag, would recur.
            if cases and all(cases):
                bodies = (substituted(term.body, values) for values in cases)
                each = (self._visit(quantified(term.kind, term.variables, body)) for body in bodies)
                return conjunction(each) if term.kind == "forall" else disjunction(each)
        return rebuild(term, self._visit)

    def _instances(self, row: Apply, variables: Collection[Var]) -> Iterator[dict[Var, Term]]:
        """Yield the values of some variables in each case that a row can be."""
        for case in self._rows.cases(row):
            changed = [
                (old, new) for old, new in zip(row.arguments, case, strict=True) if old != new
            ]
            if not any(isinstance(old, Element | Truth) for old, _ in changed):
                yield {
                    old: new for old, new in changed if isinstance(old, Var) and old in variables
                }


class Statements:
    """States candidates as lemmas of one model, with names that are not `taken`.

    Most are terms, which need not be compiled, and need not be expressible in the language. Others
    are only text: the type checker must see that a sum or a range is finite, and only a compiled
    lemma about a payload has a form in the `abstract` model.
    """

    def __init__(
        self, model: Model, taken: Collection[str] = (), abstract: Model | None = None
    ) -> None:
        self._writer = Writer(model)
        self._rewritten = cache(self._writer.plain)
        self._computed = computed_sorts(model)
        self._plain = frozenset((abstract or model).symbols)
        self._taken = {
            *self._writer.printer.reserved,
            *taken,
            *(one.name for one in model.properties),
        }
        self._numbers: defaultdict[str, Iterator[int]] = defaultdict(lambda: count(1))

    def name(self, candidate: Candidate) -> str:
        """Return a new name."""
        return self.named(candidate.subject)

    def named(self, subject: str) -> str:
        """Return a new name for a lemma about something."""
        words = "_".join(re.findall(r"[a-z0-9]+", subject.lower().replace("ghost.", "")))
        numbered = (f"derived_{words}_{number}" for number in self._numbers[words])
        self._taken.add(name := next(name for name in numbered if name not in self._taken))
        return name

    def formula(self, candidate: Candidate) -> Term | None:
        """Return what a candidate's lemma says; None if that is trivial or too large."""
        formula = self._rewritten(candidate.formula)
        return None if isinstance(formula, Truth) or is_larger(formula, _SIZE, _DEPTH) else formula

    def needs_text(self, formula: Term) -> bool:
        """Whether a lemma may have to be compiled."""
        return not (symbols_of(formula) <= self._plain and is_guarded(formula, self._computed))

    def declaration(self, name: str, formula: Term) -> Declaration | None:
        """Return a lemma with its text and its term; None if it can have neither."""
        text, term = self._writer.text(formula), ""
        if is_guarded(formula, self._computed) and not (text and self.needs_text(formula)):
            with suppress(ValueError):
                term = json.dumps(to_json(formula))
        return Declaration(name, _declared(name, text), term=term) if text or term else None


def declarations(model: Model, candidates: Iterable[Candidate]) -> dict[Candidate, Declaration]:
    """Return a declaration for each candidate that a model can have. Equal ones share it."""
    statements = Statements(model)
    found: dict[Candidate, Declaration] = {}
    known: dict[Term, Declaration | None] = {}
    for candidate in candidates:
        if (formula := statements.formula(candidate)) is None:
            continue
        if formula not in known:
            known[formula] = statements.declaration(statements.name(candidate), formula)
        if (lemma := known[formula]) is not None:
            found[candidate] = lemma
    return found


def rewritten(model: Model, lemmas: Iterable[Declaration]) -> Iterator[Declaration]:
    """Yield the lemmas of an earlier version of a spec, with the texts that their terms have now.

    A term survives edits that its text does not, such as a record's new name.
    """
    writer = Writer(model)
    reader = FormulaReader(model)
    for lemma in lemmas:
        try:
            formula = reader.formula(json.loads(lemma.term))
        except ValueError:  # it has no term, or an edit has changed the sorts in that
            yield replace(lemma, term="")
        else:
            yield replace(lemma, text=_declared(lemma.name, writer.text(formula)))


def _declared(name: str, text: str) -> str:
    return text and f"invariant {name}:\n{folded(f'    {text}')}\n"


def is_guarded(formula: Term, computed: Set[Sort]) -> bool:
    """Whether each bound integer, list or map has its values from rows or from other terms.

    Otherwise the evaluators could not check a counterexample against the formula.
    """
    for binder in (part for part in subterms(formula) if isinstance(part, Quantified)):
        own = {variable for variable in binder.variables if variable.sort in computed}
        for variable in own:
            equations = guarding(binder.body, variable, binder.kind == "exists")
            if equations is None or any(len(own & free_variables(one)) > 1 for one in equations):
                return False
    return True
