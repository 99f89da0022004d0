"""The pages on mapped tables show what really happens."""

from __future__ import annotations

import re
import shlex

import pytest

from tests.manual import block, read, session, shell_in

GUIDE = "docs/backend/own-tables.md"
ITEM = re.compile(r"<!-- file (\S+) -->\n```\w*\n(.*?)```\n|```console\n(.*?)```\n", re.DOTALL)


def test_the_readme_shows_the_guides_mapping():
    assert block("README.md", "python", "Tables(") in block(GUIDE, "python", "Tables(")


@pytest.mark.slow
def test_the_guide_and_the_reference_run_as_shown(tmp_path):
    (tmp_path / "generated").mkdir()  # or the shell would link to the repository's
    with shell_in(tmp_path) as shell:
        shell.environment["PYTHONPATH"] = "."
        for name, content, console in ITEM.findall(read(GUIDE)):
            if name:
                (shell.directory / name).parent.mkdir(exist_ok=True)
                shell.write(name, content)
            for command, shown in session(console):
                if command.startswith("export "):
                    variable, _, value = command.removeprefix("export ").partition("=")
                    shell.environment[variable] = value
                    continue
                pattern = "".join(".*" if one == "…" else re.escape(f"{one}\n") for one in shown)
                printed = re.sub(r"\([\d.]+ s\)", "(1.0 s)", shell.run(command))
                assert re.fullmatch(pattern, printed, re.DOTALL), printed
        program = block("docs/reference/runtime/mapped-tables.md", "python", "Tables(")
        assert shell.run(shlex.join(["python", "-c", program])) == "True\n"

        # The guide says that the proof needs the test in `correct`.
        spec = block(GUIDE, "accord", "protocol Stock")
        shell.write("unchecked.accord", spec.replace("if stock[sku] + change >= 0: ", ""))
        printed = shell.run("accordant verify unchecked.accord || true")
        assert re.search("never_oversold +refuted", printed)
