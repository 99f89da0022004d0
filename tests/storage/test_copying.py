"""A copy is of the moment at which it began, whatever the store does until it is whole."""

import shutil
from pathlib import Path
from random import Random

import pytest
from accordant_runtime.contract import Write
from accordant_runtime.large_values import LARGE
from accordant_runtime.storage.copying import PREFIX

from tests.storage.test_store import contents, gone, opened, write


def change(random: Random) -> list[Write]:
    """Return writes as protocols make them: new entries, others again, some forgotten."""
    made = [write("log", random.randrange(1000), random.randrange(300)) for _ in range(9)]
    if random.random() < 0.2:  # more than a commit deletes at once
        first = random.randrange(300)
        made += [gone(n) for n in range(first, first + 60)]
    return [*made, write("last", random.randrange(1000))]


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(8))
def test_it_is_of_one_moment(tmp_path: Path, seed: int) -> None:
    random = Random(seed)
    store = opened(tmp_path / "node")
    store.commit([write("log", n, n) for n in range(250)], incarnation=3)
    for _ in range(random.randrange(20)):
        store.commit(change(random))
    shutil.copytree(tmp_path / "node", tmp_path / "still")
    commits = store.commits
    target = tmp_path / "copy"
    target.mkdir()
    copy = store.copy(target)
    while not copy.go_on(0.0):
        for _ in range(random.randrange(4)):
            store.commit(change(random))
    copy.finish()
    store.commit(change(random))
    store.close()
    assert contents(target) == contents(tmp_path / "still")
    again = opened(target)
    assert (again.commits, again.incarnation) == (commits, 3)
    again.commit([write("last", "new")])
    again.close()
    assert contents(target)[("last", ())] == "new"


def test_large_values_are_in_it(tmp_path: Path) -> None:
    store = opened(tmp_path / "node")
    value = b"v" * LARGE
    file = store.files.write(value).result()
    store.files.hold(file)
    store.commit([write("state", value)])
    store.files.release([file])
    target = tmp_path / "copy"
    target.mkdir()
    copy = store.copy(target)
    store.commit([write("state", b"small")])
    while not copy.go_on(1.0):
        pass
    copy.finish()
    store.close()
    assert contents(target) == {("state", ()): value}


def test_what_is_left_of_one_is_removed(tmp_path: Path) -> None:
    store = opened(tmp_path)
    store.commit([write("last", 1)])
    target = tmp_path / f"{PREFIX}1"
    target.mkdir()
    copy = store.copy(target)
    store.commit([write("last", 2)])
    store.close()
    assert not copy.is_open
    assert contents(tmp_path) == {("last", ()): 2}
    assert not target.exists()
