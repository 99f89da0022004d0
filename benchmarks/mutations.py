"""Mutation testing of specs: remove one element at a time, and verify the result.

The elements are guards, conjuncts of guards, `require`, `assume`, `durable`, `stops`, invariants
and facts. A mutant that is still proved survives. Then either safety does not need the element, or
the prover has a bug. A mutant that is `not proved` may still be safe: the solver budget of the
original did not prove it, and no violating execution was found. `needed` means the same for a
removed invariant or fact.

mutations.toml explains each survivor under the name that this command prints. A survivor without
an explanation is a failure, and so is an explanation without a survivor.

Mutations are applied to the syntax tree, so a mutant differs from the spec in exactly one element.
All mutants share the cached proofs of the spec: only the affected obligations are proved again, up
to the first that fails. Removing an invariant or a fact leaves the protocol unchanged, so for these
mutants there is no search for a violating execution.

    python benchmarks/mutations.py specs/*.accord [--json] [--jobs N]

Exit codes: 0 survivors and explanations match, 1 they do not, 2 an unmodified spec is not proved.
"""

import argparse
import json
import multiprocessing
import os
import sys
import tempfile
import time
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Literal

from accordant.cache import Cache
from accordant.diagnostics import Diagnostics, Source, Span, SpecError
from accordant.diagnostics.render import render
from accordant.finite.domains.integers import has_integers
from accordant.lower.protocol import lower
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.pipeline.proof.lemmas.claims import VerifyOptions, decide_claims
from accordant.prove.encoding.relational import relationalise
from accordant.prove.obligations.generation import obligations
from accordant.prove.obligations.request import Resources, Stopping
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.prove.solving.scheduling import NOT_ASKED, solve
from accordant.syntax import load, parse
from accordant.syntax import tree as syntax
from accordant.typecheck import check
from accordant.verdict import Obligation, Proved, Reachable, Report
from msgspec import structs

EXPLANATIONS = Path(__file__).with_suffix(".toml")
MISTAKE = 2

type Statements = tuple[syntax.Statement, ...]

type Kind = Literal[
    "guard",
    "conjunct",
    "require",
    "assume",
    "durable",
    "durable state",
    "stops",
    "invariant",
    "fact",
]
type Result = Literal[
    "input mistake", "refuted", "hollow", "not proved", "unknown", "needed", "still proved"
]

LABELS: Mapping[Result, str] = {"input mistake": "compile error", "hollow": "vacuous"}
"""The results that the text output names differently from `--json`."""

SAME_PROTOCOL: tuple[Kind, ...] = ("invariant", "fact")
"""Left out, these change what is known of the protocol, and not the protocol."""


@dataclass(frozen=True, slots=True)
class Mutation:
    """A spec without one thing. `name` says which, and stays when the lines move."""

    kind: Kind
    name: str
    line: int
    text: str
    protocol: syntax.Protocol


@dataclass(frozen=True, slots=True)
class Outcome:
    """What became of a mutant.

    `result`: `input mistake` (the checker refuses it), `refuted` (an execution breaks a
    property), `hollow` (what is proved says nothing), `not proved` (the effort that proves the spec
    does not, and no execution was found), `unknown` (out of time), `needed` (the same of what is no
    part of the protocol: without that invariant or fact there is no proof), `still proved`.
    `detail` is for a person; `steps` is the length of the execution.
    """

    spec: str
    kind: Kind
    name: str
    line: int
    text: str
    result: Result
    detail: str
    steps: int | None
    seconds: float
    explained: bool = False

    @property
    def key(self) -> str:
        """The name under which benchmarks/mutations.toml explains it."""
        return f"{self.spec}: {self.name}"


# --- mutants -------------------------------------------------------------------------------


