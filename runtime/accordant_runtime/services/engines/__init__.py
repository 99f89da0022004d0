"""What is particular to SQLite and to PostgreSQL.

Read `sqlite` or `postgresql` first. Both build on `services.sql.database`.
"""
