"""The tasks of a checkout by name; docs.py adds its own, because it reads this table."""

from collections.abc import Mapping

from consul_docker_host.commands import acceptance
from consul_docker_host.commands.table import SHARED
from consul_docker_host.commands.wiring import Command
from tools.commands import bench, release, test

OF_CHECKOUT: Mapping[str, Command] = {
    **SHARED,
    "bench.build": bench.bench_build,
    "bench.deploy": bench.bench_deploy,
    "bench.update": bench.bench_update,
    "bench.dns": bench.bench_dns,
    "bench.footprint": bench.bench_footprint,
    "bench.host": bench.bench_host,
    "bench.record": bench.record_figures,
    "bench.traffic": bench.bench_traffic,
    "bench.outage": bench.bench_outage,
    "bench.scale": bench.bench_scale,
    "lint": test.lint,
    "lock": release.lock,
    "release": release.release,
    "release.addresses": release.check_addresses,
    "release.notes": release.print_notes,
    "release.sbom": release.write_sbom,
    "setup.system": test.setup_system,
    "test": test.run_all_tests,
    "test.attack": test.run_attack_tests,
    "test.clients": test.run_client_tests,
    "test.consul": test.run_consul_tests,
    "test.deploy": test.run_deploy_tests,
    "test.image": test.run_image_tests,
    "test.install": test.run_install_tests,
    "test.own": acceptance.run_acceptance,
    "test.package": test.run_package_tests,
    "test.repository": test.run_repository_tests,
    "test.smoke": test.run_smoke_tests,
    "test.unit": test.run_unit_tests,
    "test.vm": test.run_vm_tests,
}
