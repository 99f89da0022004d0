"""The checked tree, which lowering and code generation read.

Read `checked` first, and then `types`. The other files build and traverse the tree.
"""
