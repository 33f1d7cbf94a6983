"""A constant of 0.1.0."""

URL = r"https?://[A-Za-z0-9._:-]+(/[A-Za-z0-9._~/-]*)?"
