"""The pages on mapped tables show what really happens."""

import re
from contextlib import contextmanager
from functools import partial

import pytest
import sqlalchemy as sa
from accordant.command.main import main
from accordant_runtime import (
    ClientError,
    Converted,
    Rows,
    TaskEnded,
    Unavailable,
    load_module,
    start,
)

from tests.manual import block, read, session, shell_in
from tests.services.mapped.support import unchecked

GUIDE = "docs/backend/own-tables.md"
ITEM = re.compile(
    r"<!-- (file|append) (\S+) -->\n```\w*\n(.*?)```\n|```console\n(.*?)```\n", re.DOTALL
)


def test_the_readme_shows_the_guides_mapping():
    assert block("README.md", "python", "Tables(") in block(GUIDE, "python", "Tables(")


@pytest.mark.slow
def test_the_guide_and_the_reference_run_as_shown(tmp_path):
    (tmp_path / "generated").mkdir()  # or the shell would link to the repository's
    with shell_in(tmp_path) as shell:
        shell.environment["PYTHONPATH"] = "."
        for verb, name, content, console in ITEM.findall(read(GUIDE)):
            if name:
                (shell.directory / name).parent.mkdir(exist_ok=True)
                before = (shell.directory / name).read_text() if verb == "append" else ""
                shell.write(name, before + content)
            for command, shown in session(console):
                if command.startswith("export "):
                    variable, _, value = command.removeprefix("export ").partition("=")
                    shell.environment[variable] = value
                    continue
                pattern = "".join(".*" if one == "…" else re.escape(f"{one}\n") for one in shown)
                printed = re.sub(r"\([\d.]+ s\)", "(1.0 s)", shell.run(command))
                assert re.fullmatch(pattern, printed, re.DOTALL), printed

        # The guide says that the proof needs the test in `deliver`.
        spec = block(GUIDE, "accord", "protocol Stock")
        shell.write("unchecked.accord", spec.replace("if quantity <= 0: return none", ""))
        printed = shell.run("accordant verify unchecked.accord || true")
        assert re.search(r"never_oversold +refuted.*deliver\(\w+, -1\)", printed, re.DOTALL)

        locking = block(GUIDE, "python", "select_for_update")
        imports = "from django.db import transaction; from shop.models import Product"
        shell.write("locking.py", f"{imports}\nsku = 'lamp'\n{locking}print(product.name)")
        assert shell.run("python -m django shell -v 0 -c 'import locking'") == "Desk lamp\n"
        shell.write("tasks.accord", with_tasks())
        shell.run("accordant verify tasks.accord")


def with_tasks():
    return block(GUIDE, "accord", "protocol Stock") + block(GUIDE, "accord", "role Shop")


REFUSALS = f"{GUIDE}#calls-that-the-database-refuses"
WITH_A_FOREIGN_KEY = (
    "CREATE TABLE orders (id integer PRIMARY KEY, customer text NOT NULL)",
    "CREATE TABLE stock (sku text PRIMARY KEY, stock integer NOT NULL)",
    'CREATE TABLE holds ("order" integer PRIMARY KEY REFERENCES orders, sku text NOT NULL, '
    "quantity integer NOT NULL, status text NOT NULL)",
    "INSERT INTO stock VALUES ('lamp', 1)",
)


@contextmanager
def shop_without_orders(spec, folder):
    """Yield a function that reserves a lamp for order 7, and one that creates that order."""
    (folder / "stock.accord").write_text(spec)
    assert main(["build", str(folder / "stock.accord"), "--unproved", "--output", str(folder)]) == 0
    stock = load_module(folder / "stock.py")
    engine = sa.create_engine(f"sqlite:///{folder}/shop.db", poolclass=sa.NullPool)

    def execute(statement):
        with engine.begin() as connection:
            connection.exec_driver_sql(statement)

    for statement in WITH_A_FOREIGN_KEY:
        execute(statement)
    found = sa.MetaData()
    found.reflect(engine)
    status = Converted("status", members={"Held": "H", "Cancelled": "C"})
    rows = {
        "stock": Rows(found.tables["stock"]),
        "holds": Rows(found.tables["holds"], value={"status": status}),
    }
    if "orders:" in spec:
        rows["orders"] = Rows(found.tables["orders"], value="customer")
    with start(stock, role="Shop", services={"Store": unchecked(engine, **rows)}) as shop:
        request = stock.Reserve(7, "lamp", 1)
        yield (
            partial(shop.call, request, stock.Reserved, queue=True),
            partial(execute, "INSERT INTO orders VALUES (7, 'ada')"),
        )


@pytest.mark.slow
def test_a_task_that_repeats_a_refused_call_holds_its_key(tmp_path):
    spec = with_tasks()
    with shop_without_orders(spec, tmp_path) as (reserve, create_order):
        with pytest.raises(ClientError, match="once a minute"):
            reserve()
        create_order()
        with pytest.raises(Unavailable):
            reserve(timeout=0.5)


@pytest.mark.slow
def test_an_operation_that_tests_the_foreign_key_answers(tmp_path):
    first = "        if order in holds: return"
    spec = with_tasks()
    spec = spec.replace(first, block(REFUSALS, "accord", "not in orders") + first)
    declared = "opaque Customer\nservice Store:\n    orders: map Order to option Customer\n"
    spec = spec.replace("service Store:\n", declared)
    with shop_without_orders(spec, tmp_path) as (reserve, create_order):
        assert not reserve().ok
        create_order()
        assert reserve().ok


@pytest.mark.ci
def test_a_single_attempt_ends_at_a_refusal(tmp_path):
    once = block(REFUSALS, "accord", "await").rstrip()
    spec = with_tasks().replace(f"{once} until answered", once)
    with shop_without_orders(spec, tmp_path) as (reserve, create_order):
        with pytest.raises(TaskEnded, match="FOREIGN KEY"):
            reserve()
        create_order()
        assert reserve().ok
