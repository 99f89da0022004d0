"""Worker pools: tasks shared among processes of this machine or of a Dask cluster.

loky does not fit: its workers outlive a killed parent, and its helper process imports a user's
module `random` from the current folder. `multiprocessing` would import the user's script again.
"""
