"""Everyday edits of a small spec are proved, and deployed by the command line."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.features.live_upgrades.versions import ORDERS, edited
from tests.processes import started

EDITS: Final = {
    "delay": [("100 to 200", "300 to 400")],
    "variable": [("    timer resend", "    durable paused: bool\n    timer resend")],
    "volatile": [("    timer resend", "    paused: bool\n    timer resend")],
    "handler": [
        ("    on recover:", "    on request Kick: arm resend\n    on recover:"),
        ("output Shipped(order: Order)", "request Kick\noutput Shipped(order: Order)"),
    ],
    "guard": [(" and order not in done", "")],
    "rename_local": [
        (
            "for order in outbox:\n            send Ship(order)",
            "for o in outbox:\n            send Ship(o)",
        )
    ],
    "reorder": [
        (
            "message Ship(order: Order)\nmessage Confirm(order: Order)",
            "message Confirm(order: Order)\nmessage Ship(order: Order)",
        )
    ],
    "field": [
        ("Done(order: Order)", "Done(order: Order, ok: bool)"),
        ("Done(order)", "Done(order, true)"),
    ],
    "arm": [
        ("to Warehouse\n        arm resend\n\n    on timeout", "to Warehouse\n\n    on timeout")
    ],
}
ACCORDANT: Final = (sys.executable, "-m", "accordant")


@pytest.mark.slow
@pytest.mark.parametrize("edits", ["variable", "volatile,handler,field", "rename_local,reorder"])
def test_an_edit_is_deployed_and_rolled_back(edits: str, tmp_path: Path) -> None:
    def run(*words: str) -> str:
        done = subprocess.run(
            [*ACCORDANT, *words], cwd=tmp_path, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    (tmp_path / "old.accord").write_text(ORDERS)
    changes = (change for edit in edits.split(",") for change in EDITS[edit])
    (tmp_path / "new.accord").write_text(edited(ORDERS, *changes))
    run("build", "old.accord", "--jobs", "1")
    run("build", "new.accord", "--from", "old.accord", "--jobs", "1")
    up = [*ACCORDANT, "cluster", "up", "generated/old.py", "--nodes", "2"]
    with started(up, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as cluster:
        lines = cluster.stdout
        assert lines is not None

        def place(order: str) -> None:
            run("cluster", "request", "s1", "Place", order)
            assert any(f"s1 output Done(order='{order}'" in line for line in lines)

        assert any(line.startswith("up:") for line in lines)
        place("before")
        report = run("cluster", "upgrade", "generated/new.py")
        assert report == "s1 upgraded\ns2 upgraded\nw1 upgraded\n"
        place("after")
        assert run("cluster", "rollback", "generated/old.py").count("\n") == 3
        place("back")
        run("cluster", "down")
        assert cluster.wait(60) == 0
    run("check-trace", ".accordant/cluster/traces", "--spec", "new.accord", "--from", "old.accord")
