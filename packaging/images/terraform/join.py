"""Join an EC2 instance to its cluster at the first boot, and report the result of its check to a lifecycle hook.

The image has neither the AWS CLI nor curl, so this signs its requests itself.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import hmac
import json
import os
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from http.client import HTTPException
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlencode, urlsplit
from urllib.request import ProxyHandler, Request, build_opener

PROGRAM = "consul-docker-host"
SETTINGS = Path("/etc/default/consul-docker-host")
KEY_FILE = Path("/etc/consul-secrets/gossip.key")
GROUP = "consul"
# The user data sets these before anything starts, also on the image of a package that does not have them yet.
NEWER_KEYS = ("APPLICATIONS", "DISPOSABLE")
# For one call or command; and for the cluster, and then again for the applications, which may pull large images.
STEP_SECONDS, WAIT_SECONDS = 180.0, 1200.0
PAUSE_SECONDS, HEARTBEAT_SECONDS = 5.0, 60.0
FAILURES = (OSError, ValueError, HTTPException, subprocess.SubprocessError)


def send(method: str, url: str, headers: dict[str, str], body: bytes | None = None) -> bytes:
    """Return the response; raise OSError with AWS's own message."""
    request = Request(url, body, headers, method=method)  # noqa: S310 - always HTTP or HTTPS
    try:
        with build_opener(ProxyHandler({})).open(request, timeout=30) as response:
            return bytes(response.read())
    except HTTPError as error:
        with error:
            raise OSError(f"{url}: {error.code} {error.read().decode()}") from None


def metadata(path: str) -> str:
    """Return a value of the instance metadata service (IMDSv2)."""
    base = os.environ.get("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://169.254.169.254")
    token = send("PUT", f"{base}/latest/api/token", {"X-aws-ec2-metadata-token-ttl-seconds": "60"}).decode()
    return send("GET", f"{base}/latest/meta-data/{path}", {"X-aws-ec2-metadata-token": token}).decode()


def call(service: str, headers: dict[str, str], body: bytes, method: str = "POST", target: str = "/") -> bytes:
    """Call an API with the instance's role (Signature Version 4).

    Header names are in lower case. The target is percent-encoded, and its query is sorted.
    """
    region = metadata("placement/region")
    role = json.loads(metadata("iam/security-credentials/" + metadata("iam/security-credentials/")))
    url = os.environ.get("AWS_ENDPOINT_URL") or f"https://{service}.{region}.{metadata('services/domain')}"
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {**headers, "host": urlsplit(url).netloc, "x-amz-date": now, "x-amz-security-token": role["Token"]}
    names = ";".join(sorted(headers))
    lines = [f"{name}:{headers[name]}" for name in sorted(headers)]
    path, _, query = target.partition("?")
    request = "\n".join([method, path, query, *lines, "", names, hashlib.sha256(body).hexdigest()])
    scope = f"{now[:8]}/{region}/{service}/aws4_request"
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
    digest = f"AWS4{role['SecretAccessKey']}".encode()
    for part in (*scope.split("/"), text):
        digest = hmac.digest(digest, part.encode(), "sha256")
    signed = f"Credential={role['AccessKeyId']}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
    return send(method, url + target, {**headers, "authorization": f"AWS4-HMAC-SHA256 {signed}"}, body or None)


def ssm(action: str, **fields: object) -> bytes:
    """Call Parameter Store."""
    headers = {"content-type": "application/x-amz-json-1.1", "x-amz-target": f"AmazonSSM.{action}"}
    return call("ssm", headers, json.dumps(fields).encode())


def read(name: str) -> str:
    """Return a parameter."""
    return str(json.loads(ssm("GetParameter", Name=name, WithDecryption=True))["Parameter"]["Value"])


def tell_hook(action: str, hook: str, **more: str) -> None:
    """Call an action of the lifecycle hook. AWS refuses that until the instance is in the state Pending:Wait."""
    fields = {
        "Action": action,
        "Version": "2011-01-01",
        "AutoScalingGroupName": metadata("tags/instance/aws:autoscaling:groupName"),
        "InstanceId": metadata("instance-id"),
        "LifecycleHookName": hook,
        **more,
    }
    call("autoscaling", {"content-type": "application/x-www-form-urlencoded"}, urlencode(fields).encode())


def host(*arguments: str, check: bool = True, given: str = "") -> str:
    """Run the host's command with this input, and return its output."""
    command = [PROGRAM, *arguments]
    done = subprocess.run(command, input=given, check=check, stdout=subprocess.PIPE, text=True, timeout=WAIT_SECONDS)
    return done.stdout


