"""The generated pages of the manual are current."""

import pytest

from docs.tooling.reference import NAMES, page
from docs.tooling.reference.metrics import metrics_in
from tests.command.running import assert_current


@pytest.mark.ci(only=["api-runtime.md"])
@pytest.mark.parametrize("name", NAMES)
def test_a_generated_page_is_current(name):
    assert_current(*page(name))


@pytest.mark.parametrize("arguments", ['name, "Help."', '"a", text', '"a", "Help.", labels=labels'])
def test_a_metric_that_cannot_be_read_is_not_left_out(arguments):
    source = f"from prometheus_client.core import GaugeMetricFamily\nGaugeMetricFamily({arguments})"
    with pytest.raises(ValueError, match=r"must be|malformed"):
        list(metrics_in(source))