def mutations(protocol: syntax.Protocol) -> list[Mutation]:
    """Return every spec that is `protocol` without one thing, in source order."""
    found: list[Mutation] = []
    for index, declaration in enumerate(protocol.declarations):
        before, after = protocol.declarations[:index], protocol.declarations[index + 1 :]
        match declaration:
            case syntax.PropertyDeclaration(kind="invariant" | "fact" as kind, name=name):
                rest = structs.replace(protocol, declarations=(*before, *after))
                removed: Kind = "invariant" if kind == "invariant" else "fact"
                text = f"{kind} {name.text}"
                found.append(Mutation(removed, text, name.span.line, text, rest))
            case syntax.RoleDeclaration():
                for label, change in _role(declaration):
                    rest = structs.replace(protocol, declarations=(*before, change.rest, *after))
                    found.append(Mutation(change.kind, label, change.line, change.text, rest))
            case _:
                pass
    return _distinct(sorted(found, key=lambda mutation: mutation.line))


def _distinct(found: Sequence[Mutation]) -> list[Mutation]:
    """Number those that have the same name."""
    seen: Counter[str] = Counter()
    distinct = []
    for mutation in found:
        seen[mutation.name] += 1
        times = seen[mutation.name]
        distinct.append(
            mutation if times == 1 else replace(mutation, name=f"{mutation.name} ({times})")
        )
    return distinct


@dataclass(frozen=True, slots=True)
class _Change[T]:
    """A part of the tree without one thing; `line` and `text` are of that thing."""

    kind: Kind
    line: int
    text: str
    rest: T

    def within[U](self, whole: U) -> _Change[U]:
        """Return this change as one of what it is a part of: `whole` is without it."""
        return _Change(self.kind, self.line, self.text, whole)


def _role(role: syntax.RoleDeclaration) -> Iterator[tuple[str, _Change[syntax.RoleDeclaration]]]:
    """Yield what may be left out of a role, with a name for each."""
    here = role.name.text
    if role.stops:
        rest = structs.replace(role, stops=False)
        yield f"{here}: stops", _Change("stops", role.span.line, "stops", rest)
    if role.durable_state is not None:
        rest = structs.replace(role, durable_state=None)
        text = "durable state"
        yield (
            f"{here}: {text}",
            _Change("durable state", role.durable_state.line, text, rest),
        )
    for index, variable in enumerate(role.variables):
        if variable.kind == "durable":
            volatile = structs.replace(variable, kind="volatile")
            rest = structs.replace(role, variables=_with(role.variables, index, volatile))
            text = f"durable {variable.name.text}"
            yield f"{here}: {text}", _Change("durable", variable.span.line, text, rest)
    for index, change in _each(role.handlers, _handler):
        event = _on(role.handlers[index].event)
        rest = structs.replace(role, handlers=_with(role.handlers, index, change.rest))
        yield f"{here} {event}: {change.text}", change.within(rest)
    for number, state in enumerate(role.states):
        for index, change in _each(state.handlers, _handler):
            event = _on(state.handlers[index].event)
            other = structs.replace(state, handlers=_with(state.handlers, index, change.rest))
            rest = structs.replace(role, states=_with(role.states, number, other))
            yield f"{here}.{state.name.text} {event}: {change.text}", change.within(rest)


def _handler(handler: syntax.Handler) -> Iterator[_Change[syntax.Handler]]:
    guard = handler.guard
    if guard is not None:
        text = f"when {source_text(guard.span)}"
        yield _Change("guard", guard.span.line, text, structs.replace(handler, guard=None))
        for conjunct, rest in without_conjunct(guard):
            text = f"{source_text(conjunct.span)}, of the guard"
            yield _Change(
                "conjunct", conjunct.span.line, text, structs.replace(handler, guard=rest)
            )
    for change in _body(handler.body):
        yield change.within(structs.replace(handler, body=change.rest))


