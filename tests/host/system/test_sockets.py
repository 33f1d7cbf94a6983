"""The kernel names the owner of one connection, and never that of the listener in its place."""

import os
import socket

import pytest

from host_program.system import sockets


@pytest.fixture
def connection():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        yield server, client


def test_a_connection_has_an_inode_once_it_is_accepted(connection):
    server, client = connection
    ends = client.getpeername(), client.getsockname()
    assert sockets.look_up_by_netlink(*ends)[1] == 0
    with server.accept()[0] as accepted:
        assert sockets.look_up_by_netlink(*ends) == (os.geteuid(), os.fstat(accepted.fileno()).st_ino)


def test_the_listener_is_not_taken_for_a_connection(connection):
    server, client = connection
    assert sockets.look_up_by_netlink(server.getsockname(), ("127.0.0.2", client.getsockname()[1])) is None


def test_the_tables_give_the_same_user_where_the_kernel_does_not_answer(connection, monkeypatch):
    server, client = connection
    monkeypatch.setattr(sockets, "look_up_by_netlink", lambda *_: None)
    assert sockets.acceptor(client, server.getsockname(), 0) is None
    with server.accept()[0]:
        assert sockets.acceptor(client, server.getsockname(), 0) == os.geteuid()


@pytest.mark.parametrize(("family", "address"), [(socket.AF_INET, "127.0.0.2"), (socket.AF_INET6, "::1")])
def test_the_kernel_lists_a_listener_as_its_tables_do(family, address):
    with socket.create_server((address, 0), family=family) as server:
        listener = (address, server.getsockname()[1], os.geteuid())
        assert listener in sockets.list_by_netlink()
        assert listener in sockets.read(process=os.getpid())
    assert listener not in sockets.list_by_netlink()


def test_the_tables_list_the_listeners_where_the_kernel_refuses(connection, monkeypatch):
    monkeypatch.setattr(sockets, "SOCK_DIAG_BY_FAMILY", 99)
    assert sockets.list_by_netlink() is None
    assert sockets.owner(connection[0].getsockname()) == os.geteuid()
