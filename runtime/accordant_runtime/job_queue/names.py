"""Jobs as the command prints them, and as an operator names them."""

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence

from accordant_runtime.codec import Json
from accordant_runtime.job_queue.jobs import Job
from accordant_runtime.job_queue.rows import Queue
from accordant_runtime.services.state_lines import readable_codec


class Names:
    """The names of a queue's jobs. A job is any value, so in general its name is JSON."""

    def __init__(self, queue: Queue) -> None:
        self._codec = readable_codec(queue.declaration.module)
        self._shape = queue.tables["dead"].keys[0]

    def as_json(self, job: Job) -> Json:
        """Return a job as `accordant state` would print it."""
        return self._codec.encode(self._shape, job.value)

    def shown(self, job: Job) -> str:
        """Return a job as one line. A string needs no quotes if it could be nothing else."""
        value = self.as_json(job)
        if isinstance(value, str) and value.isprintable() and value == value.strip() != "":
            is_plain = _as_json(value) is None and not value.startswith("-")
            if is_plain:
                return value
        text = json.dumps(value, ensure_ascii=False)
        return text if text.isprintable() else json.dumps(value)

    def select(self, given: Sequence[str], jobs: Iterable[Job]) -> dict[str, list[Job]]:
        """Return the jobs that each name stands for.

        A name such as `7` is read as JSON. Only if no job has that value, it is taken as a string.
        """
        readings = {name: (_as_json(name), _canonical(name)) for name in given}
        wanted = {reading for pair in readings.values() for reading in pair}
        found = defaultdict[str | None, list[Job]](list)
        for job in jobs:
            if (text := _canonical(self.as_json(job))) in wanted:
                found[text].append(job)
        return {name: found[value] or found[text] for name, (value, text) in readings.items()}


def _canonical(value: Json) -> str:
    return json.dumps(value, sort_keys=True)


def _as_json(name: str) -> str | None:
    try:
        return _canonical(json.loads(name))
    except ValueError, RecursionError:
        return None
