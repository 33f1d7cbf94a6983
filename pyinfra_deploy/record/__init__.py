"""The formats in which hosts remember their deploys. No host is asked here."""
