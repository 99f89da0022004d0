"""Eight callers of lanes.accord, under kills, lost replies, migrations and a rolling upgrade.

They are a node, SQLAlchemy with psycopg and with asyncpg, and five of Django. Another process keeps
trying to write the tables. Each call is journaled while its locks are held. Afterwards a model in
plain Python replays the journal, and must get every result and the final rows.
"""

import asyncio
import json
import multiprocessing
import re
import sys
import time
from collections import Counter
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from random import Random
from uuid import uuid4

import django
import sqlalchemy as sa
from accordant_runtime import ClientError, Rows, Tables, load_module, operations, start
from accordant_runtime.services.mapping.locking import advisory
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection, transaction
from sqlalchemy.ext.asyncio import create_async_engine

from tests.services.mapped.support import built, django_database, sql

NEW = Path(__file__).with_name("lanes.accord").read_text("utf-8")
OLD = re.sub(r"(?s)    public operation owned.*?(?=role Clerk)", "", NEW)
MODELS = """\
from accordant_runtime import Rows, Tables
from django.db import models

class Card(models.Model):
    name = models.TextField(unique=True)
    lane = models.TextField(db_index=True)
    owner = models.TextField(db_index=True)
    weight = models.IntegerField()

class Receipt(models.Model):
    ref = models.TextField(unique=True)
    source = models.TextField()
    target = models.TextField()
    moved = models.IntegerField()

class Journal(models.Model):
    txn = models.TextField()
    line = models.TextField()

tables = Tables(cards=Rows(Card, key="name"), receipts=Rows(Receipt, key="ref"))
tables.add_models({file!r}, "Store", "shop")
"""
JOURNAL = """INSERT INTO shop_journal (txn, line) VALUES (NEW.ref, '["merge", ["' || NEW.ref
    || '", "' || NEW.source || '", "' || NEW.target || '"], ' || NEW.moved || ']');"""
OF_NODE = "CREATE TRIGGER j AFTER INSERT ON shop_receipt FOR EACH ROW WHEN (NEW.ref LIKE 'n%')"
MIGRATIONS = (
    "ALTER TABLE shop_card ADD extra int",
    "CREATE INDEX by_weight ON shop_card (weight)",
    "DROP INDEX by_weight",
    "ALTER TABLE shop_card DROP extra",
)
LANES = ["l0", "L0", "l 1", "é", "e", "l5"]
OWNERS = ["o0", "O0", "o2", "o3"]
CARDS = [f"c{number}" for number in range(150)]
LIMIT = 300


def calls(random, version):
    """Return those of one transaction."""

    def one(name):
        card, lane, owner = map(random.choice, (CARDS, LANES, OWNERS))
        arguments = {
            "put": [card, lane, owner, random.choice([1, 1, 2, 3, 40])],
            "remove": [card],
            "merge": [uuid4().hex, lane, random.choice(LANES)],
            "heavy": [lane, random.randrange(3)],
            "owned": [owner],
            "hand_over": [owner, random.choice(OWNERS)],
        }
        return name, arguments.get(name, [lane])

    names = ["put"] * 16 + ["remove", "merge", "load", "wear", "heavy"] * 3 + ["clear"]
    names += ["owned", "owned", "hand_over"] * version
    if random.random() < 0.04:  # an import, with more locks than the server's memory gets
        return [one(random.choice(["put", "remove", "remove"])) for _ in range(33)]
    return [one(random.choice(names)) for _ in range(random.choice([1, 1, 1, 2, 3]))]


class Undo(Exception):
    pass