def _body(body: Statements) -> Iterator[_Change[Statements]]:
    """Yield `body` without each `require` and `assume` in it, at any depth."""
    for index, statement in enumerate(body):
        match statement:
            case syntax.Require(condition=condition, span=span):
                rest = (*body[:index], *body[index + 1 :])
                text = f"require {source_text(condition.span)}"
                yield _Change("require", span.line, text, rest)
            case syntax.Assume(condition=condition, span=span):
                rest = (*body[:index], *body[index + 1 :])
                text = f"assume {source_text(condition.span)}"
                yield _Change("assume", span.line, text, rest)
            case syntax.If(branches=branches, otherwise=otherwise):
                for number, branch in enumerate(branches):
                    for change in _body(branch.body):
                        arms = _with(branches, number, structs.replace(branch, body=change.rest))
                        other = structs.replace(statement, branches=arms)
                        yield change.within(_with(body, index, other))
                for change in _body(otherwise or ()):
                    other = structs.replace(statement, otherwise=change.rest)
                    yield change.within(_with(body, index, other))
            case syntax.For(body=inner):
                for change in _body(inner):
                    loop = structs.replace(statement, body=change.rest)
                    yield change.within(_with(body, index, loop))
            case _:
                pass  # nothing else holds statements


def without_conjunct(
    condition: syntax.Expression,
) -> Iterator[tuple[syntax.Expression, syntax.Expression]]:
    """Yield each conjunct of a conjunction, and the conjunction without it."""
    if not isinstance(condition, syntax.BinaryExpression) or condition.operator != "and":
        return
    for side, other in (("left", condition.right), ("right", condition.left)):
        inner = condition.left if side == "left" else condition.right
        deeper = list(without_conjunct(inner))
        if not deeper:
            yield inner, other
        for conjunct, rest in deeper:
            whole = (
                structs.replace(condition, left=rest)
                if side == "left"
                else structs.replace(condition, right=rest)
            )
            yield conjunct, whole


def _each[T](
    items: Sequence[T], changes: Callable[[T], Iterator[_Change[T]]]
) -> Iterator[tuple[int, _Change[T]]]:
    for index, item in enumerate(items):
        for change in changes(item):
            yield index, change


def _with[T](items: tuple[T, ...], index: int, item: T) -> tuple[T, ...]:
    return (*items[:index], item, *items[index + 1 :])


def _on(event: syntax.Event) -> str:
    match event.kind:
        case "message":
            return f"on {event.name.text}" if event.name else "on"
        case kind:
            return f"on {kind} {event.name.text}" if event.name else f"on {kind}"


def source_text(span: Span) -> str:
    """Return what stands at `span`, on one line."""
    lines = span.source.text.split("\n")[span.line - 1 : span.end_line]
    lines[-1] = lines[-1][: span.end_column - 1]
    lines[0] = lines[0][span.column - 1 :]
    return " ".join(" ".join(lines).split())


# --- verdicts ------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Budget:
    """Seconds: for random executions, then for the proof, then for a search with the solver."""

    walks: float = 3.0
    proof: float = 60.0
    search: float = 10.0


def model_of(protocol: syntax.Protocol, source: Source) -> Model:
    """Check and lower; `SpecError` if the mutant has a mistake."""
    diagnostics = Diagnostics()
    checked = check(protocol, source, diagnostics)
    diagnostics.raise_errors()
    assert checked is not None
    return lower(checked).without_scenarios


def tree_of(path: Path) -> tuple[Source, syntax.Protocol]:
    """Read and parse a spec; `SpecError` if it cannot be."""
    source = load(path)
    diagnostics = Diagnostics()
    protocol = parse(source, diagnostics)
    diagnostics.raise_errors()
    assert protocol is not None
    return source, protocol


