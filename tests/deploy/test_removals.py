"""Scenario: the inventory asks for docker.io on a host whose docker-ce runs a container."""

from consul_docker_host.testbed.distributions import Family
from tests.deploy.kit import fleet_of, trouble
from tests.support.containers.application import load_application, ready_with_ssh
from tests.support.packages import Installer, built_package

# Debian's engine becomes docker-ce in dpkg's database. The repository's docker.io has copies of its files.
STAND_INS = r"""set -e
build() {
    mkdir -p "/srv/$1/DEBIAN"
    printf 'Package: %s\nVersion: 99\nArchitecture: all\nMaintainer: test\nDescription: test\nConflicts: %s\n' \
        "$1" "$2" >"/srv/$1/DEBIAN/control"
    dpkg-deb -Znone --build "/srv/$1" "/srv/repository/$1.deb"
    cd /srv/repository
    digest=$(sha256sum "$1.deb" | cut -d ' ' -f 1)
    cat "/srv/$1/DEBIAN/control" >>Packages
    printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "$1.deb" "$(stat -c %s "$1.deb")" "$digest" >>Packages
}
mkdir -p /srv/repository /srv/docker.io/DEBIAN
dpkg-query -L docker.io | grep '^/usr/' | tar -c --no-recursion --ignore-failed-read -T - | tar -x -C /srv/docker.io
install -m 0755 /dev/stdin /srv/docker.io/DEBIAN/postinst <<END
#!/bin/sh
systemctl daemon-reload && systemctl restart docker.socket docker
END
build docker.io docker-ce
build old-clock new-clock
build new-clock old-clock
sed -i 's/^Package: docker.io$/Package: docker-ce/' /var/lib/dpkg/status
cd /var/lib/dpkg/info
for file in docker.io.*; do mv "$file" "docker-ce.${file##*.}"; done
dpkg --install /srv/repository/old-clock.deb
rm -f /etc/apt/preferences.d/* /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] copy:/srv/repository ./' >/etc/apt/sources.list
"""
STATE = "docker inspect --format '{{.State.Running}} {{.State.StartedAt}}' theirs"


def test_the_engine_is_removed_only_with_its_allowance(lab, tmp_path):
    image = ready_with_ssh(lab, Installer(package=built_package(Family.DEB), family=Family.DEB))
    with fleet_of(lab, tmp_path, ("server", image)) as fleet:
        host = fleet.server
        host.run(STAND_INS, seconds=120)
        load_application(host)
        host.run("docker run --detach --name theirs app")
        running = host.output(STATE)
        assert running.startswith("true ")
        fleet.write({"cdh_extra_packages": ["docker.io", "new-clock"]})

        refused = fleet.inv("deploy")
        assert refused.returncode == 1, refused.output
        assert "removed packages: docker-ce, old-clock" in refused.output
        assert "--allow docker-ce:program-removed" in refused.output
        assert host.output(STATE) == running

        report = fleet.report("deploy", "--allow=docker-ce:program-removed")
        assert report["ok"], trouble(report)
        assert [(each["subject"], each["verdict"]) for each in report["plan"]["risks"]] == [("docker-ce", "allowed")]
        assert host.output("dpkg-query --search '*bin/dockerd'").startswith("docker.io: ")
        assert host.output("dpkg-query --show --showformat='${Version}' new-clock old-clock || :") == "99"
