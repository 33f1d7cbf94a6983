"""The files by which NoCloud gives a machine its user data."""

SEED = "/var/lib/cloud/seed/nocloud"
CERTIFICATE = "/usr/local/share/ca-certificates/archives.crt"


def seed(name: str, user_data: str | bytes) -> dict[str, bytes]:
    """Return the files by absolute path."""
    return {
        f"{SEED}/user-data": user_data.encode() if isinstance(user_data, str) else user_data,
        f"{SEED}/meta-data": f"instance-id: {name}\nlocal-hostname: {name}\n".encode(),
    }


def trusting(certificate: bytes) -> dict[str, bytes]:
    """Return the files that make a machine trust the archives' web server, and no other."""
    return {CERTIFICATE: certificate, "/etc/ssl/certs/ca-certificates.crt": certificate}
