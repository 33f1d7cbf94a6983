"""The names that prove.cache had in 0.1.0 and 0.2.0."""

from consul_docker_host.maintainers.runner.cache import LAB_SECONDS, Labs, ask_labs

BED_SECONDS = LAB_SECONDS
Beds = Labs
ask_beds = ask_labs
