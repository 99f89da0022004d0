"""A service in an SQL database: what SQLite and PostgreSQL have in common.

Read `database` first, and then `transaction`. `engines` has what differs between the two.
"""
