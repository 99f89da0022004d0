"""`accordant explain`: the long form of diagnostics."""

import argparse

from accordant.errors import UsageError
from accordant.library.explanations import explanations


def run(options: argparse.Namespace) -> int:
    """Print what a code means; without one, all codes with their titles."""
    known = explanations()
    if not options.codes:
        for explanation in known.values():
            print(f"{explanation.code}  {explanation.title}")
        return 0
    codes = [code.upper() for code in options.codes]
    for code in codes:
        if code not in known:
            raise UsageError(f"there is no diagnostic `{code}`; `accordant explain` lists them all")
    print("\n".join(known[code].plain for code in codes), end="")
    return 0
