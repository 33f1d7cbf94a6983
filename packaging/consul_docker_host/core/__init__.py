"""Errors, programs, paths, locks and reports, shared by all subpackages."""
