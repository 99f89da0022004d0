"""The composition of versions: one protocol in which each node runs one of them, and upgrades.

Why it is sound: every run of a real cluster is an execution of the composed model.

- *Steps.* A node's flag says which version it runs. One version's handler is guarded by the flag,
  and is that version's handler up to renaming. Two handlers are merged only if they are equal after
  renaming, or differ in ghost code alone. So the enabled handlers of a node are its version's.
- *Values.* Filling in added fields with their defaults embeds old values among new ones, and old
  code constructs, ranges over and is asked for embedded values only. A message is recorded once,
  with the fields of both versions. Its sender fills in the receiver's defaults, and an old receiver
  first drops unknown fields and tests that it can represent the rest, as the runtime does. A
  message that no handler accepts is consumed like any other.
- *Upgrades.* The upgrade step does what a restart does: the crash, the migration, and then
  `on recover` as a step of its own. Every variable of the version that the node enters is kept,
  assigned, or reset. A node that first starts in the new version has the flag from the beginning.
- *Stops.* After the stop no old node takes a step, and before it no new one does. A message on
  lossy links does not survive the stop, so its history may be forgotten; durable links keep theirs.
- *Ghosts.* Old code leaves a new ghost unchanged, unless its handler or operation differs in ghost
  code alone; in a full stop, only operations are merged. It never updates a ghost that `on upgrade`
  assigns. A history keeps the events of the old version if its name and type stay.
- *Services and tasks.* See `services`.
- *Assumptions.* Those on parameters and constants are both versions', since the cluster has to meet
  both. Whatever else differs in what is assumed is refused: see `conflicts`.

What is checked is the new version's safety, read through `views`, its claims of linearizability,
and all assertions, but not `outlines`. `claims` finds those for which that is not enough.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from dataclasses import replace as changed
from itertools import count, pairwise

from msgspec.structs import replace

from accordant.diagnostics import Diagnostics, Source, Span
from accordant.emit.identity import spec_hash
from accordant.errors import InternalError
from accordant.frontend import Compiled, abstracted
from accordant.lower.protocol import lower
from accordant.model.system import Model, Requested
from accordant.model.validate import validate
from accordant.syntax import parse, tree
from accordant.typecheck.rules.active_domain import with_guards
from accordant.typecheck.rules.finiteness import check_finiteness, uses_integers
from accordant.typecheck.tree import checked, terms
from accordant.upgrade import service_changes, services, texts
from accordant.upgrade.extension import top_level_names
from accordant.upgrade.gates import gated
from accordant.upgrade.joining import Joined, Joining
from accordant.upgrade.pairing import variables_of
from accordant.upgrade.programs import EVERY_KEY
from accordant.upgrade.renaming import UNIQUE
from accordant.upgrade.result import (
    Direction,
    Incompatible,
    Lemma,
    Migrations,
    Mode,
    Move,
    Step,
    Version,
)
from accordant.upgrade.same_code import check_migrations_run, check_revert
from accordant.upgrade.texts import Spec


@dataclass(frozen=True, slots=True)
class Composed(Compiled):
    """Versions as one spec. Its properties are the new version's safety and `upgrade invariant`s.

    `versions` are oldest first, with one of `steps` between each two. `notes` say what gets lost
    between them. `lemmas` and `facts` are candidates for `extended`. `whole` is
    what was lowered: `protocol`, and the assignments that code can't make. `gaps` say which
    claims it does not cover, so that its proof is none of the upgrade. `row_uses` are the places of
    the assertions of `service_reads`.
    """

    versions: tuple[Version, ...]
    steps: tuple[Step, ...]
    notes: tuple[str, ...]
    lemmas: tuple[Lemma, ...]
    facts: tuple[Lemma, ...]
    whole: checked.Protocol
    gaps: tuple[str, ...]
    row_uses: frozenset[Span]

    @property
    def upgrade_actions(self) -> tuple[str, ...]:
        """The names of the actions that stop the cluster, upgrade a node or roll it back."""
        requests = {name for s in self.steps for name in (s.upgrade, s.rollback, s.stop)}
        return tuple(
            action.name
            for action in self.model.actions
            if isinstance(action.trigger, Requested) and action.trigger.request in requests
        )

    def abstracted(self, model: Model) -> Model | None:
        """Return its `model`, which may have the marks, with opaque payloads if it has any."""
        return abstracted(self.whole, model, lambda one: _gated(one, self.steps, self.versions))

    def check_finite(self, text: str) -> None:
        """Raise `SpecError` if an invariant in `text` has a sum or a quantifier without bounds."""
        _check_written(self.extended((), text).whole, len(self.whole.properties))

    def extended(self, lemmas: Iterable[Lemma] = (), text: str = "") -> Composed:
        """Return the composition with more facts and invariants.

        `text` declares invariants as `upgrade invariant` does. Raises `SpecError` if it is wrong.
        """
        whole, given = self.whole, [lemma.property for lemma in lemmas]
        if text.strip():
            diagnostics = Diagnostics()
            parsed = parse(Source("the added invariants", f"protocol Added\n{text}\n"), diagnostics)
            diagnostics.raise_errors()
            assert parsed is not None
            declared = [d for d in parsed.declarations if isinstance(d, tree.PropertyDeclaration)]
            new, flag = Spec.of(self.versions[-1].compiled).tree, self.steps[-1].flag
            given += texts.invariants(
                (*declared, *parsed.upgrade_invariants), new, whole, flag, count(2 * UNIQUE)
            )
        found = {claim.name: claim for claim in (*whole.facts, *whole.properties)}
        for claim in given:
            name = terms.fresh(claim.name, found)
            found[name] = replace(claim, name=name)
        whole = replace(
            whole,
            facts=tuple(claim for claim in found.values() if claim.kind == "fact"),
            properties=tuple(claim for claim in found.values() if claim.kind != "fact"),
        )
        whole = replace(whole, integers=whole.integers or uses_integers(whole))
        model = _lowered(whole, self.steps, self.versions)
        return changed(self, protocol=_as_code(whole), model=model, whole=whole)


def compose(
    old: Sequence[Compiled], new: Compiled, mode: Mode, earlier: Sequence[Mode] = ()
) -> Composed:
    """Return the system in which nodes go from the `old` versions, oldest first, to the `new` one.

    `mode` is that of the last step, and `earlier` are those of the others: by default a stop before
    a stop, and else rolling. Raises `Incompatible` if there is no such system, and `SpecError` for
    errors in migrations and upgrade invariants.
    """
    compiled = (*old, new)
    modes: Sequence[Mode] = earlier or ["stop" if mode == "stop" else "rolling"] * (len(old) - 1)
    joined = _joined([Spec.of(one) for one in compiled], (*modes, mode))
    check_revert([one.protocol for one in compiled], (*modes, mode))
    whole = joined.protocol
    _check_written(whole, len([p for p in new.protocol.properties if p.kind == "safety"]))
    versions = tuple(Version(*pair) for pair in zip(compiled, joined.names, strict=True))
    return Composed(
        new.source,
        _as_code(whole),
        _lowered(whole, joined.steps, versions),
        joined.warnings,
        versions,
        joined.steps,
        joined.notes,
        _named_apart(joined.lemmas, whole),
        joined.facts,
        whole,
        tuple(reason for _, reason in joined.gaps),
        joined.row_uses,
    )


def check_compatible(old: Sequence[Compiled], new: Compiled, mode: Mode) -> None:
    """Raise what `compose` would for the last step of a chain, apart from upgrade invariants.

    Also refuse a migration in any step that no node would run.
    """
    spec = Spec.of(new)
    plain = Spec(spec.protocol, replace(spec.tree, upgrade_invariants=()))
    joined = _joined([Spec.of(old[-1]), plain], (mode,))
    if spec.tree.migrations:
        lower(joined.protocol)  # it finds some errors in their loops
    for before, after in pairwise((*old, new)):
        if spec_hash(before.protocol) == spec_hash(after.protocol):
            migrations(before, after)


def _joined(specs: Sequence[Spec], modes: Sequence[Mode]) -> Joined:
    taken = {name for one in specs for name in top_level_names(one.protocol)}
    taken.update(name for one in specs for _, name in variables_of(one.protocol))
    first, *later = services.with_same_buckets(specs)
    numbers, joined = count(UNIQUE), Joined.of(first)
    for index, (one, how) in enumerate(zip(later, modes, strict=True), 1):
        suffix = f"_{index}" if index < len(later) else ""
        spec = services.with_sites_of(joined.protocol, one)
        joined = Joining(joined, spec, how, numbers, taken, suffix).joined()
    return joined


def migrations(old: Compiled, new: Compiled) -> Migrations:
    """Return how stored state is converted between two versions, even if they can't be composed.

    Raises `SpecError` for errors in a migration, for one that would never run, and for state that
    needs one and has none.
    """
    before, after = Spec.of(old), Spec.of(new)
    joining = Joining(Joined.of(before), after, "rollback", count(UNIQUE))
    check_migrations_run(joining.programs, old.protocol, after)
    changed_services = service_changes.changed_services(joining.pairing, before, after)
    step, programs = joining.step, joining.programs
    moves: dict[Direction, dict[str, Move]] = {}
    own: dict[str, list[checked.Handler]] = {}
    requests = []
    names: dict[Direction, str] = {"upgrade": step.upgrade, "rollback": step.rollback or ""}
    for direction, name in names.items():
        moving = [role for role in joining.both if direction == "upgrade" or not role.service]
        try:
            moves[direction] = {
                r.type.name: programs.move(direction, r.type.name, name) for r in moving
            }
        except Incompatible:
            continue
        roles = [role for role in moving if moves[direction][role.type.name].request]
        requests += [joining.request(name, roles)] if roles else []
        for role in roles:
            body = programs.written[direction, role.type.name]
            own.setdefault(role.type.name, []).append(
                joining.handler(requests[-1], role, direction, body)
            )
    if not own:
        return Migrations(moves, None, changed_services)
    protocol = joining.skeleton(own)
    roles_ = tuple(
        replace(
            r,
            timers=(),
            variables=tuple(v for v in r.variables if v.name not in (step.flag, step.born)),
        )
        for r in protocol.roles
    )
    protocol = replace(protocol, requests=tuple(requests), roles=roles_)
    protocol = replace(protocol, integers=uses_integers(protocol))
    return Migrations(moves, protocol, changed_services)


def _named_apart(lemmas: Sequence[Lemma], protocol: checked.Protocol) -> tuple[Lemma, ...]:
    taken = {claim.name for claim in (*protocol.properties, *protocol.facts)}
    found = []
    for lemma in lemmas:
        taken.add(name := terms.fresh(lemma.property.name, taken))
        found.append(changed(lemma, property=replace(lemma.property, name=name)))
    return tuple(found)


def _check_written(whole: checked.Protocol, safety: int) -> None:
    """Check the quantifiers of the upgrade invariants, which follow the `safety` properties."""
    diagnostics = Diagnostics()
    if whole.properties[safety:]:
        written = replace(_as_code(whole), properties=whole.properties[safety:])
        check_finiteness(with_guards(written), diagnostics)
    diagnostics.raise_errors()


def _as_code(whole: checked.Protocol) -> checked.Protocol:
    """Return a protocol without the statements of rollbacks that go through all keys of a map.

    A service's handlers lose the test of the caller's version: those of one call have equal code.
    """

    def is_code(part: checked.Statement) -> bool:
        return not any(
            isinstance(one, checked.Binding) and one.name == EVERY_KEY for one in checked.walk(part)
        )

    def code(role: checked.Role) -> checked.Role:
        own = (replace(h, guard=None) if role.service else h for h in role.handlers)
        handlers = (replace(h, body=tuple(filter(is_code, h.body))) for h in own)
        return replace(role, handlers=tuple(handlers))

    return replace(whole, roles=tuple(map(code, whole.roles)))


def _gated(whole: checked.Protocol, steps: Sequence[Step], versions: Sequence[Version]) -> Model:
    kinds = "message", "request"
    known = [{name for key, name in v.names.items() if key[0] in kinds} for v in versions[:-1]]
    return gated(lower(whole), steps, known)


def _lowered(whole: checked.Protocol, steps: Sequence[Step], versions: Sequence[Version]) -> Model:
    model = _gated(whole, steps, versions)
    if flaws := validate(model):
        raise InternalError("the composed model is not well formed: " + "; ".join(flaws))
    return model
