"""The statuses of documents, and their exit codes."""

from collections.abc import Mapping
from typing import Final

UNFINISHED: Final = "unfinished"
"""The status of a result that a progress callback gets while the work continues."""

EXIT_CODES: Final[Mapping[str, int]] = {
    **dict.fromkeys(("refuted", "vacuous", "unreachable handler", "not inductive"), 1),
    **dict.fromkeys(("violation", "deviates", "differs", "stale", "rejected", "not covered"), 1),
    **dict.fromkeys(("unknown", "undecided", "not written", UNFINISHED), 3),
    **dict.fromkeys(("nothing claimed", "nothing checked"), 4),
    **dict.fromkeys(("safe after a full stop", "safe to roll"), 0),
    **dict.fromkeys(("kept", "as expected", "proved", "holds", "confirmed", "linearizable"), 0),
    **dict.fromkeys(("no violation", "conforms", "validated", "written", "current"), 0),
    **dict.fromkeys(("findings", "weak findings", "no findings"), 0),
}
"""The exit code of each status, the worst first."""
