"""The interpreter of the syntax tree."""
