"""The variables that are not mapped can have models, and are then treated like any table."""

import sys

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows, Tables, alembic_filter, operations
from accordant_runtime.services.connection import ServiceError

from tests.servers.postgresql import shared
from tests.services import test_mapping
from tests.services.mapped.support import built, in_own_process, service_in, sql
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import together

url = test_mapping.url

SEEN = "payments__store__seen"
PAYMENTS = """\
protocol Payments
opaque Customer
opaque Payment
record Pair(payment: Payment, customer: Customer)
request Go(payment: Payment, customer: Customer)
service Store:
    balance: map Customer to int
    seen: set Payment
    count: int
    log: list Payment
    number: map Payment to int
    paid: map Customer to set Payment
    pairs: set Pair
    operation pay(payment: Payment, customer: Customer): int:
        if payment not in seen:
            seen += payment
            count += 1
            log += [payment]
            number[payment] := count
            paid[customer] += payment
            pairs += Pair(payment, customer)
            balance[customer] += 10
        return balance[customer]
    operation latest(): option Payment = first p in seen by 0 - number[p]
    operation paid_by(customer: Customer): int = sum(1 if p in seen else 0 for p in paid[customer])
role Front:
    async on request Go(payment, customer) by payment:
        await Store.pay(payment, customer)
        await Store.latest()
        await Store.paid_by(customer)
"""


def wallets(url, text=PAYMENTS):
    metadata = sa.MetaData()
    columns = sa.Column("customer", sa.Text, primary_key=True), sa.Column("balance", sa.Integer)
    tables = Tables(url, balance=Rows(sa.Table("wallet", metadata, *columns)))
    tables.add_models(built(text), "Store", metadata)
    return tables, metadata


def run(tables, *calls, text=PAYMENTS):
    return together(tables, *calls, service=service_in(built(text)))


def copied(url, folder, text=PAYMENTS, without=()):
    """Make a payment, and return the mapping of a new database with the rows of all models."""
    tables, metadata = wallets(url)
    source, target = engine_for(url), engine_for(f"sqlite:///{folder}/copy.db")
    for engine in source, target:
        metadata.create_all(engine)
    assert run(tables, ("pay", "p", "ann")) == [10]
    names = metadata.tables.keys() - set(without)
    with source.connect() as reading, target.begin() as writing:
        for table in metadata.tables.values():
            for row in reading.execute(table.select()).mappings() if table.name in names else ():
                writing.execute(table.insert(), row)
    source.dispose()
    target.dispose()
    return wallets(f"sqlite:///{folder}/copy.db", text)[0]


@pytest.mark.slow
def test_djangos_commands_treat_all_state_alike(url, tmp_path):
    other = f"sqlite:///{tmp_path}/other.db" if url.startswith("sqlite") else shared().database()
    in_own_process("tests.services.mapped.dumps.check", built(PAYMENTS), tmp_path, url, other)


@pytest.mark.regression
@pytest.mark.ci
def test_a_copy_of_all_models_has_the_whole_state(url, tmp_path):
    calls = ("pay", "p", "ann"), ("latest",), ("paid_by", "ann")
    assert run(copied(url, tmp_path), *calls) == [10, "p", 1]


@pytest.mark.ci
def test_a_rolled_back_first_call_leaves_the_tables_of_the_models(url, monkeypatch):
    text = PAYMENTS.replace("operation pay", "public operation pay")
    module = service_in(built(text)).module
    monkeypatch.setitem(sys.modules, module.__name__, module)
    tables, metadata = wallets(url, text)
    engine = engine_for(url)
    metadata.create_all(engine)
    for customer in "ann", "bob":
        with engine.connect() as connection:
            store = operations(module.StoreOperations, tables, connection)
            assert [store.pay("p", customer) for _ in range(2)] == [10, 10]
            assert len(connection.execute(metadata.tables[SEEN].select()).all()) == 1
    engine.dispose()
    assert sql(url, f"SELECT * FROM {SEEN}") == []


@pytest.mark.ci
def test_rows_whose_keys_no_lookup_would_find_are_refused(tmp_path):
    swapped = PAYMENTS.replace(
        "Pair(payment: Payment, customer: Customer)", "Pair(customer: Customer, payment: Payment)"
    ).replace("Pair(payment, customer)", "Pair(customer, payment)")
    tables = copied(f"sqlite:///{tmp_path}/app.db", tmp_path, swapped, ["payments__store"])
    with pytest.raises(ServiceError, match="another order"):
        run(tables, text=swapped)


def test_a_node_leaves_the_tables_to_the_migrations(url):
    sql(url, "CREATE TABLE wallet (customer text PRIMARY KEY, balance int)")
    with pytest.raises(ServiceError, match=r"no table payments__store.*migrations"):
        run(wallets(url)[0])


def test_alembic_sees_the_tables_but_not_their_indexes():
    _, metadata = wallets("sqlite://")
    include = alembic_filter(built(PAYMENTS), metadata=metadata)
    assert include("payments__store__seen", "table", {})
    assert include("payments__front__requests", "table", {})
    assert not include("payments__other__requests", "table", {})
    assert not include("any", "index", {"table_name": "payments__store__seen"})
    assert include("any", "index", {"table_name": "wallet"})


def test_wrong_arguments_get_advice():
    with pytest.raises(ValueError, match="it has Store"):
        Tables().add_models(built(PAYMENTS), "Shop", sa.MetaData())
    with pytest.raises(TypeError, match="label of a Django app"):
        Tables().add_models(built(PAYMENTS), "Store", None)
