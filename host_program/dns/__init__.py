"""Configure dnsmasq, and make the host's resolver use it: by direct.py, or by resolved.py.

resolvconf needs no module, because dnsmasq's unit registers it there by "resolver register".
"""
