"""The steps and facts of one host, by subject; host.py puts them in order."""
