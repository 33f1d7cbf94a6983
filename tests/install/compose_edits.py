"""Edits of a Compose project or of its secrets, after the sections of Compose's reference.

https://docs.docker.com/reference/compose-file/
"""

from dataclasses import dataclass, field

import yaml

# The directory of a project's files on the host, outside the package.
OUTSIDE = "/etc/outside/NAME"
ENV = ".env"
VARIABLES = "WORD=one\nOTHER=one\n"
# `web` is edited. `other` must stay, unless the edit concerns it.
BASE = """
services:
  web: {image: app, ports: ["80"], labels: {SERVICE_NAME: NAME}}
  other: {image: app, network_mode: none}
"""


@dataclass(frozen=True)
class Edit:
    """Two versions: YAML that is merged into BASE, and other files; ENV and absolute paths are the host's.

    ``unnoticed`` are the services whose inputs change without plain Compose replacing them. ``reported`` is what
    `check` must say if the host then differs from a new one.
    """

    before: str
    after: str | None = None
    files: dict = field(default_factory=dict)
    changed: dict = field(default_factory=dict)
    unnoticed: tuple = ()
    reported: str = ""

    def project(self, name, *, is_edited):
        """Return all files of a version."""
        text = self.after if is_edited and self.after is not None else self.before
        compose = yaml.safe_dump(_merged(yaml.safe_load(BASE), yaml.safe_load(text) or {}))
        files = {"compose.yaml": compose, ENV: VARIABLES, **self.files, **(self.changed if is_edited else {})}
        return {
            path.replace("NAME", name): content and content.replace("/NAME", f"/{name}").replace(": NAME", f": {name}")
            for path, content in files.items()
        }


def _merged(base, over):
    both = {key: _merged(base[key], each) for key, each in over.items() if key in base and isinstance(each, dict)}
    return {key: each for key, each in (base | over | both).items() if each != "REMOVED"}


def web(keys, top=""):
    return f"services: {{web: {{{keys}}}}}\n{top}"


def key(before, after, top=""):
    return Edit(web(before, top), web(after, top))


def new_word(text, *unnoticed):
    return Edit(text, changed={ENV: "WORD='t$wo'\nOTHER=one\n"}, unnoticed=unnoticed)


def new_file(text, path, *unnoticed):
    return Edit(text, files={path: "A=one\n"}, changed={path: "A=two\n"}, unnoticed=unnoticed)


USES_WORD = "secrets: [word]"
CONFIG = "configs: [{source: word, target: /conf/word}]"
EXTRA = 'services: {extra: {image: app, ports: ["80"], labels: {SERVICE_NAME: NAME-extra}, %s}}'
JOB = """services:
  job: {image: app, network_mode: none, command: [sleep, "0"], environment: {STEP: "%s"}}
  web: {depends_on: {job: {condition: service_completed_successfully}}}
"""
SUBNET = "networks: {default: {ipam: {config: [{subnet: %s}]}}}"
TMPFS = "volumes: {data: {driver_opts: {type: tmpfs, device: tmpfs, o: size=%s}}}"
INCLUDED = 'services: {extra: {image: app, network_mode: none, environment: {A: "%s"}}}'

