"""The triggers that keep all other code from changing what a service has in the mapped tables.

A table's `Policy` (policy.py) says what they refuse. postgresql.py and sqlite.py turn its
conditions (conditions.py) into triggers, and read it back from those. The application's migrations
create them (creating.py, django_hooks.py, sqlalchemy_hooks.py), and a service checks them when it
starts (checking.py).

Before it writes, the service announces how many rows of a table it will change. The triggers count
those down, and refuse any further change. So they also refuse what a call causes through another
trigger, a rule or a cascade, which SQLite could not tell from the call's own statement.

They refuse nothing while the service's own table has no identity. That is sound, since a first
start needs an audit of the rows that it finds (first_start.py). So a flush works if it empties that
table first, and a dump loads if that table comes last or lifts the triggers (waivers.py).
"""
