"""The advice if only the late effects of calls are open."""

import accordant
import pytest

from tests.compiling import ROOT

pytestmark = pytest.mark.slow

CLEANER = """protocol Cleaner
opaque File
opaque Host
request Move(host: Host, file: File)
request Expire(host: Host, file: File)
service Disk by Host:
    deleted: set File
    operation delete(file: File, reason: option int): deleted += file
service Catalog:
    copied: set File
    expired: set File
    operation copy(file: File): copied += file
    operation expire(file: File): expired += file
role Worker:
    async on request Move(host, file):
        await Catalog.copy(file)
        invariant file in Catalog.copied
        await Disk[host].delete(file, none)
    async on request Expire(host, file):
        await Catalog.expire(file)
        invariant file in Catalog.expired
        await Disk[host].delete(file, none)
safety nothing_lost:
    forall h: Host, f in Disk[h].deleted: f in Catalog.copied or f in Catalog.expired
"""


def verify(tmp_path, text):
    (tmp_path / "spec.accord").write_text(text)
    return accordant.verify(tmp_path / "spec.accord", quick=True, search=0.1, jobs=1, cache=False)


def test_the_form_that_is_shown_completes_the_proof(tmp_path):
    advice = verify(tmp_path, CLEANER).data["failure"]["advice"]
    assert "A call of Disk.delete can still take effect" in advice
    assert "…" not in advice
    form = "invariant late: forall h: Host, file: File: delayed(Disk[h].delete(file, _)) implies "
    reason = "file in Catalog.copied or file in Catalog.expired"
    assert verify(tmp_path, f"{CLEANER}{form}{reason}\n").ok


def test_it_is_not_given_while_another_step_is_open(tmp_path):
    text = CLEANER.replace("        invariant file in Catalog.expired\n", "")
    result = verify(
        tmp_path,
        text.replace(
            "await Catalog.expire(file)", "await Catalog.expire(file)\n        await sleep(5)"
        ),
    )
    assert result.status == "not inductive"
    assert "can still take effect" not in result.data["failure"]["advice"]


@pytest.mark.parametrize(
    ("name", "status", "text"),
    [
        ("percolator_late_commit", "not inductive", "a late effect of Region.commit does not"),
        ("percolator_late_resolve", "proved", "lemmas derived from the code"),
        ("citus_late_record", "proved", "lemmas derived from the code"),
    ],
)
def test_a_quick_round_of_real_size_has_an_answer(name, status, text):
    spec = ROOT / "benchmarks" / "rounds" / f"{name}.accord"
    result = accordant.verify(spec, quick=True, jobs=1, cache=False, timeout=900)
    assert result.status == status
    assert text in result.text
