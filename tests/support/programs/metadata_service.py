"""Stands in for a cloud's metadata service (IMDSv2): credentials for a token, and a token for a PUT with its header.

It runs on hosts and in network namespaces, at an address that somebody else has set up. Google's and Azure's services
answer there as well, each to its own header. With three arguments it also stands in for the APIs that list instances,
at port 443 of 127.0.0.1, and answers whoever shows the credentials: the address of the instance, a certificate and its
key.
"""

import hashlib
import hmac
import http.server
import json
import socketserver
import ssl
import sys
import threading
from email.message import Message

TTL = "X-aws-ec2-metadata-token-ttl-seconds"
ROLE = "/latest/meta-data/iam/security-credentials/"
KEY, SECRET, SESSION = "stand-in-key", "stand-in-secret", "stand-in-session"
DOCUMENTS = {
    ROLE: "role",
    f"{ROLE}role": json.dumps(
        {
            "Code": "Success",
            "AccessKeyId": KEY,
            "SecretAccessKey": SECRET,
            "Token": SESSION,
            "Expiration": "2100-01-01T00:00:00Z",
        }
    ),
    "/latest/dynamic/instance-identity/document": json.dumps({"region": "eu-west-1"}),
}
# What Google and Azure answer to a request with the header, by the begin of the path.
GOOGLE, AZURE = "token-of-google", "token-of-azure"
OTHERS = {
    "/computeMetadata/v1/project/project-id": ("Metadata-Flavor", "Google", "site"),
    "/computeMetadata/v1/instance/service-accounts/default/token": (
        "Metadata-Flavor",
        "Google",
        json.dumps({"access_token": GOOGLE, "expires_in": 3600, "token_type": "Bearer"}),
    ),
    "/metadata/identity/oauth2/token": (
        "Metadata",
        "true",
        json.dumps({"access_token": AZURE, "expires_in": "3600", "expires_on": "4102444800", "token_type": "Bearer"}),
    ),
}
# Which instances are asked for: the tag consul=server.
FILTER = b"Filter.1.Name=tag%3Aconsul&Filter.1.Value.1=server"
INSTANCES = """<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><reservationSet><item>
<reservationId>r-1</reservationId><instancesSet><item><instanceId>i-1</instanceId><privateIpAddress>{}</privateIpAddress>
</item></instancesSet></item></reservationSet></DescribeInstancesResponse>"""


class Service(http.server.BaseHTTPRequestHandler):
    """Answers any path."""

    def do_PUT(self) -> None:
        """Give a token."""
        self.answer(b"token" if self.headers[TTL] else b"")

    def do_GET(self) -> None:
        """Give the credentials, and what else the service knows, to whoever has the token."""
        for path, (header, value, text) in OTHERS.items():
            if self.path.startswith(path):
                self.answer(text.encode() if self.headers[header] == value else b"")
                return
        has_token = self.headers["X-aws-ec2-metadata-token"] == "token"
        self.answer(DOCUMENTS.get(self.path, "credentials").encode() if has_token else b"")

    def answer(self, body: bytes) -> None:
        """Send an answer, or a refusal if there is none."""
        self.send_response(200 if body else 401)
        self.send_header(TTL, self.headers[TTL] or "60")
        self.send_header("Metadata-Flavor", "Google")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Print nothing of the requests."""


class Instances(Service):
    """Answers with one instance."""

    def do_POST(self) -> None:
        """List the instance for a request that is signed with the credentials and asks for its tag."""
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_known = is_signed(self.path, self.headers, body) and FILTER in body
        self.answer(INSTANCES.format(sys.argv[1]).encode() if is_known else b"")

    def do_GET(self) -> None:
        """List the same instance as Google and Azure do, for whoever has their token."""
        token = self.headers["Authorization"]
        interface = {"privateIPAddress": sys.argv[1], "primary": True}
        answers: dict[str, tuple[str, list[dict[str, object]]]] = {
            "/compute/v1/projects/site/zones/one/instances": (
                GOOGLE,
                [{"name": "i-1", "tags": {"items": ["server"]}, "networkInterfaces": [{"networkIP": sys.argv[1]}]}],
            ),
            "/compute/v1/projects/site/zones": (GOOGLE, [{"name": "one"}]),
            "/subscriptions/site/providers/Microsoft.Network/networkInterfaces": (
                AZURE,
                [{"tags": {"consul": "server"}, "properties": {"ipConfigurations": [{"properties": interface}]}}],
            ),
        }
        owner, entries = answers.get(self.path.partition("?")[0], ("", []))
        is_known = token == f"Bearer {owner}"
        self.answer(json.dumps({"items": entries, "value": entries}).encode() if is_known else b"")


def is_signed(path: str, headers: Message, body: bytes) -> bool:
    """Return whether the credentials have signed a request (Signature Version 4)."""
    words = headers["Authorization"].replace(",", " ").split()
    credential, names, signature = (word.partition("=")[2] for word in words[1:])
    key, _, scope = credential.partition("/")
    lines = ["POST", path, "", *(f"{name}:{headers[name]}" for name in names.split(";")), "", names]
    request = "\n".join([*lines, hashlib.sha256(body).hexdigest()])
    text = "\n".join([words[0], headers["X-Amz-Date"], scope, hashlib.sha256(request.encode()).hexdigest()])
    secret = f"AWS4{SECRET}".encode()
    for part in (*scope.split("/"), text):
        secret = hmac.digest(secret, part.encode(), "sha256")
    return (key, headers["X-Amz-Security-Token"], signature) == (KEY, SESSION, secret.hex())


if __name__ == "__main__":
    socketserver.TCPServer.allow_reuse_address = True
    # http.server's own class asks DNS for the address's name before it listens, for up to 20 s.
    server = socketserver.TCPServer(("169.254.169.254", 80), Service)
    if sys.argv[1:]:
        instances = socketserver.TCPServer(("127.0.0.1", 443), Instances)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*sys.argv[2:])
        instances.socket = context.wrap_socket(instances.socket, server_side=True)
        threading.Thread(target=instances.serve_forever, daemon=True).start()
    print("ready", flush=True)
    server.serve_forever()
