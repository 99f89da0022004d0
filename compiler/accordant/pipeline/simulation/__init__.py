"""The command `simulate` in all its forms.

Read `simulate` first.
"""
