"""The hosts, the applications of each, and the local files with their secrets."""

SHARED = {
    "ssh_user": "root",
    "cdh_fleet": "shop-fleet",
    "cdh_install_missing": True,  # Docker, Compose and Consul
    "cdh_secure_cluster": True,
    "cdh_application_secrets": {"db": "secrets/db.env", "shop": "secrets/shop.env"},
}
LOGIN = {"registry.example.com": {"username": "deploy", "password_file": "secrets/registry"}}

servers = (["10.0.0.1"], {**SHARED, "cdh_role": "server", "cdh_applications": []})
clients = (
    [
        ("10.0.0.2", {"cdh_applications": ["shop"]}),
        ("10.0.0.3", {"cdh_applications": ["db", "shop"]}),
    ],
    {**SHARED, "cdh_registry_logins": LOGIN},
)
