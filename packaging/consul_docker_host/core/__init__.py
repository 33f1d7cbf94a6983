"""Basics without knowledge of Consul or packages, shared by all subpackages: errors, programs, paths, locks, reports."""
