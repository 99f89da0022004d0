"""An application for real servers. It answers with its process id, and raises if anything fails."""

import os

from accordant_runtime import start
from django.conf import settings

from generated import job_queue as jobs

DATABASE = {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db", "OPTIONS": {"timeout": 60}}
settings.configure(DATABASES={"default": DATABASE})

front = start(jobs, role="Front", services={"Database": DATABASE}).open()
front.call(jobs.Query("while loading"), jobs.Status, queue=True, timeout=60)


def work(job):
    from django.db import connection, transaction  # Django needs gevent's patches to come first

    with transaction.atomic():
        front.submit(jobs.Enqueue(f"submitted {job}"), connection)
    connection.close()
    assert front.call(jobs.Enqueue(job), jobs.Queued, queue=True, timeout=60).job == job
    return os.getpid()


def application(environ, respond):
    process = work(environ["PATH_INFO"])
    respond("200 OK", [])
    return [str(process).encode()]
