"""A Flask shop that submits each order's payment in the transaction that stores the order."""
