"""From a file to a model: the stages that every command begins with."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace
lazy from accordant_runtime.contract import Module

from accordant.deadline import phase
from accordant.diagnostics import Diagnostic, Diagnostics, Source, SpecError
from accordant.diagnostics.too_deep import too_deep
from accordant.errors import InternalError, UsageError
from accordant.lower.payloads import abstract
from accordant.lower.protocol import lower
from accordant.lower.state.shapes import Shapes
from accordant.model.layout import Flat
from accordant.model.system import Model
from accordant.model.validate import validate
from accordant.syntax import digest, load, parse
from accordant.typecheck import check
from accordant.typecheck.names.capture_check import rebound
from accordant.typecheck.tree import checked
lazy from accordant.emit.identity import spec_hash
lazy from accordant.emit.indexing.scans import scans


@dataclass(frozen=True, slots=True)
class Compiled:
    """One spec, as far as the model; `warnings` in source order."""

    source: Source
    protocol: checked.Protocol
    model: Model
    warnings: tuple[Diagnostic, ...]

    def scan_notes(self) -> str:
        """Return a line for each whole collection that an operation of a service reads."""
        if not self.protocol.uses:
            return ""
        notes = scans(self.protocol)
        return "".join(f"{self.source.path}:{n.span.line}: note: {n.message}\n" for n in notes)


def compile_file(path: Path) -> Compiled:
    """Read a spec and compile it. Raises `SpecError` if it has errors.

    The result's `model` describes the states and steps that the spec allows. Pass it to
    `accordant.conformance.Monitor` to compare a run with the spec.
    """
    return compile_source(load(path))


def compile_within(path: Path, seconds: float | None) -> Compiled:
    """Do what `compile_file` does; raise `OutOfTime`, with a message, if it takes too long."""
    return phase(f"compiling {path}", lambda: compile_file(path), seconds)


def compile_source(source: Source, imports: Sequence[Source] = ()) -> Compiled:
    """Parse, check and lower a spec. Imported files are read, unless they are among `imports`.

    Raises `SpecError` with all mistakes of the first stage that finds one, and `InternalError`
    if the model is not well formed.
    """
    diagnostics = Diagnostics()
    tree = parse(source, diagnostics)
    diagnostics.raise_errors()
    assert tree is not None
    try:
        protocol = check(tree, source, diagnostics, imports)
        diagnostics.raise_errors()
        assert protocol is not None
        for binding in rebound(protocol):
            raise InternalError(f"`{binding.name}` of line {binding.span.line} captures a variable")
        model = lower(protocol)
        flaws = validate(model)
    except RecursionError:  # the limits on nesting are meant to come first
        raise too_deep(tree, "the spec is nested too deeply to compile") from None
    if flaws:
        raise InternalError("the model is not well formed: " + "; ".join(flaws))
    return Compiled(source, protocol, model, tuple(diagnostics.sorted()))


def abstracted(
    protocol: checked.Protocol, model: Model, lowering: Callable[[checked.Protocol], Model] = lower
) -> Model | None:
    """Return the protocol's `model` with opaque payloads, if it has any; see `lower.payloads`.

    The result has the properties of `model`, and the same names for all else that a proof names.
    """
    opaque = abstract(protocol)
    if opaque is None:
        return None
    try:
        found = lowering(opaque).with_marks
    except SpecError:  # such as a liveness proof that needs a payload to be finite
        return None
    names = {claim.name for claim in model.properties}
    properties = [p for p in found.properties if p.name in names]
    # A lemma that is only a term means the same in both models, if it reads no payload. If it reads
    # one, the result is not well formed.
    names -= {claim.name for claim in properties}
    properties += (claim for claim in model.properties if claim.name in names)
    found = replace(found, properties=tuple(properties), outlines=model.outlines)
    return found if _names(found) == _names(model) and not validate(found) else None


def _names(model: Model) -> object:
    actions = (action for action in model.actions if action.assertions or action.assumed)
    return (
        {fact.name for fact in model.facts} | {claim.name for claim in model.properties},
        {a.name: ([one.name for one in a.assertions], a.assumed) for a in actions},
    )


def demanding(one: Compiled, names: Collection[str]) -> Compiled:
    """Return a spec in which the named claims are no longer `on demand`.

    The words are blanked in its text, so that all places stay, and so that the claims are still
    there when the text is compiled again with inferred invariants.
    """
    wanted = {*names}
    for claim in reversed(one.protocol.properties):  # with those that their proofs use
        wanted |= {step.name for step in claim.proof if step.kind == "by" and claim.name in wanted}
    words = [word for p in one.protocol.properties if p.name in wanted for word in p.on_demand]
    if not words:
        return one
    lines = [*one.source.lines]
    for word in words:
        line, start, end = lines[word.line - 1], word.column - 1, word.end_column - 1
        lines[word.line - 1] = line[:start].ljust(end) + line[end:]
    return compile_source(Source(one.source.path, "\n".join(lines)), one.protocol.imports)


def bound_shapes(source: Source) -> list[tuple[checked.Binding, Flat]]:
    """Return the names that a spec binds, each with the shape of its columns in the model.

    Raises `SpecError`.
    """
    one = compile_source(source)
    shapes = Shapes(one.model.sorts)
    bindings = (node for node in checked.walk(one.protocol) if isinstance(node, checked.Binding))
    return [(binding, shapes.of(binding.type)) for binding in bindings]


def is_built_from(module: Module, compiled: Compiled) -> bool:
    """Whether a module, of this version or an earlier one, can be checked against a spec."""
    # A type that only ghosts use is not in the hash, but checking needs its zero from the module.
    for type_ in compiled.protocol.ordereds:
        zero = module.ORDEREDS.get(type_.name)
        kind = isinstance(zero, int), hasattr(zero, "owner")
        if zero is None or kind != (type_.counts, type_.owner is not None):
            return False
    return module.SPEC_SHA256 in (spec_hash(compiled.protocol), digest(compiled.source))


def compile_spec_of(module: Module, path: Path, spec: Path | None, otherwise: str) -> Compiled:
    """Compile the spec that the module at `path` was built of: `spec`, or where the module says.

    `otherwise` is how to do without it. Raises `UsageError` if it is not there or another one now,
    and what `compile_file` raises.
    """
    place = spec or path.parent / module.SPEC
    if spec is None and not place.exists():
        raise UsageError(
            f"the spec of {path} is not at {place}, where the module says; "
            f"name it with --spec, or {otherwise}"
        )
    compiled = compile_file(place)
    if not is_built_from(module, compiled):
        raise UsageError(
            f"{path} was built of another spec than {place} is now; build it again, or {otherwise}"
        )
    return compiled
