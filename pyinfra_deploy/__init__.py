"""Deploy consul-docker-host to hosts with pyinfra; pyinfra_deploy.host has the functions to call."""
