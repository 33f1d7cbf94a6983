"""Register containers in Consul without an image: the catalogue is made equal to what runs.

Events are only hints, because a stream of them may lose some. What Docker describes is compared with what the agent
has, and only differences are sent.
"""


class UnansweredError(Exception):
    """Consul or the container engine did not answer; the message names it."""


class RefusedError(UnansweredError):
    """Consul refuses the registrar, because its token is missing or has too few rights."""
