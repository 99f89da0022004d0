"""The unfinished proofs of liveness claims, written to files."""

import re
from collections.abc import Callable
from pathlib import Path

from accordant.document.proofs import Verification
from accordant.pipeline.files import schedule_path
from accordant.pipeline.saving.saved_executions import write_file


def save_outlines(directory: Path, document: Verification, warn: Callable[[str], None]) -> None:
    """Write each outline to a file with the names of its spec and its claim, and say where."""
    spec = Path(document.file).stem
    for claim in document.eventualities:
        if claim.outline is not None:
            # An outline is there to be finished, so a file that differs may have somebody's work.
            same = re.compile(rb"\A%b\Z" % re.escape(claim.outline.encode()))
            path = schedule_path(directory / f"{spec}-{claim.name}.outline", same)
            write_file(path, claim.outline)
            warn(f"note: {path} is written; append it to `{claim.name}`, and finish it\n")
        elif claim.status in ("unknown", "holds") and claim.proof is None:
            warn(f"note: `{claim.name}` has no outline; see `accordant guide proving-liveness`\n")
