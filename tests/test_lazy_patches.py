"""A patch reaches a lazy import, and ends with its test."""

import pytest
from accordant.api import functions
from accordant.pipeline import verify


@pytest.mark.parametrize("target", [(verify, "verify_specs"), (f"{verify.__name__}.verify_specs",)])
def test_a_patch_reaches_a_lazy_import_until_it_is_undone(target):
    original = functions.verify_specs
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*target, print)
        assert functions.verify_specs is verify.verify_specs is print
    assert functions.verify_specs is verify.verify_specs is original
