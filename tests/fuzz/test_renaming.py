"""The names of bound variables change no verdict, also where instances are compiled to C."""

from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.native import graph

from tests.fuzz.renaming import renamed

BOUNDED = Path(__file__).parents[1] / "verdicts/bounded"
PARKED = (BOUNDED / "parked_jobs.accord").read_text("utf-8")
REPORTED = (BOUNDED / "threshold_in_value.accord").read_text("utf-8")
SPECS = {
    "parked": (PARKED, "refuted"),
    "resumed": (PARKED.replace("    backlog: set", "    durable backlog: set"), "holds"),
    "reported": (REPORTED.replace(">= 3", ">= 2"), "refuted"),
}


def statuses(tmp_path, text):
    spec = tmp_path / "spec.accord"
    spec.write_text(text, "utf-8")
    data = accordant.verify(spec, cache=False, jobs=1).data
    claims = (*data["properties"], *data["possibilities"], *data["eventualities"])
    return {claim["name"]: claim["status"] for claim in claims}


@pytest.mark.regression(only=["parked-1"])
@pytest.mark.ci
@pytest.mark.slow(but=["parked-*"])
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("name", SPECS)
def test_renaming_bound_variables_changes_no_verdict(tmp_path, monkeypatch, name, seed):
    text, wanted = SPECS[name]
    other = renamed(text, Random(seed))
    assert other.split() != text.split()

    compiled = []
    write = graph.write_graph
    monkeypatch.setattr(graph, "write_graph", lambda *given: compiled.append(1) or write(*given))
    found = statuses(tmp_path, other)
    assert compiled
    assert wanted in found.values()
    assert found == statuses(tmp_path, text)
