"""Stands in for a cloud: its metadata service and a private bucket. botocore verifies the signatures.

    unshare --net python bucket.py DIRECTORY COMMAND...

It runs in a network namespace of its own, and serves the files of DIRECTORY while the command runs. The bucket is in
another region than the instance. Without the file DIRECTORY/role, the instance has no credentials.
"""

import json
import os
import socket
import ssl
import subprocess
import sys
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

METADATA, REGION = "169.254.169.254", "eu-west-1"
HOSTS = ("s3.us-east-2.amazonaws.com", f"s3.{REGION}.amazonaws.com", "storage.googleapis.com")
# Each has the word by which the tests look for it.
ROLE = {"AccessKeyId": "ASIAhidden", "SecretAccessKey": "hidden/+" * 5, "Token": "hidden/+=" * 120}
SESSION, BEARER = "hidden-session==", "ya29.hidden"
AWS = {
    "/latest/meta-data/iam/security-credentials/": "docker",
    "/latest/meta-data/iam/security-credentials/docker": json.dumps(ROLE, indent=2, separators=(",", " : ")),
    "/latest/meta-data/placement/region": "us-east-2",
}


class Handler(BaseHTTPRequestHandler):
    """Answers for the metadata service and for the bucket."""

    def log_message(self, *_):
        """Print nothing."""

    def answer(self, code, body=b""):
        """Send a response."""
        self.send_response(code)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-Amz-Bucket-Region", REGION)
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self):
        """Begin a session of IMDSv2."""
        self.answer(200 if self.headers["X-aws-ec2-metadata-token-ttl-seconds"] else 400, SESSION.encode())

    def do_HEAD(self):
        """Refuse, and name the bucket's region."""
        self.answer(403)

    def do_GET(self):
        """Serve a file or metadata."""
        folder = Path(sys.argv[1])
        if self.headers["Host"] != METADATA:
            file = folder / urllib.parse.unquote_plus(self.path).lstrip("/")
            self.answer(*((200, file.read_bytes()) if self.is_allowed() else (403,)))
        elif not (folder / "role").exists():
            self.answer(404)
        elif self.headers["Metadata-Flavor"] == "Google":
            self.answer(200, json.dumps({"access_token": BEARER, "token_type": "Bearer"}).encode())
        else:
            is_known = self.headers["X-aws-ec2-metadata-token"] == SESSION
            self.answer(*((200, AWS[self.path].encode()) if is_known else (401,)))

    def is_allowed(self):
        """Return whether the request has the instance's credentials."""
        if self.headers["Host"] == HOSTS[2]:
            return self.headers["Authorization"] == f"Bearer {BEARER}"
        headers = {name: value for name, value in self.headers.items() if name.lower().startswith("x-amz-")}
        request = AWSRequest("GET", f"https://{HOSTS[1]}{self.path}", headers)
        request.context["timestamp"] = self.headers["x-amz-date"]
        auth = S3SigV4Auth(Credentials(*ROLE.values()), "s3", REGION)
        signature = auth.signature(auth.string_to_sign(request, auth.canonical_request(request)), request)
        names = auth.signed_headers(auth.headers_to_sign(request))
        wanted = f"AWS4-HMAC-SHA256 Credential={auth.scope(request)}, SignedHeaders={names}, Signature={signature}"
        return (self.headers["Authorization"], self.headers["x-amz-security-token"]) == (wanted, ROLE["Token"])


def main():
    assert not subprocess.check_output(["ip", "-o", "address"]), "this needs a new network namespace"
    subprocess.run(["ip", "-batch", "-"], input=f"link set lo up\naddress add {METADATA} dev lo\n".encode(), check=True)
    folder = Path(sys.argv[1])
    request = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=cloud", "-addext"]
    request += ["subjectAltName=" + ",".join(f"DNS:{host}" for host in HOSTS), "-out", "cert", "-keyout", "key"]
    subprocess.run(request, cwd=folder, check=True, capture_output=True)
    (folder / ".curlrc").write_text("".join(f"resolve={host}:443:127.0.0.1\n" for host in HOSTS))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "cert", folder / "key")
    bucket = HTTPServer(("127.0.0.1", 443), Handler)
    bucket.socket = context.wrap_socket(bucket.socket, server_side=True)
    socket.getfqdn = lambda name: name  # there is no name server
    for server in (bucket, HTTPServer((METADATA, 80), Handler)):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    environment = {"CURL_HOME": str(folder), "CURL_CA_BUNDLE": str(folder / "cert"), "PATH": os.environ["PATH"]}
    return subprocess.run(sys.argv[2:], env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
