"""CA certificates with the kind of key that Consul makes."""

import subprocess

CREATE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=CA -days 29"


def authorities(directory):
    """Return the texts of "first", of the same CA "extended" as `check` advises, and of an "other" one."""
    script = f"""
    {CREATE} -keyout first.key -out first
    {CREATE} -keyout other.key -out other
    openssl x509 -in first -signkey first.key -days 7300 -out extended
    """
    subprocess.run(["sh", "-ec", script], cwd=directory, check=True, capture_output=True)
    return {name: (directory / name).read_text() for name in ("first", "extended", "other")}
