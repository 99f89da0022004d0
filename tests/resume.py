"""`pytest --resume=FILE`: leave out the tests that a file lists, and add each one that passes.

`.ci/slow` keeps one such file for each state of the checkout.
"""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--resume", type=Path, metavar="FILE", help="the tests that have passed")


def pytest_configure(config: pytest.Config) -> None:
    if path := config.getoption("resume"):
        config.pluginmanager.register(Progress(config, path))


class Progress:
    def __init__(self, config: pytest.Config, path: Path) -> None:
        self.path = path.absolute()
        self.is_worker = hasattr(config, "workerinput")
        self.unsuccessful = set()
        if self.is_worker:  # one that replaces a crashed worker must select the same tests
            self.earlier = config.workerinput["passed"]
        else:
            path.touch()
            self.earlier = set(path.read_text("utf-8").splitlines())

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node) -> None:
        node.workerinput["passed"] = self.earlier

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list) -> None:
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in self.earlier])
        items[:] = [item for item in items if item.nodeid not in self.earlier]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self.is_worker:
            return
        if not report.passed:
            self.unsuccessful.add(report.nodeid)
        if report.when == "teardown" and report.nodeid not in self.unsuccessful:
            with self.path.open("a", encoding="utf-8") as file:
                file.write(f"{report.nodeid}\n")
