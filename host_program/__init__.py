"""The program of a host: it observes the host, decides, renders the configuration, applies it, and reports.

It uses only the standard library of Python 3.9 and later. The shell scripts beside it start it, and fall back to its
last results if Python is broken.
"""
