"""The typed documents that pipelines return. `--json` prints their encoding.

`describe` makes them from the engines' results, and `report` renders them. Docstrings here are the
descriptions in the JSON Schema. A field that has a default is left out while it has that value.
"""