def judge(path: Path, index: int, cache: Path, budget: Budget) -> Outcome:
    """Verify the mutant of that index of the spec at `path`."""
    source, protocol = tree_of(path)
    mutation = mutations(protocol)[index]
    started = time.monotonic()
    steps: int | None = None
    result: Result
    try:
        model = model_of(mutation.protocol, source)
    except SpecError as error:
        result, detail = "input mistake", error.diagnostics[0].message
    else:
        result, detail, steps = verdict_on(mutation.kind, model, Cache(cache), budget)
    return Outcome(
        spec=path.stem,
        kind=mutation.kind,
        name=mutation.name,
        line=mutation.line,
        text=mutation.text,
        result=result,
        detail=detail,
        steps=steps,
        seconds=time.monotonic() - started,
    )


def verdict_on(
    kind: Kind, model: Model, cache: Cache, budget: Budget
) -> tuple[Result, str, int | None]:
    """Return the verdict on a mutant, what it is about, and the steps of an execution if any.

    Most that is wrong with a protocol shows in a random execution at once; a proof that is not
    there takes much longer to look for. An invariant or a fact is no part of the protocol.
    """
    search = None if kind in SAME_PROTOCOL else ViolationSearch(only_what_is_wanted(model))
    execution = None if search is None else search.novelty.violation(None, budget.walks)
    if execution is None:
        end = time.monotonic() + budget.proof
        open_ = first_open(model, cache, budget.proof)
        if open_ is None:
            options = VerifyOptions(cache=cache, search=False, instances=False)
            return *hollowness(decide_claims(model, options)), None
        if time.monotonic() >= end:  # that nothing was proved in time says nothing
            return "unknown", _about(open_), None
        if search is None:
            return "needed", f"for {_about(open_)}", None
        found = search.find_violation(None, budget.search)
        if not isinstance(found, Reachable):
            return "not proved", _about(open_), None
        execution = found
    return "refuted", execution.name, len(execution.trace.steps)


def only_what_is_wanted(model: Model) -> Model:
    """Return the model without what is said for the sake of the proof."""
    return structs.replace(
        model,
        properties=tuple(p for p in model.properties if p.kind == "safety"),
        actions=tuple(structs.replace(action, assertions=()) for action in model.actions),
    )


def first_open(model: Model, cache: Cache, seconds: float) -> Obligation | None:
    """Return an obligation that the effort which proves the specs does not prove, if any."""
    if has_integers(model):  # only `verify` derives corollaries of sums in one state
        report = decide_claims(
            model, VerifyOptions(seconds, cache=cache, search=False, instances=False)
        )
        open_ = (one for one in report.obligations if not isinstance(one.verdict, Proved))
        return next((one.obligation for one in open_), None)
    work = obligations(model, relationalise(model), usable(model, prove_facts(model, cache)))
    for answer in solve(
        work,
        resources=Resources(cache=cache),
        stopping=Stopping(timeout=seconds, first_failure=True),
    ):
        if not isinstance(answer.outcome, Proved) and answer.outcome is not NOT_ASKED:
            return answer.obligation
    return None


def hollowness(report: Report) -> tuple[Result, str]:
    """Return whether what is proved of a mutant says anything."""
    errors = [finding for finding in report.findings if finding.severity == "error"]
    if errors:
        return "hollow", errors[0].message
    if report.status != "proved":
        return "not proved", "a fact"
    return "still proved", ""


def _about(obligation: Obligation) -> str:
    after = f" after {obligation.action.name}" if obligation.action else ""
    return f"{obligation.name}{after}"


# --- explanations --------------------------------------------------------------------------


def explanations(text: str) -> dict[str, str]:
    """Return the explanations in a TOML text that has a table for each spec, by `Outcome.key`."""
    return {
        f"{spec}: {name}": " ".join(why.split())
        for spec, survivors in tomllib.loads(text).items()
        for name, why in survivors.items()
    }


# --- the command ---------------------------------------------------------------------------


