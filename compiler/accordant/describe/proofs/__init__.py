"""The results of `verify` and `infer` as documents, with advice on a proof that has failed.

Read `verify` first, and then `failure`.
"""
