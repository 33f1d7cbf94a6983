"""Observe the host for `check` and `plan`. A quick probe that only one item needs is in the module of that item."""
