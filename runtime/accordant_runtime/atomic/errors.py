"""The exceptions of atomic commit."""

from accordant_common.errors import AccordantError


class UsageError(AccordantError):
    """An argument, a connection or a server's setting is wrong. Trying again will not help."""


class Unavailable(AccordantError):
    """A database has failed, or cannot be reached. A block that raises this has not committed."""


class _OfTransaction(AccordantError):
    def __init__(self, message: str, id: str) -> None:
        super().__init__(message, id)
        self.id = id

    def __str__(self) -> str:
        return str(self.args[0])


class Aborted(_OfTransaction):
    """The transaction `id` commits in no database. You can run its block again."""


class SplitTransaction(_OfTransaction, UsageError):
    """The block of the transaction `id` has ended a branch itself, as with `COMMIT` in SQL.

    Its writes to the databases that the message names may be committed. All others are rolled back.
    """


class OutcomeUnknown(_OfTransaction):
    """It is not known whether the transaction `id` commits in all databases or in none.

    Ask `Databases.outcome` before you run its block again.
    """
