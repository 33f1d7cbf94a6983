"""Notice that a client has lost its servers, and shorten Consul's back-offs when they return (cluster/reconnect.py)."""
