"""A query that arrives between two runs of a DNS server is answered by the second one, from the same address."""

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from host_program.dns.handover import answer_queued


def test_a_queued_query_is_answered_and_later_ones_reach_the_server():
    with ExitStack() as stack:
        queue, server, client = (stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(3))
        for each in (queue, server):
            each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        queue.bind(("127.0.0.1", 0))
        for each in (server, client):
            each.settimeout(10)
        client.connect(queue.getsockname())
        client.send(b"early")
        server.bind(queue.getsockname())
        relayed = stack.enter_context(ThreadPoolExecutor(1)).submit(answer_queued, queue)
        query, sender = server.recvfrom(99)
        server.sendto(query.upper(), sender)
        assert client.recv(99) == b"EARLY"
        relayed.result()
        client.send(b"late")
        assert server.recv(99) == b"late"
