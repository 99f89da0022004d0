"""Atomic commit across PostgreSQL databases."""
