"""Python as text: its names, literals and operators, and the limits of its compiler."""
