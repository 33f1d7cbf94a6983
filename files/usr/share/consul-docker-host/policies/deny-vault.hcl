# Added to every level's policy for requests without a token: Vault's storage needs a token.
key_prefix "vault/" {
  policy = "deny"
}
