"""Applications whose tables the tests of mapped services use, and what those tests share."""
