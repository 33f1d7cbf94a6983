# Experimental: these provisioners are tested against a guest, but none of the four builders has been run.
# One build for all clouds; `packer build -only=qemu.debian ...` selects one of them.
build {
  sources = [
    "source.amazon-ebs.debian",
    "source.azure-arm.debian",
    "source.googlecompute.debian",
    "source.qemu.debian",
  ]

  provisioner "shell" {
    inline = ["mkdir -p /tmp/bake"]
  }

  provisioner "file" {
    sources     = [var.package, "${dirname(var.package)}/install.sh"]
    destination = "/tmp/bake/"
  }

  dynamic "provisioner" {
    for_each = compact([var.consul])
    labels   = ["file"]
    content {
      source      = var.consul
      destination = "/tmp/consul.deb"
    }
  }

  provisioner "file" {
    source      = "${path.root}/../every/etc/apt/apt.conf.d"
    destination = "/tmp/bake"
  }

  provisioner "file" {
    source      = "${path.root}/../seal.sh"
    destination = "/tmp/seal.sh"
  }

  # The check runs in the build machine, and an image that is not healthy there is not created.
  provisioner "shell" {
    execute_command = "sudo env {{ .Vars }} sh {{ .Path }}"
    script          = "${path.root}/provision.sh"
  }

  # QEMU's shutdown_command does this.
  provisioner "shell" {
    except = ["qemu.debian"]
    inline = ["sudo sh /tmp/seal.sh"]
  }
}
