"""The processor time of checking a proof, and of writing its certificate, against that of proving.

python -m benchmarks.certificates [SPEC...]
"""

from __future__ import annotations

import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import accordant


def seconds(work: Callable[[], accordant.Result]) -> float:
    """Return the processor time of a call, which must pass."""
    start = time.process_time()
    if not (result := work()).ok:
        sys.exit(result.text)
    return time.process_time() - start


def main() -> None:
    """Print a line for each spec."""
    for spec in sys.argv[1:] or sorted(map(str, Path("specs").glob("*.accord"))):
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "proof.json")
            verify = partial(accordant.verify, spec, cache=folder, jobs=1, timeout=3600)
            proving = seconds(verify)
            writing = seconds(partial(verify, certificate=file))
            checking = seconds(
                partial(accordant.check_proof, file, spec=spec, cache=False, jobs=1, timeout=3600)
            )
        print(
            f"{Path(spec).stem:26} verify {proving:6.1f} s   "
            f"--certificate {writing / proving:.2f}   check-proof {checking / proving:.2f}",
            flush=True,
        )


if __name__ == "__main__":
    main()
