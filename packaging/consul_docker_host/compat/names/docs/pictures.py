"""The names that docs.pictures had in 0.2.0."""

OF_BENCHMARKS = "_benchmark.j2"
