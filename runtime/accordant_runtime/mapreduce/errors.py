"""How a job can end without a result."""

from accordant_common.errors import AccordantError


class BadInput(AccordantError):
    """An argument or a file is unfit, so another attempt would not help. The exit code is 2."""


class JobFailed(AccordantError):
    """A function of the job has failed, or its workers keep dying. The exit code is 1."""


class NotText(BadInput):
    """An input is a binary file."""
