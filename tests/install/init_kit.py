"""Ways to disturb `init` and `join`, and to observe what they have done to a host."""

import time

from tests.support.members import DIRECTORY, SECONDS
from tests.support.packages import NAME

INPUT = "/root/given.token"
TIMER = f"{NAME}-upkeep.timer"
# The installed program, after a patch that affects this process alone.
PATCHED = """
import os, sys, time
sys.path.insert(0, "/usr/lib/consul-docker-host")
from host_program.cli import main
from host_program.cluster import activate, fetch, manage, peers

def kill_at(module, name, call=1):
    real, calls = getattr(module, name), []
    def counted(*arguments, **options):
        calls.append(name)
        return os.kill(os.getpid(), 9) if len(calls) == call else real(*arguments, **options)
    setattr(module, name, counted)

def shift_clock(seconds, real=time.time):
    time.time = lambda: real() + seconds

exec(sys.argv[1])
sys.exit(main(sys.argv[2:]))
"""
# Types the token at the prompt of `join`, and prints all that the terminal shows.
TYPIST = f"""
import os, pty, sys
child, terminal = pty.fork()
if not child:
    os.execvp("{NAME}", ["{NAME}", "join"])
shown = b""
try:
    while part := os.read(terminal, 4096):
        shown += part
        if shown == b"Join token: ":
            os.write(terminal, open("{INPUT}", "rb").read())
except OSError:
    pass
sys.stdout.buffer.write(shown)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
"""
# `consul tls` counts in days.
SHORT_CERTIFICATE = f"""
set -e; umask 077; mkdir /run/short; cd /run/short; : >index; echo 01 >serial
printf '%s\\n' '[ca]' default_ca=own '[own]' database=index serial=serial new_certs_dir=. default_md=sha256 \
    policy=any '[any]' commonName=supplied '[server]' subjectAltName=DNS:server.dc1.consul \
    extendedKeyUsage=serverAuth,clientAuth >ca
openssl ecparam -name prime256v1 -genkey -noout -out key
openssl req -new -key key -subj /CN=server.dc1.consul -out request
openssl ca -batch -notext -config ca -extensions server -cert {DIRECTORY}/ca.pem -keyfile {DIRECTORY}/ca-key.pem \
    -enddate $END -in request -out certificate
cat certificate key >{DIRECTORY}/server.pem; rm -r /run/short
"""


def patched(host, patch, *arguments):
    return host.run(["python3", "-B", "-c", PATCHED, patch, *arguments], check=False, seconds=SECONDS)


def kill(host, moment, *arguments):
    """Run a command until SIGKILL ends it at a call: "MODULE, 'FUNCTION', NUMBER"."""
    done = patched(host, f"kill_at({moment})", *arguments)
    assert done.returncode == 128 + 9, done.output


def secrets(host):
    """Return the digest of each file of the membership that lasts, by its name."""
    lines = host.output(f"cd {DIRECTORY} && sha256sum *.token gossip.key ca*.pem $(ls | grep ^server.pem)").splitlines()
    return dict(line.split()[::-1] for line in lines)


def processes(host):
    return host.output(f"systemctl show --property=MainPID,InvocationID consul dnsmasq {NAME}-watch")


def refusal(host, text, patch=""):
    """Return the message with which `join` refuses a token, which leaves the host as it was."""
    host.put(INPUT, text, mode=0o600)
    before = host.tree(), processes(host)
    done = patched(host, patch, "join", INPUT)
    assert (done.returncode, done.stdout) == (1, ""), done.output
    assert (host.tree(), processes(host)) == before
    assert host.output(f"find /run/{NAME} -name 'join-*'; pgrep -fa '[c]onfig-file=/run' || :") == ""
    return done.stderr


def give_short_certificate(server, seconds):
    """Let a server use a certificate of its CA that ends soon, and return that time; the timer is held meanwhile."""
    server.run(f"systemctl mask --runtime --now {TIMER}")
    end = int(time.time()) + seconds
    server.run(SHORT_CERTIFICATE, environment={"END": time.strftime("%y%m%d%H%M%SZ", time.gmtime(end))})
    server.run([NAME, "apply"])
    server.wait_until(lambda: served_until(server) == end, 20, what="the short certificate is served")
    server.run(f"systemctl unmask --runtime {TIMER} && systemctl start {TIMER}")
    return end


def served(host, endpoint, field):
    shown = host.output(f"openssl s_client -connect {endpoint} </dev/null 2>/dev/null | openssl x509 -noout -{field}")
    return shown.partition("=")[2]


def served_until(server):
    """Return the end of the certificate at a server's RPC port."""
    return int(server.output(["date", "+%s", "-d", served(server, f"{server.address()}:8300", "enddate")]))
