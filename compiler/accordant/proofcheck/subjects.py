"""The models that a certificate is about, compiled from the specs and its declarations.

A proof may need inferred invariants, so a certificate can add text to the spec. That text is not
trusted. With a contradictory `assume` in it, or a definition that hides a built-in function, every
obligation could hold although the spec is wrong. So only such declarations are accepted as leave
the executions and the claims as they are. A lemma may also be a term. Any closed formula about the
model will do, since it becomes one more property, with obligations of its own.
"""

import dataclasses
import hashlib
import json
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from accordant.diagnostics import Diagnostics, Source, SpecError
from accordant.frontend import Compiled, abstracted, compile_source
from accordant.model.added_steps import Addition, FoundStep
from accordant.model.claims import names_of
from accordant.model.liveness import additions, found_steps
from accordant.model.liveness_rule import reduced
from accordant.model.system import Fact, Model, Property, Requested
from accordant.model.term import Join, Sum, Term, subterms
from accordant.model.term_json import FormulaReader
from accordant.proofcheck.certificate import Refused, Upgrade, Version
from accordant.proofcheck.obligations import Case, Subject
from accordant.syntax import parse, tree
lazy from accordant.upgrade import Composed, compose
lazy from accordant.upgrade.gates import symbol_of
lazy from accordant.upgrade.losses import forgetting, lossy, observed
lazy from accordant.upgrade.quorums import of_all_nodes

_LEMMA: Final = re.compile(r"derived_\w+")


def digest(spec: Compiled) -> str:
    """Return the SHA-256 of the text of a spec and its imports, whatever their line endings."""
    texts = [source.text.splitlines() for source in (spec.source, *spec.protocol.imports)]
    return hashlib.sha256(json.dumps(texts).encode()).hexdigest()


def extended(spec: Compiled, version: Version) -> Compiled:
    """Return a spec with the declarations that were inferred for it. Raises `Refused`."""
    if version.sha256 != digest(spec):
        raise Refused(
            f"{spec.source.path} has another text than {version.file} had when it was written"
        )
    return _with_terms(_with_declarations(spec, version.declarations), version.terms)


def _with_terms(spec: Compiled, terms: Mapping[str, Any]) -> Compiled:
    if not terms:
        return spec
    reader = FormulaReader(spec.model)
    taken = {*re.findall(r"\w+", _code(spec)), *names_of(spec.model)}
    properties = [*spec.model.properties]
    for name, data in terms.items():
        # The names that the checker makes have spaces, so a lemma cannot stand in for these either.
        if not _LEMMA.fullmatch(name) or name in taken:
            raise Refused(f"`{name}` cannot be the name of a derived lemma")
        try:
            properties.append(Property("invariant", name, reader.formula(data)))
        except ValueError as error:
            raise Refused(f"its lemma `{name}` does not fit the spec: {error}") from None
    return dataclasses.replace(spec, model=replace(spec.model, properties=tuple(properties)))


def _code(spec: Compiled) -> str:
    """Return the text of a spec and its imports, without docstrings and comments."""
    texts = (source.text for source in (spec.source, *spec.protocol.imports))
    return re.sub(r'(?s)""".*?"""|#[^\n]*', " ", "\n".join(texts))


def _with_declarations(spec: Compiled, declarations: str) -> Compiled:
    if not declarations:
        return spec
    _check_declarations(declarations, spec)
    text = f"{spec.source.text.rstrip()}\n\n{declarations}"
    try:
        return compile_source(Source(spec.source.path, text), spec.protocol.imports)
    except SpecError as error:
        raise _wrong(error) from None


def _check_declarations(text: str, spec: Compiled) -> None:
    """Refuse all but invariants, facts, and histories, definitions and quorums with new names.

    These add claims and ghost state. They change neither the executions nor the spec's claims.
    That a new quorum exists is an obligation like any other.
    """
    diagnostics = Diagnostics()
    parsed = parse(Source("the certificate", f"protocol Added\n\n{text}\n"), diagnostics)
    try:
        diagnostics.raise_errors()
    except SpecError as error:
        raise _wrong(error) from None
    assert parsed is not None
    if parsed != tree.Protocol(parsed.name, None, parsed.declarations, parsed.span):
        raise Refused("it declares more than invariants, facts, histories and quorums")
    code = _code(spec)
    for one in parsed.declarations:
        if isinstance(one, tree.DefinitionDeclaration | tree.QuorumDeclaration):
            if one.name.text in re.findall(r"\w+", code):
                raise Refused(f"it defines `{one.name.text}`, a name that the spec uses")
        elif not (isinstance(one, tree.PropertyDeclaration) and one.kind in ("invariant", "fact")):
            raise Refused("it declares more than invariants, facts, histories and quorums")


def _wrong(error: SpecError) -> Refused:
    return Refused(f"it does not compile with the spec: {error.diagnostics[0].message}")


def model_of(spec: Compiled, opaque: bool) -> Model:
    """Return the model of a spec with its marks, and with `opaque` payloads. Raises `Refused`.

    A certificate only asks for the abstraction, which is derived from the spec like the model.
    """
    model = spec.model.with_marks
    return _with_payloads(abstracted(spec.protocol, model)) if opaque else model


def _with_payloads(abstract: Model | None) -> Model:
    if abstract is None:
        raise Refused("it takes payloads to be opaque, but the spec has none")
    return abstract


