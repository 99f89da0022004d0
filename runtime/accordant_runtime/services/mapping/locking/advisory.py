"""Takes the locks that locks.py names, with at most `LIMIT` of them in the server's memory.

That memory is small, and all sessions share it. So any further lock on values is an *entry*: a row
that the transaction inserts into the service's own table, and deletes at once. Until the
transaction ends, the primary key blocks any other insert of that row. An entry cannot be shared,
which can only cause more restarts.

The two forms of a lock exclude each other, because each side first takes its own form and then
tests the other. A test takes a lock and gives it back. Whoever has entries first shares the lock
`_HAS_ENTRIES`, so a test of that one usually saves the test of the entries.

A call only tries to take an entry. The server would make it wait for the owner's whole transaction,
even if the owner has rolled back to its savepoint and now waits itself. It waits for an entry only
with `awaiting`, which keeps no lock (plan.py).

Settings of the transaction list what it has in both forms. A rollback restores them with the locks.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from accordant_runtime.services.engines.postgresql_script import TURN
from accordant_runtime.services.mapping.locking.plan import Rank
from accordant_runtime.services.sql.transaction import Result, Statement

LIMIT: Final = 32
"""Half of the room that the server has for each connection by default. The locks without values
come on top, and there is only one for each variable and one for the clock."""

HELD: Final = "coalesce(current_setting('accordant.held', true), '')"

_HAS_ENTRIES: Final = int.from_bytes(b"accordan")
_TAKE: Final = f"""SELECT CASE
        WHEN NOT bool_and(CASE WHEN is_exclusive THEN {{0}} ELSE {{1}} END) THEN 'busy'
        WHEN NOT pg_try_advisory_lock({_HAS_ENTRIES}) THEN 'untested'
        WHEN pg_advisory_unlock({_HAS_ENTRIES}) THEN 'taken' END,
        set_config('accordant.held', $3, true) IS NULL
    FROM unnest($1::int8[], $2::bool[]) AS wanted (number, is_exclusive)"""
_TRY: Final = _TAKE.format(
    "pg_try_advisory_xact_lock(number)", "pg_try_advisory_xact_lock_shared(number)"
)
_WAIT: Final = _TAKE.format(
    "pg_advisory_xact_lock(number) IS NOT NULL", "pg_advisory_xact_lock_shared(number) IS NOT NULL"
)

_MOMENT: Final = "'5ms'"
_BRIEFLY: Final = "'200ms'"
"""Well below the second after which the server looks for a deadlock by default."""

_GIVE: Final = f"""SELECT set_config('accordant.wanted', $1, true) IS NULL,
    CASE WHEN $2::bool THEN pg_advisory_xact_lock_shared({_HAS_ENTRIES}) END IS NULL"""
_ENTRIES: Final = f"""{TURN} DECLARE
        usual text := current_setting('lock_timeout'); keeps bool := {{1}}; patience text := {{2}};
        number int8; is_exclusive bool; is_entry bool; list text; mark text;
    BEGIN
        PERFORM set_config('lock_timeout', coalesce(patience, usual), true);
        FOR number, is_exclusive, is_entry IN SELECT one ->> 0, one ->> 1, one ->> 2
            FROM json_array_elements(current_setting('accordant.wanted')::json) AS one
        LOOP
            IF is_entry AND keeps THEN
                list := 'accordant.entries_' || (number & 63);
                mark := '(' || number || CASE WHEN is_exclusive THEN ')x' ELSE ')' END;
                CONTINUE WHEN strpos(current_setting(list, true), mark) > 0;
                PERFORM set_config(list, concat(current_setting(list, true), mark), true),
                    set_config('lock_timeout', {_MOMENT}, true);
                INSERT INTO $schema."{{0}}" VALUES ('lock ' || number, 'null', '');
                DELETE FROM $schema."{{0}}" WHERE id = 'lock ' || number;
                PERFORM set_config('lock_timeout', patience, true);
            END IF;
            BEGIN
                IF NOT is_entry THEN
                    INSERT INTO $schema."{{0}}" VALUES ('lock ' || number, 'null', '');
                ELSIF is_exclusive THEN PERFORM pg_advisory_xact_lock(number);
                ELSE PERFORM pg_advisory_xact_lock_shared(number);
                END IF;
                RAISE no_data_found;
            EXCEPTION WHEN no_data_found THEN NULL;
            END;
        END LOOP;
        PERFORM set_config('lock_timeout', usual, true), set_config('accordant.wanted', '', true);
    EXCEPTION WHEN lock_not_available THEN IF patience IS NULL THEN RAISE; END IF;
    END $turn$"""
"""An insert cannot merely try, so it gets a moment. The server logs no error that a block catches.
The entries are spread over 64 lists, since each addition copies one."""
_OUTCOME: Final = "SELECT CASE current_setting('accordant.wanted') WHEN '' THEN 'taken' END"

type _Form = tuple[int, bool, bool]
"""A lock's number, and whether it is exclusive and an entry. Its other form is tested."""


