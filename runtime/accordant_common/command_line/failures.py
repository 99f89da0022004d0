"""What a command with `--json` prints when it fails."""

from accordant_common.errors import without_passwords


def failure_fields(kind: str, error: Exception) -> dict[str, object]:
    """Return the `kind` of an error, such as `Unavailable`, and its message."""
    return {"error": kind, "message": without_passwords(str(error))}