def lemmas_in(spec: Compiled, version: Version, text: str) -> list[Term]:
    """Return the formulas of the invariants in a text, and nothing else of it. Raises `Refused`."""
    if not text:
        return []
    known = {claim.name for claim in extended(spec, version).model.properties}
    more = extended(spec, replace(version, declarations=f"{version.declarations}\n{text}"))
    return [claim.formula for claim in more.model.properties if claim.name not in known]


def of_liveness(
    model: Model,
    name: str,
    omitted: Sequence[str],
    covered: Collection[str],
    steps: Sequence[Addition] = (),
    lemmas: Sequence[Term] = (),
    timers: Sequence[Any] = (),
    found: Sequence[FoundStep] = (),
) -> tuple[Subject, tuple[str, ...]]:
    """Return the safety problem of a liveness proof, and what to omit of it. Raises `Refused`.

    It may use what the spec's own proof has not `omitted`, and can omit nothing of its own.
    The claims that it uses must be `covered` too. They precede it, so no proof depends on itself.
    The added `steps`, `lemmas` and lemmas about `timers` become steps of the proof, with
    obligations like any other. So do the `found` steps, if the spec has no proof.
    """
    claim = next((one for one in model.eventualities if one.name == name), None)
    if claim is None or not (claim.proof or found):
        raise Refused(f"the spec has no `eventually {name}` with a proof")
    try:
        lemmas = (*lemmas, *map(found_steps.reader_with_timers(model).formula, timers))
        if not claim.proof:
            claim = found_steps.with_found_steps(model, claim, found)
            model = found_steps.without_outlines(model, omitted)
    except ValueError as error:
        raise Refused(f"a step of its proof of `{name}` does not fit the spec: {error}") from None
    for missing in (other for other in claim.uses if other not in covered):
        raise Refused(f"the proof of `{name}` uses `{missing}`, which it does not cover")
    for missing in (a.name for one in model.actions for a in one.assertions if a.name in omitted):
        raise Refused(f"the proof of `{name}` assumes `{missing}`, which it does not cover")
    try:
        problem = reduced(model, additions.extended(model, claim, steps, lemmas).claim)
    except LookupError, ValueError, SpecError:
        raise Refused(f"its additions do not fit the proof of `{name}`") from None
    subject = Subject(problem, given=frozenset(p.name for p in model.properties))
    return subject, tuple(one for one in omitted if not one.startswith(f"{name}: "))


def of_upgrade(
    old: Sequence[Compiled], new: Compiled, upgrade: Upgrade, opaque: bool = False
) -> tuple[Subject, set[str]]:
    """Return the composition of some versions, and the names of the properties that it claims."""
    if len(upgrade.earlier) != len(old) - 1:
        raise Refused("it is about another number of versions")
    _check_declarations(upgrade.declarations, new)
    try:
        composed = compose(old, new, upgrade.mode, upgrade.earlier)
        lemmas = [
            x for x in (*composed.facts, *composed.lemmas) if x.property.name in upgrade.lemmas
        ]
        whole = composed.extended(lemmas, upgrade.declarations)
        model = whole.model
        parts = (part for claim in model.properties for part in subterms(claim.formula))
        if upgrade.declarations and any(isinstance(part, Sum | Join) for part in parts):
            composed.check_finite(upgrade.declarations)  # the laws hold of finite sums only
    except SpecError as error:
        raise _wrong(error) from None
    if composed.gaps:
        raise Refused(f"the upgrade cannot be proved: {composed.gaps[0]}")
    model = model.with_marks if upgrade.marks else model
    model = _with_payloads(whole.abstracted(model)) if opaque else model
    claims = {p.name for p in composed.model.properties if p.kind == "safety"}
    claims |= {claim.name for claim in model.linearizabilities}
    requests = {step.stop for step in composed.steps}
    stops = {
        action.name
        for action in model.actions
        if isinstance(action.trigger, Requested) and action.trigger.request in requests
    }
    # A stop loses the messages on lossy links, which only matters if nothing else reads them.
    lost = {symbol for symbol in lossy(model) - observed(model) if symbol.name in upgrade.lost}
    model = forgetting(model, stops, lost)
    facts = (Fact(axiom.name, axiom.formula) for axiom in of_all_nodes(composed, model))
    model = replace(model, facts=(*model.facts, *facts))
    return Subject(model, _phases(composed, model)), claims


def _phases(composed: Composed, model: Model) -> dict[str, tuple[Case, ...]]:
    """Split the steps of nodes into those before a final full stop, and those after it.

    After it all nodes count as migrated, except those of roles that halt for good. A node that
    migrates later takes no step until then, and its migration touches no other node. So the
    execution is equivalent to one in which it migrates at once, and stays down.
    """
    step = composed.steps[-1]
    if step.stopped is None:
        return {}
    stopped = symbol_of(model.ghosts, step.stopped)
    migrating = {r.type.name for r in composed.versions[-1].compiled.protocol.roles if not r.stops}
    flags = (symbol_of(role, step.flag) for role in model.roles if role.name in migrating)
    after = dict.fromkeys((stopped, *flags), True)
    cases = Case("before the stop", {stopped: False}), Case("after the stop", after)
    others = composed.upgrade_actions
    return {
        a.name: cases for a in model.actions if a.name not in others and not a.changed & {*after}
    }
