"""Code that inference cannot read, and how to write it."""
