"""The CPU time for checking an outline, against that for a proof that is written out in full.

    python -m benchmarks.outlines [NAME ...]

No cache is used, so the time for an outline includes deriving and selecting its lemmas.
"""

import argparse
import time
from pathlib import Path

from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference

_SPECS = Path(__file__).parent.parent / "tests" / "inference" / "derived"
_NAMES = ("elector", "watermark", "bucket_log")
_PROOF_ONLY = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)


def measure(text: str) -> float:
    """Return the CPU seconds for compiling and proving a spec."""
    start = time.process_time()
    report = prove_without_inference(compile_source(Source("spec.accord", text)), _PROOF_ONLY)
    if any(result.status != "proved" for result in report.properties):
        raise SystemExit(f"{report.model.name} is not proved")
    return time.process_time() - start


def main() -> None:
    """Print one row for each spec."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", default=_NAMES, metavar="NAME")
    print(f"{'spec':12} {'written':>8} {'outline':>8} {'ratio':>6}")
    for name in parser.parse_args().names:
        text = (_SPECS / f"{name}_outline.accord").read_text()
        written = measure((_SPECS / f"{name}_written.accord").read_text())
        outline = measure(text)
        print(f"{name:12} {written:8.1f} {outline:8.1f} {outline / written:6.1f}", flush=True)


if __name__ == "__main__":
    main()
