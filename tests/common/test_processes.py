"""Processes of our own."""

import threading

from accordant_common.processes import Aside


def test_a_process_that_ends_before_it_is_asked_raises_nothing(monkeypatch) -> None:
    errors, answers, ended = [], [], threading.Event()
    monkeypatch.setattr(threading, "excepthook", errors.append)

    class Late:
        def __reduce__(self):
            ended.wait()
            return int, ()

    with Aside("no_such_module", Late(), answers.append) as aside:
        aside._process.wait()
        ended.set()
    assert (errors, answers) == ([], [])
