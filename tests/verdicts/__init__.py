"""Specs whose right verdict a shortcut could get wrong."""
