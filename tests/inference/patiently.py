"""Inference without a time limit that a busy machine could reach."""

from accordant.inference.find import Options, find
from accordant.pipeline.proof.lemmas.claims import VerifyOptions

CHECK = VerifyOptions(timeout=3600.0, search=False, instances=False)
"""For verifying the result again."""


def infer(model, seed=0):
    return find(model, Options(seconds=1500.0, seed=seed, jobs=1))
