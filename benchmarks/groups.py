"""Operations on a group of rows among many others, beside the same code in hand-written Django.

    python -m benchmarks.groups [--rows 100000] [--rounds 7] [--calls 40]

It starts a PostgreSQL. One process moves cards within a lane (board.accord), and confirms bookings
that must not overlap (booking.accord). The code by hand locks the row of the lane or of the staff.
Each call has a transaction of its own, and costs the CPU time of that process and of its backend.
"""

import argparse
import datetime as dt
from collections.abc import Callable, Iterator
from importlib import import_module
from itertools import count
from pathlib import Path
from random import Random
from statistics import median
from time import process_time
from typing import Any, Final

from accordant_runtime import Converted, Rows, operations
from accordant_runtime.load import load

from tests.servers.postgresql import PostgreSQL

type Sides = tuple[Callable[[], object], Callable[[], object]]
"""The next call by hand, and the next one as an operation."""

support: Final[Any] = import_module("tests.services.mapped.support")
db: Final[Any] = import_module("django.db")
models: Final[Any] = import_module("django.db.models")

LANES: Final = 10, 30, 100
SLOTS: Final = 8
"""A member of the staff has so many requests on one day."""


def model(name: str, /, *indexed: str, **fields: object) -> Any:
    """Return a model whose table exists."""
    indexes = [models.Index(fields=indexed, name=f"{name}_group")] if indexed else []
    meta = type("Meta", (), {"app_label": "app", "indexes": indexes})
    made = type(name, (models.Model,), {"Meta": meta, "__module__": __name__, **fields})
    with db.connection.schema_editor() as editor:
        editor.create_model(made)
    return made


def key(target: Any, **options: object) -> object:
    """Return a foreign key."""
    return models.ForeignKey(target, models.CASCADE, **options)


def module_of(name: str) -> Any:
    """Return the module of a spec beside this file."""
    return load(support.built((Path(__file__).parent / f"{name}.accord").read_text("utf-8")))


