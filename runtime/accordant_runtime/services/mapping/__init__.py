"""A service on the tables that an application already has.

The user's declaration (declared.py) names models of Django or SQLAlchemy. The library describes
each model (models.py): its names, how its values are converted, and the defaults of a new row. It
also opens the connections (sessions.py, sqlite_sessions.py) and builds the statements on its rows
(statements.py, compiler.py), but runs none. So no manager hides a row, no model sends a signal, and
the statements have all the safeguards of the service's engine.

At the start, fitting.py compares the declaration with the spec and with the database's catalog, and
returns a layout (layout.py). A call then reads rows on demand (transaction.py, searching/), and
its writes become changes of rows (changes.py). Read `connection` first, for how these fit together.

Triggers keep other code from changing mapped values, since no hook of an ORM sees every write. It
may still write those tables, so no index of ours could stay right: searching/ turns an index's
generated method into queries instead.

See docs/reference/runtime/mapped-tables.md.
"""
