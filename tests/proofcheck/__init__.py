"""The proof checker, and the search for its evidence."""
