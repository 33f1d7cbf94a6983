"""Show the plan, the progress, the result and the status."""
