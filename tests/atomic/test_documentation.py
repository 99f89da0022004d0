"""The manual's program and commands work."""

import pytest

from tests.manual import block, shell_in

PAGE = "docs/products/atomic-commit.md"


@pytest.mark.slow
def test_the_manual(bank, tmp_path):
    urls = f"export EAST={bank.east} WEST={bank.west}\n"
    with shell_in(tmp_path) as shell:
        shell.write("transfer.py", block(PAGE, "python", "psycopg.connect"))
        assert shell.run(f"{urls}python transfer.py") == "Outcome.COMMITTED\n"
        assert shell.run(urls + block(PAGE, "sh", "in-doubt")) == "nothing is in doubt\n"
    assert bank.moved() == (30, 30)
