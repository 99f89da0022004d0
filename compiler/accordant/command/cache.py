"""`accordant cache`: show the cache's size, or clear it."""

import argparse
import json

from accordant.cache.store import Kind, Store, size_limit
from accordant.errors import UsageError
from accordant.report.text.plurals import plural

_TITLES: dict[Kind, str] = {
    "proofs": "proofs and inferred invariants",
    "reports": "reports",
    "native": "compiled instances",
    "states": "checkpoints of explore",
}


def run(options: argparse.Namespace) -> int:
    """Clear the cache if asked to, then print what it holds."""
    store = Store()
    if store.directory.is_file():
        raise UsageError(f"{store.directory} is a file; name a directory as the cache")
    if options.action == "clear":
        store.trim(0)
    entries = list(store.entries())
    if options.action == "clear" and entries:
        raise UsageError(
            f"{entries[0].path} was not deleted; check its permissions, "
            "and that no other command is writing to the cache"
        )
    sizes = {kind: [entry.size for entry in entries if entry.kind == kind] for kind in _TITLES}
    total, limit = sum(entry.size for entry in entries), size_limit()
    if options.json:
        kinds = {kind: {"files": len(own), "bytes": sum(own)} for kind, own in sizes.items()}
        data = {"directory": str(store.directory), "bytes": total, "limit": limit, "kinds": kinds}
        status = "cleared" if options.action == "clear" else "ok"
        print(json.dumps({"status": status, **data}, indent=2))
        return 0
    print(store.directory)
    for kind, own in sizes.items():
        print(f"  {_TITLES[kind]:<32}{sum(own) / 2**20:>8.1f} MB in {plural(len(own), 'file')}")
    print(f"{total / 2**20:.1f} of {limit >> 20} MB used; ACCORDANT_CACHE_MB sets the limit")
    return 0
