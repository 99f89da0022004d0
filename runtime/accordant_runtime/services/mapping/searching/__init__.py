"""Searches, loops and sums over mapped variables, as queries. Read `searches` first."""
