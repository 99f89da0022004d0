"""The check that stands in for the proof of an upgrade: an audit of the stored state."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from accordant_runtime.calls import services
from accordant_runtime.contract import Module, NodeId, Role
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.restarts import volatile_variables
from accordant_runtime.host.upgrades.data import TYPES_ONLY, Preview, UpgradeRefused
from msgspec.structs import replace

from accordant.conformance.abstraction import CheckingError, Foreign
from accordant.conformance.audit.clauses import clauses_of
from accordant.conformance.audit.constants import Constants
from accordant.conformance.audit.tables import Tables
from accordant.conformance.audit.verdicts import Judge, Part, Start, Verdict, worst
from accordant.conformance.stored import evaluate_stored
from accordant.deadline import OutOfTime, budget, limited
from accordant.frontend import compile_spec_of
from accordant.model.system import Model, Property
from accordant.model.term import Sort, conjunction, forall
from accordant.options.settings import VerifySettings
from accordant.pipeline.audit.whole_invariant import Invariant, whole_invariant
from accordant.report.text.plurals import plural

SECONDS: Final = 60.0
_PROOF: Final = VerifySettings(timeout=SECONDS / 2, quick=True, jobs=1)
"""Nodes wait for this proof, so it infers no lemmas. It finds those of `verify` in the cache."""


@dataclass(frozen=True, slots=True)
class StoredStateCheck:
    """Checks stored state against the spec of `module`, whose file is at `path`.

    `spec` is where that spec is, if not where the module says. Without a spec only types are
    checked. `accepted` are the properties that may be violated.
    """

    module: Module
    path: Path
    spec: Path | None = None
    accepted: Collection[str] = ()

    def __call__(self, nodes: Mapping[NodeId, Preview]) -> str:
        """Return what was checked, in words; `UpgradeRefused` if a property is violated."""
        module = self.module
        if self.spec is None and not (self.path.parent / module.SPEC).exists():
            return f"{TYPES_ONLY}, because the spec was not found; name it with --spec"
        one = compile_spec_of(module, self.path, self.spec, "name its spec with --spec")
        invariant = None
        try:
            with budget(SECONDS):
                verdicts = _verdicts(one.model, one.model.properties, module, nodes)
                # Once a written property is broken, no lemma can make the proof apply.
                if all(verdict.status != "broken" for verdict in verdicts.values()):
                    invariant = whole_invariant(one, _PROOF, lambda *_: None)
                    more = [p for p in invariant.model.properties if p.name in invariant.lemmas]
                    verdicts |= _verdicts(invariant.model, more, module, nodes) if more else {}
        except ConfigError as error:
            return f"{TYPES_ONLY}; stopped early: {error}"
        violated = [name for name, verdict in verdicts.items() if verdict.status == "broken"]
        if refused := [name for name in violated if name not in self.accepted]:
            options = " ".join(f"--accept-violation {name}" for name in refused)
            details = "".join(_details(name, verdicts[name], invariant) for name in refused)
            raise UpgradeRefused(
                f"the stored state of {', '.join(nodes)} violates {', '.join(refused)}, so the new "
                f"version's proof would not apply to it.{details} The data is unchanged. Repair "
                f"the state in `on upgrade`, or deploy anyway with {options}"
            )
        searched = {name for name, verdict in verdicts.items() if verdict.is_searched}
        written = {claim.name for claim in one.model.properties}
        checked = f"{len(searched & written)} of {len(written)} properties"
        if lemmas := searched - written:
            checked += f" and {plural(len(lemmas), 'lemma')}"
        notes = "".join(f"; {note}" for note in _notes(invariant, verdicts, violated))
        return f"types, and {checked} on the durable state of {', '.join(nodes)}{notes}"


def _verdicts(
    model: Model, properties: Iterable[Property], module: Module, nodes: Mapping[NodeId, Preview]
) -> dict[str, Verdict]:
    judge = Judge(_start(model, module, nodes))
    found: dict[str, list[Verdict]] = {}
    undecided = []
    for claim in properties:
        found[claim.name] = judge.verdicts(claim.formula)
        judged = zip(clauses_of(claim.formula), found[claim.name], strict=True)
        if clauses := [forall(*clause) for clause, one in judged if one.status == "unknown"]:
            undecided.append(replace(claim, formula=conjunction(clauses)))

    def try_undecided() -> None:
        rest = replace(model, properties=tuple(undecided))
        for name, holds in _on_stored_values(rest, module, nodes):
            found[name].append(Verdict("unknown" if holds else "broken", is_searched=True))

    # An undecided clause fails an audit, but would let an upgrade through.
    if undecided:
        try:
            with suppress(CheckingError, Foreign):  # the clauses stay undecided
                limited(None, try_undecided)
        except OutOfTime:
            found[undecided[-1].name].append(Verdict("unknown", is_late=True))
    return {name: worst(verdicts) for name, verdicts in found.items()}


def _on_stored_values(
    model: Model, module: Module, nodes: Mapping[NodeId, Preview]
) -> Iterator[tuple[str, bool]]:
    """Yield properties and whether they hold, once for each set of nodes that they are tried on."""
    _, cluster, config = next(iter(nodes.values()))
    code: dict[NodeId, Role] = {}
    volatile: dict[str, Collection[str]] = {}
    for id, node in config.everyone.items():
        constants = config.constants(module, id)
        code[id] = module.ROLES[node.role](id, cluster, (), **constants)
        volatile[node.role] = volatile_variables(module, cluster, id, node.role, constants)
    code |= {name: module.ROLES[name](name, cluster, ()) for name in services(module)}
    code |= {id: preview.code for id, preview in nodes.items()}
    seen = {preview.code.ROLE for preview in nodes.values()}
    for role in module.ROLES.keys() - seen:  # none of its variables is known
        volatile[role] = module.ROLES[role].VARIABLES
    partial = seen & {one.ROLE for id, one in code.items() if id not in nodes}
    # The roles whose nodes are all at hand are checked together, other nodes each alone.
    together = volatile | {role: module.ROLES[role].VARIABLES for role in partial}
    yield from evaluate_stored(model, module, cluster, code, None, together)
    for id, preview in nodes.items():
        if preview.code.ROLE in partial:
            yield from evaluate_stored(model, module, cluster, code, id, volatile)


def _notes(
    invariant: Invariant | None, verdicts: Mapping[str, Verdict], violated: list[str]
) -> Iterator[str]:
    if violated:
        yield f"accepted as violated: {', '.join(violated)}"
    if invariant is not None and invariant.status not in ("proved", "nothing claimed"):
        yield "no lemmas, since a quick proof of the new version did not succeed"
    if any(verdict.is_late for verdict in verdicts.values()):
        yield f"not all was evaluated within {SECONDS:g} s"


def _details(name: str, verdict: Verdict, invariant: Invariant | None) -> str:
    text = None if invariant is None else invariant.lemmas.get(name)
    lemma = f", the lemma `{text}`," if text else ""
    if not verdict.offences:
        return f" {name}{lemma} fails among the stored values."
    first = verdict.offences[0]
    rows = (row.variable + "".join(f"[{key}]" for key in row.keys) for row in first.rows)
    values = (f"{variable} = {value}" for variable, value in first.values)
    return f" {name}{lemma} fails at {', '.join((*rows, *values)):.400}."


def _start(model: Model, module: Module, nodes: Mapping[NodeId, Preview]) -> Start:
    """Return the stored state. The nodes have a past, so nothing has its initial value."""
    _, cluster, config = next(iter(nodes.values()))
    members = {
        role.name: tuple(getattr(cluster, module.CLUSTER_FIELDS[role.name]))
        for role in model.roles
        if role.name not in model.services
    }
    known = {Sort(role): ids for role, ids in members.items() if ids}
    tables = Tables(model, module, set(model.symbols), known)
    layouts = {role.name: role.variables for role in model.roles}
    for id, node in config.everyone.items():
        code = module.ROLES[node.role](id, cluster, (), **config.constants(module, id))
        tables.add_node(code, [one.name for one in layouts[node.role] if one.kind == "const"])
    for code, _, _ in nodes.values():
        volatile: Collection[str] = ()
        if code.ROLE not in model.services:
            constants = config.constants(module, code.id)
            volatile = volatile_variables(module, cluster, code.id, code.ROLE, constants)
        stored = (one.name for one in layouts[code.ROLE] if one.kind != "const")
        tables.add_node(code, [name for name in stored if name not in volatile])
    parts = {
        role: Part(0, [id for id in ids if id in nodes])
        for role, ids in members.items()
        if not nodes.keys() >= set(ids)
    }
    unread = {symbol for symbol in model.symbols if symbol not in tables.of}
    return Start(tables, Constants.of_cluster(module, cluster), unread, parts)
