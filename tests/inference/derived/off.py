"""A fixture for tests whose small specs must lack a lemma that could be derived."""

import pytest
from accordant.inference import source
from accordant.pipeline.proof.stages import candidates, written


@pytest.fixture
def without_derived_lemmas(monkeypatch):
    """Derive no candidates in this process."""
    monkeypatch.setattr(candidates, "Flow", lambda *arguments: None)
    monkeypatch.setattr(candidates, "first_candidates", lambda *arguments: [])
    monkeypatch.setattr(candidates, "further", lambda *arguments: [])
    monkeypatch.setattr(candidates, "supporting", lambda *arguments: [])
    monkeypatch.setattr(candidates, "lasting_outlines", lambda flow: ())
    monkeypatch.setattr(written, "remembered", lambda *arguments, **options: ())
    monkeypatch.setattr(source, "seeds", lambda *arguments: [])