class Run:
    def __init__(self, url, lossy, folder):
        self.url, self.lossy, self.log = url, lossy, Path(folder, "log")
        files = built(OLD), built(NEW, OLD)
        self.versions = [*map(load_module, files)]
        app = Path(folder, "shop")
        app.mkdir()
        (app / "__init__.py").touch()
        (app / "models.py").write_text(MODELS.format(file=str(files[0])))
        sys.path.insert(0, folder)
        settings.configure(DATABASES={"default": django_database(url)}, INSTALLED_APPS=["shop"])
        django.setup()
        call_command("migrate", run_syncdb=True, verbosity=0)
        self.shop = import_module("shop.models")
        if url.startswith("sqlite"):
            sql(url, f"{OF_NODE} BEGIN {JOURNAL} END")
        else:
            body = f"LANGUAGE plpgsql AS $$ BEGIN {JOURNAL} RETURN NEW; END $$"
            function = f"CREATE FUNCTION j() RETURNS trigger {body}"
            sql(url, function, f"{OF_NODE} EXECUTE FUNCTION j()")
        operations(self.versions[0].StoreOperations, self.shop.tables).load("l0")
        connection.close()

    def note(self, *words):
        with self.log.open("a") as file:
            file.write(json.dumps(words) + "\n")

    def work(self, number, version):
        random, board = Random(), self.versions[version]
        advisory.LIMIT = random.choice([0, 2, 32, 32])
        url = self.lossy if number < 4 else self.url
        connection.settings_dict.update(django_database(url))
        if number == 0:
            self.as_node(random, board)
        way = self.with_django(board) if number > 2 else self.with_core(board, url, number == 2)
        while True:
            name = uuid4().hex
            try:
                way(name, calls(random, version), random)
                self.note("commit", name)
            except Undo:
                self.note("rollback", name)
            except Exception as error:
                self.note("error", name, f"{type(error).__name__}: {error!s:.100}")
                connection.close()
            time.sleep(0.03)

    def as_node(self, random, board):
        with start(board, role="Clerk", services={"Store": self.shop.tables}) as clerk:
            while True:
                request = board.Merge(f"n{uuid4().hex}", *random.sample(LANES, 2))
                with suppress(ClientError, TimeoutError):
                    self.note("node", request.ref, clerk.call(request, board.Merged).moved)
                time.sleep(0.1)

    def with_django(self, board):
        store = operations(board.StoreOperations, self.shop.tables)

        @transaction.atomic
        def run(txn, calls, random):
            for at, (name, arguments) in enumerate(calls):
                with transaction.atomic():
                    line = json.dumps([name, arguments, getattr(store, name)(*arguments)])
                    self.shop.Journal.objects.create(txn=txn, line=line)
                    transaction.set_rollback(at > 0 and random.random() < 0.1)
            if random.random() < 0.05:
                raise Undo

        return run

    def with_core(self, board, url, is_async):
        engine, metadata = sa.create_engine(url), sa.MetaData()
        metadata.reflect(engine, only=["shop_card", "shop_receipt", "shop_journal"])
        card, receipt, journal = (
            metadata.tables[f"shop_{name}"] for name in ("card", "receipt", "journal")
        )
        tables = Tables(cards=Rows(card, key="name"), receipts=Rows(receipt, key="ref"))

        def within(own, txn, calls):
            store = operations(board.StoreOperations, tables, own)
            for name, arguments in calls:
                line = json.dumps([name, arguments, getattr(store, name)(*arguments)])
                own.execute(journal.insert(), {"txn": txn, "line": line})

        def run(txn, calls, _):
            with engine.begin() as own:
                within(own, txn, calls)

        async def awaited(txn, calls):
            async with other.begin() as own:
                await own.run_sync(within, txn, calls)

        if url.startswith("sqlite") or not is_async:
            return run
        other, runner = create_async_engine(url.replace(":", "+asyncpg:", 1)), asyncio.Runner()
        return lambda txn, calls, _: runner.run(awaited(txn, calls))

    def migrate(self, pause):
        while True:
            for text in MIGRATIONS:
                time.sleep(pause)
                while not self.succeeds(text):
                    time.sleep(0.2)

    def succeeds(self, text):
        with suppress(Exception):
            sql(self.url, text)
            return True
        return False

    def intrude(self):
        random, cards = Random(), self.shop.Card.objects
        while True:
            card = cards.filter(name=random.choice(CARDS))
            writes = [card.delete, lambda: cards.create(name=uuid4().hex, weight=1)]
            try:
                random.choice([*writes, lambda card=card: card.update(weight=-1)])()
            except IntegrityError:
                self.note("refused")
            except Exception:
                connection.close()
            time.sleep(0.2)


