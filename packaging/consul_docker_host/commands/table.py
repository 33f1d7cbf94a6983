"""The tasks by name: those that a checkout has too, and all those of cdh."""

from collections.abc import Mapping

from consul_docker_host.commands import acceptance, build, deploy, image, project, repository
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
    "deploy.rollback": deploy.deploy_rollback,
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
    "repo.promote": repository.promote,
    "repo.withdraw": repository.withdraw,
    "setup.completion": build.setup_completion,
    "setup.fpm": build.setup_fpm,
    "verify": build.verify,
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
