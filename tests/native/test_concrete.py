"""The search in C takes the same steps as the evaluator, and is clean under sanitizers."""

import os
import subprocess
import sys

import pytest
from accordant.deadline import allowance
from accordant.modelcheck.bugs.all_runs import AllRuns
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.instances.needs import claim_needs
from accordant.native import build
from accordant.native.build import compiler

from tests.command.running import ROOT
from tests.compiling import compile_spec

pytestmark = pytest.mark.skipif(compiler() is None, reason="needs a C compiler")

SPECS = [*ROOT.glob("specs/*.accord"), *ROOT.glob("benchmarks/broken/*.accord")]
SPECS.append(ROOT / "tests/specs/rows_read_after_a_loop.accord")
VARIED = ("bank_transfer", "timed_lease", "wraft_term_falls", "price_cache", "etcd_bug")


def compare(path, turns=4):
    """Each point that is taken again must have the same state in Python."""
    model = compile_spec(path).model
    search = NoveltySearch(model)
    search._compile((), allowance(600), beside=0)
    assert search.compiled is not None, search.obstacle
    (seed,), compared = search.compiled.seeds, 0
    for _ in range(turns):
        search._turn((), allowance(600))
        for number in [*range(len(seed.counts))] * 3:
            if point := seed.library.c.any_point(number):
                compared += len(seed.library.replayed(point).point.path())
    assert compared
    return search


@pytest.mark.ci
@pytest.mark.slow(but=["price_cache", "timed_lease"])
@pytest.mark.parametrize("path", sorted(SPECS), ids=lambda path: path.stem)
def test_its_steps_are_those_of_the_evaluator(path):
    compare(path)


def under_sanitizers():
    """Run all parts of the C code: searches of each style, collections, tails and all runs."""
    from accordant.model.system import Crashed
    from accordant.modelcheck.bugs.description import Goal
    from accordant.modelcheck.bugs.instances import Instance
    from accordant.modelcheck.bugs.stalls import Stalls
    from accordant.modelcheck.instances.drawn import Draws

    build._FLAGS += ("-fsanitize=address,undefined", "-fno-sanitize-recover=all")
    for path in (path for path in SPECS if path.stem in VARIED):
        search = compare(path, turns=25 if path.stem == "etcd_bug" else 4)
        AllRuns(search, claim_needs(search.model)).violation(0.1)
        search.violation(None, 0.2)
    model = compile_spec(ROOT / "benchmarks/broken/prevote_deadlock.accord").model
    goal = Goal(model.eventualities[0], lambda one: not isinstance(one.trigger, Crashed), False)
    stalls = Stalls(model, goal, [Instance(next(Draws(model, (), {}).small()))], 0)
    assert [*stalls.candidates(allowance(0.6))]


@pytest.mark.slow
def test_it_is_clean_under_sanitizers(tmp_path):
    asked = [*compiler(), "-print-file-name=libasan.so"]
    environment = {
        "LD_PRELOAD": subprocess.check_output(asked, text=True).strip(),
        "ASAN_OPTIONS": "detect_leaks=0",  # Python's own
        "ACCORDANT_CACHE": str(tmp_path),
    }
    code = f"from {__name__} import under_sanitizers; under_sanitizers()"
    subprocess.run([sys.executable, "-c", code], env=os.environ | environment, check=True, cwd=ROOT)
