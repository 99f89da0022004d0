"""The processor time of checking a proof, and of writing its certificate, against that of proving.

    python -m benchmarks.certificates [--liveness] [SPEC...]

The last line has the share of confirmed obligations. Specs that are not proved within `--timeout`
are left out.

`--liveness` instead prints a table with the verdict on each `eventually`, also on those that are
`on demand`. It uses the cache.
"""

import argparse
import os
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import accordant
from accordant.frontend import compile_file


def timed[T](work: Callable[[], T]) -> tuple[T, float]:
    """Return the result of a call and its processor time, with that of the solver's process."""
    start = sum(os.times()[:4])
    return work(), max(0.01, sum(os.times()[:4]) - start)


def measure(spec: str, timeout: float, folder: str) -> Counter[str]:
    """Print a line for a spec that is proved, and return its figures."""
    file = Path(folder, "proof.json")
    verify = partial(accordant.verify, spec, cache=folder, jobs=1, timeout=timeout)
    result, proving = timed(verify)
    if not result.ok:
        return Counter()
    result, writing = timed(partial(verify, certificate=file, timeout=10 * timeout))
    checker = result.data["check"]["checker"]
    check = partial(accordant.check_proof, file, spec=spec, cache=False, jobs=1, timeout=3600)
    checking = timed(check)[1] if file.exists() else 0.0
    print(
        f"{Path(spec).stem:26} verify {proving:6.1f} s   --certificate {writing / proving:.2f}   "
        f"check-proof {checking / proving:.2f}   {checker['confirmed']}/{checker['obligations']}",
        flush=True,
    )
    counts: dict[str, int] = {name: checker[name] for name in ("confirmed", "obligations")}
    counts |= {"specs": 1, "proving": round(1000 * proving), "checking": round(1000 * checking)}
    return Counter(counts)


def liveness_rows(spec: Path, timeout: float) -> Iterator[str]:
    """Yield a row of Markdown for each `eventually` of a spec."""
    properties = compile_file(spec).protocol.properties
    claims = {one.name: one for one in properties if one.kind == "eventually"}
    if not claims:
        return
    check = any(claim.proof for claim in claims.values())
    data = accordant.verify(spec, only=[*claims], check=check, jobs=1, timeout=timeout).data
    checker = (data.get("check") or {}).get("checker")
    confirmed = checker is not None and checker["confirmed"] == checker["obligations"]
    for one in data["eventualities"]:
        title = f"{one['name']} {one['provisos']}".strip()
        demand = ", on demand" * bool(claims[one["name"]].on_demand)
        yield f"| `{spec.stem}` | `{title}` | {_verdict(one, confirmed)}{demand} |"


def _verdict(claim: Mapping[str, Any], confirmed: bool) -> str:
    if claim["status"] == "proved":
        return "proved" if confirmed else "proved, but not confirmed"
    if claim["status"] != "holds":
        return str(claim["status"])
    decided = (one for one in claim["instances"] if one["decides"] or not one["lacks"])
    return "model checked with " + "; ".join(one["sizes"] for one in decided)


def main() -> None:
    """Measure each spec."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("specs", nargs="*", default=sorted(Path("specs").glob("*.accord")))
    parser.add_argument("--timeout", type=float, default=3600, help="seconds for each proof")
    parser.add_argument("--liveness", action="store_true", help="print each claim's verdict")
    given, total = parser.parse_args(), Counter[str]()
    if given.liveness:
        print("| spec | claim | verdict |\n| --- | --- | --- |")
        for spec in given.specs:
            for row in liveness_rows(Path(spec), given.timeout):
                print(row, flush=True)
        return
    for spec in given.specs:
        with tempfile.TemporaryDirectory() as folder, suppress(accordant.SpecError):
            total += measure(str(spec), given.timeout, folder)
    print(
        f"{total['specs']} specs: check-proof {total['checking'] / max(1, total['proving']):.2f}, "
        f"{total['confirmed']} of {total['obligations']} obligations confirmed"
    )


if __name__ == "__main__":
    main()
