"""The names of those steps on a host by which a deploy plans its waves."""

INSTALL, APPLY, WAIT = "Install the package", "Apply the settings", "Wait until the host is healthy"
CHOOSE, COMPOSE = "Choose the applications", "Install Docker Compose"
WRITE, LOG_IN = "Write the secrets of applications", "Write the logins of registries"
INIT, JOIN = "Start the cluster", "Join the cluster"
INSTALL_CONSUL, PIN_CONSUL = "Install Consul", "Pin Consul"
SET = "Set what differs between hosts"
RENEW_KEY = "Renew the key of Consul's repository"
