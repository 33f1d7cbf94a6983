"""Set-ups of ssh that teams have, after ssh_config(5), sshd_config(5), sudoers(5) and the usual hardening guides.

On each host, the user "ops" may log in with the operator's key and use sudo. In ``config`` and ``data``, {dir} is the
operator's directory, which `Workstation` describes.
"""

from dataclasses import dataclass, field
from typing import Any

# Of users and keys that live as long as one test.
PASSWORD = "open-sesame-42"  # noqa: S105
PASSPHRASE = "a 'long' $phrase"  # noqa: S105
JUMP_PASSWORD = "only-for-the-gate"  # noqa: S105
KEY = "IdentityFile {dir}/key"
NO_KEY = "IdentityFile none"
GREETING = "Welcome to production"
NOISE = f"echo {GREETING}; echo {GREETING} >&2; printf 'no line break'"
BASH = f'chsh -s /bin/bash ops; echo "{NOISE}" >/home/ops/.bashrc'
FISH = f'chsh -s /usr/bin/fish ops; echo "{NOISE}" >>/etc/fish/config.fish'
CHATTY_SUDO = f"""
printf '#!/bin/sh\\n%s\\n/usr/bin/sudo "$@"; code=$?\\necho Goodbye\\nexit $code\\n' "{NOISE}" >/usr/local/bin/sudo
chmod +x /usr/local/bin/sudo
"""
ASKING_SUDO = "echo 'ops ALL=(ALL) ALL' >/etc/sudoers.d/ops"
AGENT_SUDO = f"""
{ASKING_SUDO}
echo 'Defaults env_keep += SSH_AUTH_SOCK' >>/etc/sudoers.d/ops
install -m 0644 /root/agent_key.pub /etc/ssh/sudo_keys
sed -i '1a auth sufficient pam_ssh_agent_auth.so file=/etc/ssh/sudo_keys' /etc/pam.d/sudo
"""
HARDENED = """
PermitRootLogin no
PasswordAuthentication no
AllowUsers ops
MaxAuthTries 2
MaxSessions 1
LoginGraceTime 60
ClientAliveInterval 15
ClientAliveCountMax 3
DisableForwarding yes
PermitTTY no
LogLevel VERBOSE
Banner /etc/issue.net
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Setup:
    """The host's sshd_config and a script for it, the operator's ssh_config, and the host's keys in the inventory.

    ``typed`` is what the operator gives to ssh at a prompt. A set-up that ssh refuses has the ``reason`` and the
    ``remedy`` that the deploy must print.
    """

    sshd: str = ""
    script: str = ""
    config: str = KEY
    data: dict[str, Any] = field(default_factory=dict)
    typed: str = ""
    reason: str = ""
    remedy: str = ""


SETUPS = {
    "plain-key": Setup(),
    "root": Setup(config=f"{KEY}\nUser root", data={"_sudo": False}),
    "identity-agent": Setup(config="IdentityAgent {dir}/agent\nIdentityFile {dir}/agent_key.pub\nIdentitiesOnly yes"),
    "host-certificate": Setup(
        sshd="HostKey /etc/ssh/ssh_host_ed25519_key\nHostCertificate /root/host-cert.pub",
        config=f"{KEY}\nUserKnownHostsFile {{dir}}/authority",
    ),
    "user-certificate": Setup(
        sshd="TrustedUserCAKeys /etc/ssh/ca.pub\nAuthorizedKeysFile none",
        script="cp /root/ca.pub /etc/ssh/",
        config=f"{KEY}\nCertificateFile {{dir}}/signed.pub",
    ),
    "hashed-alias": Setup(config=f'{KEY}\nHostKeyAlias gold\nUserKnownHostsFile "{{dir}}/hashed hosts"'),
    "accept-new": Setup(config=f"{KEY}\nStrictHostKeyChecking accept-new\nUserKnownHostsFile {{dir}}/new_hosts"),
    "match-exec": Setup(sshd="Port 2222", config=f"{KEY}\nMatch originalhost match-exec exec true\nPort 2222"),
    "jump-host": Setup(config=f"{KEY}\nProxyJump gate"),
    "proxy-command": Setup(config=f"{KEY}\nProxyCommand ssh -F {{dir}}/config -W %h:%p gate"),
    "open-master": Setup(config=f"{NO_KEY}\nControlMaster auto\nControlPath {{dir}}/master"),
    "interactive-options": Setup(
        config=f"{KEY}\nRequestTTY force\nLogLevel QUIET\nPermitLocalCommand yes\nLocalCommand echo {GREETING}\n"
        "SetEnv LANG=de_DE.UTF-8 LC_ALL=de_DE.UTF-8\nServerAliveInterval 600\nCompression yes"
    ),
    "hardened": Setup(
        sshd=HARDENED,
        script="sed -i /^Subsystem/d /etc/ssh/sshd_config; echo 'Defaults use_pty, umask=0077' >/etc/sudoers.d/cis",
    ),
    "post-quantum": Setup(
        sshd="KexAlgorithms sntrup761x25519-sha512@openssh.com\nCiphers chacha20-poly1305@openssh.com"
    ),
    "forced-command": Setup(sshd='ForceCommand logger -- "$SSH_ORIGINAL_COMMAND"; exec sh -c "$SSH_ORIGINAL_COMMAND"'),
    "password": Setup(config=NO_KEY, data={"ssh_password": PASSWORD}, typed=PASSWORD),
    "key-and-password": Setup(
        sshd="KbdInteractiveAuthentication yes\nAuthenticationMethods publickey,keyboard-interactive",
        config=f"{KEY}\nProxyJump gate",
        data={"ssh_password": PASSWORD},
        typed=PASSWORD,
    ),
    "passphrase": Setup(config="IdentityFile {dir}/locked", data={"ssh_key_password": PASSPHRASE}, typed=PASSPHRASE),
    "bash-greeting": Setup(script=BASH),
    "zsh-greeting": Setup(script=f'chsh -s /usr/bin/zsh ops; echo "{NOISE}" >/home/ops/.zshenv'),
    "fish-greeting": Setup(script=FISH),
    "sshrc-and-sudo-print": Setup(script=f'echo "{NOISE}" >/etc/ssh/sshrc\n{CHATTY_SUDO}'),
    "sudo-by-agent": Setup(script=AGENT_SUDO, config=f"{KEY}\nIdentityAgent {{dir}}/agent\nForwardAgent yes"),
    "paramiko-with-fish": Setup(script=FISH + CHATTY_SUDO, data={"ssh_paramiko_connect_kwargs": {"compress": True}}),
    "key-of-a-pipeline": Setup(script=BASH, data={"ssh_key": "{dir}/open_key"}),
    "unknown-host-key": Setup(
        config=f"{KEY}\nUserKnownHostsFile /dev/null", reason="unknown host key of", remedy="ssh-keygen -lf"
    ),
    "strictly-unknown": Setup(
        config=f"{KEY}\nUserKnownHostsFile /dev/null\nStrictHostKeyChecking yes\nBatchMode yes\nLogLevel QUIET",
        reason="unknown host key of",
        remedy="ssh-keygen -lf",
    ),
    "changed-host-key": Setup(
        script="rm /etc/ssh/ssh_host_*; ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key",
        reason="has changed and you have requested strict checking",
        remedy="the host key has changed",
    ),
    "revoked-host-key": Setup(
        config=f"{KEY}\nRevokedHostKeys {{dir}}/host.pub", reason="revoked by file", remedy="make ssh work"
    ),
    "user-not-allowed": Setup(
        sshd="AllowUsers root\nPasswordAuthentication no", reason="Permission denied (publickey)", remedy="set ssh_user"
    ),
    "password-without-terminal": Setup(config=NO_KEY, reason="there is no terminal", remedy="on a terminal"),
    "no-common-cipher": Setup(
        sshd="Ciphers aes128-ctr",
        config=f"{KEY}\nCiphers aes256-gcm@openssh.com",
        reason="no matching cipher found",
        remedy="make ssh work",
    ),
    "closed-port-behind-jump": Setup(
        config=f"{KEY}\nProxyJump gate\nPort 9", reason="connect failed: Connection refused", remedy="host is up"
    ),
    "login-as-another-user": Setup(
        sshd="ForceCommand echo Please login as admin; exit 142", reason="Please login as admin", remedy="make ssh work"
    ),
    "sudo-password": Setup(script=ASKING_SUDO, reason="sudo asks for a password", remedy="_sudo_password"),
    "requiretty": Setup(
        script="echo 'Defaults requiretty' >/etc/sudoers.d/tty", reason="must have a tty", remedy="!requiretty"
    ),
}
