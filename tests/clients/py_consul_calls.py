"""Runs on a host or in its container: one use of py-consul, by name. The address is in the environment."""

import base64
import sys
import threading

import consul

api = consul.Consul()


def kv():
    api.kv.put("python/colour", "blue")
    return api.kv.get("python/colour")[1]["Value"].decode()


def blocking_read():
    api.kv.put("python/light", "red")
    index, _ = api.kv.get("python/light")
    threading.Timer(0.5, consul.Consul().kv.put, ("python/light", "green")).start()
    return api.kv.get("python/light", index=index, wait="30s")[1]["Value"].decode()


def session():
    first, second = api.session.create(lock_delay=0), api.session.create(lock_delay=0)
    taken = [api.kv.put("python/leader", "", acquire=each) for each in (first, second)]
    api.session.destroy(first)
    taken.append(api.kv.put("python/leader", "", acquire=second))
    api.session.destroy(second)
    return taken


def service():
    api.agent.service.register("python", port=82, check=consul.Check.ttl("10m"))
    return api.agent.services()["python"]["Port"]


def health():
    api.agent.check.ttl_pass("service:python")
    ports = [each["Service"]["Port"] for each in api.health.service("python", passing=True)[1]]
    api.agent.service.deregister("python")
    return ports


def txn():
    value = base64.b64encode(b"both").decode()
    keys = ("python/one", "python/two")
    api.txn.put([{"KV": {"Verb": "set", "Key": key, "Value": value}} for key in keys])
    found = [api.kv.get(key)[1]["Value"].decode() for key in keys]
    api.kv.delete("python/", recurse=True)
    return found


def catalog_register():
    api.catalog.register("external", "10.40.0.200", service={"Service": "external", "Port": 83})
    found = [(each["Address"], each["ServicePort"]) for each in api.catalog.service("external")[1]]
    api.catalog.deregister("external")
    return found


if __name__ == "__main__":
    print(globals()[sys.argv[1]]())
