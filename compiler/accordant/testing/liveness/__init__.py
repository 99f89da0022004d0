"""`eventually` claims in simulation: runs that end in a stable phase.

`goals` follows a claim along a run, and `progress` notices whether anything new happens. `runs`
decides one run with these, `stalls` says why one is stuck, and `seeds` makes and counts them.
`hasty` and `setbacks` make the shorter runs with which `verify` looks for stuck jobs.
"""