def outcomes(
    paths: Sequence[Path], jobs: int, cache: Path, budget: Budget
) -> Iterator[Outcome | str]:
    """Yield the outcome of every mutant, in order; a text for a spec that is not proved."""
    context = multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(jobs, mp_context=context) as pool:
        for path in paths:
            source, protocol = tree_of(path)
            options = VerifyOptions(cache=Cache(cache), jobs=jobs, search=False, instances=False)
            report = decide_claims(model_of(protocol, source), options)
            if report.status != "proved":
                yield f"{path}: skipped, because the unmodified spec is {report.status}"
                continue
            count = len(mutations(protocol))
            yield from pool.map(
                judge, [path] * count, range(count), [cache] * count, [budget] * count
            )


def table(found: Sequence[Outcome]) -> str:
    """Return the outcomes as a table, a line each."""
    rows = [(f"{one.spec}:{one.line}", one.name, verdict_text(one), one) for one in found]
    places = max(len(place) for place, _, _, _ in rows)
    names = max(len(name) for _, name, _, _ in rows)
    verdicts = max(len(verdict) for _, _, verdict, _ in rows)
    return "\n".join(
        f"{place:{places}}  {name:{names}}  {verdict:{verdicts}} {one.seconds:6.1f} s"
        for place, name, verdict, one in rows
    )


def verdict_text(one: Outcome) -> str:
    """Return the verdict in words."""
    if one.result == "refuted":
        return f"{one.detail} refuted, {one.steps} steps"
    if one.result == "still proved":
        return "still proved, explained" if one.explained else "STILL PROVED"
    label = LABELS.get(one.result, one.result)
    return f"{label}: {one.detail}" if one.detail else label


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command; return its exit code."""
    parser = argparse.ArgumentParser(description="Verify specs with one element removed at a time.")
    parser.add_argument("files", nargs="+", type=Path, metavar="SPEC")
    parser.add_argument("--json", action="store_true", help="print the outcomes as JSON")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, metavar="N")
    options = parser.parse_args(arguments)
    known = explanations(EXPLANATIONS.read_text(encoding="utf-8"))
    found: list[Outcome] = []
    unproved: list[str] = []
    try:
        with tempfile.TemporaryDirectory(prefix="accordant-mutations-") as cache:
            for one in outcomes(options.files, max(1, options.jobs), Path(cache), Budget()):
                if isinstance(one, str):
                    unproved.append(one)
                else:
                    found.append(replace(one, explained=one.key in known))
                    progress = f"{one.spec}: {len(found)}: {one.name}: {verdict_text(found[-1])}"
                    print(f"{progress} ({one.seconds:.1f} s)", file=sys.stderr, flush=True)
    except SpecError as error:
        sys.stderr.write(render(list(error.diagnostics), color=False))
        return MISTAKE
    problems = [*unproved, *disagreements(found, known)]
    if options.json:
        data = [asdict(one) | {"key": one.key, "why": known.get(one.key)} for one in found]
        print(json.dumps({"mutants": data, "problems": problems}, indent=2))
    elif found:
        print(table(found))
        print("\n" + summary(found))
    for problem in problems:
        print(problem, file=sys.stderr)
    return MISTAKE if unproved else int(bool(problems))


def disagreements(found: Sequence[Outcome], known: Mapping[str, str]) -> list[str]:
    """Return where outcomes and explanations do not agree."""
    survivors = {one.key for one in found if one.result == "still proved"}
    specs = {one.spec for one in found}
    missing = [f"still proved, and not explained: {key}" for key in survivors - known.keys()]
    stale = [
        f"explained, and not a survivor: {key}"
        for key in known
        if key.partition(":")[0] in specs and key not in survivors
    ]
    return sorted(missing) + sorted(stale)


def summary(found: Sequence[Outcome]) -> str:
    """Return how many mutants there were of each verdict."""
    counts = Counter(LABELS.get(one.result, one.result) for one in found)
    parts = ", ".join(f"{count} {result}" for result, count in counts.most_common())
    return f"{len(found)} mutants: {parts}"


if __name__ == "__main__":
    sys.exit(main())
