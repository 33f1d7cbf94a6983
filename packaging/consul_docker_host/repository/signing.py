"""Create, find and use the archive's keys through gpg. Only this module runs gpg and rpmsign.

gpg's home is outside the checkout: the given directory of keys, a temporary one for a key in a file, or the user's own
with its agent or card. A primary key may be offline or only certify others: then its newest subkey signs. Keys must be
Ed25519, or RSA with SHA-256 or better, because Debian 13's sqv and Enterprise Linux 9 refuse anything weaker.
"""

import contextlib
import itertools
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.run import find_program, run
from consul_docker_host.core.workspace import PROJECT, Workspace, write_text
from consul_docker_host.package.archive_sources import KEY_NAME

# OpenPGP's numbers of the algorithms (RFC 9580, 9.1), with their names.
RSA, ED25519 = "1", "22"
ALGORITHMS = {RSA: "RSA", ED25519: "Ed25519"}
LEAST_BITS, LEAST_PRIMARY_BITS = 3072, 2048
# Ed448 has the number of Ed25519, and a format that only gpg reads.
ED25519_BITS = 256
# With these options gpg ignores the signatures within a key that sqv and rpm reject.
STRICT = ("--weak-digest", "SHA1", "--weak-digest", "RIPEMD160")
KEY_TYPE = "rsa4096"
LIFE = "5y"
DIGEST = "SHA256"
GPG = ("gpg", "--batch", "--no-tty", "--quiet", "--digest-algo", DIGEST, "--cert-digest-algo", DIGEST)
# The path of the longest socket in it, S.gpg-agent.browser, must not be longer than 107 bytes.
LONGEST_HOME = 80
# The first fields of gpg's records of primary keys and of subkeys.
PRIMARY, SUBKEYS = frozenset({"pub", "sec"}), frozenset({"sub", "ssb"})
SIGN_SECONDS = 600.0
# Where the program that asks for a passphrase finds the terminal: gpg-agent(1).
TERMINAL = ("GPG_TTY", "TERM")
SIGN_HINT = "give the file or directory with the secret key as --key, or import it into your own gpg keyring"


@dataclass(frozen=True, slots=True, kw_only=True)
class Key:
    """A public key by what signs for it, itself or a subkey: ``algorithm`` is OpenPGP's number.

    ``expires`` is in seconds since 1970 (0: never), and ``signing_part`` is the ID of what signs.
    """

    fingerprint: str
    user: str
    algorithm: str
    bits: int
    expires: int
    is_revoked: bool
    signing_part: str = ""
    has_weak_primary: bool = False

    @property
    def has_ended(self) -> bool:
        """Whether it is no longer valid."""
        return self.is_revoked or 0 < self.expires <= time.time()

    @property
    def strength(self) -> str:
        """Its algorithm, with the length of an RSA key."""
        name = ALGORITHMS.get(self.algorithm, f"algorithm {self.algorithm}")
        return f"{name} {self.bits}" if self.algorithm == RSA else name

    @property
    def end(self) -> str:
        """Its last day, or "never" or "revoked"."""
        if self.is_revoked:
            return "revoked"
        return f"{datetime.fromtimestamp(self.expires, tz=UTC):%Y-%m-%d}" if self.expires else "never"