def board(rows: int) -> Iterator[tuple[str, Sides]]:
    """Yield the moves of a card in lanes of several lengths."""
    lane = model("Lane")
    texts = {"title": models.TextField(), "extra": models.JSONField()}
    card = model("Card", lane=key(lane), order=models.IntegerField(), **texts)
    cards = operations(module_of("board").CardsOperations, support.unchecked(cards=Rows(card)))
    random = Random(0)

    def filled(lengths: list[int]) -> list[int]:
        lanes = lane.objects.bulk_create(lane() for _ in lengths)
        places = ((one, at) for one, n in zip(lanes, lengths, strict=True) for at in range(n))
        made = (card(lane=one, order=at, title="A card", extra=[one.pk, at]) for one, at in places)
        return [one.pk for one in card.objects.bulk_create(made, batch_size=5000)]

    def by_hand(id: int, to: int) -> bool:
        own = card.objects.get(pk=id)
        lane.objects.select_for_update().get(pk=own.lane_id)
        own.refresh_from_db(fields=["order"])
        others = card.objects.filter(lane=own.lane_id)
        if not 0 <= to < others.count():
            return False
        if to < own.order:
            others.filter(order__gte=to, order__lt=own.order).update(order=models.F("order") + 1)
        else:
            others.filter(order__gt=own.order, order__lte=to).update(order=models.F("order") - 1)
        own.order = to
        own.save(update_fields=["order"])
        return True

    def moving(move: Callable[[int, int], bool], length: int) -> Callable[[], object]:
        ids = filled([length] * 50)
        return lambda: move(random.choice(ids), random.randrange(length))

    filled([20] * (rows // 20))
    for length in LANES:
        sides = moving(by_hand, length), moving(cards.move, length)
        yield f"move a card in a lane of {length}", sides


def booking(rows: int) -> Iterator[tuple[str, Sides]]:
    """Yield the confirmation of a request."""
    staff = model("Staff")
    prices = {
        name: models.DecimalField(max_digits=8, decimal_places=2) for name in ("price", "down")
    }
    service = model("Service", reschedule_limit=models.IntegerField(), **prices)
    request = model(
        "Request",
        *("staff", "day"),
        staff=key(staff, null=True),
        service=key(service),
        day=models.DateField(),
        start=models.TimeField(),
        end=models.TimeField(),
        payment=models.TextField(choices=[("full", "Full"), ("down", "Down")], default="full"),
        moves=models.IntegerField(default=0),
    )
    appointment = model(
        "Appointment",
        request=models.OneToOneField(request, models.CASCADE),
        client=models.IntegerField(null=True),
        want_reminder=models.BooleanField(default=False),
        amount_to_pay=models.DecimalField(max_digits=8, decimal_places=2, null=True),
        phone=models.TextField(),
        **{name: models.TextField(null=True) for name in ("address", "id_request")},
    )
    cents = {"price": Converted("price", places=2), "down_payment": Converted("down", places=2)}
    paid = {"amount_to_pay": Converted("amount_to_pay", places=2)}
    tables = support.unchecked(
        offers=Rows(service, value=cents, others_may=["insert"]),
        requests=Rows(request),
        booked=Rows(appointment, key="request", value=paid),
    )
    module = module_of("booking")
    diary = operations(module.DiaryOperations, tables)
    offer = service.objects.create(price=30, down=10, reschedule_limit=1)
    people = staff.objects.bulk_create(staff() for _ in range(100))
    made = request.objects.bulk_create(
        (
            request(staff=one, service=offer, day=day, start=dt.time(at), end=dt.time(at + 1))
            for day in map(dt.date.fromordinal, range(740_000, 740_010 + rows // 100 // SLOTS))
            for one in people
            for at in range(SLOTS)
        ),
        batch_size=5000,
    )
    appointment.objects.bulk_create((appointment(request=r) for r in made[:rows]), batch_size=5000)
    waiting = count(made[rows].pk)

    def by_hand() -> bool:
        own = request.objects.select_related("service").get(pk=next(waiting))
        staff.objects.select_for_update().get(pk=own.staff_id)
        if appointment.objects.filter(request=own).exists():
            return False
        same_day = appointment.objects.filter(request__staff=own.staff_id, request__day=own.day)
        if same_day.filter(request__start__lt=own.end, request__end__gt=own.start).exists():
            return False
        own.payment = "down"
        own.save(update_fields=["payment"])
        details = {"client": 1, "phone": "+331", "id_request": "token"}
        appointment.objects.create(request=own, amount_to_pay=own.service.down, **details)
        return True

    def confirm() -> bool:
        answer = diary.confirm(next(waiting), 1, module.Payment.DOWN, "+331", None, False, "token")
        return answer is module.Answer.BOOKED

    yield "confirm a booking", (by_hand, confirm)


def cost(call: Callable[[], object], calls: int) -> float:
    """Return the milliseconds of CPU time that a call takes."""
    backend = Path(f"/proc/{db.connection.connection.info.backend_pid}/schedstat")

    def used() -> float:
        return 1e3 * process_time() + 1e-6 * int(backend.read_text().split()[0])

    before = used()
    for _ in range(calls):
        with db.transaction.atomic():
            if not call():
                raise RuntimeError("a call was refused")
    return (used() - before) / calls


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--calls", type=int, default=40)
    options = parser.parse_args()
    with PostgreSQL(fsync="off") as server:
        databases = {"default": support.django_database(server.database())}
        import_module("django.conf").settings.configure(DATABASES=databases, USE_TZ=True)
        import_module("django").setup()
        cases = [*board(options.rows), *booking(options.rows)]
        db.connection.cursor().execute("VACUUM ANALYZE")
        print("| call | by hand, ms | operation, ms | ratio of the rates |")
        for name, sides in cases:
            rounds = [
                [cost(one, options.calls) for one in sides] for _ in range(options.rounds + 1)
            ]
            by_hand, ours = map(median, zip(*rounds[1:], strict=True))
            print(f"| {name} | {by_hand:.1f} | {ours:.1f} | {by_hand / ours:.2f} |", flush=True)


if __name__ == "__main__":
    main()
