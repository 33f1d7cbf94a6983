"""The kernel names the owner of one connection, and never that of the listener in its place."""

import os
import socket

import pytest

from host_program.system import socket_diag, sockets


@pytest.fixture
def connection():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        yield server, client


def test_a_connection_has_an_inode_once_it_is_accepted(connection):
    server, client = connection
    ends = client.getpeername(), client.getsockname()
    assert socket_diag.look_up(*ends)[1] == 0
    with server.accept()[0] as accepted:
        assert socket_diag.look_up(*ends) == (os.geteuid(), os.fstat(accepted.fileno()).st_ino)


def test_the_listener_is_not_taken_for_a_connection(connection):
    server, client = connection
    assert socket_diag.look_up(server.getsockname(), ("127.0.0.2", client.getsockname()[1])) is None


def test_the_tables_give_the_same_user_where_the_kernel_does_not_answer(connection, monkeypatch):
    server, client = connection
    monkeypatch.setattr(socket_diag, "look_up", lambda *_: None)
    assert sockets.acceptor(client, server.getsockname(), 0) is None
    with server.accept()[0]:
        assert sockets.acceptor(client, server.getsockname(), 0) == os.geteuid()


@pytest.mark.parametrize(("family", "address"), [(socket.AF_INET, "127.0.0.2"), (socket.AF_INET6, "::1")])
def test_the_kernel_lists_a_listener_as_its_tables_do(family, address):
    with socket.create_server((address, 0), family=family) as server:
        listener = (address, server.getsockname()[1], os.geteuid())
        assert listener in socket_diag.listeners()
        assert listener in sockets.read(process=os.getpid())
    assert listener not in socket_diag.listeners()


def test_the_tables_list_the_listeners_where_the_kernel_refuses(connection, monkeypatch):
    monkeypatch.setattr(socket_diag, "SOCK_DIAG_BY_FAMILY", 99)
    assert socket_diag.listeners() is None
    assert sockets.owner(connection[0].getsockname()) == os.geteuid()
