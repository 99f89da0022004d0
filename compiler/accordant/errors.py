"""The exceptions of the API, besides `SpecError` and `OutOfTime`."""

from accordant_common.errors import AccordantError


class UsageError(AccordantError):
    """An option or argument is not valid; the message says which and why."""


class InternalError(AccordantError):
    """A bug in Accordant itself."""

    @classmethod
    def of(cls, error: BaseException) -> InternalError:
        """Return an unexpected exception as an internal error."""
        return error if isinstance(error, cls) else cls(f"{type(error).__name__}: {error}")