@dataclass(frozen=True, slots=True, kw_only=True)
class Signer:
    """The signing keys in the archive's order, and gpg's environment; without GNUPGHOME it is the user's own home.

    ``passphrase`` are gpg's options for a passphrase in a file.
    """

    keys: tuple[Key, ...]
    environment: dict[str, str]
    passphrase: tuple[str, ...] = ()

    def _sign(self, *arguments: str, text: str) -> str:
        users = [word for key in self.keys for word in ("--local-user", key.fingerprint)]
        argv = [*GPG, *self.passphrase, "--armor", *users, *arguments]
        result = run(argv, env=self.environment, stdin=text, check=False)
        if result.returncode:
            raise BuildError(f"gpg could not sign: {result.stderr.strip()}", hint=SIGN_HINT)
        return result.stdout

    def clearsigned(self, text: str) -> str:
        """Return the text signed in place by every key."""
        return self._sign("--clearsign", text=text)

    def signature(self, text: str) -> str:
        """Return the detached signatures of every key."""
        return self._sign("--detach-sign", text=text)

    def sign_rpms(self, paths: Sequence[Path]) -> None:
        """Sign rpms in place, only with the first key, because an rpm has one signature."""
        if not paths:
            return
        if not find_program("rpmsign"):
            raise BuildError("rpmsign is not installed, but every rpm must be signed", hint="apt-get install rpm")
        # Debian's rpm looks for gpg at a path where Debian does not install it.
        defines = {"__gpg": str(find_program("gpg")), "_gpg_name": self.keys[0].fingerprint}
        defines["_gpg_digest_algo"] = DIGEST.lower()
        if self.passphrase:
            defines["_gpg_sign_cmd_extra_args"] = " ".join(self.passphrase)
        home = self.environment.get("GNUPGHOME", "")
        if home:
            defines["_gpg_path"] = home
        options = [word for name, value in defines.items() for word in ("--define", f"{name} {value}")]
        argv = ["rpmsign", "--addsign", *options, *map(str, paths)]
        # ~/.rpmmacros may name another key.
        run(argv, env={"HOME": home, **self.environment} if home else self.environment, hint=SIGN_HINT)


def demand_gpg() -> None:
    """Raise BuildError if gpg is not installed."""
    if not find_program("gpg"):
        raise BuildError("gpg is not installed, but a repository must be signed", hint="apt-get install gpg gpg-agent")


def read_keys(armour: str, *options: str) -> tuple[Key, ...]:
    """Return the keys in an ASCII armour, in its order."""
    with tempfile.TemporaryDirectory(prefix="gpg-") as home:
        argv = [*GPG, "--homedir", home, *options, "--with-colons", "--show-keys"]
        return parse_keys(run(argv, stdin=armour, check=False).stdout)


def parse_keys(listing: str) -> tuple[Key, ...]:
    """Return the primary keys of gpg's listing with colons (doc/DETAILS of GnuPG)."""
    return tuple(key for block in _blocks(listing) if (key := _parse_key(block)))


def _blocks(listing: str) -> list[list[list[str]]]:
    """Return the records of each primary key, its subkeys behind it."""
    records = [line.split(":") for line in listing.splitlines()]
    starts = [index for index, record in enumerate(records) if record[0] in PRIMARY]
    return [records[start:end] for start, end in itertools.pairwise([*starts, len(records)])]


def _fingerprint(records: Sequence[Sequence[str]]) -> str:
    """Return the fingerprint of a block's primary key."""
    return next(record[9] for record in records if record[0] == "fpr")


def _can_sign(record: Sequence[str]) -> bool:
    """Return whether a key signs: its own capabilities are in lower case, and it is neither revoked nor expired."""
    return "s" in record[11] and record[1] not in "re"


def _parse_key(records: Sequence[Sequence[str]]) -> Key | None:
    """Return the key of one block of the listing; None for one without a user."""
    primary, user = records[0], next((record[9] for record in records if record[0] == "uid"), None)
    if user is None:
        return None
    # gpg signs with the newest valid subkey that can, and else with the primary key.
    signing = [record for record in records if record[0] in SUBKEYS and _can_sign(record)]
    part = max(signing, key=lambda record: int(record[5] or 0), default=primary)
    ends = [int(record[6]) for record in (primary, part) if record[6]]
    return Key(
        fingerprint=_fingerprint(records),
        user=user,
        algorithm=part[3],
        bits=int(part[2]),
        expires=min(ends, default=0),
        is_revoked=primary[1] == "r",
        signing_part=part[4],
        has_weak_primary=_is_weak(primary[3], int(primary[2]), least=LEAST_PRIMARY_BITS),
    )


