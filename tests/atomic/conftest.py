"""Two real servers. The decisions are in a database of their own, on the eastern one."""

import pytest

from tests.atomic.bank import Bank, reset
from tests.atomic.drivers import DRIVERS, connected
from tests.servers.postgresql import PostgreSQL


@pytest.fixture(scope="session")
def servers():
    with (
        PostgreSQL(max_prepared_transactions=20) as east,
        PostgreSQL(max_prepared_transactions=20) as west,
    ):
        yield {"east": east, "west": west}


@pytest.fixture(scope="session")
def urls(servers):
    return servers["east"].database(), servers["west"].database(), servers["east"].database()


@pytest.fixture
def bank(servers, urls):
    for server in servers.values():
        server.start()
    for url in urls:
        reset(url)
    return Bank(*urls)


@pytest.fixture
def databases(bank):
    with bank.databases() as databases:
        yield databases


@pytest.fixture(params=DRIVERS)
def both(request, bank):
    with connected(bank, request.param) as both:
        yield both
