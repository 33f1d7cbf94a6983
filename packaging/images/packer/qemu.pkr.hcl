variable "qemu_image" {
  type        = string
  description = "A cloud image, file or address"
  default     = "https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-amd64.qcow2"
}

variable "qemu_checksum" {
  type    = string
  default = "file:https://cloud.debian.org/images/cloud/trixie/latest/SHA512SUMS"
}

source "qemu" "debian" {
  iso_url          = var.qemu_image
  iso_checksum     = var.qemu_checksum
  disk_image       = true
  disk_size        = "8G"
  format           = "qcow2"
  output_directory = "dist/packer"
  vm_name          = "${local.name}.qcow2"
  headless         = true
  memory           = 2048
  ssh_username     = "packer"
  ssh_password     = "packer"
  ssh_timeout      = "20m" # a boot without KVM is slow

  # seal.sh takes sudo away from the user, so one sudo runs both.
  shutdown_command = "sudo sh -c 'sh /tmp/seal.sh && poweroff'"

  # The build machine's own login; provision.sh locks it.
  cd_label = "cidata"
  cd_content = {
    "meta-data" = "instance-id: packer\n"
    "user-data" = <<-EOT
      #cloud-config
      ssh_pwauth: true
      users:
        - name: packer
          sudo: ALL=(ALL) NOPASSWD:ALL
          shell: /bin/bash
          lock_passwd: false
          plain_text_passwd: packer
    EOT
  }
}