@contextlib.contextmanager
def signer(armour: str, source: str, secret: str, passphrase_file: str = "") -> Iterator[Signer]:
    """Yield the signer for the public keys in ``armour``, the content of the file ``source``.

    ``secret`` is a home directory of gpg's, a file with secret keys, or empty for the user's own gpg.
    """
    demand_gpg()
    every = read_keys(armour)
    public = usable(every, source)
    _refuse_weak_digests(every, read_keys(armour, *STRICT), source)
    passphrase = ("--pinentry-mode", "loopback", "--passphrase-file", passphrase_file) if passphrase_file else ()
    with gpg_home(secret) as environment:
        secret_keys = secret_fingerprints(public, environment)
        keys = tuple(key for key in public if key.fingerprint in secret_keys)
        if not keys:
            names = ", ".join(key.fingerprint for key in public)
            origin = f"--key {secret}" if secret else "your own gpg"
            raise BuildError(f"{origin}: has no secret key for {names}, the public key in {source}", hint=SIGN_HINT)
        yield Signer(keys=keys, environment=environment, passphrase=passphrase)


def _is_weak(algorithm: str, bits: int, *, least: int) -> bool:
    return bits < least if algorithm == RSA else algorithm != ED25519 or bits > ED25519_BITS


def _refuse_weak_digests(keys: Sequence[Key], strong: Sequence[Key], source: str) -> None:
    parts = {key.signing_part for key in strong}
    if weak := ", ".join(key.fingerprint for key in keys if key.signing_part not in parts):
        reason = "has signed itself with SHA-1, so apt and dnf would refuse the repository"
        raise BuildError(f"repository.key_file: {source}: {weak} {reason}", hint=new_key_hint())


def usable(keys: tuple[Key, ...], source: str) -> tuple[Key, ...]:
    """Return the keys that can sign today; raise BuildError if none can, or if one is too weak."""
    if not keys:
        raise BuildError(f"repository.key_file: {source}: gpg finds no key in it", hint=new_key_hint())
    weak = [key for key in keys if key.has_weak_primary or _is_weak(key.algorithm, key.bits, least=LEAST_BITS)]
    if weak:
        fingerprints = ", ".join(key.fingerprint for key in weak)
        reason = f"is neither an Ed25519 key nor an RSA key of {LEAST_BITS} bits or more, which some systems require"
        raise BuildError(f"repository.key_file: {source}: {fingerprints} {reason}", hint=new_key_hint())
    current = tuple(key for key in keys if not key.has_ended)
    if not current:
        ends = ", ".join(f"{key.fingerprint} ({key.end})" for key in keys)
        hint = "gpg --quick-set-expire FINGERPRINT 5y, then export the public key again; or make a new one"
        raise BuildError(f"repository.key_file: {source}: expired or revoked: {ends}", hint=hint)
    return current


def find_secret(secret: str) -> Path:
    """Return the file or directory that --key names."""
    path = Path(secret).absolute()
    if not path.exists():
        raise BuildError(f"--key {secret}: no such file or directory", hint=SIGN_HINT)
    return path


@contextlib.contextmanager
def gpg_home(secret: str) -> Iterator[dict[str, str]]:
    """Yield the environment in which gpg finds the secret keys, and end the agent that gpg starts for them."""
    terminal = {name: os.environ[name] for name in TERMINAL if name in os.environ}
    if "GPG_TTY" not in terminal and sys.stdin.isatty():
        terminal["GPG_TTY"] = os.ttyname(sys.stdin.fileno())
    if not secret:
        yield terminal | {name: os.environ[name] for name in ("GNUPGHOME",) if name in os.environ}
        return
    path = find_secret(secret)
    with short_home(path if path.is_dir() else None) as home:
        environment = terminal | home
        if path.is_file():
            run(
                [*GPG, "--import", str(path)],
                env=environment,
                hint=f"--key {secret}: give a file with secret keys, or a directory",
            )
        yield environment


@contextlib.contextmanager
def short_home(folder: Path | None = None) -> Iterator[dict[str, str]]:
    """Yield the environment of a home of gpg's, an empty one or ``folder``, and end its agent with its last user.

    The agent's sockets are in its home, and the path of a socket has at most 107 bytes. A directory with a longer path
    therefore gets a short symbolic link and one user at a time. In all others several users share the agent and a lock.
    """
    with tempfile.TemporaryDirectory(prefix="gpg-") as temporary:
        home, is_shared = Path(temporary, "home"), False
        if folder is None:
            home.mkdir(mode=0o700)
        elif len(os.fsencode(folder)) <= LONGEST_HOME:
            home, is_shared = folder, True
        else:
            home.symlink_to(folder)
        environment = {"GNUPGHOME": str(home)}
        busy = (
            f"{home.resolve()}: another program has been signing with it for more than {SIGN_SECONDS / 60:.0f} minutes"
        )
        lock = Lock(home, busy=busy, waiting="waiting for another program that signs ...", seconds=SIGN_SECONDS)
        try:
            lock.acquire(shared=is_shared)
            yield environment
        finally:
            if lock.try_acquire():
                end_agent(environment)
            lock.release()


