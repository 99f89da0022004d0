"""Up to which time a sweeper purges, without a database."""

from unittest.mock import create_autospec

from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.sites import Site
from accordant_runtime.atomic.sweeping import Sweeper


def test_the_retention_is_in_seconds_and_the_log_counts_milliseconds():
    site, log = create_autospec(Site, instance=True), create_autospec(Log, instance=True)
    site.name = "east"
    site.in_doubt.return_value = []
    log.clock.return_value = 1_000_000
    log.batch_end.side_effect = lambda site, limit: limit
    Sweeper(site, log, grace=0, retention=60).sweep()
    log.advance.assert_called_once_with(940_000)
    log.purge.assert_called_once_with("east", 940_000)
