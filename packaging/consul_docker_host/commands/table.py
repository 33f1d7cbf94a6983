"""The tasks by name: those that every user has, and those of a checkout."""

from __future__ import annotations

from collections.abc import Mapping

from consul_docker_host.commands import acceptance, bench, build, deploy, image, project, release, repository, test
from consul_docker_host.commands.wiring import Command

SHARED: Mapping[str, Command] = {
    "build": build.build_all,
    "build.deb": build.build_deb,
    "build.rpm": build.build_rpm,
    "build.cloud-init": build.build_cloud_init,
    "clean": build.clean,
    "consul": repository.build_consul,
    "deploy": deploy.deploy,
    "deploy.init": deploy.deploy_init,
    "deploy.keys": deploy.deploy_keys,
    "deploy.remove": deploy.deploy_remove,
    "deploy.rotate": deploy.deploy_rotate,
    "deploy.status": deploy.deploy_status,
    "image": image.make_image,
    "image.ami": image.make_ami,
    "image.confext": image.make_confext,
    "image.diff": image.compare_images,
    "image.ignition": image.make_ignition,
    "render": build.render,
    "repo": repository.publish_repository,
    "repo.key": repository.make_repository_key,
    "setup.completion": build.setup_completion,
    "setup.fpm": build.setup_fpm,
    "verify": test.verify,
}
OF_USERS: Mapping[str, Command] = {
    **SHARED,
    "init": project.init,
    "schema": project.print_schema,
    "settings": project.print_settings,
    "test": acceptance.run_acceptance,
}
# The names that a user's tasks have in a checkout, and in the tables of options.py.
IN_CHECKOUT = {"test": "test.own"}
# docs.py adds its own task, because it reads these tables.
OF_CHECKOUT: Mapping[str, Command] = {
    **SHARED,
    "bench.build": bench.bench_build,
    "bench.check": bench.bench_check,
    "bench.cluster": bench.bench_cluster,
    "bench.deploy": bench.bench_deploy,
    "bench.dns": bench.bench_dns,
    "bench.footprint": bench.bench_footprint,
    "bench.guard": bench.bench_guard,
    "bench.host": bench.bench_host,
    "bench.image": bench.bench_image,
    "bench.install": bench.bench_install,
    "bench.own": bench.bench_own,
    "bench.record": bench.record_figures,
    "bench.registrar": bench.bench_registrar,
    "bench.services": bench.bench_services,
    "bench.traffic": bench.bench_traffic,
    "bench.repo": bench.bench_repository,
    "bench.scale": bench.bench_scale,
    "bench.test": bench.bench_test,
    "cache": test.show_cache,
    "lint": test.lint,
    "lock": build.lock,
    "release": release.release,
    "release.notes": release.print_notes,
    "release.sbom": release.write_sbom,
    "setup.system": test.setup_system,
    "test": test.run_all_tests,
    "test.attack": test.run_attack_tests,
    "test.clients": test.run_client_tests,
    "test.deploy": test.run_deploy_tests,
    "test.image": test.run_image_tests,
    "test.install": test.run_install_tests,
    "test.own": acceptance.run_acceptance,
    "test.package": test.run_package_tests,
    "test.repeat": test.repeat_test,
    "test.repository": test.run_repository_tests,
    "test.smoke": test.run_smoke_tests,
    "test.times": test.write_times,
    "test.unit": test.run_unit_tests,
    "test.vm": test.run_vm_tests,
}
