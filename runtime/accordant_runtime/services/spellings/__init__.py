"""Equal payloads with different bytes, such as `Decimal("1.0")` and `Decimal("1.00")`.

Each of these is a *spelling* of one value. Generated code and all stores compare bytes. So a node
or service that compares values of a type replaces each one that arrives by the spelling that it has
already. With one spelling per value, equal bytes mean equal values, so it takes the same steps as
if it compared the values themselves. The proof holds for those, as for any opaque type.

No spelling is ever invented. A program that always spells a value alike thus has the same rows,
messages and arguments of adapters as under releases up to 0.6.0, and can run beside those. If they
have stored several spellings of a value, these remain different values, and a warning says so.

The exception is a service on the application's tables, whose columns choose their own spellings. It
gives every value that it compares a canonical one (mapping/connection.py).
"""