class Missing(NamedTuple):
    """Locks that a transaction lacks, in order, each with whether it must be exclusive."""

    in_memory: dict[Rank, bool]
    entries: dict[Rank, bool]


class AdvisoryLocks:
    """Those of a transaction, which has the value `held` of `HELD`, and a service's `own` table."""

    def __init__(self, own: str, held: str = "") -> None:
        self._own = own
        self._in_memory: dict[Rank, bool] = {(n, at): x for n, at, x in json.loads(held or "[]")}
        self._all = dict(self._in_memory)

    def has(self, rank: Rank, *, is_exclusive: bool = True) -> bool:
        """Whether a lock is known to be held, in this mode or a stronger one."""
        return rank in self._all and self._all[rank] >= is_exclusive

    def missing(self, wanted: Mapping[Rank, bool]) -> Missing:
        """Choose the forms of the locks that are not held yet."""
        missing = Missing({}, {})
        room = LIMIT - sum(values > 0 for values, _ in self._in_memory)
        for rank, is_exclusive in sorted(wanted.items()):
            if not self.has(rank, is_exclusive=is_exclusive):
                needs_room = rank[0] > 0 and rank not in self._in_memory
                room -= needs_room
                form = missing.entries if needs_room and room < 0 else missing.in_memory
                form[rank] = is_exclusive
        return missing

    def note(self, missing: Missing) -> None:
        """Remember that some locks have been taken."""
        self._in_memory |= missing.in_memory
        self._all |= missing.in_memory | missing.entries

    def waiting(self, missing: Missing) -> list[Statement]:
        """Return what waits for those of some locks that are in memory."""
        return self._on_memory(_WAIT, missing.in_memory)

    def trying(self, missing: Missing, *, queues: bool = False) -> list[Statement]:
        """Return what takes some locks if they are free.

        With `queues`, it waits after each new entry for those who have that lock in memory.
        """
        forms = _forms(missing.entries, is_entry=True)
        entries = self._on_entries(forms, "usual" if queues else _MOMENT, keeps=True)
        return self._on_memory(_TRY, missing.in_memory) + entries

    def testing(self, locks: Mapping[Rank, bool]) -> list[Statement]:
        """Return what tests the entries of some locks."""
        return self._on_entries(_forms(locks, is_entry=False), _MOMENT)

    def awaiting(self, missing: Missing, *, is_brief: bool) -> list[Statement]:
        """Return what waits until no entry is in the way of some locks, and takes none of them."""
        others = _forms(missing.in_memory | missing.entries, is_entry=False)
        wanted = others + _forms(missing.entries, is_entry=True)
        return self._on_entries(wanted, _BRIEFLY if is_brief else "NULL")

    def _on_memory(self, text: str, locks: dict[Rank, bool]) -> list[Statement]:
        if not locks:
            return []
        held = json.dumps([(*rank, x) for rank, x in (self._in_memory | locks).items()])
        numbers, modes = [str(number) for _, number in locks], [*map(str, locks.values())]
        return [(text, [numbers, modes, held])]

    def _on_entries(
        self, wanted: Sequence[_Form], patience: str, *, keeps: bool = False
    ) -> list[Statement]:
        if not wanted:
            return []
        block = _ENTRIES.format(self._own, keeps, patience)
        return [(_GIVE, [json.dumps(wanted), str(keeps)]), (block, ()), (_OUTCOME, ())]


def _forms(locks: Mapping[Rank, bool], *, is_entry: bool) -> list[_Form]:
    return [(number, x, is_entry) for (values, number), x in locks.items() if values]


def outcomes(statements: Sequence[Statement], results: Sequence[Result]) -> set[str]:
    """Return what some of these statements have found: `taken`, `busy` or `untested`.

    Locks that are `untested` count only after `testing`.
    """
    pairs = zip(statements, results, strict=False)
    return {rows[0][0] or "busy" for (text, _), rows in pairs if text in (_TRY, _WAIT, _OUTCOME)}
