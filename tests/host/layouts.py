"""Ways in which administrators and their tools lay out Consul's unit and files: roles, cookbooks, modules, by hand.

Paths are below a prefix when the layout is written. The texts are ours; their shapes are those that are found in the
field.
"""

UNIT = "etc/systemd/system/consul.service"
VENDOR = "usr/lib/systemd/system/consul.service"


def unit(command: str, *more: str) -> str:
    return "\n".join(["[Unit]", "Description=Consul", "[Service]", *more, f"ExecStart={command}", "User=consul", ""])


# For each layout its files by path.
LAYOUTS: dict[str, dict[str, str]] = {
    "HashiCorp's package, HCL and JSON mixed": {
        VENDOR: unit("/usr/bin/consul agent -config-dir=/etc/consul.d/", "EnvironmentFile=-/etc/consul.d/consul.env"),
        "etc/consul.d/consul.hcl": '# a comment\ndata_dir = "/opt/consul"\n#client_addr = "0.0.0.0"\n',
        "etc/consul.d/10-site.hcl": """
datacenter = "eu-1"
server     = true
bootstrap_expect = 1
client_addr = "127.0.0.1 ::1"
bind_addr = "10.0.0.5"
ui_config { enabled = true }
node_meta {
  rack = "1"
}
dns_config {
  node_ttl = "10s"
  service_ttl { "*" = "5s" }
}
""",
        "etc/consul.d/z.json": '{"node_name": "a-1", "node_meta": {"zone": "b"}, "dns_config": '
        '{"service_ttl": {"web": "7s"}}, "ports": {"dns": 8653}}',
        "etc/consul.d/consul.env": "# nothing\n",
        "etc/consul.d/notes.txt": "not a file of Consul\n",
        "etc/consul.d/empty.hcl": "",
    },
    "a role for Ansible": {
        UNIT: unit(
            "/usr/local/bin/consul agent -config-file=/etc/consul/config.json -config-dir=/etc/consul/consul.d"
            " -pid-file=/run/consul.pid",
            'Environment="GOMAXPROCS=2"',
        ),
        "etc/consul/config.json": """{
    "addresses": {"dns": "127.0.0.1", "grpc": "127.0.0.1", "http": "127.0.0.1"},
    "advertise_addr": "10.0.0.5",
    "bind_addr": "10.0.0.5",
    "client_addr": "127.0.0.1",
    "data_dir": "/opt/consul",
    "datacenter": "dc-2",
    "disable_update_check": false,
    "domain": "corp",
    "enable_local_script_checks": false,
    "encrypt_verify_incoming": true,
    "log_level": "INFO",
    "node_name": "web-1",
    "performance": {"leave_drain_time": "5s", "raft_multiplier": 1, "rpc_hold_timeout": "7s"},
    "ports": {"dns": 8600, "grpc": -1, "http": 8500, "https": -1, "serf_lan": 8301, "serf_wan": 8302, "server": 8300},
    "retry_interval": "30s",
    "retry_join": ["10.0.0.1", "10.0.0.2"],
    "retry_max": 0,
    "server": false,
    "ui": true
}""",
        "etc/consul/consul.d/service.json": '{"service": {"name": "web", "port": 80}}',
    },
    "a cookbook for Chef": {
        UNIT: unit(
            "/opt/consul/1.22.7/consul agent -config-file=/etc/consul/consul.json -config-dir=/etc/consul/conf.d",
            "WorkingDirectory=/var/lib/consul",
        ),
        "etc/consul/consul.json": '{"data_dir": "/var/lib/consul", "start_join": ["10.0.0.1"], "bind_addr": "10.0.0.5",'
        ' "acl_default_policy": "allow", "client_addr": "127.0.0.1", "recursors": ["10.0.0.9"]}',
        "etc/consul/conf.d/telemetry.json": '{"telemetry": {"statsd_address": "127.0.0.1:8125"},'
        ' "recursors": ["10.0.0.8"]}',
    },
    "a module for Terraform": {
        UNIT: unit("/opt/consul/bin/consul agent -config-dir /opt/consul/config -data-dir /opt/consul/data"),
        "opt/consul/config/default.json": """{
  "advertise_addr": "10.0.0.5",
  "bind_addr": "10.0.0.5",
  "client_addr": "0.0.0.0",
  "datacenter": "us-east-1",
  "node_name": "i-0123456789",
  "retry_join": ["provider=gce project_name=main tag_value=consul"],
  "server": false,
  "autopilot": {"cleanup_dead_servers": true}
}""",
    },
    "a file of variables": {
        VENDOR: unit("/usr/bin/consul agent $CMD_OPTS", "EnvironmentFile=-/etc/sysconfig/consul"),
        "etc/sysconfig/consul": 'CMD_OPTS="-config-dir=/etc/consul -data-dir=/opt/consul -bind 10.0.0.5 --node=b'
        ' -retry-join=10.0.0.1 -retry-join 10.0.0.2"\n',
        "etc/consul/a.hcl": 'retry_join = ["10.0.0.3"]\nnode_name = "a"\n',
    },
    "a command for a shell": {
        UNIT: unit("/bin/bash -c 'exec /usr/local/bin/consul agent -config-dir /etc/consul'"),
        "etc/consul/a.json": '{"data_dir": "/opt/consul", "bind_addr": "10.0.0.5", "disable_remote_exec": false}',
    },
    "flags alone": {
        UNIT: unit(
            "/usr/local/bin/consul agent \\\n  -server \\\n  -ui=false -bootstrap-expect=1 -client=127.0.0.1 \\\n"
            "# where it is bound\n  -bind=10.0.0.5 -data-dir=/opt/consul -dc=nothing"
        ).replace(" -dc=nothing", " -datacenter flags-1 -domain=flags -dns-port=8700 -http-port=8501 -node-meta a:b"),
    },
    "an override by the administrator": {
        VENDOR: unit("/usr/bin/consul agent -config-dir=/etc/consul.d/"),
        "etc/systemd/system/consul.service.d/override.conf": (
            "[Service]\nExecStart=\nExecStart=/usr/bin/consul agent -config-dir=/srv/consul -config-format=hcl\n"
        ),
        "srv/consul/main.conf": (
            'data_dir = "/opt/consul"\nbind_addr = "{{ GetInterfaceIP \\"lo\\" }}"\nnode_name = <<EOF\nhere\nEOF\n'
        ).replace("<<EOF\nhere\nEOF", '"here"'),
        "srv/consul/more.json": 'Datacenter = ["eu-3"]\nretry_join = ["10.0.0.1"]\nretry_join = ["10.0.0.2"]\n'
        'acl { tokens { agent = "secret-token" } }\n',
        "etc/consul.d/not-read.hcl": 'datacenter = "wrong"\n',
    },
    "values in the command line": {
        UNIT: unit(
            "/usr/bin/consul agent -config-dir=/etc/consul.d -encrypt=MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
            """ -hcl='domain = "hcl" node_meta { c = "d" }' -domain=flag -node-meta=e:f -rejoin""",
        ),
        "etc/consul.d/a.json": '{"data_dir": "/opt/consul", "bind_addr": "10.0.0.5", "SERVER": true, "bootstrap": true,'
        ' "start_join": ["10.0.0.7"], "retry_join": ["10.0.0.6"], "client_addr": "127.0.0.1", "Node_Meta": {"A": "B"}}',
    },
    "JSON in a file of HCL, and links": {
        UNIT: unit("/usr/bin/consul agent -config-dir=/etc/consul.d"),
        "etc/consul.d/consul.hcl": '{\n  "data_dir": "/opt/consul",\n  "bind_addr": "10.0.0.5",\n'
        '  "ports": {"http": 8500,},\n  "ui_config": [{"enabled": true}],\n}\n',
    },
}