def end_agent(environment: dict[str, str]) -> None:
    """End the agent that gpg started for one of our homes."""
    run(["gpgconf", "--kill", "gpg-agent"], env=environment, check=False)


def secret_fingerprints(keys: Sequence[Key], environment: dict[str, str]) -> set[str]:
    """Return the fingerprints of the keys that gpg can sign with."""
    argv = [*GPG, "--with-colons", "--list-secret-keys", *(key.fingerprint for key in keys)]
    listing = run(argv, env=environment, check=False).stdout
    # The 15th field is "#" where only the public part is known.
    return {
        _fingerprint(block)
        for block in _blocks(listing)
        if any(record[0] in PRIMARY | SUBKEYS and _can_sign(record) and record[14] != "#" for record in block)
    }


def verify_signature(file: Path, signature: Path, key: Path) -> None:
    """Raise BuildError unless ``signature`` is a valid one of ``file``, by a current key in the file ``key``."""
    demand_gpg()
    with short_home() as environment:
        run([*GPG, "--import", str(key)], env=environment, check=False)
        argv = [*GPG, "--status-fd", "1", "--verify", str(signature), str(file)]
        result = run(argv, env=environment, check=False)
    # gpg exits with 0 also for a good signature by an expired key.
    if result.returncode or "[GNUPG:] GOODSIG " not in result.stdout:
        reason = "\n".join(line for line in result.stderr.splitlines() if line.startswith("gpg: "))
        raise BuildError(f"{file}: is not signed by a key in {key}\n{reason}", hint="do not use these files")


def new_key_hint() -> str:
    """Return the remedy for a key that is missing or unusable."""
    return f"{command()} repo.key --folder DIR makes a key; then name DIR/{KEY_NAME}"


def refuse_folder(work: Workspace, folder: Path, *, add: bool) -> None:
    """Raise BuildError unless a key can be created in ``folder``."""
    home = folder.absolute()
    if home.resolve().is_relative_to(work.project.resolve()):
        raise BuildError(
            f"--folder {folder}: is in the project", hint="keep the secret key outside, so that nobody commits it"
        )
    if home.exists() and not home.is_dir():
        raise BuildError(f"--folder {folder}: is a file", hint="give a directory; it is created if missing")
    has_key = (home / KEY_NAME).exists()
    if add and not has_key:
        raise BuildError(
            f"--folder {folder}: contains no key to add one to", hint="leave out --add to create the first one"
        )
    if has_key and not add:
        raise BuildError(
            f"--folder {folder}: already contains a key", hint="--add creates a second key, for key rotation"
        )
    if home.exists() and not add and any(home.iterdir()):
        raise BuildError(f"--folder {folder}: is not empty", hint="give a new directory")


def make_key(work: Workspace, folder: Path, *, add: bool) -> tuple[Key, ...]:
    """Create a key in ``folder``, export the public part of all its keys there, and return them, oldest first.

    A directory that already contains a key gets a second one only with ``add``.
    """
    demand_gpg()
    refuse_folder(work, folder, add=add)
    home = folder.absolute()
    home.mkdir(parents=True, exist_ok=True, mode=0o700)
    home.chmod(0o700)
    try:
        with short_home(home) as environment:
            user = f"{PROJECT} archive ({datetime.now(tz=UTC):%Y-%m-%d})"
            generate = ["--yes", "--pinentry-mode", "loopback", "--passphrase", "", "--quick-generate-key"]
            run([*GPG, *generate, user, KEY_TYPE, "sign,cert", LIFE], env=environment)
            public = run([*GPG, "--armor", "--export"], env=environment).stdout
    except BaseException:
        if not add:
            shutil.rmtree(home, ignore_errors=True)
        raise
    write_text(home / KEY_NAME, public)
    return read_keys(public)
