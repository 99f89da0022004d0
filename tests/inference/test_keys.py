"""What belongs to one transaction has nothing to do with another, but two votes do."""

from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.key_types import keys
from accordant.model.formulas.substitute import bound_variables

from tests.compiling import compile_spec
from tests.inference.specimens import registration, smallest

LOCKS = """\
protocol Locks

opaque Lock

request Take(lock: Lock)

role Owner single:
    durable taken: set Lock
    on request Take(lock) when taken = {}: taken += lock

safety one: forall o: Owner, a, b: Lock: a in o.taken and b in o.taken implies a = b
"""


def test_a_handle_is_a_key() -> None:
    model = registration()
    assert {str(sort) for sort in keys(model)} == {"Handle"}
    scope = smallest(model)
    assert scope.size("Handle") == 1
    assert all(
        v.sort not in keys(model) for w in vocabulary(model) for v in bound_variables(w.term)
    )


def test_what_is_said_about_is_no_key() -> None:
    """Learners decide values, and these are to agree."""
    assert not keys(compile_spec("specs/paxos.accord").model)


def test_a_lock_that_excludes_the_others_is_no_key() -> None:
    assert not keys(compile_source(Source("locks.accord", LOCKS)).model)


def test_what_changes_a_common_clock_is_no_key() -> None:
    assert not keys(compile_spec("tests/inference/protocols/first_committer.accord").model)
