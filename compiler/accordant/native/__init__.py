"""Compiles a finite instance to C for explicit-state model checking, as SPIN does."""

# mypy: implicit-reexport

lazy from accordant.native.build import (
    NO_COMPILER,
    NoCompiler,
    TooLarge,
    compiler,
    compiling,
    cores,
    load_beside,
    using_cores,
)
lazy from accordant.native.engine import (
    BY_INSTANTS,
    BY_OFFSETS,
    BY_RANGE,
    Engine,
    Limits,
    Progress,
    Stop,
)
lazy from accordant.native.graph import NativeGraph
lazy from accordant.native.layout import WORD, Cells, Layout
lazy from accordant.native.renewal import BLOCKED, Move, Renewal, Renewals
lazy from accordant.native.roam import Roamer
lazy from accordant.native.safety_zones import zones_for_safety
lazy from accordant.native.source import Labels, check_size, write
lazy from accordant.native.symmetry import symmetric_sorts
lazy from accordant.native.zones import Zones
