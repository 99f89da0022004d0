"""Products, optional records, the keys of maps, and loops that add or skip."""
