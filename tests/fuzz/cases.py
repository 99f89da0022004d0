"""The case of a seed: a spec whose properties are true or nearly so, and perhaps another version.

Most random formulas are false at once. So a draft is run first, with candidate formulas, and the
properties are clauses over these that hold in all sampled states, or in all but a few. Sampling is
the larger part of the work, so `FAMILY` consecutive seeds share a draft and differ in the rest.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import lru_cache
from itertools import combinations, count, islice, product
from random import Random
from typing import Literal

from accordant.diagnostics import Source, SpecError
from accordant.finite.domains.structure import Structure, Value
from accordant.finite.reference.evaluator import evaluate
from accordant.frontend import Compiled, compile_source
from accordant.model.term import Quantified, Sort, Term, Var, forall
from accordant.upgrade import Composed, Mode, compose

from tests.fuzz.specs import Draft, edited
from tests.fuzz.terms import Stuck
from tests.fuzz.walks import walks

FAMILY = 5
_ATOMS = 7
_DRAFT, _FORMULA = 520, 100
"""The most characters of a draft and of a candidate. Longer ones take most of the time."""


@dataclass(frozen=True)
class Case:
    """One spec; or a spec and its edit, verified in turn; or an old and a new version."""

    seed: int
    kind: Literal["single", "edit"] | Mode
    specs: tuple[Compiled, ...]
    composed: Composed | None = None

    @property
    def text(self) -> str:
        return f"# seed {self.seed}: {self.kind}\n" + "# ---\n".join(
            spec.source.text for spec in self.specs
        )


@dataclass(frozen=True)
class Family:
    """A draft, compiled with all its candidates. No sampled state violates the `likely` clauses.

    The `trivial` ones have the same value in all of them, and a few violate the `near` ones.
    """

    draft: Draft
    candidates: Compiled
    likely: list[str]
    trivial: list[str]
    near: list[str]


class Crash(Exception):
    """An engine has raised an exception on the spec that is this one's argument."""


@contextmanager
def _blaming(text: str) -> Iterator[None]:
    try:
        yield
    except SpecError, TimeoutError:
        raise
    except Exception as error:
        raise Crash(text) from error


def compiled(text: str, name: str = "fuzz.accord") -> Compiled:
    with _blaming(text):
        return compile_source(Source(name, text))


def _short(formulas: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(islice((f for f in formulas if len(f) <= _FORMULA), _ATOMS)))


def _closed(draft: Draft, formula: str) -> str:
    used = [f"{name}: {type_}" for name, type_ in draft.free if re.search(rf"\b{name}\b", formula)]
    return f"forall {', '.join(used)}: {formula}" if used else formula


def _holds(formula: Term, state: Structure, free: dict[Var, Value]) -> bool:
    """Evaluate a candidate for some values of its free names."""
    if not isinstance(formula, Quantified) or formula.kind != "forall":
        return bool(evaluate(formula, state, {}))
    given = {v: free[v] for v in formula.variables if v in free}
    rest = [v for v in formula.variables if v not in given]
    return bool(evaluate(forall(rest, formula.body), state, given))


@lru_cache(maxsize=1)
def family(number: int) -> Family:
    for attempt in count():
        random = Random(f"family {number} {attempt}")
        try:
            draft = Draft(random)
            if len(draft.text([])) > _DRAFT + _FORMULA * draft.quorum:
                continue
            atoms = _short(draft.atom() for _ in range(3 * _ATOMS))
            steps = _short(draft.step_formula() for _ in range(random.choice((0, 0, 1, 3))))
            formulas = [*atoms, *steps]
            claims = [f"safety s{n}: {_closed(draft, text)}" for n, text in enumerate(formulas)]
            spec = compiled(draft.text(claims))
        except Stuck, SpecError:
            continue
        with _blaming(spec.source.text):
            return _sampled(draft, spec, formulas, len(atoms), number)
    raise AssertionError


def _sampled(draft: Draft, spec: Compiled, formulas: list[str], atoms: int, seed: int) -> Family:
    """Sort the clauses of one or two candidates by the sampled states in which they are false."""
    false, initial, bit = [0] * len(formulas), 0, 1
    names = [Var(name, Sort(type_.name)) for name, type_ in draft.free]
    for trace in walks(spec.model, seed, 10):
        initial |= bit
        for state in trace.states:
            free = {
                v: draft.pick(state.carriers[v.sort]) for v in names if v.sort in state.carriers
            }
            for number, claim in enumerate(spec.model.properties[: len(formulas)]):
                false[number] |= 0 if _holds(claim.formula, state, free) else bit
            bit <<= 1
    every = bit - 1
    signed = [
        [(text, mask), (f"not {text}", every & ~mask)]
        for text, mask in zip(formulas[:atoms], false, strict=False)
    ]
    units = [one for both in signed for one in both]
    varying = [both for both in signed if both[0][1] not in (0, every)]
    clauses = [
        (f"{one} or {other}", first & second)
        for pair in combinations(varying, 2)
        for (one, first), (other, second) in product(*pair)
    ]
    clauses += list(zip(formulas[atoms:], false[atoms:], strict=True)) * 2
    near = [text for text, mask in (*clauses, *units) if mask and not mask & initial]
    near.sort(key=lambda text: dict((*clauses, *units))[text].bit_count())
    likely, trivial = ([text for text, mask in some if not mask] for some in (clauses, units))
    return Family(draft, spec, likely, trivial, near[:6] or [text for text, _ in units])


def case(seed: int) -> Case:
    """Return the case of a seed, the same every time."""
    found = family(seed // FAMILY)
    draft = found.draft
    for attempt in count():
        random = draft.random = Random(f"case {seed} {attempt}")
        kind = random.choices(("single", "edit", "rolling", "stop"), (84, 10, 3, 3))[0]
        true = [found.likely or found.trivial, found.trivial or found.likely]
        chosen = [random.choice(true[0] or found.near)] if random.random() < 0.75 else []
        if not chosen or random.random() < 0.15:
            chosen.append(random.choice(true[1] or found.near))
        if kind != "single" and random.random() < 0.5:
            with suppress(Stuck):
                chosen = [draft.exhaustive()]
        if kind == "single" and random.random() < 0.35:
            miss = random.choice((edited(chosen[0], random), *[random.choice(found.near)] * 2))
            chosen.append(miss)
        claims = [
            f"{random.choice(('safety', 'invariant')) if n else 'safety'} p{n}: {_closed(draft, f)}"
            for n, f in enumerate(dict.fromkeys(chosen))
        ]
        text = draft.text(claims)
        try:
            if kind == "single":
                return Case(seed, kind, (compiled(text),))
            other = edited(text, random)
            if kind == "edit":
                return Case(seed, kind, (compiled(text), compiled(other)))
            old, new = random.sample((text, other), 2)
            if random.random() < 0.5:
                new = new.replace("\nsafety p0", f"\n{draft.migration()}\nsafety p0")
            first, second = compiled(old, "old.accord"), compiled(new, "new.accord")
            with _blaming(f"# {kind}\n{old}# ---\n{new}"):
                return Case(seed, kind, (first, second), compose([first], second, kind))
        except Stuck, SpecError:
            if attempt > 20:
                raise
    raise AssertionError
