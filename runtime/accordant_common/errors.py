"""The root of the exceptions that users of Accordant handle."""

import re


class AccordantError(Exception):
    """An error that a public function of `accordant` or `accordant_runtime` raises."""


def without_passwords(message: str) -> str:
    """Return a message that quotes the user's input, without the password of any URL in it."""
    return re.sub(r"(\w:/+[^\s/:]*:)\S+(?=@)|(password=)[^\s&]+", r"\1\2***", message)
