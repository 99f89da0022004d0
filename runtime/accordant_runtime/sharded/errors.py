"""The exceptions of the sharded store. No message has a password."""

from accordant_common.errors import AccordantError

from accordant_runtime.sharded.results import Plan


class StoreError(AccordantError):
    """The base class of the store's exceptions."""


class UsageError(StoreError, ValueError):
    """An argument is invalid, or does not fit the store. No value has changed."""


class TooLarge(UsageError):
    """A call has not run and never can, since it exceeds a limit of the `group`."""

    def __init__(self, message: str, group: str | None = None) -> None:
        super().__init__(message)
        self.group = group


class Unavailable(StoreError):
    """Something has not answered in time. An operation on a key has had no effect."""


class OutcomeUnknown(StoreError):
    """A write has taken effect, or may still do so, or never will.

    For a transfer, `id` is the one with which to repeat it.
    """

    def __init__(self, message: str, id: str | None = None) -> None:
        super().__init__(message)
        self.id = id


class Damaged(StoreError):
    """An operator has to act, as the message says. An operation on a key has had no effect."""


class DataLoss(StoreError):
    """Nothing was done, since the `plan` has losses, or is not the one that was approved.

    To carry out exactly that plan, repeat the call with `plan=error.plan`. With `accept_loss=True`,
    the call accepts whichever losses it finds then.
    """

    def __init__(self, message: str, plan: Plan | None = None) -> None:
        super().__init__(message)
        self.plan = plan
