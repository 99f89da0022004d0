"""The service `Bucket`, on a directory or on S3.

Read `bucket` first.
"""
