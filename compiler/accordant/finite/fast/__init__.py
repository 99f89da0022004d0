"""The fast evaluator, which compiles terms to Python functions.

Read `compiled` first. It has to agree with the reference, `finite.evaluate`.
"""
