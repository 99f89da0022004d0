"""The command `audit`: reading the rows of services, and evaluating a proof's invariant on them."""
