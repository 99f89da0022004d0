"""Renewing a CA to an earlier date ends its certificates early."""

import re
import shlex

from accordant_runtime.host.security.certificates import expiry

from tests.command.running import run


def test_a_shortened_ca_gets_a_warning_that_undoes_it(tmp_path):
    run("certs", "init", tmp_path, "--days", "100")
    run("certs", "node", tmp_path, "n1")
    warning = run("certs", "renew", tmp_path, "ca", "--days", "1").err
    assert warning.startswith("warning: ")
    undone = run(*shlex.split(re.search("`accordant (.*)`", warning)[1]))
    assert (undone.code, undone.err) == (0, "")
    assert expiry(tmp_path, "ca") >= expiry(tmp_path, "n1")
