"""The fixtures of the tests of inference."""

from tests.inference.derived.off import without_derived_lemmas as without_derived_lemmas