EDITS = {
    "comment": Edit("", changed={"notes.txt": "no container reads this"}),
    "image": key("", "image: 'app:2'"),
    "command": key("", "command: [/bin/sh, /bin/app, again]"),
    "environment": key("environment: {A: one}", "environment: {B: two}"),
    "service-name": key("", "labels: {SERVICE_NAME: NAME-new}"),
    "ports": key("", "ports: ['80', '81'], labels: {SERVICE_81_IGNORE: 'yes'}"),
    "user-and-limits": key("", "user: '1000', ulimits: {nofile: 999}, cap_drop: [NET_RAW], restart: always"),
    "healthcheck": key("", "healthcheck: {test: [CMD, test, -e, /tag], interval: 2s}"),
    "aliases": key("", "networks: {default: {aliases: [shop]}}, extra_hosts: ['db:192.0.2.1']"),
    "scale-up": key("deploy: {replicas: 1}", "deploy: {replicas: 2}"),
    "scale-down": key("scale: 2", "scale: 1"),
    "depends-on": key("", "depends_on: [other]"),
    "pull-policy": key("", "pull_policy: never"),
    "new-service": Edit("", EXTRA % ""),
    "removed-service": Edit(EXTRA % "", ""),
    "renamed-service": Edit("", "services: {other: REMOVED, third: {image: app, network_mode: none}}"),
    "profile-on": Edit(EXTRA % "profiles: [more]", changed={ENV: f"{VARIABLES}COMPOSE_PROFILES=more\n"}),
    "profile-off": Edit(
        EXTRA % "profiles: [more]",
        files={ENV: f"{VARIABLES}COMPOSE_PROFILES=more\n"},
        changed={ENV: VARIABLES},
        unnoticed=("extra",),
    ),
    "job": Edit(JOB % 1, JOB % 2),
    "override-file": Edit("", changed={"compose.override.yaml": web("environment: {A: two}")}),
    "included-file": Edit("include: [a.yaml]", files={"a.yaml": INCLUDED % 1}, changed={"a.yaml": INCLUDED % 2}),
    "variable": new_word(web("environment: {A: '${WORD}'}")),
    "dot-env-as-env-file": new_word(web("env_file: .env")),
    "dot-env-mounted": new_word(web("volumes: ['./.env:/conf/env:ro']"), "web"),
    "env-file": new_file(web("env_file: web.list"), "web.list"),
    "env-file-of-host": new_file(web(f"env_file: {OUTSIDE}/web.env"), f"{OUTSIDE}/web.env"),
    "env-file-behind-variable": new_file(web(f"env_file: '${{DIR:-{OUTSIDE}}}/web.env'"), f"{OUTSIDE}/web.env"),
    "secret-variable": new_word(web(USES_WORD, "secrets: {word: {environment: WORD}}"), "web"),
    "secret-unchanged": new_word(web(USES_WORD, "secrets: {word: {environment: OTHER}}")),
    "secret-dot-env": new_word(web(USES_WORD, "secrets: {word: {file: .env}}"), "web"),
    "secret-file": new_file(web(USES_WORD, f"secrets: {{word: {{file: {OUTSIDE}/word}}}}"), f"{OUTSIDE}/word", "web"),
    "config-variable": new_word(web(CONFIG, "configs: {word: {environment: WORD}}"), "web"),
    "config-content": new_word(web(CONFIG, "configs: {word: {content: 'is ${WORD}'}}"), "web"),
    "config-file": new_file(web(CONFIG, "configs: {word: {file: a.conf}}"), "a.conf", "web"),
    "mounted-file": new_file(web("volumes: ['./a.conf:/conf/a:ro']"), "a.conf", "web"),
    "mounted-directory": Edit(
        web("volumes: ['./conf:/conf']"),
        files={"conf/a": "1", "conf/b": "1"},
        changed={"conf/a": None, "conf/deep/c": "2"},
        unnoticed=("web",),
    ),
    "mounted-file-of-host": Edit(
        web(f"volumes: ['{OUTSIDE}/key:/conf/key:ro']"),
        files={f"{OUTSIDE}/key": "one"},
        changed={f"{OUTSIDE}/key": "two"},
        reported="still has the former",
    ),
    "new-volume": Edit("", web("volumes: ['data:/data']", "volumes: {data: {}}")),
    "volume-options": Edit(
        web("volumes: ['data:/data']", TMPFS % "1m"),
        web("volumes: ['data:/data']", TMPFS % "2m"),
        reported="differs from the Compose file in driver_opts",
    ),
    "new-network": Edit("", web("networks: [default, back]", "networks: {back: {internal: true}}")),
    "subnet": Edit(
        SUBNET % "10.201.1.0/24",
        SUBNET % "10.201.2.0/24",
        unnoticed=("web",),
        reported="differs from the Compose file in ipam",
    ),
    "network-option": Edit(
        "networks: {default: {driver_opts: {com.docker.network.driver.mtu: '1400'}}}",
        "",
        unnoticed=("web",),
        reported="differs from the Compose file in driver_opts",
    ),
}
