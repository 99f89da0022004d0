"""Choosing what a written liveness proof needs besides its steps.

The steps are proved in their order, with the derived lemmas on demand. Where an obligation fails
at a call, its form says which of the steps in `model/liveness/additions.py` would help. That one is
added, and the proof goes on. The result is no verdict: the longer proof is checked like any other.

Needed by `READS_BACK` in tests/features/liveness_proofs/test_additions.py.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from itertools import groupby
from typing import NamedTuple

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.deadline import Deadline, OutOfTime
from accordant.diagnostics import SpecError
from accordant.inference.derived import Writer, candidates, declarations, scopes, timer_facts
from accordant.inference.derived.analysis import Candidate, Kind
from accordant.model.added_steps import Addition, Additions
from accordant.model.liveness.additions import Extended, contradictions, extended
from accordant.model.liveness_rule import EVENT, reduced, step_name
from accordant.model.system import Action, Axiom, CallSite, Eventuality, Model, Requested
from accordant.model.term import FALSE, TRUE, Sum, Term, subterms
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import on_demand
from accordant.prove.obligations import Context, CounterexampleFinder
from accordant.verdict import Obligation

_DERIVATION = 10.0
"""The most work for reading the lemmas off the code."""

_LARGER = 2.0
"""The work for a failing step in the larger instances. Without one, a step is repaired too."""

_KINDS = (Kind.FACT, Kind.CARRIED, Kind.CASES)
"""The derived lemmas that are offered, in this order. The others are about safety claims."""

_DEPTH = 2
"""The most answers that one added step is about."""


class _Lemma(NamedTuple):
    kind: Kind
    formula: Term
    text: str


class _Failure(NamedTuple):
    """A failed obligation of the step with some `origin`; see `Extended`."""

    origin: int | Addition | None
    obligation: Obligation


class AdditionSearch:
    """The search for the additions with which the proof of one claim gets furthest."""

    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        facts: Sequence[Axiom],
        cache: Cache,
        seed: int,
        deadline: Deadline,
    ) -> None:
        self._model = model
        self._claim = claim
        self._facts = facts
        self._cache = cache
        self._seed = seed
        self._deadline = deadline
        self._lemmas: list[_Lemma] = []
        self._needed: list[_Lemma] = []
        self._added: list[Addition] = []
        self._tried: set[Addition] = set()
        self._guessed: set[tuple[int, str]] = set()
        self.has_failed = False
        """Whether some step was still open when the search ended."""

    def run(self, unproved: Sequence[Obligation], *, derive: bool) -> Additions:
        """Return the additions. As the proof is written, some obligations are `unproved`.

        Unless it may `derive` lemmas, it gets only those about timers.
        """
        reserve = []
        if derive:
            self._lemmas = _derived(self._model, self._deadline)
            # Few proofs need these, and the others become harder to recheck with them.
            reserve = _stated(self._model, scopes.lemmas(self._model))
        self._lemmas += (_Lemma(Kind.FACT, fact, "") for fact in timer_facts(self._model))
        self._guess(self._still_failing(unproved))
        while (failures := self._attempt()) and self._deadline.remaining > 0:
            if not (self._repair(failures) or self._retract(failures)):
                if not reserve:
                    break
                self._lemmas, reserve = self._lemmas + reserve, []
        self.has_failed = bool(failures) or self._deadline.remaining <= 0
        formulas = tuple(lemma.formula for lemma in self._needed)
        return Additions(tuple(self._added), formulas, "".join(one.text for one in self._needed))

    @property
    def likely(self) -> tuple[Term, ...]:
        """The derived lemmas that no attempt has dropped. Only those that it needed are proved."""
        return tuple(lemma.formula for lemma in self._lemmas)

    def _still_failing(self, unproved: Sequence[Obligation]) -> list[Obligation]:
        """Return those that a step breaks in spite of the lemmas. A needless remedy can be huge."""
        longer = extended(self._model, self._claim, [], [one.formula for one in self._lemmas])
        problem = reduced(self._model, longer.claim)
        numbers = enumerate(longer.origins, 1)
        names = {
            step_name(self._claim, origin): step_name(self._claim, number)
            for number, origin in numbers
            if isinstance(origin, int)
        }
        actions = {action.name: action for action in problem.actions}
        finder = CounterexampleFinder(Context(problem, problem.properties, (*self._facts,)))

        def fails(one: Obligation) -> bool:
            if one.action is None or (name := names.get(one.name)) is None:
                return False
            action = actions.get(one.action.name.replace(one.name, name))
            return action is None or any(finder.failing([Obligation(one.kind, name, action)]))

        return [*filter(fails, unproved)]

    def _guess(self, unproved: Sequence[Obligation]) -> None:
        """Add the remedies for all failures of the written proof at once, which saves attempts."""
        claim = self._claim
        numbers = {step_name(claim, n): n for n in range(1, len(claim.proof) + 1)}
        for obligation in unproved:
            if obligation.name in numbers and obligation.action is not None:
                for addition in self._remedies(numbers[obligation.name], obligation.action):
                    self._add(addition)
        self._guessed = set(map(_subject, self._added))

    def _retract(self, failures: Sequence[_Failure]) -> bool:
        """Take back the guesses that have failed, since a lemma may do instead; return if any."""
        failed = {_subject(origin) for origin, _ in failures if isinstance(origin, Addition)}
        wrong = failed & self._guessed
        self._guessed -= wrong
        self._added = [one for one in self._added if _subject(one) not in wrong]
        self._tried = {one for one in self._tried if _subject(one) not in wrong}
        return bool(wrong)

    def _attempt(self) -> list[_Failure]:
        """Return the failures of the first group of steps that has any."""
        formulas = [lemma.formula for lemma in self._lemmas]
        longer = extended(self._model, self._claim, self._added, formulas)
        origins = {step_name(self._claim, n): one for n, one in enumerate(longer.origins, 1)}
        names = [name for name, origin in origins.items() if origin is None]
        lemmas = dict(zip(names, self._lemmas, strict=True))
        offers = [{name for name in names if lemmas[name].kind is kind} for kind in _KINDS]
        problem = reduced(self._model, longer.claim)
        options = VerifyOptions(cache=self._cache, seed=self._seed, counterexample_seconds=_LARGER)
        proofs = on_demand(problem, self._facts, names, lambda _: offers, options)
        roots: list[str] = []
        needed: Set[str] = set()
        for group in _groups(longer):
            roots += group
            needed = proofs.select(roots, self._deadline)
            if proofs.failed:
                break
        self._needed = [lemma for name, lemma in lemmas.items() if name in needed]
        self._lemmas = [lemma for name, lemma in lemmas.items() if name not in proofs.dropped]
        return [_Failure(origins.get(one.name), one) for one in proofs.failed]

    def _repair(self, failures: Sequence[_Failure]) -> bool:
        """Change the additions so that some failures may go away; return whether any changed."""
        before = [*self._added]
        for origin, obligation in failures:
            action = obligation.action
            if isinstance(origin, int) and not (action and any(self._remedies(origin, action))):
                return False  # the written step is wrong, whatever is added
        for origin, obligation in failures:
            if origin is None or (isinstance(origin, Addition) and origin not in self._added):
                continue
            if isinstance(origin, Addition) and origin.kind == "dead end":
                self._added.remove(origin)  # the task can get out of that state in another way
            elif isinstance(origin, Addition) and self._fails_at_first(origin, obligation):
                invariant = replace(origin, kind="invariant")
                if self._add(invariant):
                    self._added.remove(origin)
            elif obligation.action is not None:
                for addition in self._remedies(origin, obligation.action):
                    self._add(addition)
        return self._added != before

    def _fails_at_first(self, addition: Addition, obligation: Obligation) -> bool:
        """Whether an added `always` fails because the tail may begin with its answer under way."""
        action = obligation.action
        is_in_a_state = action is not None and not action.role
        return addition.kind == "precondition" and is_in_a_state

    def _remedies(self, origin: int | Addition, action: Action) -> Iterator[Addition]:
        """Yield the steps that may help where an action breaks the step with some origin."""
        request = action.trigger.request if isinstance(action.trigger, Requested) else None
        number = origin.step if isinstance(origin, Addition) else origin
        kind = self._claim.proof[number - 1].kind
        is_invariant = isinstance(origin, Addition) and origin.kind == "invariant"
        is_in_the_tail = kind not in ("inductive", "meanwhile") and not is_invariant
        for site in self._model.calls:
            for name in self._answers(site):
                is_delivered = request == site.answered and action.name.partition(" (")[0] == name
                if is_delivered:
                    yield from self._at_an_answer(origin, name, action)
                # A `never` mostly says that its call leads to what an earlier step has excluded.
                if is_in_the_tail and (request == site.runs or (is_delivered and kind == "never")):
                    for breaks in contradictions(self._claim, number):
                        yield Addition("dead end", number, (name,), breaks)

    def _at_an_answer(
        self, origin: int | Addition, name: str, action: Action
    ) -> Iterator[Addition]:
        if isinstance(origin, Addition):
            if origin.kind in ("precondition", "invariant") and len(origin.answers) < _DEPTH:
                yield replace(origin, answers=(*origin.answers, name))
        elif self._claim.proof[origin - 1].kind != "every":
            yield Addition("precondition", origin, (name,))
        elif action.name.endswith(f"{EVENT})"):
            yield Addition("last set", origin, (name,))
        else:
            yield Addition("earlier set", origin, (name,))

    def _answers(self, site: CallSite) -> list[str]:
        """Return the names of the actions that deliver the answer to a call."""
        return [
            action.name
            for action in self._model.actions
            if isinstance(action.trigger, Requested) and action.trigger.request == site.answered
        ]

    def _add(self, addition: Addition) -> bool:
        """Add a step, unless it was tried, says nothing, or has a form that the rule refuses."""
        if addition in self._tried or self._is_known(addition):
            return False
        self._tried.add(addition)
        try:
            longer = extended(self._model, self._claim, [*self._added, addition])
            if longer.claim.proof[longer.origins.index(addition)].formula in (TRUE, FALSE):
                return False
            reduced(self._model, longer.claim)
        except SpecError:
            return False
        self._added.append(addition)
        return True

    def _is_known(self, addition: Addition) -> bool:
        """Whether the same dead end is excluded before an earlier step."""
        earlier = (replace(addition, step=number) for number in range(1, addition.step))
        return addition.kind == "dead end" and any(one in self._added for one in earlier)


def _subject(addition: Addition) -> tuple[int, str]:
    """Return the written step and the answer that an addition is about."""
    return addition.step, addition.answers[0]


def _groups(longer: Extended) -> Iterator[list[str]]:
    """Yield the names of the steps in groups, in order. Those of a group may use each other."""
    claim = longer.claim
    own = [n for n, origin in enumerate(longer.origins, 1) if origin is not None]
    kinds: Mapping[int, str] = {number: claim.proof[number - 1].kind for number in own}
    yield [step_name(claim, n) for n in own if kinds[n] == "inductive"]
    yield [f"{claim.name}: premise", *(step_name(claim, n) for n in own if kinds[n] == "meanwhile")]
    later = (n for n in own if kinds[n] not in ("inductive", "meanwhile"))
    for kind, numbers in groupby(later, kinds.__getitem__):
        names = [step_name(claim, number) for number in numbers]
        yield from [names] if kind == "always" else ([name] for name in names)
    yield [step_name(claim, 0)]


def _derived(model: Model, deadline: Deadline) -> list[_Lemma]:
    """Return the derived lemmas that can be written, since a certificate has them as text."""
    try:
        return _stated(model, candidates(model, deadline.after_work(_DERIVATION)))
    except OutOfTime:
        return []


def _stated(model: Model, found: Iterable[Candidate]) -> list[_Lemma]:
    writer = Writer(model)
    lemmas: dict[str, _Lemma] = {}
    for candidate, written in declarations(model, (c for c in found if c.kind in _KINDS)).items():
        formula = writer.plain(candidate.formula)
        if written.text and not any(isinstance(part, Sum) for part in subterms(formula)):
            lemmas.setdefault(written.name, _Lemma(candidate.kind, formula, written.text))
    return [*lemmas.values()]
