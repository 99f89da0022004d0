"""The three checks of liveness agree on random specs, and the comparison notices when they don't."""

from __future__ import annotations

from collections import Counter
from dataclasses import fields, is_dataclass

import pytest
from accordant.diagnostics import Source
from accordant.modelcheck.liveness import fairness
from accordant.syntax import tree
from accordant.syntax.parser import parse

from tests.fuzz.constructs import examine, text_of

pytestmark = pytest.mark.ci
