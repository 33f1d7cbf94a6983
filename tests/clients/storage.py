"""Clients that keep their data in Consul: Vault and Terraform."""

from tests.clients.steps import Client, Step
from tests.support.programs import conda

VAULT_CONFIG = """
storage "consul" {
  address = "$API"
  path    = "vault/$LOCATION/"
}
listener "tcp" {
  address     = "127.0.0.1:8200"
  tls_disable = true
}
api_addr      = "http://127.0.0.1:8200"
disable_mlock = true
"""
# In a cluster of `init`, this is the token that the manual creates. Other clusters have no ACLs.
AS_VAULT = "CONSUL_HTTP_TOKEN=$STORAGE_TOKEN"
VAULT = Client(
    name="Vault",
    version=conda.VAULT.version,
    files={"vault.hcl": VAULT_CONFIG},
    steps=(
        Step(
            name="server",
            daemon=f"sh -c '{AS_VAULT} exec vault server -config=vault.hcl'",
            command="curl -sS $VAULT_ADDR/v1/sys/seal-status",
            shows=r'"initialized":false.*"storage_type":"consul"',
            wait=30,
        ),
        Step(
            name="init",
            command="vault operator init -key-shares=1 -key-threshold=1 -format=json >init.json"
            " && jq -j .root_token init.json >.vault-token && jq .unseal_threshold init.json",
            shows=r"\A1$",
        ),
        Step(
            name="unseal",
            command="jq -j '.unseal_keys_b64[0]' init.json | vault write -format=json sys/unseal key=- >/dev/null"
            " && curl -sS $VAULT_ADDR/v1/sys/seal-status",
            shows=r'"sealed":false',
        ),
        Step(
            name="leader",
            command="curl -sS $VAULT_ADDR/v1/sys/health",
            shows=r'"sealed":false,"standby":false',
            wait=30,
        ),
        Step(
            name="write",
            command="vault secrets enable kv && vault write kv/shop colour=blue",
            shows=r"^Success! Data written to: kv/shop$",
        ),
        Step(name="read", command="vault read -field=colour kv/shop", shows=r"\Ablue$"),
        Step(name="keys", command=f"{AS_VAULT} consul kv get -keys -separator= vault/$LOCATION/", shows=r"/shop$"),
        Step(name="service", command="consul catalog services -tags | grep ^vault", shows=r"active", wait=20),
    ),
)

# The provisioner runs while `apply` holds the lock. terraform_data is built in, so `init` downloads no provider.
TERRAFORM_CONFIG = """
terraform {
  backend "consul" {
    path = "terraform/$LOCATION"
  }
}
resource "terraform_data" "colour" {
  input = "blue"
  provisioner "local-exec" {
    command = "! terraform plan -no-color >second.log 2>&1"
  }
}
output "colour" {
  value = terraform_data.colour.output
}
"""
TERRAFORM = Client(
    name="Terraform",
    version=conda.TERRAFORM.version,
    files={"main.tf": TERRAFORM_CONFIG},
    steps=(
        Step(name="init", command="terraform init -no-color", shows=r'Successfully configured the backend "consul"'),
        Step(name="apply", command="terraform apply -no-color -auto-approve", shows=r"Resources: 1 added"),
        Step(name="lock", command="cat second.log", shows=r"Error acquiring the state lock(?s:.*)OperationTypeApply"),
        Step(name="state", command="consul kv get terraform/$LOCATION | jq -r .outputs.colour.value", shows=r"\Ablue$"),
        Step(name="plan", command="terraform plan -no-color", shows=r"^No changes\."),
    ),
)
