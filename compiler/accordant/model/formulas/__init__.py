"""Builds and rewrites the terms that `model.term` defines.

Read `forms` first, which has the normal forms.
"""
