"""What goes wrong between versions with the same code, since a node can't tell them apart."""

from collections.abc import Sequence

from accordant.emit.identity import spec_hash
from accordant.typecheck.tree import checked
from accordant.upgrade.pairing import variables_of
from accordant.upgrade.programs import Programs
from accordant.upgrade.result import Mode, incompatible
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


def check_revert(versions: Sequence[checked.Protocol], modes: Sequence[Mode]) -> None:
    """Raise `Incompatible` if the newest version gets a message that the composition keeps from it.

    Suppose that v2 drops a message or a field, and v3 goes back to the code of v1. In the
    composition, v3 declares a new one. But a node that still runs v1 has the hash of v3, so the two
    connect and convert nothing. A full stop in between leaves no such node.
    """
    *olds, new = versions
    for index in reversed(range(len(olds))):
        if modes[index] == "stop":
            return
        between = olds[index + 1 :]
        if between and spec_hash(olds[index]) == spec_hash(new):
            for version in between:
                _check_messages_kept(new, version)


def _check_messages_kept(new: checked.Protocol, between: checked.Protocol) -> None:
    kept = {message.name: {one.name for one in message.fields} for message in between.messages}
    for message in new.messages:
        if message.name not in kept or {one.name for one in message.fields} - kept[message.name]:
            raise incompatible(
                "this version has the code of an earlier one, and the version between them lacks "
                f"`{message.name}` or one of its fields",
                message.span,
                "change the code, for example by the unused variable `durable spare: bool` in a "
                "role; or use `--mode stop`",
            )
