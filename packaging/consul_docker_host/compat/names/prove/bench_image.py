"""The names that prove.bench_image had in 0.1.0."""

GOAL_FRESH = 1.3
GOAL_SECONDS = 20.0
