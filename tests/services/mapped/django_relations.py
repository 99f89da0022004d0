"""Operations on models of Django with relations, parents and fields of their own."""

import datetime as dt

import django
import pytest
from accordant_runtime import CallRefused, Converted, Rows, ServiceError, operations
from django.conf import settings
from django.db import connection, models, transaction
from django.db.models.signals import post_delete

from tests.services.mapped.support import django_database, service_in, sql, unchecked


def model(name, base=models.Model, /, **fields):
    made = type(name, (base,), {"__module__": __name__, **fields})
    with connection.schema_editor() as editor:
        editor.create_model(made)
    return made


def set_up(url, file):
    settings.configure(
        DATABASES={"default": django_database(url)}, INSTALLED_APPS=["tests.services.mapped"]
    )
    django.setup()
    module = service_in(file).module
    return lambda **variables: operations(module.StoreOperations, unchecked(**variables))


def deletions(url, file):
    store_on = set_up(url, file)

    def key(target, on_delete=models.CASCADE):
        return models.ForeignKey(target, on_delete, null=True)

    tag = model("Tag")
    card = model("Card", tags=models.ManyToManyField(tag))
    pin = model("Pin", card=models.OneToOneField(card, models.CASCADE))
    comment = model("Comment", card=key(card), answers=key("self"))
    visit = model("Visit", card=key(card, models.SET_NULL), pin=key(pin))
    invoice = model("Invoice", card=key(card, models.PROTECT))
    vote = model("Vote", comment=key(comment, models.DO_NOTHING))
    sql(url, "CREATE TABLE old (card int REFERENCES mapped_card DEFERRABLE INITIALLY DEFERRED)")
    topic = model("Topic", card=key(card))
    cascade = "int REFERENCES {} ON DELETE CASCADE".format
    sql(url, f"CREATE TABLE reply (id integer PRIMARY KEY, topic {cascade('mapped_topic')})")
    sql(url, f"ALTER TABLE mapped_pin ADD reply {cascade('reply')}")
    store = store_on(cards=Rows(card), pins=Rows(pin, key="card"))
    signalled = []
    post_delete.connect(lambda instance, **_: signalled.append(instance.card_id), comment, False)

    def new_card():
        made = card.objects.create()
        made.tags.add(tag.objects.create())
        first = comment.objects.create(card=made)
        comment.objects.create(answers=first)
        visit.objects.create(card=made)
        return made

    def counts():
        return [one.objects.count() for one in (card, card.tags.through, comment, pin, visit)]

    gone = new_card()
    visit.objects.create(pin=pin.objects.create(card=gone))
    with transaction.atomic():
        store.remove(gone.pk, True)
    assert (counts(), visit.objects.get().card, {*signalled}) == (
        [0, 0, 0, 0, 1],
        None,
        {gone.pk, None},
    )

    def pin_another_card_by_a_reply(one):
        other = card.objects.create().pk
        sql(url, f"INSERT INTO reply VALUES (1, {topic.objects.create(card=one).pk})")
        sql(url, f"INSERT INTO mapped_pin (card_id, reply) VALUES ({other}, 1)")

    obstacles = {
        r"mapped table \S*mapped_pin": pin_another_card_by_a_reply,
        "`on_delete` keeps": lambda one: invoice.objects.create(card=one),
        "a row of Pin": lambda one: pin.objects.create(card=one),
        "mapped_vote": lambda one: vote.objects.create(comment=one.comment_set.get()),
        "old": lambda one: sql(url, f"INSERT INTO old VALUES ({one.pk})"),
    }
    for reason, make in obstacles.items():
        make(kept := new_card())
        before = counts()
        with transaction.atomic(), pytest.raises(CallRefused, match=reason):
            store.remove(kept.pk, False)
        assert counts() == before
    with transaction.atomic():  # the check leaves the caller's foreign keys deferred
        store.remove(new_card().pk, False)
        vote.objects.create(comment_id=999).delete()


def fields(url, file):
    store_on = set_up(url, file)

    class Phone:
        def __init__(self, text):
            self.text = text

    class PhoneField(models.TextField):
        def from_db_value(self, value, *_):
            return Phone(value)

        def get_prep_value(self, value):
            return getattr(value, "text", value)

    place = model("Place", phone=PhoneField())
    cafe = model("Cafe", place, opens=models.TimeField(db_index=True))
    with pytest.raises(ServiceError, match=r"Cafe inherits `phone` from Place.*Rows\(Place\)"):
        store_on(places=Rows(cafe)).close(1)
    store = store_on(places=Rows(place), cafes=Rows(cafe))
    with pytest.raises(CallRefused, match="Converted"):
        store.open("+331", 0)
    with pytest.raises(TypeError, match="Converted"):
        store.open(Phone("+331"), 0)
    with pytest.raises(TypeError, match="give a tuple"):
        store.total([1, 2])

    phone = Converted("phone", read=lambda one: one.text, write=Phone)
    store = store_on(places=Rows(place, value={"phone": phone}), cafes=Rows(cafe))
    early, late = store.open("+331", 3_600_000), store.open("+332", 7_200_001)
    assert [(one.phone.text, one.opens) for one in cafe.objects.order_by("pk")] == [
        ("+331", dt.time(1)),
        ("+332", dt.time(2, microsecond=1000)),
    ]
    assert [store.next(at) for at in (3_600_000, 3_600_001, 7_200_002)] == [early, late, None]
    store.close(early)
    assert [one.objects.get().pk for one in (place, cafe)] == [late, late]
