"""The IC3-style loop of `search.loop` over the finite language of `language`, with Houdini's rule.

If no lemma of the language excludes the state before the step of a counterexample to induction,
both states are assumed reachable, and the lemmas that they refute are dropped. No lemma of an
inductive invariant in the language is ever refuted that way.

There are three instances. Most lemmas are found in the first, and the rest in one with longer
orders. A large one is asked only about the obligations that the prover leaves undecided.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property, partial

from accordant.finite.steps import machine
from accordant.inference.atoms import of_all_nodes
from accordant.inference.denial import Language, Tiers, comparisons, terms_of
from accordant.inference.language import Lemma
from accordant.inference.logs import Schema
from accordant.inference.sampling import Evidence, library, sizes
from accordant.inference.search import (
    CTI,
    Claim,
    LemmaSearch,
    Proofs,
    SparseTransition,
    StepSolver,
    Stuck,
    is_existential,
    weight,
)
from accordant.model.system import Action, Model, Property
from accordant.model.term import symbols_of
from accordant.modelcheck.sizes import Scope
from accordant.prove.solvers import WORK

LEVELS = 3
"""The sizes of the language that are tried, each with one more literal."""

_UNDECIDED = 6
"""How often the prover may leave a claim undecided before it is given up."""

_REPLACED = 2
"""How often a lemma may be dropped as redundant and then found again."""

_SHORTCUTS = 16
"""The most lemmas that are added to shorten the proof of one obligation."""

_MAX_GIVEN = 40
"""The number of hypotheses at which no more are added one at a time."""

_EFFORT = 4
"""The most effort spent on refuting a lemma before it is supported with another."""


def is_applicable(model: Model) -> bool:
    """Whether the bounded language covers a model, and there is the C compiler that it takes."""
    plain = not model.byzantine and model.positions is None
    return plain and bool(of_all_nodes(model)) and library() is not None


def compares_logs(model: Model) -> bool:
    """Whether a protocol with quorums compares pairs such as (term, index) lexicographically."""
    for action in model.actions if of_all_nodes(model) else ():
        pairs = {*comparisons(terms_of(action))}
        ordered = {left.sort for left, _, is_order in pairs if is_order}
        tied = any(is_order and (left, right, False) in pairs for left, right, is_order in pairs)
        if tied and len(ordered) > 1:
            return True
    return False


def _minimal_core(
    ask: Callable[[Sequence[Claim]], Sequence[Claim] | None],
    needs: Sequence[Claim],
    free: Sequence[Claim] = (),
) -> Sequence[Claim]:
    """Return a subset of some `needs` that still has a core, with fewest that are not `free`."""
    for other in sorted((c for c in needs if c not in free), key=weight, reverse=True):
        if other in needs:
            fewer = ask([*free, *(c for c in needs if c != other)])
            needs = needs if fewer is None else fewer
    return needs


class DenialSearch(LemmaSearch):
    """Makes the `argument` for a model from lemmas of the bounded language."""

    def __init__(
        self,
        steps: StepSolver,
        proofs: Proofs,
        evidence: Evidence,
        seed: int,
        log: Callable[[str], None] = lambda text: None,
        schema: Schema | None = None,
    ) -> None:
        """`schema`: candidates about a log, of which the bounded language then says nothing."""
        super().__init__(steps, proofs, evidence, seed, log)
        self._level, self._schema = 0, schema
        self._explainer = self._language = self._tiers()
        self._is_real = False  # whether the prover's last counterexample satisfies all hypotheses
        self._hard: defaultdict[Claim, dict[Action, StepSolver]] = defaultdict(dict)
        self._kept: list[Claim] = []  # what was needed when the argument was last made smaller
        self._cti_source = steps  # the instance that has just shown a step

    def run(self) -> Stuck | None:
        """See `LemmaSearch`."""
        if self._schema is not None:
            self.argument.lemmas |= dict.fromkeys(self._schema.lemmas)
        while (broken := self._next_open()) is not None:
            claim, found = broken
            if isinstance(claim, Lemma):
                self._block_or_drop(claim, found)
            elif found is None or not self._block(claim, found):
                return Stuck(claim.name, found)
        return None

    def restart(self, seed: int) -> None:
        """Keep only the lemmas that are inductive by themselves, and allow longer ones."""
        kept = {*self.argument.closed()}
        self._drop([lemma for lemma in self.argument.lemmas if lemma not in kept])
        self._level += 1
        self._language = self._tiers()
        self._explainer, self._prepared = self._language, False
        self._supports.clear()
        self._attempts.undecided.clear()

    def _tiers(self) -> Tiers:
        language, schema = partial(Language, self._evidence, self.steps.deadline), self._schema
        if schema is None:
            return Tiers([language(self._level)])
        schema.restart()
        return Tiers([schema, *(language(0, part) for part in schema.slices[: 2 + self._level])])

    # --- instances ----------------------------------------------------------------------------

    @cached_property
    def _large(self) -> StepSolver:
        transition = self.steps.transition
        return self._instance(sizes.large(transition.model, transition.scope))

    def _instance(self, scope: Scope) -> StepSolver:
        return StepSolver(self.steps.model, scope, self.steps.deadline, SparseTransition)

    def _pools(self) -> list[list[Claim]]:
        """Return growing sets of hypotheses, so that a proof prefers those already in use."""
        argument = self.argument
        kept = (other for other in self._kept if other in argument.lemmas)
        known = [*dict.fromkeys((*argument.needed(), *kept))]
        basic = [*dict.fromkeys((*known, *filter(self._is_basic, argument.lemmas)))]
        return [known, *[basic] * (len(basic) > len(known)), argument.claims]

    def _check_induction(self, claim: Claim) -> bool:
        """Look for a step that breaks a claim: thoroughly in the first instance, briefly in others.

        To show that a greater instance has no such step takes longer than the proof for all sizes,
        so it is asked only about the actions for which the prover has failed.
        """
        argument, first, pools = self.argument, self._instances.first, self._pools()
        self._cti_source = first
        needs: Sequence[Claim] | None = argument.needs.pop(claim, None)
        if needs is None and self._is_implied(claim, pools):
            return True
        for some in pools if needs is None else ():
            if (needs := first.needed(claim, some)) is not None:
                needs = _minimal_core(partial(first.needed, claim, soon=True), needs, pools[0])
                break
        if needs is None:
            return False
        for action, steps in self._hard[claim].items():
            ask = partial(steps.needed, claim, soon=True, by=action)
            for given in (needs, *pools):
                used = ask(given)
                if not steps.has_step:
                    break
            else:
                self._cti_source = steps
                return False
            more = () if used is None else _minimal_core(ask, used, [*pools[0], *needs])
            needs = [*dict.fromkeys((*needs, *more))]
        argument.needs[claim] = tuple(needs)
        return True

    def _is_implied(self, claim: Claim, pools: Sequence[Sequence[Claim]]) -> bool:
        """Prove a safety property from lemmas in one state, which is far easier than by steps."""
        if self._schema is None or not isinstance(claim, Property) or claim.kind != "safety":
            return False
        lemmas = [[other for other in pool if isinstance(other, Lemma)] for pool in pools]
        ask = partial(self._longer.implying, claim)
        core = next((found for some in lemmas if (found := ask(some)) is not None), None)
        needs = None if core is None else self.proofs.follows(claim, _minimal_core(ask, core))
        if needs is None:
            self.proofs.forget(claim)
            return False
        self.argument.needs[claim] = tuple(needs)
        self.argument.proved.add(claim)
        return True

    def _instance_cti(self, claim: Claim) -> CTI:
        return self._cti_source.breaking(claim, others=False)

    @cached_property
    def _longer(self) -> StepSolver:
        first = self._instances.first
        scope = sizes.longer(first.transition.model, first.transition.scope)
        return first if scope == first.transition.scope else self._instance(scope)

    def _prepare_proofs(self) -> None:
        """Continue with longer orders: among three values much is inductive by accident."""
        argument, first = self.argument, self._instances.first
        self._prepared, self._kept = True, argument.needed()
        if self.steps is not self._longer:
            self.steps = self._longer
            self._log(f"continuing with {self.steps.transition.scope.describe(first.model)}")
            if self._schema is None:
                self._sample(sizes.deep(first.model, first.transition.scope))
            self._instances.grow_to(self.steps)

    def _resample(self) -> None:
        """Take no further samples: falsification and counterexamples to induction refute lemmas."""

    # --- the prover ---------------------------------------------------------------------------

    def _proves_step(self, claim: Claim, action: Action, steps: StepSolver, work: int) -> bool:
        """Try one action with a minimal core from an instance: more hypotheses slow the prover."""
        ask = partial(steps.needed, claim, soon=True, by=action)
        core = ask(self._attempts.given(claim))
        return core is not None and self.proofs.prove_step(
            claim, action, _minimal_core(ask, core), work
        )

    def _try_proof(self, claim: Claim) -> bool:
        """Prove a claim, or one more of its obligations; False if a step seems to break it."""
        argument, attempts, proofs = self.argument, self._attempts, self.proofs
        self._log(f"{len(argument.lemmas)} invariants found, {len(argument.proved)} proved")
        if claim in proofs.derived and self._is_implied(claim, self._pools()):
            return True
        hard = self._hard[claim]
        while action := proofs.open_action(claim, [*attempts.given(claim), *argument.plain]):
            if self._proves_step(claim, action, self._instances.first, WORK // 6):
                continue
            if action not in hard:
                hard[action] = self.steps
                if not self._check_induction(claim):
                    return True
            if not self._proves_step(claim, action, hard[action], WORK):
                break
        if attempts.prove(claim):
            return True
        self._is_real = True
        if (action := proofs.undecided) is None:
            return False
        # A new solver is much quicker than one that has seen all lemmas.
        steps = self._instance(self.steps.transition.scope)
        given = self._core_for_step(claim, action, steps)
        while not proofs.again(claim, given, ()):
            if proofs.undecided is not None or (found := proofs.breaking()) is None:
                break
            lacking = next(self._language.against(found, given), None)
            if lacking is None:
                return False
            if len(given) >= _MAX_GIVEN:
                break
            given.append(lacking)
        else:
            return self._keep_core(claim)
        shorter = self._shortcut(claim, action, steps)
        for some in (given,) if shorter is None else (shorter, given):
            if self._proves(claim, some, argument.plain if some is given else ()):
                return True
        if self._completes(claim, shorter or given):
            return True
        if hard.get(action) is not self._large:
            hard[action] = self._large
            if not self._check_induction(claim):
                return True
        # A finite instance may do without a lemma that a proof needs.
        settled = [other for other in argument.claims if other in argument.needs]
        if self._proves(claim, attempts.given(claim), settled):
            return True
        self._is_real = proofs.undecided is None
        return False

    def _proves(self, claim: Claim, given: Sequence[Claim], spare: Sequence[Claim]) -> bool:
        """Try the obligation that has just failed with other lemmas, and in all ways."""
        proofs = self.proofs
        proved = proofs.again(claim, given, spare) or proofs.insist(long=False, spare=True)
        return proved and self._keep_core(claim)

    def _completes(self, claim: Claim, given: list[Claim]) -> bool:
        """Add lemmas that exclude the prover's partial models, until it proves the obligation.

        That helps where every finite instance keeps a claim, say by a greatest term among nodes.
        """
        plain = self.argument.plain
        for _ in range(_UNDECIDED):
            if self.proofs.again(claim, given, plain):
                return self._keep_core(claim)
            if (found := self.proofs.breaking()) is None:
                break
            lemma = next(self._language.against(found, [*given, *plain]), None)
            if lemma is None:
                break
            given = [*given, lemma]
        return False

    def _keep_core(self, claim: Claim) -> bool:
        """Add the last unsat core to the lemmas and to the claim's hints."""
        used = [other for other in self.proofs.last_core if isinstance(other, Lemma)]
        self.argument.lemmas |= dict.fromkeys(x for x in used if x != claim)
        self._attempts.hints[claim] += used
        return True

    def _core_for_step(self, claim: Claim, action: Action, steps: StepSolver) -> list[Claim]:
        """Return a small core for an action and a claim, with few existential lemmas."""
        needs = self._attempts.given(claim)
        plain = [other for other in self.argument.plain if other in self.argument.needs]
        for other in sorted(filter(is_existential, needs), key=weight, reverse=True):
            rest = [c for c in needs if c != other]
            if other in needs:
                needs = steps.needed(claim, [*rest, *plain], soon=True, by=action) or needs
        for other in sorted(needs, key=weight, reverse=True):
            if other in needs and not is_existential(other):
                rest = [c for c in needs if c != other]
                needs = steps.needed(claim, rest, soon=True, by=action) or needs
        return needs

    def _shortcut(self, claim: Claim, action: Action, steps: StepSolver) -> list[Claim] | None:
        """Return hypotheses for an action and a claim that include no message's provenance.

        The prover gives up on long chains of witnesses. The new lemmas say directly what is at the
        end of one, and are themselves proved at the steps where the chain is short.
        """
        quorums = {quorum.member for quorum in steps.model.quorums}
        given = [
            other
            for other in self.argument.claims
            if other in self.argument.needs
            and not (is_existential(other) and quorums.isdisjoint(symbols_of(other.formula)))
        ]
        for _ in range(_SHORTCUTS):
            if (needs := steps.needed(claim, given, by=action)) is not None:
                for other in sorted(needs, key=weight, reverse=True):
                    rest = [c for c in needs if c != other]
                    needs = steps.needed(claim, rest, soon=True, by=action) or needs
                return needs
            found = replace(steps.breaking(claim, others=False), plain=True)
            if (lemma := next(self._language.against(found, given), None)) is None:
                return None
            if not self._evidence.falsify(lemma, _EFFORT):
                given.append(lemma)
        return None

    def _prover_cti(self, claim: Claim) -> CTI | None:
        self._attempts.undecided[claim] += not self._is_real
        return self.proofs.breaking() if self._attempts.undecided[claim] <= _UNDECIDED else None

    # --- finding lemmas -----------------------------------------------------------------------

    def _block_or_drop(self, lemma: Lemma, found: CTI | None) -> None:
        asked = len(self._supports[lemma].asked)
        # That an instance can do without a lemma says little once the prover needs it.
        doubtful = found is None or (asked > 0 if found.whole else not self._is_real)
        is_due = asked % _EFFORT == (_EFFORT - 1 if self._is_basic(lemma) else 0)
        if is_due and self._falsify(lemma, min(1 + asked, _EFFORT)):
            return
        if doubtful and self._replace(lemma):
            return
        if found is not None and self._block(lemma, found):
            return
        refuted = []
        if found is not None and (found.whole or self._is_real):
            step = found.step
            after = machine(self.steps.model).apply(step.action, found.state, step.arguments)
            refuted = self._language.suppose((found.state, after), self.argument.lemmas)
        if lemma not in refuted:
            self._language.avoid(lemma)
        self._drop({lemma: None, **dict.fromkeys(refuted)})

    def _is_basic(self, lemma: Lemma) -> bool:
        return self._schema is not None and self._schema.is_basic(lemma)

    def _replace(self, lemma: Lemma) -> bool:
        """Drop a lemma and all that need it, unless that would drop a wanted claim."""
        argument, support = self.argument, self._supports[lemma]
        if support.replaced >= _REPLACED or self._is_basic(lemma):
            return False
        gone, needs = {lemma: None}, dict(argument.needs)
        order = [claim for claim in argument.needed()[::-1] if claim in needs]
        while dependents := [c for c in order if c not in gone and gone.keys() & needs[c]]:
            claim = dependents[0]
            others = [other for other in argument.claims if other not in gone]
            if (found := self.steps.needed(claim, others, soon=True)) is not None:
                needs[claim] = tuple(found)
            elif isinstance(claim, Lemma) and not self._is_basic(claim):
                gone[claim] = None
            else:
                return False
        support.replaced += 1
        argument.proved -= {claim for claim in needs if needs[claim] != argument.needs[claim]}
        argument.needs = needs
        self._drop(gone)
        return True
