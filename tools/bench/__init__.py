"""Measure the builder, and record the figures of all benchmarks."""
