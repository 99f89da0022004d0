"""Lists and integers in place of opaque types, from the spec to the run."""