def auto_join(tag: str) -> str:
    """Return the RETRY_JOIN that finds the servers."""
    return f"provider=aws tag_key=consul tag_value={tag}"


def remove_unknown_keys() -> None:
    """Remove the settings that the image's package does not know, because it would refuse to join with them."""
    faults = " ".join(json.loads(host("config", "--json"))["faults"])
    if unknown := [key for key in NEWER_KEYS if f'"{key}" is not a known key' in faults]:
        print(f"the package of this image is too old for {' and '.join(unknown)}", file=sys.stderr, flush=True)
        host("unset", "--no-apply", *unknown)


def fetch_key(parameter: str) -> None:
    """Copy the gossip key from Parameter Store into a file that only root and Consul can read."""
    key = read(parameter).strip()
    KEY_FILE.parent.mkdir(exist_ok=True)
    KEY_FILE.touch(mode=0o640)
    shutil.chown(KEY_FILE, group=GROUP)
    KEY_FILE.write_text(f"{key}\n")


def check(applications: Sequence[str]) -> None:
    """Raise ValueError unless the check passes, and these and all other applications of the host serve.

    The check's exit code is 1 both for a warning and while Consul starts.
    """
    report = json.loads(host("check", "--json", check=False))
    own = [line for line in report["links"] if line["name"] == "application"]
    decisive = own if report["ok"] else report["links"]
    faults = [f"{line['name']}: {line['text']}" for line in decisive if line["state"] != "ok"]
    listed = {line["text"].partition(":")[0] for line in own}
    faults += [f"application: this host does not run {name}" for name in applications if name not in listed]
    if faults or not report["ok"]:
        raise ValueError("; ".join(faults))


def retry(step: Callable[[], object], seconds: float = 0) -> None:
    """Repeat a step until it succeeds; raise its last error after the timeout. The console shows an error a minute."""
    end, next_report = time.monotonic() + (seconds or STEP_SECONDS), time.monotonic() + HEARTBEAT_SECONDS
    while True:
        try:
            step()
        except FAILURES as error:
            if time.monotonic() >= end:
                raise
            if time.monotonic() >= next_report:
                print(f"still waiting: {error}", file=sys.stderr, flush=True)
                next_report = time.monotonic() + HEARTBEAT_SECONDS
        else:
            return
        time.sleep(PAUSE_SECONDS)


def admit(set_up: Callable[[], None], hook: str) -> int:
    """Set the host up while its hook waits, and tell the hook the result; return 0 if the host is healthy."""
    result, is_over = "ABANDON", threading.Event()

    def beat() -> None:
        while not is_over.is_set():
            with contextlib.suppress(*FAILURES):
                tell_hook("RecordLifecycleActionHeartbeat", hook)
            is_over.wait(HEARTBEAT_SECONDS)

    heartbeat = threading.Thread(target=beat)
    if hook:
        heartbeat.start()
    try:
        remove_unknown_keys()
        set_up()
        result = "CONTINUE"
    except FAILURES as error:
        print(f"this host is not healthy: {error}", file=sys.stderr, flush=True)
    finally:
        is_over.set()
        if hook:
            heartbeat.join()
            retry(lambda: tell_hook("CompleteLifecycleAction", hook, LifecycleActionResult=result))
    return 0 if result == "CONTINUE" else 1


def add_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that both kinds of cluster have."""
    parser.add_argument("--tag", default="server", help="the value of the servers' tag consul")
    parser.add_argument("--hook", default="", help="the lifecycle hook that waits for this instance")
    parser.add_argument("--application", action="append", default=[], help="one that must serve")


def main(arguments: list[str]) -> int:
    """Set up a host of a cluster that has only a gossip key."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parameter", help="the name of the gossip key in Parameter Store")
    parser.add_argument("--servers", type=int, default=0, help="be one of this number of servers")
    add_options(parser)
    options = parser.parse_args(arguments)

    def set_up() -> None:
        retry(lambda: fetch_key(options.parameter))
        role = f"ROLE=server\nBOOTSTRAP_EXPECT={options.servers}" if options.servers else "ROLE=client"
        with SETTINGS.open("a") as file:
            file.write(f'{role}\nGOSSIP_KEY_FILE={KEY_FILE}\nRETRY_JOIN="{auto_join(options.tag)}"\n')
        # The check decides whether the settings work.
        host("apply", check=False)
        retry(lambda: check(options.application), WAIT_SECONDS)

    return admit(set_up, options.hook)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
