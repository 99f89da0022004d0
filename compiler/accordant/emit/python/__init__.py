"""Python as text: its names, literals and operators, and the layout of lines.

Read `wrap` first.
"""
