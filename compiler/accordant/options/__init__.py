"""The options of the pipelines, each declared once.

`settings.py` has the declarations. The command line's parser, the checks of the API's arguments and
docs/reference/options.md are derived from them.
"""
