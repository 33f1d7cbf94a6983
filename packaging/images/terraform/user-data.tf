# What a new instance runs: the user's cloud-config, and then join.py, or member.py for a cluster with join tokens.
locals {
  # Not in /run: a host that is rebooted before it has joined runs member.py again, as its JOIN_TOKEN_COMMAND.
  scripts = "/usr/local/lib/consul-ec2"
  command = "/usr/local/sbin/consul-ec2"

  script_names = {
    server = local.has_tokens ? ["join.py", "member.py", "server.py"] : ["join.py"]
    client = concat(["join.py"], local.has_tokens ? ["member.py"] : [], local.has_secrets ? ["application_secrets.py"] : [])
  }

  applications = var.applications == null ? [] : var.applications
  settings = {
    server = concat(["APPLICATIONS=none"], local.has_bucket ? ["BACKUP_COMMAND='${local.command} upload \"$BACKUP_FILE\"'"] : [])
    client = concat(["DISPOSABLE=yes"], var.applications == null ? [] : ["APPLICATIONS=${coalesce(join(",", local.applications), "none")}"], local.postponed)
  }

  # application_secrets.py removes these lines, and then runs the rest of its command line.
  has_secrets = length(var.application_secrets) > 0
  postponed   = local.has_secrets ? ["# Until the secrets are there.", "APPLICATIONS=none"] : []
  fetch_secrets = concat(
    ["python3", "${local.scripts}/application_secrets.py"],
    [for name, parameter in var.application_secrets : "--secret=${name}=${parameter}"],
    [local.hook],
  )

  wrapper = {
    path        = local.command
    permissions = "0755"
    content     = "#!/bin/sh\nexec python3 ${local.scripts}/server.py '${local.tokens}' '${local.backups}' \"$@\"\n"
  }

  options = {
    server = local.has_tokens ? [] : ["--servers", tostring(var.servers)]
    client = concat(["--hook", local.hook], [for name in distinct(concat(local.applications, keys(var.application_secrets))) : "--application=${name}"])
  }

  our_config = {
    for role in local.roles : role => yamlencode({
      # The user's part is first, and its lists stay.
      merge_how = "list(append)+dict(no_replace,recurse_list)"
      # cloud-init writes files before Docker starts, but runs commands when the applications have started already.
      write_files = concat(
        [{ path = "/etc/default/consul-docker-host", append = true, content = "\n${join("\n", local.settings[role])}\n" }],
        [
          for name in local.script_names[role] :
          { path = "${local.scripts}/${name}", encoding = "gz+b64", content = base64gzip(file("${path.module}/${name}")) }
        ],
        [for each in [local.wrapper] : each if role == "server" && local.has_tokens],
      )
      runcmd = [concat(
        role == "client" && local.has_secrets ? local.fetch_secrets : [],
        local.has_tokens ? ["python3", "${local.scripts}/member.py", local.tokens, role] : ["python3", "${local.scripts}/join.py", local.gossip_key],
        ["--tag", local.tags["server"]],
        local.options[role],
      )]
    })
  }

  user_data = {
    for role, own in { server = var.server_cloud_config, client = var.cloud_config } :
    role => base64encode("#cloud-config-archive\n${yamlencode([
      for text in compact([own, local.our_config[role]]) : { type = "text/cloud-config", content = text }
    ])}")
  }
}
