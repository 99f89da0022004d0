"""What a proof tries next. `of_spec` has the table of engines, and `scheduler` runs them."""
