"""Migrations of roles that would never run, since a node tells versions apart by their code."""

from __future__ import annotations

from accordant.emit.identity import spec_hash
from accordant.typecheck import checked
from accordant.upgrade.pairing import variables_of
from accordant.upgrade.programs import Programs
from accordant.upgrade.result import incompatible
from accordant.upgrade.texts import Spec


def check_migrations_run(programs: Programs, last: checked.Protocol, new: Spec) -> None:
    """Raise `Incompatible` if a role migrates its stored state, and the versions have one hash.

    A migration that assigns only ghosts has nothing to run.
    """
    stored = {place for place, one in variables_of(new.protocol).items() if one.kind != "ghost"}
    for written in new.tree.migrations:
        assigned = programs.assigned["upgrade" if written.kind == "upgrade" else "rollback"]
        changes_state = any(role == written.role for role, _ in assigned & stored)
        if changes_state and spec_hash(last) == spec_hash(new.protocol):
            raise incompatible(
                "the versions have the same code, so this migration would never run",
                written.span,
                "change the code too, for example by the unused variable `durable spare: bool` in "
                f"{written.role}; or remove the migration, if it is left from an earlier upgrade",
            )
