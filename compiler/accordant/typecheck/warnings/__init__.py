"""Warnings about specs that are valid, but probably not what their authors meant.

Each file is a separate analysis. Read `unused` first.
"""