class Model:
    """The service, with a lane, an owner and a weight for each card."""

    def __init__(self):
        self.cards, self.touched = {}, Counter()

    def group(self, part, value):
        return [name for name, card in self.cards.items() if card[part] == value]

    def move(self, part, old, new):
        for name in (found := self.group(part, old)):
            self.cards[name][part] = new
        return found

    def load(self, lane):
        return sum(self.cards[name][2] for name in self.group(0, lane))

    def owned(self, owner):
        return sum(self.cards[name][2] for name in self.group(1, owner))

    def wear(self, lane):
        return sum(self.touched[name] for name in self.group(0, lane))

    def heavy(self, lane, limit):
        return sum(self.cards[name][2] > limit for name in self.group(0, lane))

    def put(self, name, lane, owner, weight):
        if name in self.cards or weight + self.load(lane) > LIMIT:
            return False
        self.cards[name] = [lane, owner, weight]
        return True

    def remove(self, name):
        self.touched[name] += name in self.cards
        return self.cards.pop(name, [0, 0, 0])[2]

    def clear(self, lane):
        return len([self.cards.pop(name) for name in self.group(0, lane)])

    def hand_over(self, owner, heir):
        return len(self.move(1, owner, heir))

    def merge(self, _ref, source, target):
        if source == target or self.load(source) + self.load(target) > LIMIT:
            return -1
        moved = self.move(0, source, target)
        self.touched.update(moved)
        return len(moved)


def spawn(target, *arguments):
    process = multiprocessing.get_context("fork").Process(target=target, args=arguments)
    process.start()
    return process


def main(url, lossy, folder, seconds):
    run, random, seconds = Run(url, lossy, folder), Random(), float(seconds)
    others = [spawn(run.migrate, seconds / 10), spawn(run.intrude)]
    workers = [spawn(run.work, number, 0) for number in range(8)]
    began = time.monotonic()
    try:
        while (part := (time.monotonic() - began) / seconds) < 1:
            time.sleep(1.5)
            victim = random.choice(workers)
            victim.kill()
            victim.join()
            for number in (at for at, one in enumerate(workers) if not one.is_alive()):
                version = int(part > 2 / 3 or (part > 1 / 3 and random.random() < 2 / 3))
                workers[number] = spawn(run.work, number, version)
    finally:
        for process in workers + others:
            process.kill()
            process.join()
    check(url, [*map(json.loads, run.log.read_text().splitlines())])


def check(url, notes):
    lock = [] if url.startswith("sqlite") else ["BEGIN", "LOCK shop_journal"]  # for late commits
    model, stored = Model(), {}
    for txn, line in sql(url, *lock, "SELECT txn, line FROM shop_journal ORDER BY id"):
        name, arguments, stored[txn] = json.loads(line)
        assert getattr(model, name)(*arguments) == stored[txn], line
    rows = sql(url, "SELECT name, lane, owner, weight FROM shop_card")
    assert model.cards == {name: rest for name, *rest in rows}
    for kind, *words in notes:
        assert kind != "commit" or words[0] in stored
        assert kind != "rollback" or words[0] not in stored
        assert kind != "node" or stored[words[0]] == words[1]
    kinds = Counter(kind for kind, *_ in notes)
    errors = Counter(one[2] for one in notes if one[0] == "error")
    print(kinds, errors)
    assert kinds["commit"] > 20
    assert kinds["refused"]
    assert not any("Accordant" in text or "CallRefused" in text for text in errors), errors
