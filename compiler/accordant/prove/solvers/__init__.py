"""The longer attempts at one obligation, and the calls to Z3.

Read `prover` first, which goes through the tables in `attempts`.
"""

# mypy: implicit-reexport

lazy from accordant.prove.solvers.attempts import Attempt
lazy from accordant.prove.solvers.blocking import BlockingInstantiation, TightInstantiation
lazy from accordant.prove.solvers.direct import Reach
lazy from accordant.prove.solvers.ematching import EMatching, presence, present
lazy from accordant.prove.solvers.engines import Counts
lazy from accordant.prove.solvers.instantiation import HORIZON, WORK, Instantiation, Result
lazy from accordant.prove.solvers.prover import Effort, Prover, Theory
lazy from accordant.prove.solvers.session import TURN, Core, Session
lazy from accordant.prove.solvers.worker import Question, Setup, begin
