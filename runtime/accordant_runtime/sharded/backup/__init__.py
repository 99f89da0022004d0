"""Backups of a store that is in use, and restoring them. Read `backups` first."""
