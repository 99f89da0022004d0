"""Operations as functions in the caller's own transaction, by two-phase locking.

That transaction has begun at READ COMMITTED, so SERIALIZABLE is not to be had. Instead an operation
locks all that it reads or writes (locks.py, transaction.py), and only the end of the transaction
releases that. So each call takes effect at one moment: when it has its last lock. A rollback is a
call that has never run. plan.py says when a call may wait, and why it ends.

Locks and SERIALIZABLE do not protect against each other, so the nodes of such a service lock too
(service.py). direct.py runs the same code without a node, on a connection (borrowed.py) that Django
or SQLAlchemy lends (django_lender.py, sqlalchemy_lender.py).

Every new query on mapped rows must first call `MappedTransaction.selecting`.
tests/services/test_operations_locks.py interrupts each call before each statement.

See docs/reference/runtime/operations.md.
"""
