"""Name the stable codes in `check --json`, by which programs such as the deploy tell its lines apart."""

CONSUL_CURRENT = "consul-current"
APPLICATION_WORKING = "application-working"
APPLICATION_FINISHING = "application-finishing"
APPLICATION_OUTDATED = "application-outdated"
APPLICATION_NOT_STARTED = "application-not-started"
APPLICATION_UNANSWERED = "application-unanswered"
PROXY_GETS_NAMES = "proxy-gets-names"
