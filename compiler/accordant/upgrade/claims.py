"""What becomes of the old version's claims, and which claims cannot be checked across an upgrade.

A claim of both versions speaks of old and new nodes, and of the past, together. The composition can
check that only if the new version continues or converts what the old claim reads.
"""

from collections.abc import Iterator

from accordant.typecheck.tree import checked
from accordant.upgrade.handlers import canonical
from accordant.upgrade.lemmas import is_step_property
from accordant.upgrade.pairing import Pairing, Place
from accordant.upgrade.programs import Programs
from accordant.upgrade.renaming import owner_of

type Claim = checked.Property | checked.Linearizable
_Event = checked.Message | checked.Request | checked.Output


def claims_of(protocol: checked.Protocol) -> list[Claim]:
    """Return the safety properties and the claims of linearizability."""
    return [*(p for p in protocol.properties if p.kind == "safety"), *protocol.linearizables]


class Continuity:
    """The claims of two versions. Two are the same claim if they have one name or one formula."""

    def __init__(self, pairing: Pairing, programs: Programs) -> None:
        self._pairing, self._programs = pairing, programs
        olds = [(old, canonical(old)) for old in claims_of(pairing.last)]
        self._pairs = [
            (old, new)
            for new in claims_of(pairing.new)
            for form in (canonical(new),)
            for old, before in olds
            if old.name == new.name or before == form
        ]
        self.shared = {new.name for _, new in self._pairs}

    def gaps(self) -> Iterator[tuple[str, str]]:
        """Yield the claims of both versions that start afresh in the new one, each with why."""
        for old, new in self._pairs:
            after = dict(self._reads(new))
            fresh = [place[1] for place, continues in after.items() if not continues]
            lost = [place[1] for place in self._lost(old, new)]
            if lost and fresh:
                change = f"reads `{fresh[0]}` in place of `{lost[0]}`, which is not carried over"
                if lost[0] in fresh:
                    change = f"reads `{lost[0]}`, which starts again or is overwritten"
                yield new.name, f"`{new.name}` can't be checked across the upgrade: it {change}"
            elif old.name == new.name and (name := next(self._recomputed(old, new), None)):
                change = f"compares `{name}` with its earlier value, which the migration converts"
                yield new.name, f"`{new.name}` can't be checked across the upgrade: it {change}"

    def _converted(self, new: Claim) -> set[Place]:
        """Return the renamed or retyped variables from which the migration computes a claim's."""
        read, pairs = set(_places(new)), self._pairing.pairs
        sources = {source for source, target in self._programs.flows if target in read}
        return {place for place in sources if place in pairs and not pairs[place].alike}

    def _lost(self, old: Claim, new: Claim) -> list[Place]:
        """Return what the old claim reads, and the new one neither as it is nor converted."""
        after, converted = dict(self._reads(new)), self._converted(new)
        return [p for p, _ in self._reads(old, True) if not after.get(p) and p not in converted]

    def _recomputed(self, old: Claim, new: Claim) -> Iterator[str]:
        """Yield the variables of a step property that the migration does not simply copy.

        The property sees old nodes through the migration, so it cannot notice what that loses.
        """
        if isinstance(new, checked.Property) and is_step_property(new):
            parts = checked.walk(new)
            earlier = (p.variable for p in parts if isinstance(p, checked.Read) and p.old)
            targets = {(owner_of(variable), variable.name) for variable in earlier}
            sources = self._converted(new).intersection(_places(old))
            for source, target in sorted(self._programs.flows - self._programs.copies):
                if source in sources and target in targets:
                    yield target[1]

    def _reads(self, claim: Claim, old: bool = False) -> Iterator[tuple[Place, bool]]:
        """Yield what a claim reads, and whether it continues from one version to the other.

        After a full stop, variables are left out if the claim needs only their present value.
        """
        pairing, programs = self._pairing, self._programs
        mixes = not pairing.stop or (isinstance(claim, checked.Property) and _has_memory(claim))
        for place in _places(claim):
            pair = pairing.pairs.get(place)  # an object's variables have none
            if pair is None or (variable := pair.old if old else pair.new) is None:
                continue
            if variable.kind == "ghost":
                yield place, pair.kept and place not in programs.assigned["upgrade"]
            elif mixes and variable.kind != "const":
                yield place, pair.alike
        continued = {
            one.name for (_, role, _), one in pairing.from_old.signatures.items() if not role
        }
        for part in checked.walk(claim):
            if isinstance(part, _Event):
                yield ("", part.name), part.name in continued

    def notes(self) -> Iterator[str]:
        """Say which claims end with the old version, and which see only migrated values."""
        continued = {old.name for old, _ in self._pairs}
        for old in claims_of(self._pairing.last):
            if old.name not in continued:
                yield f"only the old version claims `{old.name}`: the upgrade may violate it"
        for old, new in self._pairs:
            for _, name in dict.fromkeys(self._lost(old, new)):
                yield f"only the old version's `{old.name}` reads `{name}`: it may be violated"
        for new in claims_of(self._pairing.new):
            for place in _places(new):
                pair = self._pairing.pairs.get(place)
                if pair is None or not pair.old or place not in self._programs.assigned["upgrade"]:
                    continue
                step = isinstance(new, checked.Property) and is_step_property(new)
                if not (pair.alike and (step or new.name in self.shared)):
                    yield (
                        f"`{new.name}` reads `{place[1]}` as `on upgrade` assigns it, also "
                        "on old nodes: it says nothing of the values before the migration"
                    )


def _places(claim: Claim) -> Iterator[Place]:
    for part in checked.walk(claim):
        if isinstance(part, checked.Variable):
            yield owner_of(part), part.name
        elif isinstance(part, checked.InState):
            yield str(part.node.type), "state"


def _has_memory(claim: checked.Property) -> bool:
    """Whether a property compares variables with their earlier values."""
    histories = (isinstance(p, checked.Definition) and p.history for p in checked.walk(claim))
    return is_step_property(claim) or any(histories)
