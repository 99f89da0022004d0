"""A store of JSON values and balances on groups, which you can add and remove while it is in use.

It is the earlier spelling of `accordant store`; see docs/products/sharding.md. Any number of these
processes can use one store at the same time.

    python examples/sharded_store.py put ada 100
    python examples/sharded_store.py add b
    python examples/sharded_store.py transfer ada bob 30
"""

import gc
import io
import sys
from pathlib import Path

# A checkout will do in place of an installed Accordant.
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

if __name__ == "__main__":
    gc.disable()  # the imports make many objects and no garbage

from examples.programs.starting import not_installed, start

try:
    from accordant_runtime.sharded.command.commands import DECLINED as DECLINED
    from accordant_runtime.sharded.command.commands import DONE as DONE
    from accordant_runtime.sharded.command.main import UNKNOWN as UNKNOWN
    from accordant_runtime.sharded.command.main import WRONG_INPUT as WRONG_INPUT
    from accordant_runtime.sharded.command.main import main as main
    from accordant_runtime.sharded.membership import FIRST_GROUP as FIRST_GROUP
except ModuleNotFoundError as missing:
    not_installed(missing)

if __name__ == "__main__":
    gc.freeze()
    gc.enable()
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(encoding="utf-8")  # as `batch` reads, whatever the locale
    start(main)
