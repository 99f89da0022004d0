"""Features that are tested through all packages, from the spec to the run."""
