"""The former home of `accordant.prove.queries`."""

from accordant.prove.queries import Queries as Queries
from accordant.prove.queries import Strategy as Strategy
